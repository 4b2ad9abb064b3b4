/* proxy/asking.h: the proxy's own queries to a server, with answers that keep their types. */
#ifndef TSM_PROXY_ASKING_H
#define TSM_PROXY_ASKING_H

#include "base/arena.h"
#include "client/target.h"
#include "query/context/sink.h"

struct tsm_asking {
    struct tsm_str owner; /* of the continuous queries that are created; may be empty */
    struct tsm_target *target;
    bool rows;       /* it is a daemon of ours, and is asked for a stream of rows */
    int64_t timeout; /* nanoseconds; 0: as long as the server is alive; -1: the target's */
    struct tsm_query_control *control; /* may be NULL */
    struct tsm_response *response;     /* gets the last one; may be NULL */
};

/* Finds out a->rows. */
int tsm_asking_begin(struct tsm_asking *a, struct tsm_err *err);
/* TSM_EQUERY with the server's text: it refuses, or a statement has failed. TSM_EACCESS: it wants
 * logins, and has no administrator yet. Else as tsm_target_ask(), or what the sink returned.
 * *rows grows by those of the answer. */
int tsm_asking_run(const struct tsm_asking *a, struct tsm_str query, struct tsm_sink *sink,
                   uint64_t *rows, struct tsm_err *err);

/* An answer as texts: times and integers in decimal, floats empty. Zeroed, it is empty. */
struct tsm_listing {
    struct tsm_listed {
        unsigned statement;
        struct tsm_str series;
        const struct tsm_str *columns, *cells;
        size_t n;
    } * rows;
    size_t n, cap;
    struct tsm_arena texts;
};
/* tsm_asking_run(), which appends to a listing. */
int tsm_asking_list(const struct tsm_asking *a, struct tsm_str query, struct tsm_listing *out,
                    struct tsm_err *err);
void tsm_listing_release(struct tsm_listing *l); /* leaves it empty */
/* Empty when the row has no such column. */
struct tsm_str tsm_listed_cell(const struct tsm_listed *row, const char *column);

#endif
