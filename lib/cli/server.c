/* cli/server.c: from options to a client. */
#include "cli/server.h"

#include <stdlib.h>

#include "net/client/daemon.h"
#include "base/banned.h"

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
        o.user = common->user;
        o.advice = ": use option -u and TSM_PASSWORD";
        o.password = common->user ? getenv("TSM_PASSWORD") : NULL;
        o.insecure = common->insecure;
    } else if (lives) {
        o.url = tsm_buf_cstr(&url);
    } else {
        return TSM_OK;
    }
    rc = tsm_client_new(&o, c, err);
    tsm_buf_release(&url);
    return rc;
}
