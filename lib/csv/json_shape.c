/* csv/json_shape.c: one walk of a document lists the paths of its tables. If there is just one, a
 * second walk writes the rows there. Paths consist of keys; arrays on the way are not named. */
#include "csv/json_shape.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/num.h"
#include "csv/json.h"
#include "csv/time_sample.h"
#include "base/banned.h"

#define ALL(s) (int)(s).n, (s).p
#define ANY TSM_STR("*")
#define IDENTIFIERS                                                                            \
    "id uuid name symbol ticker station device sensor host hostname serial mac site location " \
    "room node meter city country region metric target base latitude longitude lat lon"

typedef struct tsm_json_node node;

enum {
    SAMPLE = 16, /* the rows that decide a shape */
    LONG = 20,   /* an array of so many values is taken for a series */
    WIDE = 500,  /* and so is an object of so many members */
    PATHS = 6,
    COLUMNS = 10000,
    LABELS = 64,
    LONGEST_LABEL = 200,
};

enum shape {
    NONE,
    OBJECTS, /* [{"time":T,"v":1}] */
    TUPLES,  /* [[T,1]] */
    KEYED,   /* {T:1}, {T:{"v":1}} or {"0":{"time":T,"v":1}} */
    ARRAYS,  /* {"time":[T],"v":[1]} */
    FRAME,   /* {"v":{T:1}} or {"time":{"0":T},"v":{"0":1}} */
};

struct path {
    struct tsm_str keys[TSM_JSONL_DEPTH + 1];
    size_t n;
    uint64_t signature;
};

struct walk {
    struct tsm_json_shape *s;
    struct path at, paths[PATHS];
    size_t npaths, tables;
    bool several_rows;
    struct tsm_buf jq, advice; /* filters that lead to this node, and to the largest list */
    size_t largest;
    size_t rows, untimed; /* of all tables, and of the longest other list of objects or arrays */
    struct label {        /* a value of an enclosing object, which each row gets */
        node value;
        bool tag;
    } labels[LABELS];
    size_t nlabels;
    node offset, zone; /* what enclosing objects say about local times */
    node *columns;
    size_t ncolumns, capcolumns;
    struct tsm_buf row;
    struct tsm_arena *arena; /* lives while the second walk is in the current node */
    struct tsm_err *err;
    int rc;
};

#define REFUSE(w, ...) ((w)->rc = tsm_err_set((w)->err, TSM_EUSAGE, __VA_ARGS__))

static bool is_nested(node n)
{
    return n.kind == '{' || n.kind == '[';
}

/* Returns the first member with one of the keys, which spaces separate. */
static node get(node object, const char *keys)
{
    size_t i = 0;
    for (node c = tsm_json_first(object); object.kind == '{' && c.kind && i++ < WIDE;
         c = tsm_json_next(c))
        if (tsm_csv_is_among(c.key, tsm_str_of(keys), ' '))
            return c;
    return (node){0};
}

static size_t count(node n, size_t most)
{
    size_t i = 0;
    for (node c = tsm_json_first(n); c.kind && i < most; c = tsm_json_next(c))
        i++;
    return i;
}

static uint64_t hash_keys(node n)
{
    uint64_t hash = (uint64_t)is_nested(n);
    TSM_JSON_EACH (c, n)
        hash = 31 * hash + tsm_hash(c.key);
    return hash;
}

static node string(struct tsm_str text)
{
    return (node){.kind = '"', .text = text};
}

static struct tsm_str join(struct walk *w, struct tsm_str a, struct tsm_str b)
{
    return !a.n   ? b
           : !b.n ? a
                  : tsm_str_of(tsm_arena_printf(w->arena, "%.*s_%.*s", TSM_CSV_SHOWN(a), ALL(b)));
}

/* ---- times ---- */

static size_t digits(struct tsm_str s)
{
    size_t n = 0;
    while (n < s.n && tsm_csv_is_digit(s.p[n]))
        n++;
    return n;
}

static bool is_index(struct tsm_str key)
{
    return key.n && digits(key) == key.n;
}

