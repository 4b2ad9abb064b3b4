/* proxy/mirror/shown.c: builds a catalog from the rows of SHOW statements. */
#include "proxy/mirror/mirrors.h"

#include "base/num.h"
#include "base/time.h"
#include "influxql/ast.h"
#include "proxy/asking.h"
#include "base/banned.h"

enum { CHECKED_SECONDS = 60 }; /* a password of a user without a hash counts for so long */

/* TSM_EACCESS: the server refuses the request or a statement. */
static int list(struct tsm_target *t, struct tsm_str statements, struct tsm_listing *out,
                struct tsm_err *err)
{
    struct tsm_response head = {0};
    const struct tsm_asking a = {.target = t, .timeout = -1, .response = &head};
    int rc = tsm_asking_list(&a, statements, out, err);
    if (rc == TSM_EQUERY || rc == TSM_EACCESS)
        rc = tsm_err_wrap(err, head.code == TSM_OK || head.client_error ? TSM_EACCESS : TSM_EBUSY,
                          "%s", tsm_target_name(t));
    return rc;
}

static bool is_true(const struct tsm_listed *row, const char *column)
{
    return tsm_str_eq(tsm_listed_cell(row, column), TSM_STR("true"));
}

static int add_database(struct tsm_meta *m, struct tsm_str name, const struct tsm_listed *policies,
                        size_t n, struct tsm_err *err)
{
    int rc = tsm_meta_create_database(m, name, NULL, err);
    if (rc == TSM_OK) { /* without autogen */
        struct tsm_database *db = tsm_meta_database(m, name);
        *db = (struct tsm_database){.name = db->name, .default_rp = TSM_STR("")};
    }
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        const struct tsm_listed *row = &policies[i];
        int64_t duration = 0, shard = 0, future = 0, past = 0;
        uint64_t replicas = 0;
        tsm_parse_uint(tsm_listed_cell(row, "replicaN"), &replicas);
        tsm_parse_duration(tsm_listed_cell(row, "duration"), &duration);
        tsm_parse_duration(tsm_listed_cell(row, "shardGroupDuration"), &shard);
        tsm_parse_duration(tsm_listed_cell(row, "futureWriteLimit"), &future);
        tsm_parse_duration(tsm_listed_cell(row, "pastWriteLimit"), &past);
        struct tsm_rp_spec rp = {.name = tsm_listed_cell(row, "name"),
                                 .duration = &duration,
                                 .shard_group_duration = &shard,
                                 .future_limit = &future,
                                 .past_limit = &past,
                                 .replica_n = &(uint32_t){(uint32_t)replicas},
                                 .make_default = is_true(row, "default")};
        rc = tsm_meta_create_rp(m, name, &rp, err);
    }
    return rc;
}

/* The hash stands for a password that the server has checked. It changes, so that the server is
 * asked again. */
static int add_user(struct tsm_meta *m, const struct tsm_listed *user,
                    const struct tsm_listed *grants, size_t n, struct tsm_err *err)
{
    struct tsm_str name = tsm_listed_cell(user, "user");
    struct tsm_buf hash = {0};
    tsm_buf_printf(&hash, "asked %lld", (long long)(tsm_now() / (CHECKED_SECONDS * TSM_SEC)));
    int rc = tsm_meta_create_user(m, name, tsm_buf_view(&hash), is_true(user, "admin"), err);
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_str granted = tsm_listed_cell(&grants[i], "privilege");
        int32_t privilege = TSM_PRIVILEGE_ALL;
        while (privilege > 0 && !tsm_str_eq(granted, tsm_str_of(tsm_privilege_name(privilege))))
            privilege--;
        rc = tsm_meta_set_privilege(m, name, tsm_listed_cell(&grants[i], "database"), privilege,
                                    err);
    }
    tsm_buf_release(&hash);
    return rc;
}

/* Statement i of the second request asks for the details of row i of the first. */
int tsm_shown_catalog(struct tsm_target *t, struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_listing names = {0}, details = {0};
    struct tsm_buf q = {0};
    *m = (struct tsm_meta){0};
    int rc = list(t, TSM_STR("SHOW DATABASES; SHOW USERS"), &names, err);
    for (size_t i = 0; i < names.n; i++) {
        bool user = names.rows[i].statement > 0;
        tsm_buf_puts(&q, user ? "SHOW GRANTS FOR " : "SHOW RETENTION POLICIES ON ");
        tsm_quote_ident(&q, tsm_listed_cell(&names.rows[i], user ? "user" : "name"));
        tsm_buf_byte(&q, ';');
    }
    if (rc == TSM_OK && q.len)
        rc = list(t, tsm_buf_view(&q), &details, err);
    for (size_t i = 0, at = 0; i < names.n && rc == TSM_OK; i++) {
        const struct tsm_listed *row = &names.rows[i],
                                *first = details.n ? details.rows + at : NULL;
        size_t n = 0;
        for (; at < details.n && details.rows[at].statement == i; at++)
            n++;
        rc = row->statement ? add_user(m, row, first, n, err)
                            : add_database(m, tsm_listed_cell(row, "name"), first, n, err);
    }
    if (rc != TSM_OK)
        tsm_meta_release(m);
    tsm_listing_release(&names);
    tsm_listing_release(&details);
    tsm_buf_release(&q);
    return rc;
}
