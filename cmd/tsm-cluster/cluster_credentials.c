/* tsm-cluster/cluster_credentials.c: tsm-cluster credentials and revoke. */
#include <stdio.h>

#include "base/time.h"
#include "meta/meta_credentials.h"
#include "result/cell_text.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

static int64_t patience(const struct tsm_cluster *c)
{
    return c->timeout ? c->timeout : 20 * TSM_SEC;
}

static void put_entry(struct tsm_buf *out, const struct tsm_credential_entry *e, bool json)
{
    char id[TSM_CREDENTIAL_ID_SIZE], since[TSM_TIME_TEXT_MAX];
    const char *state = e->revoked ? "revoked" : "valid";
    int64_t time = (int64_t)(e->revoked ? e->revoked : e->enrolled);
    int n = (int)tsm_format_rfc3339(since, time - time % TSM_SEC);
    tsm_credential_id(e->hash, id);
    if (json) {
        tsm_buf_printf(out, "{\"id\":\"%s\",\"state\":\"%s\",\"since\":\"%.*s\",\"holder\":", id,
                       state, n, since);
        tsm_json_string(out, e->holder);
        tsm_buf_byte(out, '}');
    } else {
        tsm_buf_printf(out, "%s %-7s %.*s %.*s\n", id, state, n, since, (int)e->holder.n,
                       e->holder.p);
    }
}

/* A group without a map has credentials, too: those of its proxies. */
int tsm_cluster_credentials(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_meta m;
    struct tsm_buf out = {0};
    bool json = strcmp(c->format, "json") == 0;
    int rc = tsm_cluster_get_catalog(c, TSM_CLUSTER_CATALOG, patience(c), &m, err);
    if (rc != TSM_OK)
        return rc;
    for (size_t i = 0; i < m.credentials.n; i++) {
        if (json && i)
            tsm_buf_byte(&out, ',');
        put_entry(&out, &m.credentials.items[i], json);
    }
    if (json)
        printf("[%s]\n", tsm_buf_cstr(&out));
    else
        printf("%-16s %-7s %-20s HOLDER\n%s", "ID", "STATE", "SINCE", tsm_buf_cstr(&out));
    tsm_buf_release(&out);
    tsm_meta_release(&m);
    return TSM_OK;
}

int tsm_cluster_revoke(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_meta m;
    const char *id = c->operands[0];
    int rc = tsm_cluster_get_catalog(c, TSM_CLUSTER_CATALOG, patience(c), &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_credential_entry *e = tsm_meta_credential_by_id(&m, tsm_str_of(id));
    if (!e)
        rc = tsm_err_set(err, TSM_ENOTFOUND,
                         "there is no credential '%s': 'tsm-cluster credentials' lists them", id);
    else if (!c->dry_run)
        rc = tsm_cluster_ask(c, "/cluster/revoke", "credential", id, patience(c), NULL, err);
    if (e && rc == TSM_OK)
        tsm_cluster_say(c, "the credential of %.*s %s revoked", (int)e->holder.n, e->holder.p,
                        c->dry_run ? "would be" : "is");
    tsm_meta_release(&m);
    return rc;
}
