/*
 * csv/layout.c: cuts the first records by each separator, and takes the one that gives the best
 * table: a header with a name for the time, or above a column of dates, and rows as wide as it.
 */
#include "csv/layout.h"

#include <iconv.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/utf8.h"
#include "base/banned.h"

enum { RECORDS = 300 };

/* What a record has, when it is cut by one separator. */
struct look {
    size_t offset, end;
    uint64_t line, lines;
    size_t width, filled; /* cells: all, and up to the last that is not empty */
    size_t words;         /* cells that are neither empty, nor numbers, nor times */
    size_t values;        /* numbers and times */
    size_t date;          /* the first cell with a date */
    size_t number;        /* the first with a number as long as a time */
    size_t name;          /* the first that names the time */
    bool comment;
};

/* The better a header is known, the higher. */
enum proof { FIRST_LINE, SAME_WIDTH, ABOVE_DATES, NAMES_TIME };

struct survey {
    const struct tsm_csv_options *opt;
    struct tsm_csv_shape shape;
    struct look looks[RECORDS];
    size_t n;
    size_t header; /* among the looks */
    enum proof proof;
    size_t fitting;  /* rows as wide as the header */
    bool headerless; /* the rows have dates, and nothing above them names their columns */
};

/* ---- line ends and encodings ----------------------------------------------------------------- */

char tsm_csv_line_end(struct tsm_str text, bool complete)
{
    bool quoted = false, any = false;
    for (size_t i = 0; i < text.n; i++) {
        quoted ^= text.p[i] == '"';
        if (text.p[i] == '\n' && (!quoted || !any))
            return '\n';
        if (text.p[i] != '\r')
            continue;
        size_t next = i + 1;
        while (next < text.n && text.p[next] == '\r')
            next++;
        if (next < text.n && text.p[next] != '\n' && !quoted)
            return '\r';
        any |= next == text.n || text.p[next] != '\n';
        i = next - 1;
    }
    return (char)(!complete ? '\0' : any && !memchr(text.p, '\n', text.n) ? '\r' : '\n');
}

/* Western text has its accents among plain letters. Other alphabets fill whole words. */
static bool is_western(struct tsm_str text)
{
    size_t run = 0, high = 0, crowded = 0;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = (uint8_t)text.p[i];
        if (c == 0x81 || c == 0x8d || c == 0x8f || c == 0x90 || c == 0x9d)
            return false;
        run = c >= 0x80 ? run + 1 : 0;
        high += run > 0;
        crowded += run >= 3;
    }
    return crowded * 8 <= high;
}

/* A file of UTF-8 with some damaged rows stays that. */
static int find_encoding(struct tsm_str text, const char **encoding, struct tsm_err *err)
{
    size_t sound = 0, wrong = 0;
    if (tsm_csv_after_mark(text).n < text.n)
        return TSM_OK;
    for (size_t i = 0, n; i < text.n; i += n ? n : 1) {
        n = (uint8_t)text.p[i] < 0x80 ? 1
                                      : tsm_utf8_length((const uint8_t *)text.p + i, text.n - i);
        sound += n > 1;
        wrong += n == 0;
    }
    if (wrong <= sound)
        return TSM_OK;
    *encoding = "WINDOWS-1252";
    if (is_western(text))
        return TSM_OK;
    return tsm_err_set(err, TSM_EUSAGE,
                       "csv: the text is neither UTF-8 nor Windows-1252: name its encoding, as "
                       "--encoding WINDOWS-1251, SHIFT_JIS or GBK");
}

/* ---- records --------------------------------------------------------------------------------- */

static bool names_time(const struct tsm_csv_options *opt, struct tsm_str cell)
{
    struct tsm_arena arena = {0};
    struct tsm_str list = opt->time, first;
    bool given = tsm_csv_take_name(&list, &arena, &first) && !tsm_str_eq(first, TSM_STR("now"));
    bool names = given ? tsm_str_eq(tsm_csv_trim(cell), tsm_csv_trim(first)) ||
                             tsm_str_eq(cell, opt->time)
                       : tsm_csv_time_name(cell) == TSM_CSV_NAMES_TIME;
    tsm_arena_release(&arena);
    return names;
}

