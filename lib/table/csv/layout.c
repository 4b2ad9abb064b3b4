/*
 * table/csv/layout.c: cuts the first records by each separator, and takes the one that gives the
 * best table: a header with a name for the time, or above a column of dates, and rows as wide as
 * it.
 */
#include "table/csv/layout.h"

#include "base/alloc.h"
#include "table/choice.h"
#include "table/columns/number.h"
#include "table/time/time_sample.h"
#include "base/banned.h"

enum {
    RECORDS = 300,         /* that are looked at together */
    RUN = 8,               /* records of data in a row, which no preamble has */
    LONG_TEXT = 128 << 10, /* more than a live pipe brings at once */
};

/* What a record has, when it is cut by one separator. */
struct look {
    size_t offset, end;
    uint64_t line, lines;
    size_t width, filled; /* cells: all, and up to the last that is not empty */
    size_t words;         /* cells that are neither empty, nor numbers, nor times */
    size_t distinct;      /* words that are not one of the cells just before them */
    size_t values;        /* numbers and times */
    size_t date;          /* the first cell with a date */
    size_t number;        /* the first with a number as long as a time */
    size_t name;          /* the first that names the time */
    bool comment;
    uint64_t first;         /* a hash of that cell */
    bool annotation, typed; /* "#datatype tag"; "room|tag" */
};

/* The better a header is known, the higher. */
enum proof { FIRST_LINE, SAME_WIDTH, ABOVE_DATES, NAMES_TIME };

struct survey {
    const struct tsm_csv_options *opt;
    struct tsm_csv_shape shape;
    struct look looks[RECORDS];
    size_t n;
    size_t header;  /* among the looks */
    size_t body;    /* where a run of data begins; n: nowhere */
    size_t crowded; /* the end of the first record with too many cells; 0: none */
    bool second;    /* the header has rows above it */
    bool annotated;
    enum proof proof;
    size_t fitting;  /* rows as wide as the header */
    bool headerless; /* the rows have dates, and nothing above them names their columns */
};

/* ---- line ends ------------------------------------------------------------------------------- */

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

static bool is_repeated(const struct tsm_str *cells, size_t i)
{
    for (size_t k = i > RUN ? i - RUN : 0; k < i; k++)
        if (tsm_str_eq(cells[k], cells[i]))
            return true;
    return false;
}

/* False: it has too many cells. */
static bool look_at(const struct survey *s, struct tsm_str record, struct look *l)
{
    struct tsm_arena arena = {0};
    const struct tsm_str *cells = tsm_csv_split_all(&s->shape, record, false, &arena, &l->width);
    const bool split = cells != NULL;
    l->width = split ? l->width : 0;
    l->first = l->width ? tsm_hash(cells[0]) : 0;
    l->annotation = tsm_csv_is_annotation(record);
    l->date = l->number = l->name = TSM_CSV_NO_COLUMN;
    l->comment = record.n && record.p[0] == '#';
    for (size_t i = l->width; i-- > 0;) {
        enum tsm_csv_time_form form = tsm_csv_time_form(cells[i]);
        if (tsm_csv_trim(cells[i]).n == 0)
            continue;
        l->filled = l->filled ? l->filled : i + 1;
        bool word = form == TSM_CSV_NO_TIME && !tsm_csv_number_form(tsm_csv_trim(cells[i]));
        l->words += word;
        l->values += !word;
        l->distinct += word && !is_repeated(cells, i);
        l->typed |= word && tsm_csv_is_typed(cells[i]);
        if (form >= TSM_CSV_DATE)
            l->date = i;
        else if (form == TSM_CSV_TIME_NUMBER && tsm_csv_resembles_time(cells[i]))
            l->number = i;
        else if (names_time(s->opt, cells[i]))
            l->name = i;
    }
    tsm_arena_release(&arena);
    return split;
}

