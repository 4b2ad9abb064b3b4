/* table/json/rows.c: writes the rows of one table of a document as JSON lines. */
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "table/json/document_impl.h"
#include "base/banned.h"

static node string(struct tsm_str text)
{
    return (node){.kind = '"', .text = text};
}

static void put_key(struct tsm_buf *row, struct tsm_str key)
{
    tsm_buf_puts(row, !row->len ? "{\"" : row->data[row->len - 1] == '{' ? "\"" : ",\"");
    tsm_buf_str(row, key);
    tsm_buf_puts(row, "\":");
}

static void put(struct walk *w, struct tsm_str key, node value)
{
    const struct tsm_csv_options *opt = w->s->opt;
    struct tsm_csv_moment m;
    int64_t offset;
    if (w->row.len > TSM_LINE_MAX) /* The reader of lines will reject it. */
        return;
    put_key(&w->row, key);
    tsm_json_print(&w->row, value);
    if (!(w->offset.kind || w->zone.kind) || value.kind != '"' || opt->times.zone.name ||
        tsm_csv_time_name(key) != TSM_CSV_NAMES_TIME ||
        !tsm_csv_take_apart(&opt->times, value.text, &m) || !m.clocked)
        return;
    const bool utc = tsm_csv_has_word(key, "utc gmt");
    w->utc |= utc;
    if (utc || m.has_offset)
        return;
    if (w->offset.kind && tsm_parse_int(w->offset.text, &offset)) {
        w->row.len--;
        tsm_buf_printf(&w->row, "%c%02lld:%02lld\"", offset < 0 ? '-' : '+', llabs(offset / 3600),
                       llabs(offset / 60 % 60));
    } else if (w->zone.kind && (!opt->time.n || tsm_csv_is_listed(opt->time, key)) &&
               (!w->local.n || !tsm_csv_is_local(key))) {
        w->local = key;
    }
}

void tsm_json_refuse(struct walk *w, struct tsm_buf *message)
{
    REFUSE(w, "%s", tsm_buf_cstr(message));
    tsm_buf_release(message);
}

/* Some programs write Europe\/Rome. */
static struct tsm_str zone_name(const struct walk *w)
{
    char *name = tsm_arena_alloc(w->arena, w->zone.text.n);
    size_t n = 0;
    for (size_t i = 0; i < w->zone.text.n; i++)
        if (w->zone.text.p[i] != '\\')
            name[n++] = w->zone.text.p[i];
    return tsm_str(name, n);
}

/* A time that is named local needs no zone if the reader of lines will take its twin in UTC. */
static void check_zone(struct walk *w)
{
    if (w->local.n && (w->s->opt->time.n || !w->utc || !tsm_csv_is_local(w->local))) {
        struct tsm_buf text = {0};
        tsm_buf_printf(&text, "the times in '%.*s' have no offset, and the document names a zone",
                       TSM_CSV_SHOWN(w->local));
        tsm_csv_add_option_choice(&text, "they are local", "time-zone", zone_name(w));
        if (!tsm_csv_is_local(w->local))
            tsm_csv_add_choice(&text, "they are UTC", " --time-zone UTC");
        tsm_csv_add_detail(&text, "--time names another key.");
        tsm_json_refuse(w, &text);
    }
    w->local.n = 0;
    w->utc = false;
}

/* A key that the row has already gets an underscore. */
static void put_label(struct tsm_buf *row, node label)
{
    const size_t before = row->len;
    put_key(row, label.key);
    const size_t at = row->len - label.key.n - 3;
    while (memmem(row->data, before, row->data + at, row->len - at)) {
        row->len -= 2;
        tsm_buf_puts(row, "_\":");
    }
    tsm_json_print(row, label);
}

static void end_row(struct walk *w)
{
    bool tags = false;
    check_zone(w);
    for (size_t i = 0; i < w->nlabels; i++)
        if (!w->labels[i].tag)
            put_label(&w->row, w->labels[i].value);
    for (size_t i = 0; i < w->nlabels; i++) {
        if (!w->labels[i].tag)
            continue;
        if (!tags)
            tsm_buf_puts(&w->row, w->row.len ? ",\"tags\":{" : "{\"tags\":{");
        tags = true;
        put_label(&w->row, w->labels[i].value);
    }
    tsm_buf_puts(&w->row, tags ? "}}\n" : w->row.len ? "}\n" : "{}\n");
    tsm_buf_add(&w->s->rows->tail, w->row.data, w->row.len);
    tsm_json_spill_trim(w->s->rows);
    w->row.len = 0;
}