static void look_at(const struct survey *s, struct tsm_str record, struct look *l)
{
    struct tsm_arena arena = {0};
    size_t most = 1;
    for (size_t i = 0; i < record.n; i++)
        most += record.p[i] == s->shape.separator;
    struct tsm_str *cells = tsm_arena_alloc(&arena, most * sizeof *cells);
    l->width = tsm_csv_split(record, s->shape.separator, false, &arena, cells, most);
    l->date = l->number = l->name = TSM_CSV_NO_COLUMN;
    l->comment = record.n && record.p[0] == '#';
    for (size_t i = l->width; i-- > 0;) {
        enum tsm_csv_time_form form = tsm_csv_time_form(cells[i], NULL);
        if (tsm_csv_trim(cells[i]).n == 0)
            continue;
        l->filled = l->filled ? l->filled : i + 1;
        l->words += form == TSM_CSV_NO_TIME;
        l->values += form != TSM_CSV_NO_TIME;
        if (form >= TSM_CSV_DATE)
            l->date = i;
        else if (form == TSM_CSV_TIME_NUMBER && tsm_csv_resembles_time(cells[i]))
            l->number = i;
        else if (names_time(s->opt, cells[i]))
            l->name = i;
    }
    tsm_arena_release(&arena);
}

/* Records that have only empty cells are left out. */
static void look_at_all(struct survey *s, struct tsm_str text, size_t offset, uint64_t line)
{
    struct tsm_str rest = tsm_str(text.p + offset, text.n - offset);
    while (rest.n && s->n < RECORDS) {
        uint32_t lines;
        struct look *l = &s->looks[s->n];
        *l = (struct look){.offset = text.n - rest.n, .line = line};
        look_at(s, tsm_csv_take_record(&s->shape, &rest, &lines), l);
        l->end = text.n - rest.n;
        l->lines = lines;
        line += lines;
        s->n += l->filled || !l->width;
    }
}

/* ---- the header ------------------------------------------------------------------------------ */

/* Either may have separators at its end that the other lacks. */
static bool fits(const struct look *header, const struct look *row)
{
    return row->width && row->filled <= header->width && header->filled <= row->width;
}

/* Up to the next header of the same kind, which begins another table. */
static size_t count_fitting(const struct survey *s, size_t header, size_t *rows)
{
    const struct look *h = &s->looks[header];
    size_t n = 0;
    *rows = 0;
    for (size_t i = header + 1; i < s->n; i++) {
        const struct look *row = &s->looks[i];
        if (row->name != TSM_CSV_NO_COLUMN && row->date == TSM_CSV_NO_COLUMN &&
            row->number == TSM_CSV_NO_COLUMN && row->words == row->filled && (n || !fits(h, row)))
            break;
        *rows += !row->comment;
        n += fits(h, row) && !row->comment;
    }
    return n;
}

/* "Date,2024-03-05" above a table is no header. Of two the one with rows wins, then the first. */
static bool find_by_name(struct survey *s, bool comments)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct look *l = &s->looks[i];
        size_t rows;
        if (l->name == TSM_CSV_NO_COLUMN || l->comment != comments || l->filled < 2 ||
            (l->date != TSM_CSV_NO_COLUMN && l->date == l->name + 1 && l->filled == l->date + 1))
            continue;
        size_t fitting = count_fitting(s, i, &rows);
        if (fitting ? 2 * fitting < rows && i + 1 < s->n && !fits(l, l + 1) : s->n > i + 1)
            continue;
        s->header = i;
        s->proof = NAMES_TIME;
        return true;
    }
    return false;
}

/* The record that most others are like: in their width, and in the place of their date. */
static const struct look *typical(const struct survey *s, bool dated)
{
    const struct look *best = NULL;
    size_t most = 0;
    for (size_t i = 0; i < s->n && most < s->n - i; i++) {
        const struct look *l = &s->looks[i];
        size_t alike = 0;
        if (l->comment || !l->width || (dated && l->date == TSM_CSV_NO_COLUMN))
            continue;
        for (size_t k = i; k < s->n; k++)
            alike += s->looks[k].width == l->width && (!dated || s->looks[k].date == l->date);
        if (alike > most || (alike == most && l->width > best->width)) {
            best = l;
            most = alike;
        }
    }
    return best;
}

/* Titles may have dates where the rows have. An empty line and a header part the two then. */
static const struct look *first_row(const struct survey *s, const struct look *row)
{
    enum { TITLES = 8 };
    for (const struct look *l = row + 1; l + 1 < s->looks + s->n && l < row + TITLES; l++)
        if (l[-1].line + l[-1].lines < l->line && l->words == l->filled && l->filled >= 2 &&
            l[1].date == row->date && fits(l, l + 1))
            return l + 1;
    return row;
}

