/*
 * query/show/show_cardinality.c: SHOW … CARDINALITY.
 *
 * influxd estimates the number of all series and measurements of a database. Here this number is
 * exact. With clauses, and for everything else, influxd counts: this is count(distinct(…)) over
 * the shards of the sources' policies.
 */
#include "base/alloc.h"
#include "base/account.h"
#include "base/map.h"
#include "base/sort.h"
#include "base/time.h"
#include "format/tag_list.h"
#include "query/context/downsampled.h"
#include "query/show/show_impl.h"
#include "query/show/system_select.h"
#include "store/read/series_count.h"

#include "base/banned.h"

/* ---- the estimate ---------------------------------------------------------------------------- */

/* Lists the series of a measurement, and counts each once. */
static int list_series(struct tsm_shower *s, struct tsm_shard *const *shards, size_t n,
                       struct tsm_str name, int64_t *count)
{
    struct tsm_series_walk w = {0};
    struct tsm_map seen = {0};
    unsigned rounds = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        rc = tsm_series_walk_start(&w, shards[i], name, NULL, s->err);
        while (rc == TSM_OK && tsm_series_walk_next(&w)) {
            uint64_t hash = n > 1 ? tsm_hash(w.series) : 0;
            bool known = n > 1 && tsm_map_get(&seen, w.series, hash) != TSM_MAP_NONE;
            if (n > 1 && !known)
                tsm_map_put(&seen, w.series, hash, 0);
            *count += !known;
            rc = tsm_control_round(s->q->opt->control, &rounds, s->err);
        }
    }
    tsm_series_walk_release(&w);
    tsm_map_release(&seen);
    return rc;
}

static int count_series(struct tsm_shower *s, struct tsm_str name, int64_t *count)
{
    struct tsm_shard_index *x = &s->index;
    uint64_t found;
    tsm_shard_index_cover(x, name);
    int rc = tsm_count_series(x->cover, x->ncover, name, s->q->opt->jobs, &found, s->err);
    if (rc == TSM_ENOTFOUND)
        return list_series(s, x->cover, x->ncover, name, count);
    *count += (int64_t)found;
    return rc;
}

static int count_all(struct tsm_shower *s, bool series, int64_t *count)
{
    struct tsm_str_list names;
    int rc = tsm_shower_names(s, &names);
    if (!series)
        *count = (int64_t)names.n;
    for (size_t i = 0; series && i < names.n && rc == TSM_OK; i++)
        rc = count_series(s, names.items[i], count);
    tsm_str_list_release(&names);
    return rc;
}

/* For another machine: gives names instead of their number. */
static int give_items(struct tsm_shower *s, const struct tsm_series_head *head,
                      const struct tsm_str *items, size_t n)
{
    struct tsm_cells cell = {.type = TSM_STRING, .v.s = items};
    int rc = tsm_sink_series_begin(s->sink, head, s->err);
    if (rc == TSM_OK && n)
        rc = s->sink->rows(s->sink, &(struct tsm_rows){n, &cell}, s->err);
    return rc == TSM_OK ? tsm_sink_series_end(s->sink, s->err) : rc;
}

static int list_measurements(struct tsm_shower *s, const struct tsm_series_head *head)
{
    struct tsm_str_list names;
    int rc = tsm_shower_names(s, &names);
    if (rc == TSM_OK)
        rc = give_items(s, head, names.items, names.n);
    tsm_str_list_release(&names);
    return rc;
}

static int give_estimate(struct tsm_shower *s, bool series)
{
    int64_t count = 0;
    int rc = TSM_OK;
    bool known = s->q->loose || tsm_meta_database(s->q->meta, s->database);
    struct tsm_column_head column = {TSM_STR("cardinality estimation"), TSM_ROLE_OTHER};
    struct tsm_series_head head = {.columns = &column, .ncolumns = 1};
    if (known && !series && s->q->opt->list_items)
        return list_measurements(s, &head);
    if (known)
        rc = count_all(s, series, &count);
    if (rc != TSM_OK)
        return rc;
    struct tsm_cells cell = {.type = TSM_INTEGER, .v.i = &count};
    struct tsm_rows row = {1, &cell};
    rc = tsm_sink_series_begin(s->sink, &head, s->err);
    if (rc == TSM_OK)
        rc = s->sink->rows(s->sink, &row, s->err);
    return rc == TSM_OK ? tsm_sink_series_end(s->sink, s->err) : rc;
}

