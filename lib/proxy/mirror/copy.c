/*
 * proxy/mirror/copy.c: SELECT on one side, /write on the other.
 *
 * SELECT casts a field to one type for all measurements and shards that it reads. So there is a
 * query for each measurement, and for each stretch of time between two borders of shard groups.
 */
#include "proxy/mirror/copy.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "base/time.h"
#include "influxql/ast.h"
#include "proxy/asking.h"
#include "proxy/mirror/mirrors.h"
#include "proxy/delivery.h"
#include "result/writer.h"
#include "base/banned.h"

struct copier {
    struct tsm_copy *c;
    struct tsm_asking from, to;
    struct tsm_meta source, present;
    struct tsm_listing groups; /* of the source */
    struct tsm_str database, rp;
    struct tsm_buf text;  /* a query */
    struct tsm_buf lines; /* that have not been sent */
    struct tsm_delivery delivery;
};

/* Runs the statements in k->text on the server that is filled. */
static int change(struct copier *k, struct tsm_err *err)
{
    struct tsm_listing none = {0};
    int rc = k->text.len ? tsm_asking_list(&k->to, tsm_buf_view(&k->text), &none, err) : TSM_OK;
    tsm_listing_release(&none);
    tsm_buf_reset(&k->text);
    return rc;
}

/* ---- users ----------------------------------------------------------------------------------- */

