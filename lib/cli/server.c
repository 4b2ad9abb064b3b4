/* cli/server.c: from options to a client. */
#include "cli/server.h"

#include <stdlib.h>

#include "net/client/daemon.h"
#include "base/banned.h"

static void log_in(const struct tsm_common *common, struct tsm_client_options *o)
{
    o->user = common->user;
    o->advice = ": use option -u and TSM_PASSWORD";
    o->password = common->user ? getenv("TSM_PASSWORD") : NULL;
    o->insecure = common->insecure;
}

struct tsm_client_options tsm_server_options(const struct tsm_common *common)
{
    struct tsm_client_options o = {0};
    log_in(common, &o);
    return o;
}

int tsm_server_client(const struct tsm_common *common, const struct tsm_client_options *opt,
                      struct tsm_client **c, struct tsm_err *err)
{
    struct tsm_client_options o = *opt;
    struct tsm_buf url = {0};
    bool lives = false;
    *c = NULL;
    int rc = common->host ? TSM_OK : tsm_daemon_find(common->data, &lives, &url, err);
    if (rc != TSM_OK)
        return rc;
    if (common->host) {
        o.url = common->host;
        log_in(common, &o);
    } else if (lives) {
        o.url = tsm_buf_cstr(&url);
    } else {
        return TSM_OK;
    }
    rc = tsm_client_new(&o, c, err);
    tsm_buf_release(&url);
    return rc;
}