/* ---- WITH KEY -------------------------------------------------------------------------------- */

/* the value of a part of a condition for one tag, as influxql's Eval() gives it: a string, a
 * boolean or something else */
struct value {
    enum { VALUE_NONE, VALUE_BOOLEAN, VALUE_STRING } kind;
    bool b;
    struct tsm_str s;
};

static struct value boolean(bool b)
{
    return (struct value){.kind = VALUE_BOOLEAN, .b = b};
}

struct tag_values {
    const struct tsm_tag_list *tags;
    struct tsm_str key; /* _tagKey */
    struct tsm_err *err;
    int rc;
};

static struct value evaluate(struct tag_values *t, const struct tsm_expr *e);

static struct value variable(const struct tag_values *t, struct tsm_str name)
{
    if (tsm_str_eq(name, TSM_STR("_tagKey")))
        return (struct value){.kind = VALUE_STRING, .s = t->key};
    struct tsm_str v = tsm_tag_value(t->tags->items, t->tags->n, name);
    return v.n ? (struct value){.kind = VALUE_STRING, .s = v} : (struct value){0};
}

static struct value match(struct tag_values *t, const struct tsm_expr *e)
{
    struct value text = evaluate(t, e->u.binary.lhs);
    if (text.kind != VALUE_STRING || e->u.binary.rhs->kind != TSM_EXPR_REGEX)
        return boolean(false);
    int m = tsm_regex_match(e->u.binary.rhs->u.regex.re, text.s, t->err);
    if (m < 0)
        t->rc = m;
    return boolean((m > 0) == (e->u.binary.op == TSM_TOK_EQREGEX));
}

static struct value compare(struct tag_values *t, const struct tsm_expr *e)
{
    enum tsm_token op = e->u.binary.op;
    if (t->rc != TSM_OK || (t->rc = tsm_account_step(t->err)) != TSM_OK)
        return boolean(false);
    if (op == TSM_TOK_EQREGEX || op == TSM_TOK_NEQREGEX)
        return match(t, e);
    struct value x = evaluate(t, e->u.binary.lhs), y;
    const struct tsm_expr *rhs = e->u.binary.rhs;
    if (rhs->kind == TSM_EXPR_LIST) /* of tsm_shower_keys() */
        return boolean(tsm_names_find(rhs->u.list.items, rhs->u.list.n, x.s) != SIZE_MAX);
    y = evaluate(t, rhs);
    if (x.kind != y.kind || x.kind == VALUE_NONE)
        return boolean(false);
    bool strings = x.kind == VALUE_STRING;
    switch (op) {
    case TSM_TOK_AND:
        return boolean(!strings && x.b && y.b);
    case TSM_TOK_OR:
        return boolean(!strings && (x.b || y.b));
    case TSM_TOK_EQ:
        return boolean(strings ? tsm_str_eq(x.s, y.s) : x.b == y.b);
    case TSM_TOK_NEQ:
        return boolean(strings ? !tsm_str_eq(x.s, y.s) : x.b != y.b);
    default:
        return boolean(false);
    }
}

static struct value evaluate(struct tag_values *t, const struct tsm_expr *e)
{
    switch (e->kind) {
    case TSM_EXPR_PAREN:
        return evaluate(t, e->u.paren);
    case TSM_EXPR_BINARY:
        return compare(t, e);
    case TSM_EXPR_BOOLEAN:
        return boolean(e->u.boolean);
    case TSM_EXPR_STRING:
        return (struct value){.kind = VALUE_STRING, .s = e->u.string};
    case TSM_EXPR_VAR:
        return variable(t, e->u.var.name);
    default:
        return (struct value){0};
    }
}

/* ---- counting -------------------------------------------------------------------------------- */

