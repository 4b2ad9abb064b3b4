/* proxy/repeat.h: which statements may reach a server late, or twice. */
#ifndef TSM_PROXY_REPEAT_H
#define TSM_PROXY_REPEAT_H

#include "influxql/ast.h"
#include "proxy/backlog.h"
#include "proxy/delivery.h"

/* Whether the statements may be sent again to a server that may have carried them out. */
bool tsm_may_repeat(struct tsm_str statements);

/* Whether they may be sent to a server after a copy that may or may not have their effect. */
bool tsm_may_follow_copy(const struct tsm_ast *ast);

struct tsm_before_copy {
    struct tsm_target *target;
    /* Whether the user has this password now. */
    bool (*is_password)(void *ctx, struct tsm_str user, struct tsm_str password);
    void *ctx;
};
/* The target is about to get a copy that has the effect of the batch's statements. Sends, one by
 * one, those whose effect a copy does not bring: what removes something, and passwords. reject() is
 * as in tsm_find_failure(). TSM_EBUSY: the target does not answer; it can be run again. */
int tsm_send_before_copy(const struct tsm_before_copy *c, const struct tsm_backlog_batch *b,
                         void (*reject)(void *ctx, struct tsm_str line, struct tsm_str cause),
                         void *ctx, struct tsm_err *err);

#endif