/* Of the records just above the rows the one with most words; "Temp" wins over a unit below it. */
static bool find_above_dates(struct survey *s)
{
    const struct look *row = typical(s, true), *best = NULL;
    if (!row || row->width < 2)
        return false;
    row = first_row(s, row);
    for (size_t i = (size_t)(row - s->looks); i-- > 0;) {
        const struct look *l = &s->looks[i];
        bool candidate = fits(l, row) && (l->words || (i == 0 && l->number == row->number)) &&
                         l->date != row->date &&
                         (2 * l->filled > row->filled || l->width == row->width);
        if (best && (!candidate || l->comment || l->line + l->lines < l[1].line))
            break;
        if (candidate &&
            (!best || l->words > best->words || (l->words == best->words && l->width > 2)))
            best = l;
    }
    s->header = (size_t)((best ? best : row) - s->looks);
    s->headerless = !best;
    s->proof = ABOVE_DATES;
    return true;
}

static void find_by_width(struct survey *s)
{
    const struct look *row = typical(s, false);
    s->proof = FIRST_LINE;
    s->header = 0;
    while (s->header + 1 < s->n && s->looks[s->header].comment)
        s->header++;
    if (!row || row->width < 2)
        return;
    size_t i = s->header;
    while (&s->looks[i] < row && (!fits(&s->looks[i], row) || s->looks[i].filled < 2))
        i++;
    /* Rows have no title above them just because they have more cells. */
    if (i > s->header && s->looks[i].words < s->looks[i].filled)
        return;
    if (i && s->looks[i].words == 0 && s->looks[i - 1].comment && fits(&s->looks[i - 1], row))
        i--;
    s->header = i;
    s->headerless = s->looks[i].words == 0 && s->looks[i].number != TSM_CSV_NO_COLUMN;
    s->proof = SAME_WIDTH;
}

/* A first line that names the time is the header at least, even if no row fits it. */
static void fall_back(struct survey *s)
{
    const struct look *l = &s->looks[0];
    if ((!s->headerless && s->proof != FIRST_LINE) || l->name == TSM_CSV_NO_COLUMN ||
        l->filled < 2 || l->words < l->filled)
        return;
    s->header = 0;
    s->headerless = false;
    s->proof = s->proof == FIRST_LINE ? SAME_WIDTH : s->proof;
}

static void find_header(struct survey *s)
{
    size_t rows;
    if (s->n == 0)
        return;
    if (s->opt->has_skip || s->opt->columns.n) {
        const struct look *l = &s->looks[0];
        s->proof = l->width < 2                   ? FIRST_LINE
                   : l->name != TSM_CSV_NO_COLUMN ? NAMES_TIME
                                                  : SAME_WIDTH;
        if (l->date != TSM_CSV_NO_COLUMN && l->width >= 2 && s->opt->columns.n)
            s->proof = NAMES_TIME;
    } else if (!find_by_name(s, false) && !find_by_name(s, true)) {
        if (!find_above_dates(s))
            find_by_width(s);
        fall_back(s);
    }
    s->fitting = count_fitting(s, s->header, &rows);
}

/* ---- the whole ------------------------------------------------------------------------------- */

static bool is_better(const struct survey *a, const struct survey *b)
{
    if (a->proof != b->proof)
        return a->proof > b->proof;
    if (a->headerless != b->headerless)
        return b->headerless;
    return a->fitting > b->fitting;
}

/* Passes over the lines that --skip names, and over "sep=;", by which a file tells a spreadsheet
 * its separator. False: they have not all come. */
static bool pass_preface(const struct tsm_csv_options *opt, struct tsm_str text, size_t *offset,
                         uint64_t *line, char *separator)
{
    struct tsm_str rest = tsm_csv_after_mark(text);
    for (*line = 0; rest.n; ++*line) {
        const char *newline = memchr(rest.p, '\n', rest.n);
        size_t n = newline ? (size_t)(newline + 1 - rest.p) : rest.n;
        bool tells = n >= 6 && n <= 7 && tsm_str_starts(rest, TSM_STR("sep=")) &&
                     !strchr("\"\r\n", rest.p[4]);
        if (tells)
            *separator = rest.p[4];
        else if (*line >= opt->skip)
            break;
        rest = tsm_str(rest.p + n, rest.n - n);
    }
    *offset = text.n - rest.n;
    return rest.n > 0;
}

/* Whether a row has come, and the lines so far cannot all be titles. */
static bool is_settled(const struct survey *s)
{
    if (s->opt->columns.n || s->headerless)
        return s->n > (s->opt->columns.n ? 0 : 1);
    if (s->header + 1 >= s->n)
        return false;
    return s->proof >= ABOVE_DATES || s->fitting || s->opt->has_skip || s->n == RECORDS;
}

