/* proxy/mirror/copy.h: brings what one InfluxDB server has to another one, over HTTP. Nothing is deleted
 * there, and a value of the source replaces that of the other one. */
#ifndef TSM_PROXY_COPY_H
#define TSM_PROXY_COPY_H

#include "meta/meta_db.h"
#include "client/target.h"

/* tsm_shown_catalog() with what only a daemon of ours tells: write limits in any dialect, and the
 * name of a default policy that was dropped. remarks: as below. Release *m in any case. */
int tsm_copy_catalog(struct tsm_target *t, struct tsm_meta *m, struct tsm_buf *remarks,
                     struct tsm_err *err);

struct tsm_copy {
    struct tsm_target *from, *to;
    struct tsm_query_control *control;           /* ends it early; may be NULL */
    void (*log)(void *ctx, const char *message); /* progress */
    void *log_ctx;
    /* Results; the caller releases the buffers. */
    uint64_t databases, points;
    uint64_t expired;       /* points that were beyond their retention policy, and are left out */
    struct tsm_buf users;   /* those that were made with a random password: names, with ", " */
    struct tsm_buf remarks; /* what else is not as on the source; each begins with "; " */
};

/* Gives c->to the database and those of its policies that it lacks. */
int tsm_copy_policies(struct tsm_copy *c, const struct tsm_database *db, struct tsm_err *err);
/* A server that waits for its first administrator gets the user of its target, c->to. */
int tsm_copy_log_in(struct tsm_copy *c, struct tsm_err *err);
/* Copies users and their rights, databases but _internal, retention policies, points and continuous
 * queries. Nobody else may change c->to meanwhile. It can be run again after any error. */
int tsm_copy_run(struct tsm_copy *c, struct tsm_err *err);

#endif