/* Adds the key of a row. A small number only counts the rows. */
static void put_index(struct walk *w, node index, bool dated, bool counter)
{
    index.key = !dated              ? TSM_STR("entry")
                : index.text.n == 4 ? TSM_STR("year")
                : index.text.n == 6 || digits(index.text) == 8 || index.text.n == 7
                    ? TSM_STR("date")
                    : TSM_STR("time");
    if (dated)
        put(w, index.key, index);
    else if (!counter)
        put_label(&w->row, index);
}

static void put_members(struct walk *w, node row)
{
    /* GeoJSON and portals of open data wrap the columns in an object. */
    const node fields = get(row, "name measurement").kind ? (node){0} : get(row, "fields");
    const node own = tsm_str_eq(get(row, "type").text, TSM_STR("Feature")) ? get(row, "properties")
                     : tsm_json_has_time(w, fields)                        ? fields
                                                                           : row;
    const node first = tsm_json_first(own);
    const bool wrapped = own.text.p != row.text.p;
    /* In the first place, this key would name the measurement. */
    const bool named = tsm_str_eq(first.key, TSM_STR("name"));
    for (node c = named ? tsm_json_next(first) : first; c.kind; c = tsm_json_next(c))
        put(w, c.key, c);
    if (named)
        put(w, first.key, first);
    for (node c = tsm_json_first(row); wrapped && c.kind && w->row.len < TSM_LINE_MAX;
         c = tsm_json_next(c))
        if (c.text.p != own.text.p)
            put_label(&w->row, c);
}

void tsm_json_write_objects(struct walk *w, node rows, struct tsm_str key, bool dated)
{
    const bool counter = tsm_str_eq(tsm_json_first(rows).key, TSM_STR("0"));
    TSM_JSON_EACH (row, rows) {
        key = rows.kind == '{' ? row.key : key;
        if (row.kind == '[' && tsm_json_first(row).kind == '{') {
            tsm_json_write_objects(w, row, key, dated);
            continue;
        }
        if (!w->s->opt->rows.n && !w->tables++ && tsm_json_holds_list(row, LONG))
            w->rc = TSM_EPARSE;
        if (row.kind != '{')
            put(w, TSM_STR("value"), row);
        else
            put_members(w, row);
        if (key.n)
            put_index(w, string(key), dated && !get(row, "time timestamp ts date").kind, counter);
        end_row(w);
    }
}

/* Returns true if a number is written as JSON demands. */
static bool is_decimal(struct tsm_str s)
{
    s = tsm_str_starts(s, TSM_STR("-")) ? tsm_str(s.p + 1, s.n - 1) : s;
    return digits(s) && (*s.p != '0' || digits(s) == 1) && tsm_csv_is_digit(s.p[s.n - 1]);
}

void tsm_json_write_tuples(struct walk *w, node rows, node parent)
{
    const node header = tsm_json_header_of(rows, parent);
    const size_t time = tsm_json_time_cell(w, rows, header);
    const bool pairs = time != SIZE_MAX && count(tsm_json_first(rows), 3) == 2;
    node index = tsm_json_first(get(parent, "index"));
    const bool dated = !is_nested(index) && tsm_json_is_time(index.text);
    const bool counter = !index.kind || tsm_str_eq(index.text, TSM_STR("0"));
    TSM_JSON_EACH (row, rows) {
        node name = tsm_json_first(header);
        size_t i = 0;
        if (row.text.p == header.text.p)
            continue;
        TSM_JSON_EACH (c, row) {
            char key[32];
            double number;
            /* Prometheus and exchanges quote their numbers. */
            if (!name.kind && c.kind == '"' && is_decimal(c.text) &&
                tsm_parse_float(c.text, &number))
                c.kind = '0';
            snprintf(key, sizeof key, "value_%zu", i);
            put(w,
                name.kind ? name_of(name)
                          : tsm_str_of(i == time        ? "time"
                                       : pairs && i < 2 ? "value"
                                                        : key),
                c);
            name = tsm_json_next(name);
            i++;
        }
        put_index(w, index, dated, counter);
        index = tsm_json_next(index);
        end_row(w);
    }
}

void tsm_json_leave_out(struct walk *w, struct tsm_str name)
{
    enum { LISTED = 800 }; /* bytes */
    struct tsm_json_findings *found = w->s->found;
    if (!name.n || found->more)
        return;
    for (struct tsm_str rest = tsm_buf_view(&found->left_out); rest.n;)
        if (tsm_str_eq(tsm_csv_take_until(&rest, '\n'), name))
            return;
    found->more = found->left_out.len + name.n > LISTED;
    if (!found->more)
        tsm_buf_printf(&found->left_out, "%.*s\n", ALL(name));
}

