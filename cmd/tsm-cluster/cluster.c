/* tsm-cluster/cluster.c: what the commands of tsm-cluster have in common. */
#include "client/daemon.h"
#include "tsm-cluster/cluster.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/time.h"
#include "cli/server.h"
#include "base/banned.h"

int64_t tsm_cluster_timeout(const struct tsm_cluster *c, int64_t usual)
{
    return c->timeout ? c->timeout : usual;
}

void tsm_cluster_say(const void *c, const char *fmt, ...)
{
    va_list ap;
    if (((const struct tsm_cluster *)c)->common.quiet)
        return;
    va_start(ap, fmt);
    vprintf(fmt, ap);
    va_end(ap);
    putchar('\n');
    (void)fflush(stdout); /* main() reports an error of stdout. */
}

const char *tsm_cluster_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "-";
}

static int send_request(const struct tsm_cluster *c, const struct tsm_client_request *r,
                        struct tsm_client_options o, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_client *client;
    o.total_timeout = o.timeout == c->timeout ? c->timeout : 0; /* the user has set it */
    int rc = tsm_server_client(&c->common, &o, &client, err);
    if (rc == TSM_OK && !client)
        rc = tsm_daemon_missing(c->common.data, err);
    struct tsm_response head = {0};
    struct tsm_client_request own = *r;
    own.expected[0] = TSM_EBUSY;
    own.expected[1] = TSM_EUNKNOWN;
    own.expected[2] = TSM_EACCESS;
    own.otherwise = TSM_EIO;
    own.named = true;
    own.response = &head;
    if (rc == TSM_OK)
        rc = tsm_client_call(client, &own, out, err);
    if (head.reason == TSM_REASON_NO_ROUTE)
        rc = TSM_ENOTFOUND;
    tsm_client_free(client);
    return rc;
}

int tsm_cluster_ask(const struct tsm_cluster *c, const char *path, const char *name,
                    const char *value, int64_t timeout, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_client_parameter p = {name, tsm_str_of(value)};
    struct tsm_client_request r = {
        .path = path, .parameters = &p, .nparameters = name != NULL, .get = !name};
    return send_request(c, &r, (struct tsm_client_options){.timeout = timeout}, out, err);
}

int tsm_cluster_post(const struct tsm_cluster *c, const char *path, struct tsm_str body,
                     int64_t timeout, struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_client_request r = {.path = path, .body = body};
    return send_request(c, &r, (struct tsm_client_options){.timeout = timeout}, out, err);
}

int tsm_cluster_get_catalog(const struct tsm_cluster *c, const char *path, int64_t timeout,
                            struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    *m = (struct tsm_meta){0};
    int rc = tsm_cluster_ask(c, path, NULL, "", timeout, &out, err);
    if (rc == TSM_OK)
        rc = tsm_meta_decode(out.data, out.len, m, err);
    tsm_buf_release(&out);
    return rc;
}

static int look(const struct tsm_cluster *c, const char *path, const char *addressee,
                int64_t timeout, json_t **status, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    struct tsm_client_request r = {.path = path, .get = true, .addressee = tsm_str_of(addressee)};
    struct tsm_client_options o = {
        .timeout = timeout, .connect_timeout = timeout, .without_ping = true};
    int rc = send_request(c, &r, o, &out, err);
    *status = rc == TSM_OK ? json_loadb((char *)out.data, out.len, 0, NULL) : NULL;
    if (rc == TSM_OK && !*status)
        rc = tsm_err_set(err, TSM_EIO, "this server is not a tsm-raftd that knows groups");
    tsm_buf_release(&out);
    return rc;
}

int tsm_cluster_look(const struct tsm_cluster *c, json_t **status, struct tsm_err *err)
{
    return look(c, "/cluster/status", NULL, TSM_CLUSTER_STATUS_TIMEOUT, status, err);
}

int tsm_cluster_look_at_all(const struct tsm_cluster *c, const char *addressee, int64_t timeout,
                            json_t **status, struct tsm_err *err)
{
    int64_t began = tsm_monotonic();
    int rc = look(c, "/cluster/status?groups=all", addressee, timeout, status, err);
    struct tsm_err cause = *err;
    if (rc == TSM_ENOTFOUND &&
        (rc = look(c, "/proxy/groups", NULL, timeout, status, err)) == TSM_ENOTFOUND)
        *err = cause;
    if (rc != TSM_EUNKNOWN)
        return rc;
    if (tsm_monotonic() - began < timeout / 2) /* the connection broke */
        return TSM_EBUSY;
    return tsm_err_wrap(err, rc, "no answer in time (--timeout)");
}
