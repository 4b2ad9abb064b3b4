/* proxy/mirror/copy.h: brings what one InfluxDB server has to another one, over HTTP. Nothing is deleted
 * there, and a value of the source replaces that of the other one. */
#ifndef TSM_PROXY_COPY_H
#define TSM_PROXY_COPY_H

#include "meta/meta_db.h"
#include "net/client/target.h"

/* Appends statements that make a database with its policies, each with a semicolon. They succeed
 * also where a part of it is there already, if that part is the same. */
void tsm_copy_describe(struct tsm_buf *out, const struct tsm_database *db);

struct tsm_copy {
    struct tsm_target *from, *to;
    struct tsm_query_control *control;           /* ends it early; may be NULL */
    void (*log)(void *ctx, const char *message); /* progress */
    void *log_ctx;
    /* Results; the caller releases the buffer. */
    uint64_t databases, points;
    uint64_t expired;     /* points that were beyond their retention policy, and are left out */
    struct tsm_buf users; /* those that were made with a random password: names, with ", " */
};

/* A server that waits for its first administrator gets the user of its target, c->to. */
int tsm_copy_log_in(struct tsm_copy *c, struct tsm_err *err);
/* Copies users and their rights, databases but _internal, retention policies, points and continuous
 * queries. Nobody else may change c->to meanwhile. It can be run again after any error. */
int tsm_copy_run(struct tsm_copy *c, struct tsm_err *err);

#endif