static void add_column(struct walk *w, node n, struct tsm_str name)
{
    if (w->ncolumns == COLUMNS) {
        REFUSE(w, "more than %d columns", COLUMNS);
        return;
    }
    TSM_GROW(w->columns, w->ncolumns + 1, w->capcolumns);
    w->columns[w->ncolumns] = tsm_json_first(n);
    w->columns[w->ncolumns++].key = name;
}

static void add_columns(struct walk *w, node n, struct tsm_str prefix, size_t rows)
{
    size_t i = 0;
    for (node c = tsm_json_first(n); c.kind && !w->rc; c = tsm_json_next(c), i++) {
        struct tsm_str key = n.kind == '{' ? c.key : name_of(c);
        if (!tsm_json_count_columns(c, rows)) {
            if (!prefix.n && c.kind == '[' && tsm_json_first(c).kind == '0')
                REFUSE(w,
                       "'%.*s' does not have %zu values like the times: correct it, or remove it "
                       "by jq 'del(..|.[\"%.*s\"]?)'",
                       TSM_CSV_SHOWN(key), rows, ALL(key));
            else if (c.kind == '[')
                tsm_json_leave_out(w, key);
            continue;
        }
        if (!key.n && count(n, 2) == 2)
            key = tsm_str_of(tsm_arena_printf(w->arena, "%zu", i));
        if (prefix.n && tsm_str_eq(key, TSM_STR("data")) && tsm_json_count_columns(n, rows) == 1)
            key.n = 0;
        if (tsm_json_is_column(c, rows))
            add_column(w, c, join(w, prefix, key));
        else
            add_columns(w, c, join(w, prefix, key), rows);
    }
}

void tsm_json_write_columns(struct walk *w, node n, bool frame)
{
    node lead = frame ? tsm_json_first(n) : tsm_json_time_column(w, n, '[');
    w->ncolumns = 0;
    TSM_JSON_EACH (c, n) {
        lead = !lead.kind && c.kind == '[' ? c : lead;
        if (frame)
            add_column(w, c, c.key);
    }
    if (!frame)
        add_columns(w, n, TSM_STR(""), count(lead, SIZE_MAX));
    const bool dated = tsm_json_is_time(tsm_json_first(lead).key);
    const bool plural = !w->s->opt->time.n &&
                        tsm_csv_has_only(lead.key, "times timestamps dates", "");
    TSM_JSON_EACH (row, lead) {
        for (size_t i = 0; i < w->ncolumns; i++) {
            node *c = &w->columns[i];
            const struct tsm_str name = c->key;
            put(w, plural && name.p == lead.key.p ? tsm_str(name.p, name.n - 1) : name, *c);
            *c = tsm_json_next(*c);
            c->key = name;
        }
        put_index(w, string(row.key), dated, true);
        end_row(w);
    }
}

/* Writes a series of /query in Telegraf's shape, in which a field may have any name. */
static void write_series(struct walk *w, node series)
{
    const node name = get(series, "name"), tags = get(series, "tags"),
               columns = get(series, "columns");
    const bool timed = tsm_str_eq(tsm_json_first(columns).text, TSM_STR("time"));
    w->s->partial |= tsm_str_eq(get(series, "partial").text, TSM_STR("true"));
    TSM_JSON_EACH (row, get(series, "values")) {
        node cell = tsm_json_first(row), column = tsm_json_first(columns);
        put(w, TSM_STR("name"), name);
        put(w, TSM_STR("tags"), tags);
        put(w, TSM_STR("time"), timed ? cell : (node){0});
        tsm_buf_puts(&w->row, ",\"fields\":{");
        for (size_t i = 0; cell.kind;
             i++, cell = tsm_json_next(cell), column = tsm_json_next(column))
            if (i || !timed)
                put(w, name_of(column), cell);
        tsm_buf_byte(&w->row, '}');
        end_row(w);
    }
}

void tsm_json_write_answer(struct walk *w, node results)
{
    TSM_JSON_EACH (result, results) {
        const node error = get(result, "error");
        if (error.kind == '"')
            REFUSE(w, "the answer has an error: %.*s", TSM_CSV_SHOWN(error.text));
        w->s->partial = tsm_str_eq(get(result, "partial").text, TSM_STR("true"));
        TSM_JSON_EACH (series, get(result, "series"))
            write_series(w, series);
    }
}