static int put_random_password(struct tsm_buf *out, struct tsm_err *err)
{
    uint64_t random[2];
    if (getrandom(random, sizeof random, 0) != sizeof random)
        return tsm_err_sys(err, errno, "getrandom");
    tsm_buf_printf(out, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    return TSM_OK;
}

/* password empty: it is not known. */
static int make_user(struct copier *k, struct tsm_str name, struct tsm_str password, bool admin,
                     struct tsm_err *err)
{
    struct tsm_buf random = {0};
    int rc = password.n ? TSM_OK : put_random_password(&random, err);
    tsm_buf_puts(&k->text, "CREATE USER ");
    tsm_quote_ident(&k->text, name);
    tsm_buf_puts(&k->text, " WITH PASSWORD ");
    tsm_quote_string(&k->text, password.n ? password : tsm_buf_view(&random));
    tsm_buf_puts(&k->text, admin ? " WITH ALL PRIVILEGES" : "");
    if (rc == TSM_OK)
        rc = change(k, err);
    if (rc == TSM_OK && !password.n) {
        tsm_buf_puts(&k->c->users, k->c->users.len ? ", " : "");
        tsm_buf_str(&k->c->users, name);
    }
    tsm_buf_release(&random);
    return rc;
}

int tsm_copy_log_in(struct tsm_copy *c, struct tsm_err *err)
{
    struct copier k = {.c = c, .to = {.target = c->to, .control = c->control}};
    struct tsm_buf user = {0}, password = {0};
    int rc = tsm_asking_begin(&k.to, err);
    if (rc == TSM_EACCESS && tsm_target_login(c->to, &user, &password))
        rc = make_user(&k, tsm_buf_view(&user), tsm_buf_view(&password), true, err);
    tsm_buf_release(&k.text);
    tsm_buf_release(&user);
    tsm_buf_release(&password);
    return rc;
}

static int copy_user(struct copier *k, const struct tsm_user *u, struct tsm_err *err)
{
    const struct tsm_user *present = tsm_meta_user(&k->present, u->name);
    int rc = present ? TSM_OK : make_user(k, u->name, TSM_STR(""), u->admin, err);
    if (present && u->admin && !present->admin) {
        tsm_buf_puts(&k->text, "GRANT ALL PRIVILEGES TO ");
        tsm_quote_ident(&k->text, u->name);
        rc = change(k, err);
    }
    for (size_t i = 0; i < u->nprivileges && rc == TSM_OK; i++) {
        const struct tsm_privilege *p = &u->privileges[i];
        if (p->privilege == TSM_PRIVILEGE_NONE || !tsm_meta_database(&k->source, p->database))
            continue;
        tsm_buf_printf(&k->text, "GRANT %s ON ", tsm_privilege_name(p->privilege));
        tsm_quote_ident(&k->text, p->database);
        tsm_buf_puts(&k->text, " TO ");
        tsm_quote_ident(&k->text, u->name);
        rc = change(k, err);
    }
    return rc;
}

/* ---- databases and policies ------------------------------------------------------------------ */

static void put_duration(struct tsm_buf *out, const char *word, int64_t d)
{
    char text[TSM_TIME_TEXT_MAX];
    size_t n = tsm_format_duration_influxql(text, d);
    tsm_buf_printf(out, " %s %.*s", word, d ? (int)n : 3, d ? text : "INF");
}

static void put_settings(struct tsm_buf *out, const struct tsm_rp *rp)
{
    put_duration(out, "DURATION", rp->duration);
    tsm_buf_printf(out, " REPLICATION %u", rp->replica_n ? rp->replica_n : 1);
    put_duration(out, "SHARD DURATION", rp->shard_group_duration);
    tsm_write_limits_print(out, &rp->limits);
}

static void put_policy(struct tsm_buf *out, const char *verb, const struct tsm_database *db,
                       const struct tsm_rp *rp)
{
    tsm_buf_printf(out, "%s RETENTION POLICY ", verb);
    tsm_quote_ident(out, rp->name);
    tsm_buf_puts(out, " ON ");
    tsm_quote_ident(out, db->name);
    put_settings(out, rp);
    tsm_buf_puts(out, tsm_str_eq(rp->name, db->default_rp) ? " DEFAULT;" : ";");
}

void tsm_copy_describe(struct tsm_buf *out, const struct tsm_database *db)
{
    tsm_buf_puts(out, "CREATE DATABASE ");
    tsm_quote_ident(out, db->name);
    if (db->nrps) {
        tsm_buf_puts(out, " WITH");
        put_settings(out, &db->rps[0]);
        tsm_buf_puts(out, " NAME ");
        tsm_quote_ident(out, db->rps[0].name);
    }
    tsm_buf_byte(out, ';');
    for (size_t i = 1; i < db->nrps; i++)
        put_policy(out, "CREATE", db, &db->rps[i]);
}

static int make_database(struct copier *k, const struct tsm_database *db, struct tsm_err *err)
{
    const struct tsm_database *present = tsm_meta_database(&k->present, db->name);
    if (!present)
        tsm_copy_describe(&k->text, db);
    for (size_t i = 0; present && i < db->nrps; i++)
        put_policy(&k->text, tsm_meta_rp(present, db->rps[i].name) ? "ALTER" : "CREATE", db,
                   &db->rps[i]);
    return change(k, err);
}

/* ---- points ---------------------------------------------------------------------------------- */

static int send_lines(struct copier *k, size_t n, struct tsm_err *err)
{
    static const struct tsm_write_id none = {0};
    struct tsm_delivery *d = &k->delivery;
    if (!n)
        return TSM_OK;
    d->accepted = TSM_IGNORE_ALL;
    enum tsm_delivery_end end = tsm_deliver(k->c->to, TSM_PARCEL_POINTS, k->database, k->rp,
                                            tsm_str((const char *)k->lines.data, n), &none, d);
    k->lines.len -= n;
    memmove(k->lines.data, k->lines.data + n, k->lines.len);
    const char *cause = tsm_buf_cstr(&d->answer.text);
    if (end == TSM_DELIVERY_PARTIAL && d->answer.head.reason == TSM_REASON_EXPIRED)
        k->c->expired += d->rejected;
    else if (end != TSM_DELIVERY_DONE)
        return tsm_err_set(err, TSM_EIO, "%s", cause);
    return TSM_OK;
}

static int put_lines(void *copier, const void *p, size_t n, struct tsm_err *err)
{
    struct copier *k = copier;
    tsm_buf_add(&k->lines, p, n);
    return k->lines.len < TSM_PARCEL_MOST / 2
               ? TSM_OK
               : send_lines(k, tsm_line_records(tsm_buf_view(&k->lines)), err);
}

/* The points in [from, to). */
static int copy_stretch(struct copier *k, struct tsm_str measurement, int64_t from, int64_t to,
                        struct tsm_err *err)
{
    const struct tsm_result_options line = {.format = TSM_FORMAT_LINE, .epoch_unit = 1};
    const struct tsm_source source = {.database = k->database, .rp = k->rp, .name = measurement};
    struct tsm_output out;
    tsm_output_init_put(&out, put_lines, k);
    struct tsm_sink *sink = tsm_result_writer_new(&line, &out);
    tsm_buf_puts(&k->text, "SELECT *::field FROM ");
    tsm_source_print(&k->text, &source);
    if (from > INT64_MIN)
        tsm_buf_printf(&k->text, " WHERE time >= %" PRId64, from);
    if (to < INT64_MAX)
        tsm_buf_printf(&k->text, " %s time < %" PRId64, from > INT64_MIN ? "AND" : "WHERE", to);
    tsm_buf_puts(&k->text, " GROUP BY *");
    int rc = tsm_asking_run(&k->from, tsm_buf_view(&k->text), sink, &k->c->points, err);
    if (rc == TSM_OK)
        rc = tsm_result_writer_finish(sink, err);
    else
        tsm_result_writer_free(sink);
    if (rc == TSM_OK)
        rc = tsm_output_flush(&out, err);
    if (rc == TSM_OK)
        rc = send_lines(k, k->lines.len, err);
    if (rc != TSM_OK)
        tsm_err_wrap(err, rc, "database %.*s, policy %.*s, measurement %.*s", (int)k->database.n,
                     k->database.p, (int)k->rp.n, k->rp.p, (int)measurement.n, measurement.p);
    tsm_output_release(&out);
    tsm_buf_reset(&k->text);
    return rc;
}

static int compare_times(const void *x, const void *y)
{
    int64_t a = *(const int64_t *)x, b = *(const int64_t *)y;
    return (a > b) - (a < b);
}

/* Ascending; the first and the last are the ends of time. The caller frees them. */
static int64_t *list_borders(const struct copier *k, size_t *n)
{
    int64_t *borders = tsm_calloc(2 * k->groups.n + 2, sizeof *borders);
    *n = 0;
    borders[(*n)++] = INT64_MIN;
    borders[(*n)++] = INT64_MAX;
    for (size_t i = 0; i < k->groups.n; i++) {
        const struct tsm_listed *g = &k->groups.rows[i];
        if (!tsm_str_eq(tsm_listed_cell(g, "database"), k->database) ||
            !tsm_str_eq(tsm_listed_cell(g, "retention_policy"), k->rp))
            continue;
        *n += tsm_parse_time(tsm_listed_cell(g, "start_time"), &borders[*n]);
        *n += tsm_parse_time(tsm_listed_cell(g, "end_time"), &borders[*n]);
    }
    tsm_sort(borders, *n, sizeof *borders, compare_times);
    return borders;
}

static int copy_policy(struct copier *k, const struct tsm_listing *measurements,
                       struct tsm_err *err)
{
    size_t n;
    int64_t *borders = list_borders(k, &n);
    int rc = TSM_OK;
    for (size_t i = 0; i + 1 < n && rc == TSM_OK; i++)
        for (size_t m = 0; m < measurements->n && borders[i] < borders[i + 1] && rc == TSM_OK; m++)
            rc = copy_stretch(k, tsm_listed_cell(&measurements->rows[m], "name"), borders[i],
                              borders[i + 1], err);
    tsm_free(borders);
    return rc;
}

static int copy_database(struct copier *k, const struct tsm_database *db, struct tsm_err *err)
{
    struct tsm_listing measurements = {0};
    tsm_buf_puts(&k->text, "SHOW MEASUREMENTS ON ");
    tsm_quote_ident(&k->text, db->name);
    int rc = tsm_asking_list(&k->from, tsm_buf_view(&k->text), &measurements, err);
    k->database = db->name;
    for (size_t i = 0; i < db->nrps && rc == TSM_OK; i++) {
        k->rp = db->rps[i].name;
        tsm_buf_reset(&k->text);
        tsm_buf_printf(&k->text, "%s gets %.*s.%.*s; %" PRIu64 " points so far",
                       tsm_target_name(k->c->to), (int)db->name.n, db->name.p, (int)k->rp.n,
                       k->rp.p, k->c->points);
        k->c->log(k->c->log_ctx, tsm_buf_cstr(&k->text));
        tsm_buf_reset(&k->text);
        rc = copy_policy(k, &measurements, err);
    }
    tsm_buf_reset(&k->text);
    tsm_listing_release(&measurements);
    k->c->databases++;
    return rc;
}

/* ---- all of it ------------------------------------------------------------------------------- */

static struct tsm_str owner_of(const struct tsm_meta *m, const struct tsm_listed *query)
{
    const struct tsm_database *db = tsm_meta_database(m, query->series);
    for (size_t i = 0; db && i < db->ncontinuous; i++)
        if (tsm_str_eq(db->continuous[i].name, tsm_listed_cell(query, "name")))
            return db->continuous[i].owner;
    return TSM_STR("");
}

/* Making one that is there already, with the same text, is no error. */
static int copy_continuous(struct copier *k, struct tsm_err *err)
{
    struct tsm_listing l = {0};
    int rc = tsm_asking_list(&k->from, TSM_STR("SHOW CONTINUOUS QUERIES"), &l, err);
    struct tsm_meta owners = {0}; /* influxd has none */
    if (rc == TSM_OK && l.n && k->from.rows && k->source.nusers) {
        rc = tsm_catalog_ask(k->c->from, &owners, err);
        if (rc != TSM_OK)
            tsm_err_wrap(err, rc, "the owners of the continuous queries cannot be read");
    }
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
        tsm_buf_str(&k->text, tsm_listed_cell(&l.rows[i], "query"));
        k->to.owner = owner_of(&owners, &l.rows[i]);
        rc = change(k, err);
    }
    k->to.owner = TSM_STR("");
    tsm_meta_release(&owners);
    tsm_listing_release(&l);
    return rc;
}

