/*
 * tests/world/history.h: whether reads and writes of a register are linearizable: whether each
 * could have happened at one moment between its begin and its end.
 *
 * Each value is written once. So it is enough to look at the time from the first end to the last
 * begin of all that have to do with one value (P. B. Gibbons, E. Korach: Testing shared memories,
 * 1997, theorem 4.1): a value is there all that time, or else at one moment of it.
 */
#ifndef WORLD_HISTORY_H
#define WORLD_HISTORY_H

#include <stddef.h>
#include <stdint.h>

struct history_operation {
    bool writes;
    int64_t value;      /* 0: there was none yet */
    int64_t from, till; /* INT64_MAX: nobody knows whether it has been done */
};

struct history {
    struct history_operation *list;
    size_t n, cap;
};

void history_add(struct history *h, struct history_operation o);
void history_release(struct history *h);
/* False: no order explains what was read. why says more. */
bool history_check(struct history *h, char *why, size_t size);

#endif
