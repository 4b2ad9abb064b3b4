/*
 * result/json.c: the answer as influxd's /query gives it, byte for byte:
 *
 *   {"results":[{"statement_id":0,"series":[{"name":"m","tags":{"a":"b"},"columns":["time"],"values":[[0]]}]}]}
 *
 * With pretty, the same indented by four spaces a level. Members without content are left out, as
 * in Go. With chunk_rows, a document of this kind per chunk: "partial":true says that the series,
 * or the statement, goes on in the next one.
 */
#include "base/alloc.h"
#include "base/time.h"
#include "result/impl.h"
#include "result/json_row.h"
#include "result/row_limit.h"

#include "base/banned.h"

#define TSM_CHUNK_PAUSE (20 * TSM_MSEC) /* between two chunks that are sent on their own */

struct json {
    struct tsm_result_writer w;
    unsigned depth;
    bool any; /* something stands in the innermost open bracket */
    bool any_document, any_statement, any_series, any_row;
    bool
        open; /* a document is open (chunk_rows: a chunk) and in it, but for the end, a statement */
    enum tsm_chunking chunking; /* of the present statement */
    bool any_chunk;             /* of it */
    unsigned statement;         /* the present one */
    size_t from; /* where its document or its part of one begins in out->buf, when written has not
                    changed since */
    uint64_t written;
    bool from_first;         /* of any at from */
    struct tsm_buf messages; /* of the statement: level NUL text NUL */
    size_t nmessages;
    struct tsm_row_limit limit;
    struct tsm_json_rows rows;
    struct tsm_buf columns; /* of the last series, as they were written */
    struct name {
        size_t at, n;
    } * names; /* in that text; none if one of them has escapes */
    size_t nnames, capnames;
    bool lists;          /* some column of the series has TSM_ROLE_JSON */
    bool fixed;          /* all further series have these columns */
    bool cut;            /* rows of the series are missing */
    bool partial;        /* of the statement, at the limit */
    uint64_t chunk_rows; /* in the open chunk */
    int64_t flushed;     /* when a chunk was last given away */
};

static void new_line(struct json *j)
{
    if (!j->w.opt.pretty)
        return;
    tsm_buf_byte(&j->w.out->buf, '\n');
    size_t n = 4 * (size_t)j->depth;
    memset(tsm_buf_room(&j->w.out->buf, n), ' ', n);
    j->w.out->buf.len += n;
}

static inline void next_item(struct json *j)
{
    if (j->any)
        tsm_buf_byte(&j->w.out->buf, ',');
    new_line(j);
    j->any = true;
}

static void open_bracket(struct json *j, char bracket)
{
    tsm_buf_byte(&j->w.out->buf, (uint8_t)bracket);
    j->depth++;
    j->any = false;
}

/* Closes a bracket, which is never empty. */
static void close_bracket(struct json *j, char bracket)
{
    j->depth--;
    new_line(j);
    tsm_buf_byte(&j->w.out->buf, (uint8_t)bracket);
    j->any = true;
}

static void member(struct json *j, struct tsm_str name)
{
    next_item(j);
    tsm_json_string(&j->w.out->buf, name);
    tsm_buf_puts(&j->w.out->buf, j->w.opt.pretty ? ": " : ":");
}

/* The same for a literal without escapes. */
static inline __attribute__((always_inline)) void known_member(struct json *j, struct tsm_str name)
{
    next_item(j);
    uint8_t *to = tsm_buf_room(&j->w.out->buf, name.n + 4);
    to[0] = to[name.n + 1] = '"';
    memcpy(to + 1, name.p, name.n);
    to[name.n + 2] = ':';
    to[name.n + 3] = ' ';
    j->w.out->buf.len += name.n + 3 + j->w.opt.pretty;
}

/* ---- documents and statements ---------------------------------------------------------------- */

static bool is_chunked(const struct json *j)
{
    return j->w.opt.chunk_rows != 0;
}

static void open_document(struct json *j)
{
    open_bracket(j, '{');
    member(j, TSM_STR("results"));
    open_bracket(j, '[');
    j->open = true;
    j->any_document = true;
}

static void close_document(struct json *j)
{
    close_bracket(j, ']');
    close_bracket(j, '}');
    tsm_buf_byte(&j->w.out->buf, '\n');
    j->open = false;
    j->any = false;
}

/* Remembers the place, to come back when the statement fails before anything of it was given away.
 */
static void mark(struct json *j)
{
    j->from = j->w.out->buf.len;
    j->written = j->w.out->written;
    j->from_first = j->any;
}

