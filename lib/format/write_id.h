/*
 * format/write_id.h: whose write it is, and which one of his.
 *
 * Who gets no answer sends again, and nobody can tell what became of the first time. So tsm-proxy
 * numbers what it writes and changes. A group carries out each number once
 * (cluster/state/senders.h).
 */
#ifndef TSM_FORMAT_WRITE_ID_H
#define TSM_FORMAT_WRITE_ID_H

#include <stdint.h>

#include "base/str.h"

struct tsm_write_id {
    uint64_t sender; /* a random number; 0: not known, and the rest means nothing */
    uint64_t number; /* from 1 */
    uint64_t first;  /* his numbers below this one have ended: they never come again */
    bool watched;    /* sender is the watch of an edit (cluster/state/watches.h) */
};

/* A new sender. */
uint64_t tsm_write_id_sender(void);

/* A text without zeros for a URL: SENDER.NUMBER.FIRST. */
enum { TSM_WRITE_ID_SIZE = 64 };
void tsm_write_id_print(const struct tsm_write_id *o, char text[TSM_WRITE_ID_SIZE]);
/* False, and all zeros: the text is none. */
bool tsm_write_id_parse(struct tsm_str text, struct tsm_write_id *o);

#endif