/* Returns true for a text that is a time even without a name. */
static bool is_time(struct tsm_str s)
{
    const size_t n = digits(s);
    if (((n == 8 && s.n == 8) || (n == 4 && s.n == 7 && s.p[4] == '-')) &&
        (tsm_str_starts(s, TSM_STR("19")) || tsm_str_starts(s, TSM_STR("20"))))
        return true;
    return s.n && tsm_csv_resembles_time(s) && (n < 9 || n % 3 == 0 || (n % 3 == 1 && *s.p <= '2'));
}

static bool is_year(struct tsm_str s)
{
    return (s.n == 4 || s.n == 6) && is_index(s) && memcmp(s.p, "17", 2) >= 0 &&
           memcmp(s.p, "21", 2) < 0;
}

static bool is_time_at(const struct walk *w, struct tsm_str key, node value)
{
    struct tsm_str given = w->s->opt->time;
    if (value.kind != '"' && value.kind != '0')
        return false;
    if (given.n) { /* It has joined keys, of which this may be the last. */
        given = tsm_csv_take_until(&given, ',');
        while (given.n > key.n)
            tsm_csv_take_until(&given, '_');
        return key.n && tsm_str_eq(given, key);
    }
    const enum tsm_csv_time_name name = tsm_csv_time_name(key);
    if (name == TSM_CSV_NAMES_TIME || tsm_csv_is_word(key, "year") ||
        (is_year(value.text) && tsm_csv_has_word(key, "year years period month")))
        return digits(value.text) || tsm_csv_time_form(value.text, NULL) != TSM_CSV_NO_TIME;
    if (name || tsm_csv_has_word(key, "t x times timestamps dates month period"))
        return is_time(value.text);
    return tsm_csv_time_form(value.text, NULL) >= TSM_CSV_DATE && !tsm_csv_has_word(key, "version");
}

/* As in "time":{"value":T}. */
static bool wraps_time(node n)
{
    const node c = tsm_json_first(n);
    return c.key.n && !digits(c.key) && !is_nested(c) && tsm_csv_time_name(n.key) &&
           is_time(c.text);
}

/* Returns true if an object has a time outside its arrays and numbered members. */
static bool has_time(const struct walk *w, node n)
{
    for (node c = tsm_json_first(n); n.kind == '{' && c.kind; c = tsm_json_next(c))
        if (!is_index(c.key) && !is_time(c.key) &&
            (is_time_at(w, c.key, c) || has_time(w, c) || wraps_time(c)))
            return true;
    return false;
}

/* Returns true if the reader of lines would give a value below n this name. */
static bool has_name(node n, struct tsm_str name)
{
    size_t i = 0;
    TSM_JSON_EACH (c, n) {
        char index[24];
        snprintf(index, sizeof index, "%zu", i++);
        const struct tsm_str key = n.kind == '{' ? c.key : tsm_str_of(index);
        if (tsm_str_starts(name, key) &&
            (name.n == key.n ? !is_nested(c)
                             : has_name(c, tsm_str(name.p + key.n + 1, name.n - key.n - 1))))
            return true;
    }
    return false;
}

/* ---- shapes ---- */

/* Returns the array that names the cells of tuples: one beside them, or their first row. */
static node header_of(node rows, node parent)
{
    const node first = tsm_json_first(rows);
    const node names = get(parent, "columns column_names fields header headers");
    if (names.kind == '[' && count(names, COLUMNS) == count(first, COLUMNS))
        return names;
    TSM_JSON_EACH (c, first)
        if (c.kind != '"' || digits(c.text) || is_time(c.text))
            return (node){0};
    return first;
}

static struct tsm_str name_of(node n)
{
    n = is_nested(n) ? get(n, "name label text id") : n;
    return is_nested(n) ? TSM_STR("") : n.text;
}

/* Returns the place of the time in tuples, or SIZE_MAX. */
static size_t time_cell(const struct walk *w, node rows, node header)
{
    node row = tsm_json_first(rows), name = tsm_json_first(header);
    size_t i = 0, found = SIZE_MAX;
    TSM_JSON_EACH (c, row.text.p == header.text.p ? tsm_json_next(row) : row) {
        /* Graphite puts the value first. */
        if ((found == SIZE_MAX || tsm_str_eq(rows.key, TSM_STR("datapoints"))) && !is_nested(c) &&
            (name.kind ? is_time_at(w, name_of(name), c) : i < 2 && is_time(c.text)))
            found = i;
        name = tsm_json_next(name);
        i++;
    }
    return found;
}