/* Records that have only empty cells are left out. */
static void look_at_all(struct survey *s, struct tsm_str text, size_t offset, uint64_t line)
{
    struct tsm_str rest = tsm_str(text.p + offset, text.n - offset);
    while (rest.n && s->n < RECORDS) {
        uint32_t lines;
        struct look *l = &s->looks[s->n];
        *l = (struct look){.offset = text.n - rest.n, .line = line};
        if (!look_at(s, tsm_csv_take_record(&s->shape, &rest, &lines), l) && !s->crowded)
            s->crowded = text.n - rest.n;
        l->end = text.n - rest.n;
        l->lines = lines;
        line += lines;
        s->n += l->filled || !l->width;
    }
}

static bool is_timed(const struct look *l)
{
    return l->date != TSM_CSV_NO_COLUMN || l->number != TSM_CSV_NO_COLUMN;
}

static bool is_data(const struct look *l)
{
    return !l->comment && (l->values >= 2 || (is_timed(l) && l->filled >= 2));
}

static bool is_alike(const struct look *a, const struct look *b)
{
    return is_data(a) && is_data(b) && a->date == b->date &&
           (a->width == b->width || (a->date != TSM_CSV_NO_COLUMN && a->words == b->words));
}

/* The first run of data that is long, or ends the text. */
static void find_body(struct survey *s)
{
    for (size_t i = 0, end; i < s->n; i = end) {
        for (end = i + 1; end < s->n && is_alike(&s->looks[end - 1], &s->looks[end]);)
            end++;
        s->body = i;
        if (end - i >= RUN || (end - i >= 2 && end == s->n))
            return;
    }
    s->body = s->n;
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
        bool heads = i + 1 < s->n && !l->values && !comments && is_data(l + 1) &&
                     l[1].date == l->name && i + 1 >= s->body;
        if (!heads &&
            (fitting ? 2 * fitting < rows && i + 1 < s->n && !fits(l, l + 1) : s->n > i + 1))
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

/* Of the records just above the rows the one with most names; "Temp" wins over a unit below it. */
static bool find_above_dates(struct survey *s)
{
    const struct look *row = typical(s, true), *best = NULL;
    if (!row || row->width < 2)
        return false;
    if (s->body < s->n && row < &s->looks[s->body] && s->looks[s->body].date == TSM_CSV_NO_COLUMN &&
        row[1].date != row->date)
        return false; /* the date is in a title */
    row = first_row(s, row);
    for (size_t i = (size_t)(row - s->looks); i-- > 0;) {
        const struct look *l = &s->looks[i];
        bool candidate = fits(l, row) && (l->words || (i == 0 && l->number == row->number)) &&
                         l->date != row->date &&
                         (2 * l->filled > row->filled || l->width == row->width);
        if (best && (!candidate || l->comment || l->line + l->lines < l[1].line))
            break;
        if (candidate && (!best || l->distinct > best->distinct ||
                          (l->distinct == best->distinct && l->width > 2)))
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

static bool find_annotated(struct survey *s)
{
    size_t i = 0;
    bool annotated = false;
    for (; i + 1 < s->n && s->looks[i].comment; i++)
        annotated |= s->looks[i].annotation && s->looks[i].width >= 2;
    const struct look *l = &s->looks[i];
    s->annotated = (annotated || l->typed) && !is_data(l) && (i + 1 == s->n || fits(l, l + 1));
    s->header = s->annotated ? i : 0;
    s->proof = l->width >= 2 ? NAMES_TIME : FIRST_LINE;
    return s->annotated;
}

/* Of the lines of names just above the body the one with most. NULL: there is none. */
static const struct look *names_above_body(const struct survey *s)
{
    const struct look *row = &s->looks[s->body], *best = NULL;
    for (size_t i = s->body; i-- > 0;) {
        const struct look *l = &s->looks[i];
        bool wide = l->width == row->width ||
                    (!l->comment && !best && 3 * l->filled >= 2 * row->filled);
        if (l->filled == 1 && !best && i + 2 >= s->body) /* a rule */
            continue;
        if (is_timed(l) || 4 * l->values > l->words || l->words <= row->words || l->filled < 2 ||
            !(wide || fits(l, row)) || (best && l->comment && !best->comment))
            break;
        if (best && best->distinct >= row->filled && (l->values || l->filled > best->filled))
            break;
        best = !best || l->distinct >= best->distinct ? l : best;
    }
    return best && 2 * best->distinct > row->filled ? best : NULL;
}

/* One row of another kind above other names only describes the file. */
static bool has_rows_above_body(const struct survey *s, const struct look *names)
{
    const struct look *h = &s->looks[s->header], *row = &s->looks[s->body];
    size_t rows = 0;
    for (const struct look *l = h + !s->headerless; l < row; l++) {
        if (!is_data(l) || !fits(h, l) || 2 * l->filled < row->filled ||
            (s->headerless && l->date != row->date))
            continue;
        if ((is_timed(l) && l->date == row->date) || s->proof == NAMES_TIME)
            return true;
        rows += is_timed(l) || (l->values > l->words && fits(h, row));
    }
    return rows > (names != NULL);
}

/* A preamble may look like a small table, and a row of numbers like a header. */
static void check_with_body(struct survey *s)
{
    if (s->body == s->n || (s->header > s->body && s->proof >= ABOVE_DATES && !s->headerless))
        return;
    const struct look *h = &s->looks[s->header], *row = &s->looks[s->body];
    const struct look *names = names_above_body(s);

    bool weak = s->headerless ||
                (s->proof < ABOVE_DATES ? h->name == TSM_CSV_NO_COLUMN
                                        : names && names > h && 2 * h->filled <= names->distinct);
    if (!weak || has_rows_above_body(s, names) ||
        (tsm_str_eq(s->opt->time, TSM_STR("now")) && fits(h, row)))
        return;
    bool is_row = h >= row && h->words <= row[1].words;
    if (!names && !s->headerless && !is_row && fits(h, row))
        return;
    s->header = (size_t)((names ? names : row) - s->looks);
    s->headerless = !names;
    s->proof = row->date != TSM_CSV_NO_COLUMN ? ABOVE_DATES : SAME_WIDTH;
}

/* Rows above the header are no preamble. If their own header begins alike, it is the first of
 * several. */
static void find_earlier_table(struct survey *s)
{
    const struct look *h = &s->looks[s->header];
    if (s->headerless || s->header + 1 >= s->n || h[1].date == TSM_CSV_NO_COLUMN)
        return;
    for (const struct look *l = s->looks; l + 1 < h; l++) {
        if (l->first == h->first && !l->values && l->distinct >= 2 && is_data(l + 1) &&
            l[1].date == h[1].date && fits(l, l + 1)) {
            s->header = (size_t)(l - s->looks);
            return;
        }
    }
    s->second = s->body < s->header && s->looks[s->body].date == h[1].date &&
                s->looks[s->body].values > s->looks[s->body].words;
}

static void find_header(struct survey *s)
{
    size_t rows;
    if (s->n == 0)
        return;
    find_body(s);
    if (s->opt->has_skip || s->opt->columns.n) {
        const struct look *l = &s->looks[0];
        s->proof = l->width < 2                   ? FIRST_LINE
                   : l->name != TSM_CSV_NO_COLUMN ? NAMES_TIME
                                                  : SAME_WIDTH;
        if (l->date != TSM_CSV_NO_COLUMN && l->width >= 2 && s->opt->columns.n)
            s->proof = NAMES_TIME;
    } else if (!find_annotated(s)) {
        if (!find_by_name(s, false) && !find_by_name(s, true)) {
            if (!find_above_dates(s))
                find_by_width(s);
            fall_back(s);
        }
        check_with_body(s);
        find_earlier_table(s);
    }
    s->fitting = count_fitting(s, s->header, &rows);
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* The values of a row, if it has more of them than words. */
static size_t body_values(const struct survey *s)
{
    const struct look *row = s->body < s->n ? &s->looks[s->body + 1] : NULL;
    return row && row->values > row->words ? row->values : 0;
}

/* Whether a header is known, and most records below it are its rows. */
static bool is_table(const struct survey *s)
{
    bool above_body = s->body == s->header + 1 && s->body < s->n && s->proof >= ABOVE_DATES;
    return s->proof >= SAME_WIDTH && (above_body || 2 * s->fitting + s->header + 1 >= s->n) &&
           (s->proof == NAMES_TIME || s->header + 1 < s->n);
}

/* A separator that only cuts the preamble, or the numbers of a table without a header, loses. */
static bool outdoes(const struct survey *a, const struct survey *b)
{
    return body_values(a) > body_values(b) && is_table(a) && b->proof != NAMES_TIME &&
           (!is_table(b) || (b->proof == SAME_WIDTH && b->looks[b->header].values));
}

/* Prose has blanks, too, and so has a single column of times or of numbers as 1 234. */
static bool is_aligned(const struct survey *s, const struct survey *other)
{
    if (s->body == s->n || !is_table(s) ||
        (tsm_str_eq(s->opt->time, TSM_STR("now")) && !s->opt->columns.n))
        return false;
    const struct look *row = &s->looks[s->body + 1];
    for (size_t i = 0; i < other->n; i++)
        if (other->looks[i].offset == row->offset && other->looks[i].values &&
            (!other->looks[i].words || other->looks[i].values >= row->values))
            return false;
    return !is_table(other) && (other->proof != NAMES_TIME || !other->fitting) &&
           (row->values > row->words || s->proof == NAMES_TIME);
}

static bool is_better(const struct survey *a, const struct survey *b)
{
    if (a->shape.separator == TSM_CSV_BLANKS)
        return is_aligned(a, b);
    if (outdoes(a, b) || outdoes(b, a))
        return outdoes(a, b);
    if (a->proof != b->proof)
        return a->proof > b->proof;
    if (a->headerless != b->headerless)
        return b->headerless;
    return a->fitting > b->fitting;
}

static void survey_all(struct survey *best, const char *separators, struct tsm_str text,
                       size_t offset, uint64_t line)
{
    struct survey *s = tsm_alloc(sizeof *s);
    size_t crowded = 0;
    for (size_t i = 0; separators[i]; i++) {
        if (i && separators[i] == TSM_CSV_BLANKS && is_table(best))
            break;
        *s = (struct survey){.opt = best->opt,
                             .shape = {.separator = separators[i], .most = best->shape.most}};
        look_at_all(s, text, offset, line);
        find_header(s);
        crowded = crowded ? crowded : s->crowded;
        if (i == 0 || is_better(s, best))
            *best = *s;
    }
    best->crowded = best->proof == FIRST_LINE ? crowded : best->crowded;
    tsm_free(s);
}

/* Whether all that was looked at may be a preamble. */
static bool lacks_rows(const struct survey *s)
{
    if (s->n < RECORDS || s->opt->has_skip || s->opt->columns.n || s->annotated ||
        tsm_str_eq(s->opt->time, TSM_STR("now")))
        return false;
    return s->body + RUN > s->n && !(s->proof >= ABOVE_DATES && is_table(s) && s->fitting >= RUN);
}

/* Looks further down for data with a header of its own. False: the text has no data. */
static bool pass_preamble(struct survey *best, const char *separators, struct tsm_str text)
{
    struct survey *s = tsm_alloc(sizeof *s);
    *s = *best;
    while (lacks_rows(s)) {
        const struct look *next = &s->looks[RECORDS - 4 * RUN];
        survey_all(s, separators, text, next->offset, next->line);
    }
    const struct look *h = &s->looks[s->header];
    bool found = s->body < s->n || (s->proof >= ABOVE_DATES && s->fitting);
    if (found && (!is_table(best) ||
                  (!s->headerless && h->words == h->filled &&
                   (s->proof == NAMES_TIME || h->width != best->looks[best->header].width))))
        *best = *s;
    tsm_free(s);
    return found;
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
        bool tells = n >= 6 && (n <= 7 || (n == 8 && rest.p[5] == '\r')) &&
                     tsm_str_starts(rest, TSM_STR("sep=")) && !strchr("\"\r\n", rest.p[4]);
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
    if (s->header + 1 >= s->n || (s->looks[s->n - 1].comment && !s->fitting && !s->opt->has_skip))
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
    while (l < end && l <= h + RUN && 2 * l->values <= l->words && l->words && !is_timed(l) &&
           (fits(h, l) || !l->values))
        l++;
    if (l == end || l->values < 2 || (!is_timed(l) && l->words >= l->values) ||
        l->filled > h->width)
        return h;
    for (const struct look *unit = h + 1; unit < l; unit++)
        if ((unit->values && (unit->words < l->words + 2 || !is_timed(l) ||
                              unit->words + unit->values < unit->filled)) ||
            (!fits(h, unit) && 2 * unit->filled <= h->filled))
            return unit - 1;
    return l - 1;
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
    take_shape(s, layout);
}

/* ---- refusals -------------------------------------------------------------------------------- */

int tsm_csv_refuse_width(size_t most, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EUSAGE,
                       "csv: a line has more than %zu cells: check --line-end and --separator, or "
                       "give more --memory",
                       most);
}

/* Where rows with a day and a clock begin, or NULL. A line of numeric codes may be above them. */
static const struct look *find_clocks(const struct survey *s, const struct look *first,
                                      struct tsm_str text, const char **names)
{
    for (const struct look *l = first; l <= first + 1 && l < s->looks + s->n; l++)
        if (tsm_csv_suggest_clock(&s->shape, tsm_str(text.p + l->offset, text.n - l->offset),
                                  names))
            return l;
    return NULL;
}

/* Dates that need a format, such as those of syslog, count as words. So a row may pass for the
 * header. It is none if it has such a date above another one. */
static void check_for_dates(struct survey *s, struct tsm_str text)
{
    if (s->header + 1 >= s->n || s->opt->has_skip || s->opt->columns.n || s->annotated)
        return;
    struct look *l = &s->looks[s->header];
    struct tsm_arena arena = {0};
    const struct tsm_str *cells[2];
    size_t n[2];
    for (size_t i = 0; i < 2; i++) {
        struct tsm_str rest = tsm_str(text.p + l[i].offset, text.n - l[i].offset);
        uint32_t lines;
        cells[i] = tsm_csv_split_all(&s->shape, tsm_csv_take_record(&s->shape, &rest, &lines), true,
                                     &arena, &n[i]);
    }
    for (size_t i = 0; cells[0] && cells[1] && i < n[0] && i < n[1] && !is_timed(l); i++) {
        const struct tsm_str cell = tsm_csv_trim(cells[0][i]);
        if (tsm_csv_time_form(cell) || tsm_csv_number_form(cell) ||
            !tsm_csv_share_format(cell, tsm_csv_trim(cells[1][i])))
            continue;
        l->date = i;
        s->headerless = true;
    }
    tsm_arena_release(&arena);
}

static int refuse_headerless(const struct survey *s, struct tsm_str text, struct tsm_err *err)
{
    enum { NAMES = 100 }; /* that fit a message */
    const struct look *l = &s->looks[s->header];
    const char *names[NAMES] = {0};
    struct tsm_arena arena = {0};
    struct tsm_buf list = {0};
    uint32_t lines;
    size_t n, next, widest = 0;
    for (size_t i = s->header; i-- > 0;) { /* rows of another width */
        const struct look *above = &s->looks[i];
        if (is_data(above) && is_timed(l) && above->date == l->date && above->number == l->number &&
            above->words <= l->words)
            l = above;
    }
    for (const struct look *row = l; row < s->looks + s->n; row++)
        widest = is_data(row) && row->filled > widest ? row->filled : widest;
    struct tsm_str rest = tsm_str(text.p + l->offset, text.n - l->offset);
    const struct tsm_str *a = tsm_csv_split_all(
        &s->shape, tsm_csv_take_record(&s->shape, &rest, &lines), true, &arena, &n);
    const struct tsm_str *b = tsm_csv_split_all(
        &s->shape, tsm_csv_take_record(&s->shape, &rest, &lines), true, &arena, &next);
    const struct look *clocked = is_timed(l) ? NULL : find_clocks(s, l, text, names);
    if (clocked)
        l = clocked;
    else if (a)
        tsm_csv_suggest_time(a, b && next >= n ? b : a, n < NAMES ? n : NAMES, l->date, l->number,
                             names);
    if (l->line)
        tsm_buf_printf(&list, " --skip %llu", (unsigned long long)l->line);
    for (size_t i = 0; i < NAMES && (i < widest || i < l->filled); i++)
        tsm_buf_printf(&list, "%s%s", i ? "," : " --columns ",
                       names[i] ? names[i] : tsm_arena_printf(&arena, "c%zu", i + 1));
    tsm_buf_puts(&list, widest > NAMES ? " --long-rows keep" : "");
    const char *cause = tsm_arena_printf(&arena, "line %llu is the first row (choose better names)",
                                         (unsigned long long)l->line + 1);
    struct tsm_buf message = {0};
    tsm_buf_puts(&message,
                 "csv: there is no header above the rows; if there is one, --skip says where");
    tsm_csv_add_choice(&message, cause, tsm_buf_cstr(&list));
    tsm_err_set(err, TSM_EUSAGE, "%s", tsm_buf_cstr(&message));
    tsm_buf_release(&message);
    tsm_buf_release(&list);
    tsm_arena_release(&arena);
    return TSM_EUSAGE;
}

static int refuse_second(const struct survey *s, struct tsm_err *err)
{
    struct tsm_buf message = {0}, skip = {0};
    tsm_buf_printf(&message, "csv: there are rows above the header, from line %llu on",
                   (unsigned long long)s->looks[s->body].line + 1);
    tsm_buf_printf(&skip, " --skip %llu", (unsigned long long)s->looks[s->header].line);
    tsm_csv_add_choice(&message, "you load them from a file of their own, or do not want them",
                       tsm_buf_cstr(&skip));
    tsm_err_set(err, TSM_EUSAGE, "%s", tsm_buf_cstr(&message));
    tsm_buf_release(&message);
    tsm_buf_release(&skip);
    return TSM_EUSAGE;
}

/* ---- the layout ------------------------------------------------------------------------------ */

int tsm_csv_find_layout(const struct tsm_csv_options *opt, struct tsm_str text, bool complete,
                        struct tsm_csv_layout *layout, struct tsm_err *err)
{
    int rc = TSM_OK;
    char separators[] = {',', ';', '\t', '|', TSM_CSV_BLANKS, '\0'}, separator = opt->separator;
    size_t offset;
    uint64_t line;
    if (!pass_preface(opt, text, &offset, &line, &separator) && !complete)
        return TSM_EBUSY;
    if (separator) {
        separators[0] = separator;
        separators[1] = '\0';
    }
    struct survey *best = tsm_alloc(sizeof *best);
    *best = (struct survey){.opt = opt, .shape.most = layout->most};
    survey_all(best, separators, text, offset, line);
    bool waits = lacks_rows(best) && !pass_preamble(best, separators, text) &&
                 text.n >= LONG_TEXT &&
                 (!is_table(best) || (best->looks[best->header].values && !opt->time.n));
    check_for_dates(best, text);
    if (best->crowded && !opt->columns.n && best->crowded <= best->looks[best->header].end)
        rc = tsm_csv_refuse_width(layout->most, err);
    else if (!complete && (waits || !is_settled(best)))
        rc = TSM_EBUSY;
    else if (best->second)
        rc = refuse_second(best, err);
    else if (best->headerless)
        rc = refuse_headerless(best, text, err);
    else
        take_header(best, text, offset, line, layout);
    tsm_free(best);
    return rc;
}
