/* table/json/sample.c: rewrites JSON lines as a table, to find their time and their tags. */
#include <inttypes.h>

#include "table/json/json.h"
#include "table/series/series.h"
#include "table/time/time_sample.h"
#include "base/banned.h"

enum {
    COLUMNS = 500, /* the table takes so many keys, and as many more that may hold the time */
    LONGEST_CELL = 200,
    TABLE_BYTES = 1 << 20,
};

const struct tsm_jsonl_member *tsm_jsonl_own_name(struct tsm_csv *csv,
                                                  const struct tsm_jsonl_object *o)
{
    const struct tsm_jsonl_member *name = tsm_jsonl_get(o, TSM_JSONL_TOP, TSM_STR("name"));
    const struct tsm_jsonl_member *time = tsm_jsonl_get(o, TSM_JSONL_TOP, TSM_STR("time"));
    if (o->names[TSM_JSONL_FIELDS].used)
        return name ? name : tsm_jsonl_get(o, TSM_JSONL_TOP, TSM_STR("measurement"));
    if (!name || !time)
        return NULL;
    if (o->names[TSM_JSONL_TAGS].used)
        return name;
    if (!csv->name_decided)
        csv->name_is_measurement = name == o->members && time == name + 1;
    csv->name_decided = true;
    return csv->name_is_measurement ? name : NULL;
}

struct tsm_str tsm_jsonl_measurement(struct tsm_csv *csv, const struct tsm_jsonl_object *o,
                                     const struct tsm_jsonl_member **from)
{
    const struct tsm_csv_options *opt = csv->opt;
    if (opt->measurement_column) {
        *from = tsm_jsonl_find(o, opt->measurement);
        return *from ? (*from)->text : TSM_STR("");
    }
    *from = opt->measurement.n ? NULL : tsm_jsonl_own_name(csv, o);
    if (*from && !o->names[TSM_JSONL_FIELDS].used && tsm_csv_is_listed(opt->tags, (*from)->name))
        *from = NULL;
    return *from ? (*from)->text : opt->measurement.n ? opt->measurement : csv->context.stem;
}

static bool deserves_column(const struct tsm_csv *csv, const struct tsm_csv_table *t,
                            const struct tsm_jsonl_member *m)
{
    const struct tsm_csv_options *opt = csv->opt;
    if (t->ncolumns == 2 * (size_t)COLUMNS || !tsm_csv_trim(m->text).n ||
        tsm_csv_column(t, m->name))
        return false;
    if (tsm_csv_is_listed(opt->time, m->name) || tsm_str_eq(opt->zone_column, m->name))
        return true;
    if (m->section == TSM_JSONL_TAGS) /* A document's rows may need further tags. */
        return csv->context.document && t->guessed && !tsm_csv_resembles_time(m->text);
    /* A clock that counts from the boot can look like seconds since 1970. */
    return m->section == TSM_JSONL_TOP && !tsm_csv_has_word(m->name, "monotonic") &&
           (t->ncolumns < COLUMNS || tsm_csv_time_name(m->name));
}

/* Adds the keys at one depth. Returns true if there are deeper ones. */
static bool add_columns(struct tsm_csv *csv, struct tsm_csv_table *t,
                        const struct tsm_jsonl_object *o, size_t depth)
{
    const struct tsm_jsonl_member *from;
    const struct tsm_str measurement = tsm_jsonl_measurement(csv, o, &from);
    bool deeper = false;
    if (measurement.n > TSM_KEY_MAX)
        return false;
    t->guessed &= csv->context.document ? !o->names[TSM_JSONL_FIELDS].used
                                        : o->n == o->names[TSM_JSONL_TOP].used;
    for (size_t i = 0; i < o->n; i++) {
        const struct tsm_jsonl_member *m = &o->members[i];
        deeper |= m->depth > depth;
        if (m->depth != depth || !deserves_column(csv, t, m))
            continue;
        const unsigned known = tsm_csv_known_get(csv->context.known, measurement, m->name);
        const struct tsm_str name = tsm_arena_str(&t->arena, m->name);
        t->columns[t->ncolumns] = (struct tsm_csv_column){
            .name = name,
            .role = m == from ? TSM_CSV_MEASUREMENT
                    : known == TSM_CSV_KNOWN_TAG || (t->guessed && m->section == TSM_JSONL_TAGS)
                        ? TSM_CSV_TAG
                        : TSM_CSV_FIELD,
            .type = TSM_NONE,
            .listed = tsm_csv_is_listed(csv->opt->types, name),
            .stored = known & ~(unsigned)TSM_CSV_KNOWN_TAG,
        };
        tsm_map_put(&t->names, name, tsm_hash(name), (uint32_t)t->ncolumns++);
    }
    return deeper;
}