static void open_statement(struct json *j)
{
    char text[TSM_NUM_MAX];
    next_item(j);
    open_bracket(j, '{');
    member(j, TSM_STR("statement_id"));
    tsm_buf_add(&j->w.out->buf, text, tsm_format_uint(text, j->statement));
    j->any_series = false;
}

static void write_true(struct json *j, struct tsm_str name)
{
    member(j, name);
    tsm_buf_puts(&j->w.out->buf, "true");
}

static void write_messages(struct json *j)
{
    if (!j->nmessages)
        return;
    member(j, TSM_STR("messages"));
    open_bracket(j, '[');
    const char *p = (const char *)j->messages.data;
    for (size_t i = 0; i < j->nmessages; i++) {
        next_item(j);
        open_bracket(j, '{');
        member(j, TSM_STR("level"));
        tsm_json_string(&j->w.out->buf, tsm_str_of(p));
        p += strlen(p) + 1;
        member(j, TSM_STR("text"));
        tsm_json_string(&j->w.out->buf, tsm_str_of(p));
        p += strlen(p) + 1;
        close_bracket(j, '}');
    }
    close_bracket(j, ']');
}

static void close_statement(struct json *j, bool partial, const char *error)
{
    if (j->any_series)
        close_bracket(j, ']');
    if (!error && !partial)
        write_messages(j);
    if (partial)
        write_true(j, TSM_STR("partial"));
    if (error) {
        member(j, TSM_STR("error"));
        tsm_json_string(&j->w.out->buf, tsm_str_of(error));
    }
    close_bracket(j, '}');
}

static void close_series(struct json *j, bool partial)
{
    if (j->any_row)
        close_bracket(j, ']');
    if (partial)
        write_true(j, TSM_STR("partial"));
    close_bracket(j, '}');
}

/* ---- chunks ---------------------------------------------------------------------------------- */

/* The reader gets the first chunk at once, and later ones when they took their time. */
static int give_chunk(struct json *j, struct tsm_err *err)
{
    int64_t now = tsm_monotonic();
    if (j->flushed && now - j->flushed < TSM_CHUNK_PAUSE)
        return tsm_output_check(j->w.out, err);
    j->flushed = now;
    return tsm_output_flush(j->w.out, err);
}

static int close_chunk(struct json *j, bool more, struct tsm_err *err)
{
    close_statement(j, more, NULL);
    close_document(j);
    return give_chunk(j, err);
}

static void open_chunk(struct json *j)
{
    mark(j);
    open_document(j);
    open_statement(j);
    j->any_chunk = true;
    j->chunk_rows = 0;
}

/* ---- the sink -------------------------------------------------------------------------------- */

static int statement_begin(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    if (tsm_limit_reached(&j->limit))
        return tsm_result_stop_at_limit(err);
    j->statement = id;
    tsm_buf_reset(&j->messages);
    j->nmessages = 0;
    j->chunking = tsm_result_chunking(&j->w, id);
    j->any_chunk = false;
    tsm_limit_statement(&j->limit, j->chunking == TSM_CHUNK_ROWS);
    if (is_chunked(j))
        return TSM_OK;
    if (!j->any_document)
        open_document(j);
    j->any_statement = true;
    mark(j);
    open_statement(j);
    return TSM_OK;
}

/* Whether the text of the last series' columns has these names, too. */
static bool has_same_columns(const struct json *j, const struct tsm_series_head *head)
{
    if (head->ncolumns != j->nnames || j->nnames == 0 || j->lists)
        return false;
    for (size_t i = 0; i < j->nnames; i++)
        if (head->columns[i].role == TSM_ROLE_JSON ||
            !tsm_str_eq(head->columns[i].name,
                        tsm_str((const char *)j->columns.data + j->names[i].at, j->names[i].n)))
            return false;
    return true;
}

static void write_columns(struct json *j, const struct tsm_series_head *head)
{
    struct tsm_buf *out = &j->w.out->buf;
    if (j->fixed || has_same_columns(j, head)) {
        tsm_buf_str(out, tsm_buf_view(&j->columns));
        return;
    }
    size_t from = out->len;
    open_bracket(j, '[');
    j->lists = false;
    j->nnames = head->ncolumns;
    TSM_GROW(j->names, j->nnames, j->capnames);
    for (size_t i = 0; i < head->ncolumns; i++) {
        struct tsm_str name = head->columns[i].name;
        j->lists = j->lists || head->columns[i].role == TSM_ROLE_JSON;
        next_item(j);
        j->names[i] = (struct name){out->len + 1 - from, name.n};
        tsm_json_string(out, name);
        if (out->len - from != j->names[i].at + name.n + 1)
            j->nnames = 0;
    }
    close_bracket(j, ']');
    tsm_buf_reset(&j->columns);
    tsm_buf_add(&j->columns, out->data + from, out->len - from);
}