static node time_column(const struct walk *w, node n, char kind)
{
    TSM_JSON_EACH (c, n)
        if (c.kind == kind && is_time_at(w, c.key, tsm_json_first(c)))
            return c;
    return (node){0};
}

static bool is_column(node n, size_t rows)
{
    return n.kind == '[' && !is_nested(tsm_json_first(n)) && count(n, rows + 1) == rows;
}

static size_t count_columns(node n, size_t rows)
{
    size_t found = is_column(n, rows);
    for (node c = tsm_json_first(n); c.kind && found < 2; c = tsm_json_next(c))
        found += count_columns(c, rows);
    return found;
}

static bool is_frame(const struct walk *w, node n, bool forced)
{
    const node cell = tsm_json_first(tsm_json_first(n));
    if (!cell.kind || is_nested(cell) ||
        !(is_time(cell.key) || (is_index(cell.key) && (forced || time_column(w, n, '{').kind))))
        return false;
    const uint64_t keys = hash_keys(tsm_json_first(n));
    TSM_JSON_EACH (c, n)
        if (c.kind != '{' || hash_keys(c) != keys)
            return false;
    return true;
}

/* `forced`: the rows need no times. */
static enum shape shape_of(const struct walk *w, node n, node parent, bool forced)
{
    const node first = tsm_json_first(n), inner = tsm_json_first(first);
    size_t seen = 0, timed = 0, dated = 0, arrays = 0;
    for (node c = first; c.kind && seen < SAMPLE; c = tsm_json_next(c), seen++) {
        timed += forced ? c.kind == '{' : has_time(w, c);
        dated += is_time(c.key) || (is_year(c.key) && c.kind != '[' && !has_time(w, c));
        arrays += c.kind == '[';
    }
    if (n.kind == '[' && first.kind == '[' && !is_nested(inner) && inner.kind) {
        const node index = tsm_json_first(get(parent, "index"));
        return forced || (!is_nested(index) && is_time(index.text)) ||
                       time_cell(w, n, header_of(n, parent)) != SIZE_MAX
                   ? TUPLES
                   : NONE;
    }
    if (n.kind == '[' && first.kind == '{' && shape_of(w, first, n, false) == ARRAYS)
        return NONE;
    if (n.kind == '[' || !seen)
        return timed && !arrays && 2 * timed >= seen ? OBJECTS : NONE;
    if (dated == seen)
        return KEYED;
    if (is_frame(w, n, forced))
        return FRAME;
    const node times = time_column(w, n, '[');
    if (times.kind && tsm_json_first(get(n, "data")).kind != '[' &&
        count_columns(n, count(times, SIZE_MAX)) > 1)
        return ARRAYS;
    if (timed == seen && (forced || is_index(first.key) ||
                          (seen > 2 && hash_keys(first) == hash_keys(tsm_json_next(first)))))
        return KEYED;
    return !forced ? NONE : arrays ? ARRAYS : KEYED;
}

/* ---- the first walk ---- */

/* Tables with the same columns or the same last key are series of one table. */
static void add_path(struct walk *w, uint64_t signature)
{
    const size_t n = w->at.n;
    for (struct path *p = w->paths; p < w->paths + w->npaths; p++) {
        if (p->n != n ||
            (n && p->signature != signature && !tsm_str_eq(p->keys[n - 1], w->at.keys[n - 1])))
            continue;
        for (size_t i = 0; i < n; i++)
            p->keys[i] = tsm_str_eq(p->keys[i], w->at.keys[i]) ? p->keys[i] : ANY;
        return;
    }
    w->at.signature = signature;
    if (w->npaths < PATHS)
        w->paths[w->npaths++] = w->at;
}