struct counter {
    struct tsm_shower *s;
    struct tsm_system_select x;
    struct tsm_expr *condition; /* SHOW TAG VALUES: the condition on each tag */
    /* the condition only uses the key: the result is computed once for each key */
    bool keys_only;
    struct tsm_map key_answers;
    struct tsm_tag_list tags;
    struct tsm_map seen;
    bool lists;                /* give the items, not their number */
    struct tsm_str_list found; /* the items of a group, then */
    struct counted {           /* what has been counted in each group */
        const struct tsm_plan_group *group;
        int64_t n;
    } * items;
    size_t n;
};

static bool add(struct counter *c, struct tsm_str item)
{
    uint64_t hash = tsm_hash(item);
    if (tsm_map_get(&c->seen, item, hash) != TSM_MAP_NONE)
        return false;
    tsm_map_put(&c->seen, item, hash, 0);
    if (c->lists) {
        TSM_GROW(c->found.items, c->found.n + 1, c->found.cap);
        c->found.items[c->found.n++] = item;
    }
    return true;
}

/* Whether the condition accepts this tag. */
static bool wants_tag(struct counter *c, struct tsm_str key, int *rc)
{
    struct tag_values t = {.tags = &c->tags, .key = key, .err = c->s->err};
    uint64_t hash = c->keys_only ? tsm_hash(key) : 0;
    uint32_t known = c->keys_only ? tsm_map_get(&c->key_answers, key, hash) : TSM_MAP_NONE;
    if (known != TSM_MAP_NONE)
        return known;
    struct value v = evaluate(&t, c->condition);
    bool wanted = v.kind == VALUE_BOOLEAN && v.b;
    if (t.rc != TSM_OK)
        *rc = t.rc;
    else if (c->keys_only)
        tsm_map_put(&c->key_answers, key, hash, wanted);
    return wanted;
}

static int add_tags(struct counter *c, const struct tsm_unit *u, size_t s, bool values)
{
    int rc = tsm_tag_list_parse(&c->tags, tsm_plan_series_key(u, &u->series[s]), &c->x.plan.arena,
                                c->s->err);
    for (size_t i = 0; i < c->tags.n && rc == TSM_OK; i++) {
        if (!values)
            add(c, c->tags.items[i].key);
        else if (wants_tag(c, c->tags.items[i].key, &rc))
            add(c, c->tags.items[i].value);
    }
    return rc;
}

/* Every summary has a last value. */
static void add_fields(struct counter *c, const struct tsm_unit *u)
{
    for (size_t f = 0; f < u->nfields; f++) {
        struct tsm_str name = u->fields[f].name;
        if (u->source < c->x.named || tsm_summary_part_of(name, &name) == TSM_SUMMARY_LAST)
            add(c, name);
    }
}

/* Counts the items of a set. Items that do not depend on the series are counted once. */
static int add_set(struct counter *c, const struct tsm_unit *u, const struct tsm_plan_set *set)
{
    enum tsm_cardinality_of subject = c->s->show->subject;
    bool any = false;
    int rc = 0;
    for (size_t s = set->from; s < set->to && rc >= 0; s++) {
        rc = tsm_system_select_passes(&c->x, u, s, c->s->err);
        if (rc <= 0)
            continue;
        any = true;
        if (subject == TSM_CARDINALITY_SERIES)
            add(c, tsm_plan_series_key(u, &u->series[s]));
        else if (subject == TSM_CARDINALITY_TAG_KEY || subject == TSM_CARDINALITY_TAG_VALUES)
            rc = add_tags(c, u, s, subject == TSM_CARDINALITY_TAG_VALUES);
    }
    if (any && subject == TSM_CARDINALITY_FIELD_KEY)
        add_fields(c, u);
    if (any && subject == TSM_CARDINALITY_MEASUREMENT)
        add(c, u->name);
    return rc < 0 ? rc : TSM_OK;
}

