/* pool/pool_impl.h: for the kinds of pools. */
#ifndef TSM_POOL_IMPL_H
#define TSM_POOL_IMPL_H

#include "base/wait.h"
#include "pool/pool.h"

/* place: what stands behind "s3://" or "file://". */
int tsm_pool_open_s3(const struct tsm_pool_options *opt, const char *place, struct tsm_pool **p,
                     struct tsm_err *err);
int tsm_pool_open_folder(const struct tsm_pool_options *opt, const char *place, struct tsm_pool **p,
                         struct tsm_err *err);
/* opt->url: http://…,http://…; keeps the texts of opt. */
int tsm_pool_open_stores(const struct tsm_pool_options *opt, struct tsm_pool **p,
                         struct tsm_err *err);

/* The part of a pool of stores with the prefix that begins at opt->url + at. */
int tsm_pool_open_part(const struct tsm_pool_options *opt, size_t at, struct tsm_pool **p,
                       struct tsm_err *err);

/* Whether it can stand in front of names: its characters need no encoding. */
bool tsm_pool_is_place(const char *text);

/* For the tries of one request, from now on. */
struct tsm_backoff tsm_pool_backoff(const struct tsm_pool_options *opt);
/* To be called after n bytes have moved: tells the progress, and waits as the limit demands. *due:
 * 0 at first; monotonic time at which the next bytes may move. TSM_ESTOP. */
int tsm_pool_keep_pace(const struct tsm_pool_options *opt, int64_t *due, size_t n,
                       struct tsm_err *err);
bool tsm_pool_must_stop(const struct tsm_pool_options *opt, struct tsm_err *err);

#endif
