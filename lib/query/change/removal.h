/*
 * query/change/removal.h: a delete of spans of time in exact series, as a list and as a change.
 * docs/format/raft-log.md has the bytes.
 */
#ifndef TSM_QUERY_REMOVAL_H
#define TSM_QUERY_REMOVAL_H

#include "query/change/change.h"

enum { TSM_REMOVAL_BYTES = 2 << 20 }; /* a good size for one change */

struct tsm_series_span {
    struct tsm_str series; /* its key: measurement and sorted tags, as in line protocol */
    int64_t first, last;   /* inclusive */
};

struct tsm_removal {
    struct tsm_str rp, measurement;      /* unescaped, and not empty */
    struct tsm_str field;                /* unescaped; empty: all */
    const struct tsm_series_span *spans; /* in any order; they may overlap */
    size_t n;
};

/* Appends the names, the first span, and more until out has `most` bytes. Returns how many. */
size_t tsm_removal_encode(const struct tsm_removal *r, size_t most, struct tsm_buf *out);
/* r borrows from bytes and the arena. TSM_EQUERY: they are malformed, or have no span. */
int tsm_removal_decode(struct tsm_str bytes, struct tsm_arena *a, struct tsm_removal *r,
                       struct tsm_err *err);
bool tsm_removal_has_field(struct tsm_str bytes);
/* The change for an encoded removal, with the same errors. It borrows from all arguments, needs
 * TSM_LEVEL_SPANS, and is routed and carried out like any DELETE. */
int tsm_removal_change(struct tsm_str bytes, struct tsm_str database, int64_t now,
                       struct tsm_arena *a, struct tsm_change *c, struct tsm_err *err);

#endif
