/* query/context/downsampled.c: recognizes and sets up the downsampling of a policy. */
#include "query/context/downsampled.h"

#include "base/time.h"
#include "influxql/extension.h"
#include "influxql/parser.h"
#include "meta/meta_rules.h"
#include "base/banned.h"

/* No prefix begins another one, so a name has only one meaning. */
static const char *const prefixes[TSM_SUMMARY_FIELDS] = {
    "count_", "first_", "last_", "firsttime_", "lasttime_",
    "min_",   "max_",   "sum_",  "rest_",      "resets_"};

struct tsm_str tsm_summary_name(struct tsm_arena *a, enum tsm_summary_part part,
                                struct tsm_str field)
{
    size_t n = strlen(prefixes[part]);
    char *name = tsm_arena_alloc(a, n + field.n + 1);
    memcpy(name, prefixes[part], n + 1);
    memcpy(name + n, field.p, field.n);
    return tsm_str(name, n + field.n);
}

enum tsm_summary_part tsm_summary_part_of(struct tsm_str name, struct tsm_str *field)
{
    for (enum tsm_summary_part part = 0; part < TSM_SUMMARY_FIELDS; part++) {
        struct tsm_str prefix = tsm_str_of(prefixes[part]);
        if (name.n > prefix.n && tsm_str_starts(name, prefix)) {
            *field = tsm_str(name.p + prefix.n, name.n - prefix.n);
            return part;
        }
    }
    return TSM_SUMMARY_FIELDS;
}

/* ---- the continuous query -------------------------------------------------------------------- */

static void put_name(struct tsm_buf *out, const char *before, struct tsm_str name)
{
    tsm_buf_puts(out, before);
    tsm_quote_ident(out, name);
}

void tsm_downsampling_print(struct tsm_buf *out, struct tsm_str database, struct tsm_str source,
                            struct tsm_str target, int64_t interval)
{
    char text[TSM_TIME_TEXT_MAX];
    put_name(out, "CREATE CONTINUOUS QUERY ", target);
    put_name(out, " ON ", database);
    put_name(out, " BEGIN SELECT " TSM_CALL_DOWNSAMPLE "(*) INTO ", database);
    put_name(out, ".", target);
    put_name(out, ".:MEASUREMENT FROM ", database);
    put_name(out, ".", source);
    tsm_buf_printf(out, "./.*/ GROUP BY time(%.*s), * END",
                   (int)tsm_format_duration_influxql(text, interval), text);
}

static bool is_interval(int64_t interval)
{
    return interval > 0 && interval % TSM_SEC == 0 && TSM_DAY % interval == 0;
}

int64_t tsm_downsampling_interval(const struct tsm_continuous_clauses *c)
{
    const struct tsm_select *s = c->select;
    struct tsm_buf own = {0}, form = {0};
    int64_t interval;
    if (!tsm_expr_is_call(s->fields->expr, TSM_CALL_DOWNSAMPLE) ||
        tsm_select_interval(s, &interval) || !is_interval(interval) ||
        tsm_str_eq(s->sources->rp, c->name))
        return 0;
    const struct tsm_statement st = {.kind = TSM_STATEMENT_CREATE_CONTINUOUS_QUERY,
                                     .title = "CREATE CONTINUOUS QUERY",
                                     .u.continuous = *c};
    tsm_statement_print_again(&own, &st);
    tsm_downsampling_print(&form, c->database, s->sources->rp, c->name, interval);
    bool same = tsm_str_eq(tsm_buf_view(&own), tsm_buf_view(&form));
    tsm_buf_release(&own);
    tsm_buf_release(&form);
    return same ? interval : 0;
}

bool tsm_downsampled_find(const struct tsm_database *db, const struct tsm_rp *rp,
                          struct tsm_downsampled *out)
{
    const struct tsm_str call = TSM_STR(TSM_CALL_DOWNSAMPLE "(");
    for (size_t i = 0; db && rp && i < db->ncontinuous; i++) {
        const struct tsm_continuous *query = &db->continuous[i];
        struct tsm_downsampled d = {.query = query};
        struct tsm_ast ast;
        if (!memmem(query->query.p, query->query.n, call.p, call.n))
            continue;
        if (tsm_parse_query(query->query, &ast, NULL) == TSM_OK && ast.nstatements == 1 &&
            ast.statements->kind == TSM_STATEMENT_CREATE_CONTINUOUS_QUERY &&
            (d.interval = tsm_downsampling_interval(&ast.statements->u.continuous)) > 0) {
            d.source = tsm_meta_rp(db, ast.statements->u.continuous.select->sources->rp);
            d.target = tsm_meta_rp(db, query->name);
        }
        tsm_ast_release(&ast);
        if (d.source && (d.source == rp || d.target == rp)) {
            *out = d;
            return true;
        }
    }
    return false;
}

int64_t tsm_downsampled_ceiling(const struct tsm_downsampled *d, int64_t t)
{
    int64_t rest = t % d->interval;
    return rest <= 0 ? t - rest : t > TSM_TIME_MAX - d->interval ? t : t - rest + d->interval;
}

