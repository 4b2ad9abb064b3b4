/*
 * api/rejected.h: which points of a write were rejected. Who sends a write with an id
 * (format/write_id.h) learns that from the answer, behind influxd's text:
 *
 *   {"error":"partial write: …","rejected":[[3,"cause"],[4],[9,"another cause"]]}
 *
 * Points count from 1, not lines: a string may have newlines. One without a cause has that of the
 * point in front of it.
 */
#ifndef TSM_NET_API_REJECTED_H
#define TSM_NET_API_REJECTED_H

#include "base/arena.h"
#include "base/buf.h"

/* Which limits reject no point of a write: its parameter `limits`. */
enum tsm_ignored {
    TSM_IGNORE_NONE,
    TSM_IGNORE_ALL,     /* "ignore": the points were stored earlier, elsewhere */
    TSM_IGNORE_SPOOLED, /* "spooled": those that a proxy has checked, so not the limit on series */
};

struct tsm_rejected {
    uint32_t point; /* which one of the write, from 1 */
    struct tsm_str cause;
};

void tsm_rejected_sort(struct tsm_rejected *list, size_t n);
/* Adds the member "hint" to an error in JSON. */
void tsm_rejected_advise(const char *advice, struct tsm_buf *answer);
/* Adds them, ascending, to an error in JSON; not when they would make it very long. */
void tsm_rejected_print(const struct tsm_rejected *list, size_t n, struct tsm_buf *answer);
/* Takes them out of an answer. How many there are; 0: it does not tell. Causes are in the arena,
 * the list is of tsm_alloc(). */
size_t tsm_rejected_parse(struct tsm_str answer, struct tsm_arena *a, struct tsm_rejected **list);

#endif