static void write_head(struct json *j, const struct tsm_series_head *head)
{
    struct tsm_buf *out = &j->w.out->buf;
    if (head->name.n) {
        known_member(j, TSM_STR("name"));
        tsm_json_string(out, head->name);
    }
    if (head->ntags) {
        known_member(j, TSM_STR("tags"));
        open_bracket(j, '{');
        for (size_t i = 0; i < head->ntags; i++) {
            member(j, head->tags[i].key);
            tsm_json_string(out, head->tags[i].value);
        }
        close_bracket(j, '}');
    }
    known_member(j, TSM_STR("columns"));
    write_columns(j, head);
}

static void open_series(struct json *j, const struct tsm_series_head *head, struct tsm_str printed)
{
    if (!j->any_series) {
        member(j, TSM_STR("series"));
        open_bracket(j, '[');
    }
    j->any_series = true;
    j->any_row = false;
    next_item(j);
    open_bracket(j, '{');
    if (printed.n)
        tsm_buf_str(&j->w.out->buf, printed);
    else
        write_head(j, head);
    j->any = true;
}

static int series_begin(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    enum tsm_limit_says says = tsm_limit_series(&j->limit);
    if (says != TSM_LIMIT_WRITE) {
        j->partial = says == TSM_LIMIT_STOP_PARTIAL;
        return tsm_result_stop_at_limit(err);
    }
    if (is_chunked(j) && !(j->chunking == TSM_CHUNK_WHOLE && j->open)) {
        int rc = j->open ? close_chunk(j, true, err) : TSM_OK;
        if (rc != TSM_OK)
            return rc;
        open_chunk(j);
    }
    tsm_time_text_zone(&j->w.time, head->zone);
    tsm_json_rows_series(&j->rows);
    open_series(j, head, head->printed);
    j->w.head = head;
    return tsm_output_check(j->w.out, err);
}

/* A list of strings, in the writer's own lines. */
static void write_list(struct json *j, struct tsm_str s)
{
    bool quoted = false;
    size_t from = 0;
    unsigned outside =
        j->depth; /* the text may come from elsewhere: it must not close more than it opened */
    for (size_t i = 0; i < s.n; i++) {
        if (quoted && s.p[i] == '\\') {
            i++;
        } else if (s.p[i] == '"') {
            quoted = !quoted;
            if (quoted) {
                next_item(j);
                from = i;
            } else {
                tsm_buf_add(&j->w.out->buf, s.p + from, i + 1 - from);
            }
        } else if (!quoted && s.p[i] == '[') {
            open_bracket(j, '[');
        } else if (!quoted && s.p[i] == ']' && j->depth > outside) {
            close_bracket(j, ']');
        }
    }
    while (j->depth > outside)
        close_bracket(j, ']');
}

static void write_cell(struct json *j, const struct tsm_cells *cells, size_t column, size_t row)
{
    if (j->w.head->columns[column].role == TSM_ROLE_JSON && cells->type == TSM_STRING &&
        !tsm_cell_is_null(cells, row))
        write_list(j, cells->v.s[row]);
    else
        tsm_json_cell(&j->w.time, &j->w.out->buf, cells, row);
}

static void write_row(struct json *j, const struct tsm_rows *rows, size_t row)
{
    struct tsm_buf *out = &j->w.out->buf;
    size_t n = j->w.head->ncolumns;
    next_item(j);
    if (j->w.opt.pretty) {
        open_bracket(j, '[');
        for (size_t i = 0; i < n; i++) {
            next_item(j);
            write_cell(j, &rows->columns[i], i, row);
        }
        close_bracket(j, ']');
        return;
    }
    if (n && !j->lists) {
        tsm_json_row(&j->rows, &j->w.time, out, row);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        tsm_buf_byte(out, i ? ',' : '[');
        write_cell(j, &rows->columns[i], i, row);
    }
    tsm_buf_byte(out, ']');
}