int64_t tsm_downsampled_border(const struct tsm_downsampled *d, bool all_shards)
{
    int64_t first = INT64_MAX, stored_from = INT64_MAX, stored_to = INT64_MIN;
    int64_t border = d->query->expired > 0 ? tsm_downsampled_ceiling(d, d->query->expired)
                                           : TSM_TIME_MIN;
    if (!d->target || !all_shards)
        return d->target ? border : TSM_TIME_MIN;
    for (size_t i = 0; i < d->source->ngroups; i++)
        if (!d->source->groups[i].deleted_at && d->source->groups[i].start < first)
            first = d->source->groups[i].start;
    for (size_t i = 0; i < d->target->ngroups; i++) {
        const struct tsm_shard_group *g = &d->target->groups[i];
        stored_from = !g->deleted_at && g->start < stored_from ? g->start : stored_from;
        stored_to = !g->deleted_at && g->end > stored_to ? g->end : stored_to;
    }
    first = first < stored_to ? first : stored_to;
    return stored_from < first && border < first ? first - first % d->interval : border;
}

/* ---- the statement --------------------------------------------------------------------------- */

struct tsm_str tsm_downsampling_name(struct tsm_arena *a, const struct tsm_ddl *d)
{
    char text[TSM_TIME_TEXT_MAX];
    int n = (int)tsm_format_duration_influxql(text, d->downsample);
    return tsm_str_of(tsm_arena_printf(a, "%.*s_%.*s", (int)d->name.n, d->name.p, n, text));
}

static int check_repeated(const struct tsm_downsampled *old, const struct tsm_rp *rp,
                          int64_t interval, struct tsm_err *err)
{
    char text[TSM_TIME_TEXT_MAX];
    if (old->target == rp)
        return tsm_err_set(err, TSM_EQUERY,
                           "%.*s has the summaries of %.*s, and cannot be downsampled again: limit "
                           "it with DURATION",
                           (int)rp->name.n, rp->name.p, (int)old->source->name.n,
                           old->source->name.p);
    if (old->interval != interval)
        return tsm_err_set(err, TSM_EQUERY,
                           "%.*s is downsampled to %.*s, and that interval cannot be changed",
                           (int)rp->name.n, rp->name.p,
                           (int)tsm_format_duration_influxql(text, old->interval), text);
    return TSM_OK;
}

/* kept: the duration of the target. */
static int check_durations(const struct tsm_ddl *d, int64_t shard, int64_t kept,
                           struct tsm_str holder, struct tsm_err *err)
{
    char text[TSM_TIME_TEXT_MAX];
    if (!is_interval(d->downsample))
        return tsm_err_set(err, TSM_EQUERY,
                           "the interval of DOWNSAMPLE must divide a day, as 5m, 1h or 1d do");
    if (shard % d->downsample || (d->duration && d->duration < shard))
        return tsm_err_set(err, TSM_EQUERY,
                           "a shard of %.*s must hold whole intervals, and be no longer than the "
                           "time after AFTER: add a clause such as SHARD DURATION 1d",
                           (int)tsm_format_duration_influxql(text, shard), text);
    if (kept && (!d->duration || d->duration >= kept))
        return tsm_err_set(err, TSM_EQUERY,
                           "the summaries would be kept for %.*s, which is no longer than the raw "
                           "points: first give %.*s a longer DURATION",
                           (int)tsm_format_duration_influxql(text, kept), text, (int)holder.n,
                           holder.p);
    return TSM_OK;
}

/* Makes the target and its query, where they are missing. */
static int set_up(struct tsm_meta *m, const struct tsm_ddl *d, const struct tsm_database *db,
                  const struct tsm_rp *rp, struct tsm_str name, struct tsm_err *err)
{
    const struct tsm_rp *target = tsm_meta_rp(db, name);
    const int64_t kept = target ? target->duration : rp->duration;
    const int64_t shard = d->has_shard_duration
                              ? tsm_meta_shard_duration(d->shard_duration, d->duration)
                              : rp->shard_group_duration;
    const uint32_t replicas = rp->replica_n;
    const struct tsm_rp_spec spec = {name, &kept, &shard, .replica_n = &replicas};
    struct tsm_buf text = {0};
    tsm_downsampling_print(&text, d->database, d->name, name, d->downsample);
    const struct tsm_continuous query = {.name = name, .query = tsm_buf_view(&text)};
    int rc = check_durations(d, shard, kept, target ? name : d->name, err);
    for (size_t i = 0; i < db->ncontinuous && rc == TSM_OK; i++)
        if (tsm_str_eq(db->continuous[i].name, name) &&
            !tsm_str_eq(db->continuous[i].query, query.query))
            rc = tsm_err_set(err, TSM_EQUERY, "another continuous query has the name %.*s",
                             (int)name.n, name.p);
    if (rc == TSM_OK && !target)
        rc = tsm_meta_create_rp(m, d->database, &spec, err);
    if (rc == TSM_OK)
        rc = tsm_meta_create_continuous(m, d->database, &query, err);
    tsm_buf_release(&text);
    return rc;
}

int tsm_downsampling_alter(struct tsm_meta *m, const struct tsm_ddl *d,
                           const struct tsm_rp_spec *spec, struct tsm_err *err)
{
    const struct tsm_database *db = tsm_meta_database(m, d->database);
    const struct tsm_rp *rp = db ? tsm_meta_rp(db, d->name) : NULL;
    struct tsm_downsampled old;
    struct tsm_arena a = {0};
    int rc = tsm_downsampled_find(db, rp, &old) ? check_repeated(&old, rp, d->downsample, err)
                                                : TSM_OK;
    if (rc == TSM_OK && rp) /* Otherwise the last step names what is missing. */
        rc = set_up(m, d, db, rp, tsm_downsampling_name(&a, d), err);
    tsm_arena_release(&a);
    return rc == TSM_OK ? tsm_meta_alter_rp(m, d->database, spec, err) : rc;
}