static void take_shape(const struct survey *s, struct tsm_csv_layout *layout)
{
    layout->shape = s->shape;
    for (size_t i = s->header + !s->opt->columns.n; i < s->n; i++) {
        const struct look *row = &s->looks[i];
        size_t time = row->date != TSM_CSV_NO_COLUMN ? row->date : row->number;
        if (time != TSM_CSV_NO_COLUMN && fits(&s->looks[s->header], row)) {
            layout->shape.width = row->width;
            layout->shape.time = time;
            return;
        }
    }
}

/* Loggers write units below the names. Returns the last line of the header. */
static const struct look *pass_units(const struct survey *s)
{
    const struct look *h = &s->looks[s->header], *l = h + 1, *end = s->looks + s->n;
    while (l < end && l <= h + 3 && !l->values && fits(h, l))
        l++;
    bool numbers = l < end && l->values >= 2 &&
                   (l->date != TSM_CSV_NO_COLUMN || l->number != TSM_CSV_NO_COLUMN);
    return numbers && fits(h, l) ? l - 1 : h;
}

static void take_header(const struct survey *s, struct tsm_str text, size_t offset, uint64_t line,
                        struct tsm_csv_layout *layout)
{
    const struct look *h = &s->looks[s->header];
    bool none = s->n == 0 || s->opt->columns.n;
    layout->header = none ? offset : h->offset;
    const struct look *last = none ? h : pass_units(s);
    layout->units = last != h;
    layout->rows = none ? offset : last->end;
    layout->skip = none ? line : h->line;
    layout->lines = none ? line : last->line + last->lines;
    layout->excel = tsm_csv_after_mark(text).n < text.n && layout->rows >= 2 &&
                    memcmp(text.p + layout->rows - 2, "\r\n", 2) == 0;
    for (size_t i = 0; i < s->header; i++)
        layout->titles |= !s->looks[i].comment;
    take_shape(s, layout);
}

/* A name of the options as the file writes it. */
static struct tsm_str as_written(struct tsm_str name, const char *encoding, struct tsm_buf *out)
{
    iconv_t cd = iconv_open(encoding, "UTF-8");
    char *in = (char *)name.p, *to = (char *)tsm_buf_room(out, 4 * name.n + 1);
    size_t left = name.n, room = 4 * name.n;
    if ((intptr_t)cd == -1)
        return name;
    size_t rc = iconv(cd, &in, &left, &to, &room);
    iconv_close(cd);
    return rc == (size_t)-1 ? name : tsm_str((const char *)out->data, 4 * name.n - room);
}

/* UTF-16 has become UTF-8 before it comes here, and in a file of rejected rows. */
static bool is_unicode(const char *encoding)
{
    return encoding &&
           (strcasecmp(encoding, "UTF-8") == 0 || strncasecmp(encoding, "UTF-16", 6) == 0);
}

int tsm_csv_find_layout(const struct tsm_csv_options *given, struct tsm_str text, bool complete,
                        struct tsm_csv_layout *layout, struct tsm_err *err)
{
    struct tsm_csv_options opt = *given;
    struct tsm_buf name = {0};
    char separators[] = ",;\t|", separator = opt.separator;
    size_t offset;
    uint64_t line;
    if (!pass_preface(&opt, text, &offset, &line, &separator) && !complete)
        return TSM_EBUSY;
    layout->encoding = layout->wide || is_unicode(opt.encoding) ? NULL : opt.encoding;
    int rc = layout->wide || opt.encoding ? TSM_OK : find_encoding(text, &layout->encoding, err);
    if (rc != TSM_OK)
        return rc;
    if (layout->encoding && opt.time.n)
        opt.time = as_written(opt.time, layout->encoding, &name);
    if (separator) {
        separators[0] = separator;
        separators[1] = '\0';
    }
    struct survey *best = tsm_alloc(sizeof *best), *s = tsm_alloc(sizeof *s);
    for (size_t i = 0; i == 0 || separators[i]; i++) {
        *s = (struct survey){.opt = &opt, .shape.separator = separators[i]};
        look_at_all(s, text, offset, line);
        find_header(s);
        if (i == 0 || is_better(s, best))
            *best = *s;
    }
    if (!complete && !is_settled(best))
        rc = TSM_EBUSY;
    else if (best->headerless)
        rc = tsm_err_set(err, TSM_EUSAGE,
                         "csv: there is no header above the rows: name the columns, as --columns "
                         "time,a,b; or say by --skip how many lines are before it");
    else
        take_header(best, text, offset, line, layout);
    tsm_free(best);
    tsm_free(s);
    tsm_buf_release(&name);
    return rc;
}