/* Call this before each row: begins a new chunk when the present one is full. */
static int make_room(struct json *j, struct tsm_err *err)
{
    if (is_chunked(j) && j->chunking == TSM_CHUNK_ROWS && j->chunk_rows == j->w.opt.chunk_rows) {
        close_series(j, true);
        int rc = close_chunk(j, true, err);
        if (rc != TSM_OK)
            return rc;
        open_chunk(j);
        open_series(j, j->w.head, (struct tsm_str){0});
    }
    if (!j->any_row) {
        known_member(j, TSM_STR("values"));
        open_bracket(j, '[');
        j->any_row = true;
    }
    return TSM_OK;
}

/* Copies a printed row, and those behind it until a limit, a chunk or a flush may come between.
 * Each has a comma in front. Returns the last one. */
static size_t copy_rows(struct json *j, struct tsm_printed p, size_t row, size_t n)
{
    struct tsm_output *out = j->w.out;
    size_t from = p.at[row + 1] + !j->any;
    for (; row + 1 < n && !j->limit.limit && j->chunk_rows + 1 != j->w.opt.chunk_rows &&
           out->buf.len + p.at[row + 2] - from <= out->limit;
         row++)
        j->chunk_rows++;
    tsm_buf_add(&out->buf, p.text->data + from, p.at[row + 2] - from);
    j->any = true;
    return row;
}

static inline int add_rows(struct json *j, const struct tsm_rows *rows,
                           const struct tsm_printed *printed, struct tsm_err *err)
{
    for (size_t row = 0; row < rows->n; row++) {
        enum tsm_limit_says says = tsm_limit_row(&j->limit);
        if (says != TSM_LIMIT_WRITE) {
            j->cut = true;
            j->partial = says == TSM_LIMIT_STOP_PARTIAL;
            if (says != TSM_LIMIT_SKIP)
                return tsm_result_stop_at_limit(err);
            continue;
        }
        int rc = make_room(j, err);
        if (rc != TSM_OK)
            return rc;
        if (!printed)
            write_row(j, rows, row);
        else
            row = copy_rows(j, *printed, row, rows->n);
        j->chunk_rows++;
        rc = tsm_output_check(j->w.out, err);
        if (rc != TSM_OK)
            return rc;
    }
    return TSM_OK;
}

static int write_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    tsm_json_rows_batch(&j->rows, rows, j->w.head->ncolumns);
    return add_rows(j, rows, NULL, err);
}

static int printed_rows(struct tsm_sink *s, struct tsm_printed rows, size_t n, struct tsm_err *err)
{
    return add_rows((struct json *)s, &(struct tsm_rows){.n = n}, &rows, err);
}

/* Without chunks, limits and indentation, only a few brackets stand between the texts. */
static int printed_series(struct tsm_sink *s, const struct tsm_printed_series *all, size_t n,
                          bool *taken, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    struct tsm_buf *out = &j->w.out->buf;
    int rc = TSM_OK;
    *taken = j->any_series && !is_chunked(j) && !j->limit.limit && !j->w.opt.pretty;
    for (size_t i = 0; i < n && *taken && rc == TSM_OK; i++) {
        const uint8_t *text = all[i].text.text->data;
        const size_t *at = all[i].text.at;
        tsm_buf_str(out, TSM_STR(",{"));
        tsm_buf_add(out, text + at[0], at[1] - at[0]);
        tsm_buf_str(out, TSM_STR(",\"values\":["));
        tsm_buf_add(out, text + at[1] + 1, at[all[i].n + 1] - at[1] - 1);
        tsm_buf_str(out, TSM_STR("]}"));
        rc = tsm_output_check(j->w.out, err);
    }
    return rc;
}

static int series_end(struct tsm_sink *s, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    close_series(j, j->cut);
    j->w.head = NULL;
    j->cut = false;
    if (is_chunked(j) && j->chunking == TSM_CHUNK_SERIES)
        return close_chunk(j, false, err);
    return tsm_output_check(j->w.out, err);
}

/* Takes back what there is of a statement, or of its last chunk, when nothing of that has been
 * given away: influxd answers with the error alone. False when it is too late. */
static bool take_back(struct json *j)
{
    if (j->written != j->w.out->written || j->w.out->buf.len < j->from)
        return false;
    j->w.out->buf.len = j->from;
    j->any = j->from_first;
    j->w.head = NULL;
    return true;
}

static int end_chunked(struct json *j, const char *error, struct tsm_err *err)
{
    if (error && j->open && take_back(j)) {
        j->open = false;
        j->depth = 0;
    }
    if (j->open) {
        if (j->w.head)
            close_series(j, false);
        j->w.head = NULL;
        int rc = close_chunk(j, error != NULL, err);
        if (rc != TSM_OK || !error)
            return rc;
    } else if (!error && j->any_chunk) {
        return TSM_OK;
    }
    open_document(j);
    open_statement(j);
    close_statement(j, false, error);
    close_document(j);
    return give_chunk(j, err);
}

