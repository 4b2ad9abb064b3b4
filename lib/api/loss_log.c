/* api/loss_log.c: one line a minute, for all routes together. */
#include "api/loss_log.h"

#include <inttypes.h>

#include "base/time.h"
#include "base/utf8.h"
#include "api/call.h"
#include "base/banned.h"

void tsm_loss_log(struct tsm_request *r, uint64_t points, struct tsm_str cause)
{
    int64_t minute = tsm_monotonic() / TSM_MINUTE + 1;
    struct tsm_buf text = {0};
    if (!r->opt->log || atomic_exchange(&tsm_call(r)->api->loss_logged, minute) == minute)
        return;
    if (points)
        tsm_buf_printf(&text, "%s: %" PRIu64 " points are rejected: ", r->route->path, points);
    else
        tsm_buf_printf(&text, "%s: a request is refused with %d: ", r->route->path, r->status);
    tsm_utf8_line(&text, cause);
    r->opt->log(r->opt->log_ctx, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}