static bool is_own(const struct tsm_database *db)
{
    return tsm_str_eq(db->name, TSM_STR("_internal"));
}

int tsm_copy_run(struct tsm_copy *c, struct tsm_err *err)
{
    struct copier k = {.c = c,
                       .from = {.target = c->from, .control = c->control},
                       .to = {.target = c->to, .control = c->control}};
    int rc = tsm_asking_begin(&k.from, err);
    if (rc == TSM_OK)
        rc = tsm_shown_catalog(c->from, &k.source, err);
    if (rc == TSM_OK)
        rc = tsm_shown_catalog(c->to, &k.present, err);
    if (rc == TSM_OK)
        rc = tsm_asking_list(&k.from, TSM_STR("SHOW SHARD GROUPS"), &k.groups, err);
    for (size_t i = 0; i < k.source.ndatabases && rc == TSM_OK; i++)
        if (!is_own(&k.source.databases[i]))
            rc = make_database(&k, &k.source.databases[i], err);
    for (size_t i = 0; i < k.source.ndatabases && rc == TSM_OK; i++)
        if (!is_own(&k.source.databases[i]))
            rc = copy_database(&k, &k.source.databases[i], err);
    for (size_t i = 0; i < k.source.nusers && rc == TSM_OK; i++)
        rc = copy_user(&k, &k.source.users[i], err);
    if (rc == TSM_OK)
        rc = copy_continuous(&k, err);
    tsm_meta_release(&k.source);
    tsm_meta_release(&k.present);
    tsm_listing_release(&k.groups);
    tsm_buf_release(&k.text);
    tsm_buf_release(&k.lines);
    tsm_delivery_release(&k.delivery);
    return rc;
}
