/* proxy/mirror/before_copy.h: spooled statements for a server that is filled. */
#ifndef TSM_PROXY_BEFORE_COPY_H
#define TSM_PROXY_BEFORE_COPY_H

#include "influxql/ast.h"
#include "proxy/drain.h"

/* Whether statements may be sent to a server after a copy that may or may not have their effect. */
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
tsm_shed_fn tsm_send_before_copy;

#endif