static struct tsm_series_head head_of(const struct counter *c, const struct tsm_plan_group *g)
{
    static const struct tsm_column_head count = {{"count", 5}, TSM_ROLE_OTHER};
    static const struct tsm_column_head estimation = {{"cardinality estimation", 22},
                                                      TSM_ROLE_OTHER};
    const struct tsm_show *s = c->s->show;
    bool estimates = c->s->q->opt->dialect == TSM_DIALECT_1_12 &&
                     s->subject == TSM_CARDINALITY_SERIES && !s->exact && !s->ndimensions &&
                     !s->limit && !s->offset;
    bool strip = c->s->show->subject == TSM_CARDINALITY_MEASUREMENT;
    return (struct tsm_series_head){.name = strip ? tsm_str("", 0) : g->name,
                                    .tags = g->tags,
                                    .ntags = c->x.plan.ndimensions,
                                    .columns = estimates ? &estimation : &count,
                                    .ncolumns = 1};
}

static int give_group(struct counter *c, const struct tsm_plan_group *g)
{
    struct tsm_series_head head = head_of(c, g);
    int rc = give_items(c->s, &head, c->found.items, c->found.n);
    c->found.n = 0;
    return rc;
}

static int count_group(struct counter *c, const struct tsm_plan_group *g)
{
    const struct tsm_plan *p = &c->x.plan;
    int rc = TSM_OK;
    for (size_t i = g->first_set; i < g->first_set + g->nsets && rc == TSM_OK; i++) {
        const struct tsm_unit *u = &p->units[p->members[i].unit];
        rc = add_set(c, u, &u->sets[p->members[i].set]);
    }
    if (c->lists && c->found.n && rc == TSM_OK)
        rc = give_group(c, g);
    else if (c->seen.used)
        c->items[c->n++] = (struct counted){g, c->seen.used};
    tsm_map_release(&c->seen);
    return rc;
}

/* ---- without conditions ---------------------------------------------------------------------- */

static int compare_units(const void *x, const void *y)
{
    const struct tsm_unit *a = *(const struct tsm_unit *const *)x,
                          *b = *(const struct tsm_unit *const *)y;
    return tsm_str_cmp(a->name, b->name);
}

static void take_value(void *ctx, struct tsm_str value)
{
    add(ctx, value);
}

/* Adds what a shard knows of a measurement without looking at its series. False: it does not. */
static bool add_known(struct counter *c, const struct tsm_unit *u, int *rc)
{
    bool known = true;
    switch (c->s->show->subject) {
    case TSM_CARDINALITY_MEASUREMENT:
        add(c, u->name);
        return true;
    case TSM_CARDINALITY_FIELD_KEY:
        add_fields(c, u);
        return true;
    case TSM_CARDINALITY_TAG_KEY:
        for (size_t t = 0; t < u->ntags; t++)
            add(c, u->tags[t]);
        return true;
    case TSM_CARDINALITY_TAG_VALUES:
        for (size_t t = 0; t < u->ntags && known && *rc == TSM_OK; t++)
            if (wants_tag(c, u->tags[t], rc))
                known = tsm_measurement_values(u->shard, u->measurement, t, take_value, c,
                                               &c->x.plan.arena);
        return known;
    default:
        return false;
    }
}

/* Counts the series of a measurement in all shards, or what add_known() adds. False: they have to
 * be looked at. */
static bool count_one(struct counter *c, const struct tsm_unit *const *units, size_t n,
                      int64_t *count, int *rc)
{
    bool known = true;
    if (c->s->show->subject != TSM_CARDINALITY_SERIES) {
        for (size_t i = 0; i < n && known; i++)
            known = add_known(c, units[i], rc);
        *count = c->seen.used;
        tsm_map_release(&c->seen);
        return known;
    }
    uint64_t found = 0;
    struct tsm_shard **shards = tsm_alloc(n * sizeof *shards);
    for (size_t i = 0; i < n; i++)
        shards[i] = (struct tsm_shard *)(uintptr_t)units[i]->shard;
    *rc = tsm_count_series(shards, n, units[0]->name, c->s->q->opt->jobs, &found, c->s->err);
    tsm_free(shards);
    *count = (int64_t)found;
    known = *rc != TSM_ENOTFOUND;
    *rc = known ? *rc : TSM_OK;
    return known;
}

