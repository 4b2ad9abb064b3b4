/* cli/server.c: from options to a client. */
#include "cli/server.h"

#include <err.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/asker.h"
#include "client/daemon.h"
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
        o.silence = common->timeout;
        o.say = common->quiet ? NULL : warnx;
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

void tsm_server_settle(const struct tsm_program *p, const struct tsm_fs *fs, const char *dir)
{
    struct tsm_err err;
    if (tsm_daemon_try_settle(fs, dir, &err) != TSM_OK && !p->common->quiet)
        tsm_complain(p, "warning: the newest points may be left out: %s", err.msg);
}

int tsm_server_drop_shard(const struct tsm_common *common, const atomic_bool *stop, uint64_t shard,
                          struct tsm_err *err)
{
    struct tsm_asker a = {.settings = "local=true"}; /* other groups have other numbers */
    struct tsm_names none = {0};
    char text[40];
    snprintf(text, sizeof text, "DROP SHARD %" PRIu64, shard);
    int rc = tsm_server_client(common, &(struct tsm_client_options){.stop = stop}, &a.client, err);
    if (rc == TSM_OK)
        rc = a.client ? tsm_ask_names(&a, text, 0, &none, err)
                      : tsm_err_set(err, TSM_ELOCKED, "the daemon has ended meanwhile");
    tsm_names_release(&none);
    tsm_client_free(a.client);
    return rc;
}