/* Returns true if flattening would make fields of a series, or of `rows` rows. */
static bool holds_list(node n, size_t rows)
{
    const node first = tsm_json_first(n);
    const size_t most = n.kind == '{' && !digits(first.key) ? WIDE
                        : is_nested(first)                  ? rows
                                                            : rows + 2;
    TSM_JSON_EACH (c, n)
        if (is_nested(c) && holds_list(c, rows))
            return true;
    return count(n, most) == most;
}

static void find_tables(struct walk *w, node n, node parent, bool in_row)
{
    const enum shape shape = shape_of(w, n, parent, false);
    const node first = tsm_json_first(n);
    const bool by_column = shape == ARRAYS || shape == FRAME;
    const node list = shape == ARRAYS ? time_column(w, n, '[') : n;
    const size_t rows = count(shape == FRAME ? first : list, SIZE_MAX), before = w->rows;
    const size_t size = rows * (n.kind == '[' || shape ? LONG : 1), length = w->jq.len;
    size_t seen = 0;
    if (size > w->largest) {
        w->largest = size;
        w->advice.len = 0;
        tsm_buf_printf(&w->advice, "%.200s%s", tsm_buf_cstr(&w->jq),
                       n.kind == '[' && first.kind == '{' ? "[]?"
                       : shape                            ? ""
                                                          : " | to_entries[]");
    }
    if (shape && (rows > 1 || !in_row)) {
        add_path(w, shape + hash_keys(by_column ? n : first));
        w->several_rows |= rows > 1;
        w->rows += rows;
    }
    TSM_JSON_EACH (c, n) {
        if (by_column || (shape && seen++ == SAMPLE))
            break;
        if (!is_nested(c))
            continue;
        if (n.kind == '{')
            w->at.keys[w->at.n++] = c.key;
        if (n.kind == '{' && !memchr(c.key.p, '\'', c.key.n))
            tsm_buf_printf(&w->jq, "[\"%.*s\"]?", ALL(c.key));
        else
            tsm_buf_puts(&w->jq, "[]?");
        find_tables(w, c, n, in_row || shape);
        w->at.n -= n.kind == '{';
        w->jq.len = length;
    }
    if (!in_row && w->rows == before && n.kind == '[' && is_nested(first) && rows > w->untimed &&
        !tsm_csv_has_word(n.key, "columns fields links coordinates"))
        w->untimed = rows;
}

/* ---- rows ---- */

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
        tsm_csv_time_name(key) != TSM_CSV_NAMES_TIME || tsm_csv_has_word(key, "utc gmt") ||
        !tsm_csv_take_apart(&opt->times, value.text, &m) || !m.clocked || m.has_offset)
        return;
    if (w->offset.kind && tsm_parse_int(w->offset.text, &offset)) {
        w->row.len--;
        tsm_buf_printf(&w->row, "%c%02lld:%02lld\"", offset < 0 ? '-' : '+', llabs(offset / 3600),
                       llabs(offset / 60 % 60));
    } else if (w->zone.kind) {
        REFUSE(w,
               "the times have no offset, and the document names a zone: give --time-zone '%.*s' "
               "or --time-zone UTC",
               TSM_CSV_SHOWN(w->zone.text));
    }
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
    index.key = !dated              ? TSM_STR("key")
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
    const bool feature = tsm_str_eq(get(row, "type").text, TSM_STR("Feature"));
    const node own = feature ? get(row, "properties") : row, first = tsm_json_first(own);
    /* In the first place, this key would name the measurement. */
    const bool named = tsm_str_eq(first.key, TSM_STR("name"));
    for (node c = named ? tsm_json_next(first) : first; c.kind; c = tsm_json_next(c))
        put(w, c.key, c);
    if (named)
        put(w, first.key, first);
    for (node c = tsm_json_first(row); feature && c.kind && w->row.len < TSM_LINE_MAX;
         c = tsm_json_next(c))
        if (c.text.p != own.text.p)
            put_label(&w->row, c);
}