/* Counts all of each measurement. False: the series have to be looked at. */
static bool count_known(struct counter *c, int *rc)
{
    struct tsm_plan *p = &c->x.plan;
    const struct tsm_unit **units = tsm_arena_alloc(&p->arena, (p->nunits + 1) * sizeof *units);
    bool known = true;
    for (size_t i = 0; i < p->nunits; i++)
        units[i] = &p->units[i];
    tsm_sort(units, p->nunits, sizeof *units, compare_units);
    c->items = tsm_alloc((p->nunits + 1) * sizeof *c->items);
    for (size_t i = 0, end; i < p->nunits && known && *rc == TSM_OK; i = end) {
        struct tsm_plan_group *g = tsm_arena_calloc(&p->arena, sizeof *g);
        g->name = units[i]->name;
        for (end = i; end < p->nunits && tsm_str_eq(units[end]->name, g->name);)
            end++;
        int64_t count;
        known = count_one(c, units + i, end - i, &count, rc);
        if (count)
            c->items[c->n++] = (struct counted){g, count};
    }
    if (known)
        return true;
    tsm_free(c->items);
    c->items = NULL;
    c->n = 0;
    return false;
}

/* ---- the answer ------------------------------------------------------------------------------ */

/* Gives one row. With GROUP BY time(), influxd gives one for each interval since 1970; the items
 * are in the first one. */
static int give_rows(struct counter *c, int64_t n)
{
    const struct tsm_compiled *k = &c->x.compiled;
    const struct tsm_show *show = c->s->show;
    int64_t batch[TSM_SHOW_BATCH], intervals = 1;
    unsigned rounds = 0;
    int rc = TSM_OK;
    if (k->interval) {
        __int128 all = ((__int128)k->tmax - k->offset) / k->interval + 1;
        intervals = all < 0 ? 0 : all > INT64_MAX ? INT64_MAX : (int64_t)all;
        rc = tsm_control_buckets(c->s->q->opt->control, (uint64_t)intervals, c->s->err);
    }
    int64_t end = show->limit > 0 && show->limit < intervals - show->offset
                      ? show->offset + show->limit
                      : intervals;
    for (int64_t at = show->offset; at < end && rc == TSM_OK;) {
        size_t many = end - at < TSM_SHOW_BATCH ? (size_t)(end - at) : TSM_SHOW_BATCH;
        for (size_t i = 0; i < many; i++)
            batch[i] = at + (int64_t)i == 0 ? n : 0;
        struct tsm_cells cell = {.type = TSM_INTEGER, .v.i = batch};
        struct tsm_rows rows = {many, &cell};
        rc = c->s->sink->rows(c->s->sink, &rows, c->s->err);
        if (rc == TSM_OK)
            rc = tsm_control_round(c->s->q->opt->control, &rounds, c->s->err);
        at += (int64_t)many;
    }
    return rc;
}

static int compare_tags(const struct counted *x, const struct counted *y, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int c = tsm_str_cmp(x->group->tags[i].value, y->group->tags[i].value);
        if (c)
            return c;
    }
    return 0;
}

static int compare_counted(const void *x, const void *y, void *ndimensions)
{
    return compare_tags(x, y, *(const size_t *)ndimensions);
}

/* Measurements are counted without their names, so groups with the same tags are joined. */
static void merge_names(struct counter *c)
{
    size_t ndimensions = c->x.plan.ndimensions, n = 0;
    if (c->n)
        qsort_r(c->items, c->n, sizeof *c->items, compare_counted, &ndimensions);
    for (size_t i = 0; i < c->n; i++) {
        if (n && compare_tags(&c->items[n - 1], &c->items[i], ndimensions) == 0)
            c->items[n - 1].n += c->items[i].n;
        else
            c->items[n++] = c->items[i];
    }
    c->n = n;
}