/* Text that is long or needs escapes is no time, so a hash can stand for it. */
static void add_rows(const struct tsm_csv_table *t, const struct tsm_jsonl_line *line,
                     struct tsm_buf *rows)
{
    for (size_t k = 0; k < line->n && rows->len < TABLE_BYTES; k++) {
        for (size_t i = 0; i < t->ncolumns; i++) {
            const struct tsm_jsonl_member *m = tsm_jsonl_find(&line->objects[k],
                                                              t->columns[i].name);
            if (m && (m->text.n > LONGEST_CELL || strcspn(m->text.p, "\"\r\n") < m->text.n))
                tsm_buf_printf(rows, "text %" PRIx64, tsm_hash(m->text));
            else if (m && m->type != TSM_STRING)
                tsm_buf_str(rows, m->text);
            else if (m)
                tsm_buf_printf(rows, "\"%s\"", m->text.p);
            tsm_buf_byte(rows, i + 1 < t->ncolumns ? ',' : '\n');
        }
    }
}

/* Invalid lines are left out here. They are rejected when their turn comes. */
static void fill_table(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str lines,
                       struct tsm_buf *rows)
{
    struct tsm_jsonl_line line = {0};
    struct tsm_buf later = {0}; /* the rows since the last new column */
    t->columns = tsm_arena_alloc(&t->arena, 2 * sizeof *t->columns * COLUMNS);
    for (struct tsm_str rest = lines; rest.n; add_rows(t, &line, &later)) {
        const char *start = rest.p;
        tsm_jsonl_parse(&line, tsm_jsonl_take_line(&rest), csv->layout.most, NULL);
        /* The first of equally likely columns becomes the time, so outer keys come first. */
        for (size_t i = 0; i < line.n; i++)
            for (size_t depth = 1; add_columns(csv, t, &line.objects[i], depth);)
                depth++;
        lines.n = t->width < t->ncolumns ? (size_t)(start - lines.p) : lines.n;
        later.len = t->width < t->ncolumns ? 0 : later.len;
        t->width = t->nneeded = t->ncolumns;
    }
    for (; lines.n && rows->len < TABLE_BYTES; add_rows(t, &line, rows))
        tsm_jsonl_parse(&line, tsm_jsonl_take_line(&lines), csv->layout.most, NULL);
    tsm_buf_add(rows, later.data, rows->len < TABLE_BYTES ? later.len : 0);
    tsm_buf_release(&later);
    tsm_jsonl_line_release(&line);
}

static bool has_given_time(struct tsm_csv_table *t, struct tsm_str time)
{
    bool all = true;
    for (struct tsm_str name; tsm_csv_take_name(&time, &t->arena, &name);)
        all &= tsm_csv_column(t, name) != NULL;
    return all;
}

static void adopt_table(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows)
{
    if (t->guessed)
        tsm_csv_find_tags(csv, t, rows);
    tsm_csv_order_tags(t);
    csv->table = t;
}

int tsm_jsonl_detect(struct tsm_csv *csv, struct tsm_str lines, struct tsm_err *err)
{
    const struct tsm_csv_options *opt = csv->opt;
    struct tsm_csv_table *t = tsm_csv_table_new(&csv->layout);
    struct tsm_buf rows = {0};
    struct tsm_err cause;
    int rc = TSM_OK;
    t->shape.separator = ',';
    t->text = t->header = TSM_STR("");
    t->guessed = !opt->tags.n && !opt->fields.n && !opt->duplicates;
    fill_table(csv, t, lines, &rows);
    if (t->ncolumns && has_given_time(t, opt->time))
        rc = tsm_csv_find_time(csv, t, tsm_buf_view(&rows), &cause);
    if (rc != TSM_OK)
        tsm_err_set(err, rc, "%s", cause.msg + (strncmp(cause.msg, "csv: ", 5) == 0 ? 5 : 0));
    if (rc == TSM_OK && t->time != TSM_CSV_NO_COLUMN && !t->arrivals)
        adopt_table(csv, t, tsm_buf_view(&rows));
    else
        tsm_csv_table_free(t);
    tsm_buf_release(&rows);
    return rc;
}