static void write_objects(struct walk *w, node rows, struct tsm_str key, bool dated)
{
    const bool counter = tsm_str_eq(tsm_json_first(rows).key, TSM_STR("0"));
    TSM_JSON_EACH (row, rows) {
        key = rows.kind == '{' ? row.key : key;
        if (row.kind == '[' && tsm_json_first(row).kind == '{') {
            write_objects(w, row, key, dated);
            continue;
        }
        if (!w->s->opt->rows.n && !w->tables++ && holds_list(row, LONG))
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

static void write_tuples(struct walk *w, node rows, node parent)
{
    const node header = header_of(rows, parent);
    const size_t time = time_cell(w, rows, header);
    const bool pairs = time != SIZE_MAX && count(tsm_json_first(rows), 3) == 2;
    node index = tsm_json_first(get(parent, "index"));
    const bool dated = !is_nested(index) && is_time(index.text);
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

static void leave_out(struct walk *w, struct tsm_str name)
{
    struct tsm_buf *text = w->s->warning;
    if (text->len > 300 || !name.n || memmem(tsm_buf_cstr(text), text->len, name.p, name.n))
        return;
    tsm_buf_printf(text, "%s%.*s",
                   text->len ? ", " : "not stored, as outside the rows: ", TSM_CSV_SHOWN(name));
    tsm_buf_puts(text, text->len > 300 ? ", ..." : "");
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
        if (!count_columns(c, rows)) {
            if (!prefix.n && c.kind == '[' && tsm_json_first(c).kind == '0')
                REFUSE(w,
                       "'%.*s' does not have %zu values like the times: correct it, or remove it "
                       "by jq 'del(..|.[\"%.*s\"]?)'",
                       TSM_CSV_SHOWN(key), rows, ALL(key));
            else if (c.kind == '[')
                leave_out(w, key);
            continue;
        }
        if (!key.n && count(n, 2) == 2)
            key = tsm_str_of(tsm_arena_printf(w->arena, "%zu", i));
        if (is_column(c, rows))
            add_column(w, c, join(w, prefix, key));
        else
            add_columns(w, c, join(w, prefix, key), rows);
    }
}

static void write_columns(struct walk *w, node n, bool frame)
{
    node lead = frame ? tsm_json_first(n) : time_column(w, n, '[');
    w->ncolumns = 0;
    TSM_JSON_EACH (c, n) {
        lead = !lead.kind && c.kind == '[' ? c : lead;
        if (frame)
            add_column(w, c, c.key);
    }
    if (!frame)
        add_columns(w, n, TSM_STR(""), count(lead, SIZE_MAX));
    const bool dated = is_time(tsm_json_first(lead).key);
    const bool plural = !w->s->opt->time.n &&
                        tsm_csv_has_only(lead.key, "times timestamps dates", "");
    TSM_JSON_EACH (row, lead) {
        for (node *c = w->columns; c < w->columns + w->ncolumns; c++) {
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

static void write_answer(struct walk *w, node results)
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

/* ---- the second walk ---- */

/* Notes the values at and below n for the rows. `repeated`: they describe one series of a list. */
static void add_labels(struct walk *w, node n, struct tsm_str prefix, bool repeated)
{
    const struct tsm_csv_options *opt = w->s->opt;
    if (n.kind == 'n' || !n.text.n)
        return;
    if (w->nlabels == LABELS || count(n, LABELS) == LABELS || (n.kind == '[' && count(n, 2) == 2)) {
        leave_out(w, n.key);
        return;
    }
    const struct tsm_str key = n.key;
    n.key = join(w, prefix, key);
    TSM_JSON_EACH (c, n)
        add_labels(w, c, tsm_str_eq(n.key, TSM_STR("tags")) ? prefix : n.key,
                   repeated || tsm_str_eq(n.key, TSM_STR("tags")));
    if (is_nested(n))
        return;
    if (n.kind == '0' && tsm_str_eq(key, TSM_STR("utc_offset_seconds")))
        w->offset = n;
    if (n.kind == '"' && tsm_csv_has_word(key, "timezone zone tz") &&
        memchr(n.text.p, '/', n.text.n))
        w->zone = n;
    const bool identifies = tsm_csv_has_word(key, IDENTIFIERS) ||
                            (key.n > 2 && memcmp(key.p + key.n - 2, "Id", 2) == 0);
    if (tsm_csv_is_listed(opt->tags, n.key) || tsm_csv_is_listed(opt->fields, n.key) ||
        tsm_csv_is_listed(opt->types, n.key) || tsm_csv_is_listed(opt->time, n.key) ||
        (opt->measurement_column && tsm_str_eq(opt->measurement, n.key)))
        w->labels[w->nlabels++] = (struct label){n, false};
    else if ((identifies || ((repeated || w->s->place == TSM_JSON_MESSAGE) && !is_time(n.text))) &&
             n.key.n && n.text.n <= LONGEST_LABEL && !tsm_csv_time_name(n.key) &&
             !tsm_csv_has_word(prefix, "units") && !memmem(n.text.p, n.text.n, "\\n", 2))
        w->labels[w->nlabels++] = (struct label){n, repeated && (identifies || n.kind == '"')};
    else
        leave_out(w, n.key);
}

static bool leads_on(const struct path *p, size_t depth, node n)
{
    return depth < p->n && is_nested(n) &&
           (tsm_str_eq(p->keys[depth], ANY) || tsm_str_eq(p->keys[depth], n.key));
}

static void write_tables(struct walk *w, node n, node parent, size_t depth, bool repeated)
{
    const struct path *p = w->paths;
    const size_t outer = w->nlabels;
    const node offset = w->offset, zone = w->zone;
    struct tsm_arena arena = {0}, *outer_arena = w->arena;
    const bool here = depth == p->n,
               any = !here && n.kind == '{' && tsm_str_eq(p->keys[depth], ANY);
    enum shape shape = here ? shape_of(w, n, parent, false) : NONE;
    /* Rows without times go on to the reader of lines, which has advice for them. */
    if (here && !shape &&
        (n.kind == '[' ? shape_of(w, tsm_json_first(n), n, false) == NONE
                       : w->s->opt->rows.n && parent.kind != '['))
        shape = shape_of(w, n, parent, true);
    w->arena = &arena;
    for (node c = tsm_json_first(n); n.kind == '{' && (!shape || shape == ARRAYS) && c.kind;
         c = tsm_json_next(c))
        if (here && !shape)
            leave_out(w, c.key);
        else if (!leads_on(p, depth, c) &&
                 !(shape && count_columns(c, count(time_column(w, n, '['), SIZE_MAX))) &&
                 !(c.kind == '[' && (shape || tsm_csv_has_word(c.key, "columns column index"))))
            add_labels(w, c, TSM_STR(""), repeated);
    if (shape == OBJECTS || shape == KEYED)
        write_objects(w, n, TSM_STR(""),
                      is_time(tsm_json_first(n).key) ||
                          (is_year(tsm_json_first(n).key) && !has_time(w, tsm_json_first(n))));
    else if (shape == TUPLES)
        write_tuples(w, n, parent);
    else if (shape)
        write_columns(w, n, shape == FRAME);
    w->tables += shape || (here && !n.text.n);
    const size_t labels = w->nlabels - (any && w->nlabels == LABELS);
    for (node c = tsm_json_first(n); !shape && c.kind && !w->rc; c = tsm_json_next(c)) {
        w->nlabels = labels;
        if (any)
            w->labels[w->nlabels++] = (struct label){
                {.kind = '"', .key = TSM_STR("key"), .text = c.key}, true};
        if (n.kind == '[' ? is_nested(c) : leads_on(p, depth, c))
            write_tables(w, c, n, depth + (n.kind == '{'), repeated || any || n.kind == '[');
        else if (n.kind == '[')
            leave_out(w, n.key);
    }
    tsm_arena_release(&arena);
    w->arena = outer_arena;
    w->nlabels = outer;
    w->offset = offset;
    w->zone = zone;
}

/* ---- the document ---- */

static void parse_path(struct path *p, struct tsm_str text)
{
    for (p->n = 0; text.n && p->n < TSM_JSONL_DEPTH;) {
        const bool quoted = *text.p == '"';
        text = tsm_str(text.p + quoted, text.n - quoted);
        struct tsm_str key = tsm_csv_take_until(&text, quoted ? '"' : '.');
        while (!quoted && key.n >= 2 && memcmp(key.p + key.n - 2, "[]", 2) == 0)
            key.n -= 2;
        if (key.n || quoted)
            p->keys[p->n++] = key;
    }
}

/* Returns " --rows A or --rows B". */
static const char *rows_options(struct walk *w)
{
    w->row.len = 0;
    for (const struct path *p = w->paths; p < w->paths + w->npaths; p++) {
        w->jq.len = 0;
        for (size_t i = 0; i < p->n; i++) {
            const char *quote = !p->keys[i].n || memchr(p->keys[i].p, '.', p->keys[i].n) ? "\""
                                                                                         : "";
            tsm_buf_printf(&w->jq, "%s%s%.*s%s", i ? "." : "", quote, ALL(p->keys[i]), quote);
        }
        tsm_buf_puts(&w->row, w->row.len ? " or" : "");
        tsm_csv_add_option(&w->row, "rows", p->n ? tsm_buf_view(&w->jq) : TSM_STR("."));
    }
    return tsm_buf_cstr(&w->row);
}

static bool stays_point(struct walk *w, node root)
{
    struct tsm_json_shape *s = w->s;
    const bool batch = count(root, 2) == 1 &&
                       get(tsm_json_first(get(root, "metrics")), "fields").kind;
    const bool now = tsm_str_eq(s->opt->time, TSM_STR("now"));
    s->timed = batch || now || has_time(w, root);
    struct tsm_str given = s->opt->time;
    if (now || (given.n && !s->timed && has_name(root, tsm_csv_take_until(&given, ','))) ||
        (batch && root.text.n < TSM_LINE_MAX))
        return true;
    if (w->npaths && (batch || !s->timed))
        return false;
    if (!w->several_rows && !holds_list(root, s->timed ? 3 : 2))
        return true;
    if (s->place == TSM_JSON_UNKNOWN)
        w->rc = TSM_EBUSY;
    if (s->place == TSM_JSON_MESSAGE && w->several_rows)
        tsm_buf_printf(s->warning,
                       "an object with a time of its own is one point; for a point per row give%s",
                       rows_options(w));
    return s->place != TSM_JSON_ALONE;
}

static void write_document(struct walk *w, node root)
{
    const struct tsm_str rows = w->s->opt->rows;
    tsm_buf_byte(&w->jq, '.');
    find_tables(w, root, (node){0}, false);
    w->s->point = !rows.n && root.kind == '{' && stays_point(w, root);
    if (w->s->point)
        return;
    const struct path found = w->paths[0];
    if (rows.n)
        parse_path(w->paths, rows);
    /* A few dated notes must not pass for the data beside them. */
    if (rows.n || (w->npaths == 1 && w->untimed <= 3 * w->rows) ||
        (!w->npaths && root.kind == '[' &&
         (!root.text.n || w->s->opt->time.n || w->s->opt->times.format)))
        write_tables(w, root, (node){0}, 0, false);
    w->paths[0] = found;
    const char *cause = w->rc == TSM_EPARSE  ? "the rows hold long lists, which would become fields"
                        : w->rc || w->tables ? NULL
                        : rows.n             ? "there are no rows at the path of --rows"
                        : w->npaths          ? "the JSON has several tables"
                                             : "the JSON has no rows with a time in each";
    if (cause)
        REFUSE(w, "%s: give%s, or convert it by jq -c '%s'", cause,
               w->npaths          ? rows_options(w)
               : root.kind == '[' ? " --time"
                                  : " --rows and --time",
               w->advice.len ? tsm_buf_cstr(&w->advice) : ".");
}

int tsm_json_reshape(struct tsm_json_shape *s, struct tsm_json_node root, struct tsm_err *err)
{
    struct walk w = {.s = s, .err = err};
    const node results = get(root, "results"), first = tsm_json_first(results);
    if (!s->opt->rows.n && !tsm_str_eq(s->opt->time, TSM_STR("now")) && !has_time(&w, root) &&
        (get(first, "statement_id").kind ||
         get(tsm_json_first(get(first, "series")), "columns").kind))
        write_answer(&w, results);
    else
        write_document(&w, root);
    tsm_buf_release(&w.jq);
    tsm_buf_release(&w.advice);
    tsm_buf_release(&w.row);
    tsm_free(w.columns);
    return w.rc;
}
