/*
 * query/change/removal.h: a removal deletes a list of time spans, each from one series that is
 * given by its key. docs/format/raft-log.md describes the encoding.
 */
#ifndef TSM_QUERY_REMOVAL_H
#define TSM_QUERY_REMOVAL_H

#include "query/change/change.h"

enum { TSM_REMOVAL_BYTES = 2 << 20 }; /* the recommended size of one encoded removal */

struct tsm_series_span {
    struct tsm_str series; /* the series key: measurement and sorted tags, as in line protocol */
    int64_t first, last;   /* timestamps, both inclusive */
};

struct tsm_removal {
    struct tsm_str rp, measurement;      /* unescaped, and not empty */
    struct tsm_str field;                /* the unescaped field key, or empty for all fields */
    const struct tsm_series_span *spans; /* in any order; they may overlap */
    size_t n;
};

/* Appends r's names and first span to out, then further spans until out has `most` bytes. Returns
 * the number of spans encoded. */
size_t tsm_removal_encode(const struct tsm_removal *r, size_t most, struct tsm_buf *out);
/* Decodes into r, which points into bytes and the arena. Fails with TSM_EQUERY if the bytes are
 * malformed or contain no span. */
int tsm_removal_decode(struct tsm_str bytes, struct tsm_arena *a, struct tsm_removal *r,
                       struct tsm_err *err);
bool tsm_removal_has_field(struct tsm_str bytes);
/* Builds the change c, routed and applied like any DELETE, from an encoded list of time spans. c
 * borrows from all arguments. Fails with TSM_EQUERY if
 * the list is malformed or empty. */
int tsm_removal_change(struct tsm_str bytes, struct tsm_str database, int64_t now,
                       struct tsm_arena *a, struct tsm_change *c, struct tsm_err *err);

#endif