static int give(struct counter *c)
{
    int rc = TSM_OK;
    if (c->s->show->subject == TSM_CARDINALITY_MEASUREMENT)
        merge_names(c);
    if (c->s->show->offset > 0 && !c->x.compiled.interval)
        return TSM_OK;
    for (size_t i = 0; i < c->n && rc == TSM_OK; i++) {
        struct tsm_series_head head = head_of(c, c->items[i].group);
        rc = tsm_sink_series_begin(c->s->sink, &head, c->s->err);
        if (rc == TSM_OK)
            rc = give_rows(c, c->items[i].n);
        if (rc == TSM_OK)
            rc = tsm_sink_series_end(c->s->sink, c->s->err);
    }
    return rc;
}

/* ---- the statement --------------------------------------------------------------------------- */

static int refuse_time(struct tsm_shower *s)
{
    static const char *const names[] = {
        [TSM_CARDINALITY_SERIES] = "SHOW SERIES EXACT CARDINALITY",
        [TSM_CARDINALITY_MEASUREMENT] = "SHOW MEASUREMENT EXACT CARDINALITY",
        [TSM_CARDINALITY_TAG_KEY] = "SHOW TAG KEY EXACT CARDINALITY",
        [TSM_CARDINALITY_FIELD_KEY] = "SHOW FIELD KEY CARDINALITY",
    };
    if (s->show->subject == TSM_CARDINALITY_TAG_VALUES || !tsm_expr_has_time(s->show->condition))
        return TSM_OK;
    return tsm_err_set(s->err, TSM_EQUERY, "%s doesn't support time in WHERE clause",
                       names[s->show->subject]);
}

static int count_groups(struct counter *c)
{
    struct tsm_shower *s = c->s;
    const struct tsm_expr *condition = s->show->condition;
    if (s->show->subject == TSM_CARDINALITY_TAG_VALUES) {
        struct tsm_expr *keys = tsm_shower_keys(s);
        condition = condition ? tsm_expr_binary(&s->arena, TSM_TOK_AND,
                                                tsm_expr_copy(&s->arena, condition), keys)
                              : keys;
    }
    int rc = tsm_system_select_open(&c->x, s->q, s->show, condition, true, s->err);
    if (rc != TSM_OK || !c->x.visible)
        return rc;
    c->condition = c->x.compiled.condition;
    /* A chosen series counts for all fields that its shard has of the measurement. */
    c->x.all_shards = s->show->subject == TSM_CARDINALITY_FIELD_KEY;
    c->keys_only = !s->show->condition;
    c->lists = s->q->opt->list_items && s->show->subject != TSM_CARDINALITY_SERIES &&
               !c->x.compiled.interval && !s->show->offset;
    if (!s->show->condition && !s->show->ndimensions && !c->lists && count_known(c, &rc))
        return rc == TSM_OK ? give(c) : rc;
    if (rc == TSM_OK)
        rc = tsm_system_select_list(&c->x, s->err);
    c->items = tsm_alloc((c->x.plan.ngroups + 1) * sizeof *c->items);
    for (size_t i = 0; i < c->x.plan.ngroups && rc == TSM_OK; i++)
        rc = count_group(c, &c->x.plan.groups[i]);
    return rc == TSM_OK ? give(c) : rc;
}

int tsm_show_cardinality(struct tsm_shower *s)
{
    const struct tsm_show *show = s->show;
    bool bare = !show->exact && !show->nsources && !show->condition && !show->ndimensions &&
                !show->limit && !show->offset;
    if (bare &&
        (show->subject == TSM_CARDINALITY_SERIES || show->subject == TSM_CARDINALITY_MEASUREMENT)) {
        int rc = tsm_query_ctx_database(s->q, show->database, &s->database, s->err);
        return rc == TSM_OK ? give_estimate(s, show->subject == TSM_CARDINALITY_SERIES) : rc;
    }
    int rc = refuse_time(s);
    if (rc != TSM_OK)
        return rc;
    struct counter *c = tsm_calloc(1, sizeof *c);
    c->s = s;
    rc = count_groups(c);
    tsm_system_select_release(&c->x);
    tsm_tag_list_release(&c->tags);
    tsm_map_release(&c->key_answers);
    tsm_map_release(&c->seen);
    tsm_str_list_release(&c->found);
    tsm_free(c->items);
    tsm_free(c);
    return rc;
}