/* Messages stand behind the series, so they are kept until the statement ends. */
static int message(struct tsm_sink *s, struct tsm_warning note, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    (void)err;
    tsm_buf_add(&j->messages, note.level, strlen(note.level) + 1);
    tsm_buf_add(&j->messages, note.text, strlen(note.text) + 1);
    j->nmessages++;
    return TSM_OK;
}

static int statement_end(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    struct json *j = (struct json *)s;
    if (is_chunked(j))
        return end_chunked(j, error, err);
    if (error && take_back(j)) {
        j->depth = 2;
        open_statement(j);
    }
    if (j->w.head) /* the series ended early */
        (void)series_end(s, NULL);
    close_statement(j, false, error);
    j->any_statement = false;
    return tsm_output_check(j->w.out, err);
}

static int finish(struct tsm_result_writer *w, struct tsm_err *err)
{
    struct json *j = (struct json *)w;
    if (is_chunked(j))
        return TSM_OK;
    if (j->any_statement) { /* the limit of rows was reached in it */
        if (j->w.head)
            close_series(j, j->cut);
        close_statement(j, j->partial, NULL);
    }
    if (j->open)
        close_document(j);
    else
        tsm_buf_puts(&w->out->buf, "{}\n");
    return tsm_output_check(w->out, err);
}

static void release(struct tsm_result_writer *w)
{
    tsm_buf_release(&((struct json *)w)->messages);
    tsm_buf_release(&((struct json *)w)->columns);
    tsm_free(((struct json *)w)->names);
    tsm_json_rows_release(&((struct json *)w)->rows);
}

/* ---- printers -------------------------------------------------------------------------------- */

struct printer {
    struct tsm_printer base; /* first */
    struct json j;           /* is always inside a series, and never flushes */
    struct tsm_output out;
};

static bool print(struct tsm_printer *base, const struct tsm_series_head *head, bool again,
                  const struct tsm_rows *rows, struct tsm_printed to, size_t most)
{
    enum { SERIES_DEPTH = 5 };
    struct json *j = &((struct printer *)base)->j;
    struct tsm_buf *text = &j->w.out->buf;
    *text = *to.text;
    if (head->zone != j->w.time.zone)
        tsm_time_text_zone(&j->w.time, head->zone);
    if (!again)
        tsm_json_rows_series(&j->rows);
    j->w.head = head;
    j->depth = SERIES_DEPTH;
    j->any = false;
    to.at[0] = text->len;
    write_head(j, head);
    j->fixed = true;
    j->depth++;
    tsm_json_rows_batch(&j->rows, rows, head->ncolumns);
    for (size_t row = 0; row < rows->n && text->len <= most; row++) {
        to.at[row + 1] = text->len;
        write_row(j, rows, row);
    }
    to.at[rows->n + 1] = text->len;
    *to.text = *text;
    return text->len <= most;
}

static void printer_free(struct tsm_printer *base)
{
    release(&((struct printer *)base)->j.w);
    tsm_free(base);
}

static struct tsm_printer *printer_new(const struct tsm_sink *s)
{
    struct printer *p = tsm_calloc(1, sizeof *p);
    p->base = (struct tsm_printer){print, printer_free};
    p->j.w.opt = ((const struct json *)s)->w.opt;
    p->j.w.out = &p->out;
    tsm_time_text_init(&p->j.w.time, p->j.w.opt.epoch_unit);
    return &p->base;
}

struct tsm_result_writer *tsm_result_json_new(const struct tsm_result_options *opt)
{
    struct json *j = tsm_calloc(1, sizeof *j);
    j->w.sink = (struct tsm_sink){statement_begin, series_begin,  write_rows,
                                  series_end,      statement_end, message,
                                  printer_new,     printed_rows,  printed_series};
    j->limit.limit = opt->chunk_rows ? 0 : opt->row_limit;
    j->w.finish = finish;
    j->w.release = release;
    return &j->w;
}

void tsm_json_error(struct tsm_buf *out, const char *message, bool pretty)
{
    tsm_buf_puts(out, pretty ? "{\n    \"error\": " : "{\"error\":");
    tsm_json_string(out, tsm_str_of(message));
    tsm_buf_puts(out, pretty ? "\n}\n" : "}\n");
}
