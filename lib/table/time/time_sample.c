/* table/time/time_sample.c: gathers the cells from which times are decided, and matches names. */
#include "table/time/time_sample.h"

#include <strings.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

enum { ROWS = 200 }; /* in which all columns are looked at */

static void note_cell(const struct tsm_csv_table *t, struct tsm_csv_candidate *c,
                      struct tsm_str cell)
{
    struct tsm_csv_moment m;
    if (cell.n == 0)
        return;
    c->first = c->filled == 0 ? cell : c->first;
    c->second = c->filled <= 1 ? cell : c->second;
    c->filled++;
    c->forms[tsm_csv_time_form(cell)]++;
    c->resembling += tsm_csv_resembles_time(cell);
    c->formatted += t->times.format && tsm_csv_take_apart(&t->times, cell, &m);
    c->repeats |= tsm_str_eq(cell, c->last);
    c->padded |= cell.n >= 4 && cell.p[0] == '0' && tsm_csv_is_digit(cell.p[1]);
    c->longest = cell.n > c->longest ? cell.n : c->longest;
    c->last = cell;
}

void tsm_csv_profile_columns(struct tsm_csv_time_sample *s)
{
    struct tsm_csv_scan scan;
    s->all = tsm_arena_calloc(&s->arena, s->t->ncolumns * sizeof *s->all);
    tsm_csv_scan_begin(&scan, s->t, s->rows, &s->arena);
    for (size_t n = 0; n < ROWS; n++) {
        enum tsm_csv_step step = tsm_csv_scan_next(&scan);
        if (step == TSM_CSV_END || step == TSM_CSV_HEADER)
            break;
        s->nrows += step == TSM_CSV_ROW;
        for (size_t i = 0; step == TSM_CSV_ROW && i < s->t->ncolumns; i++)
            note_cell(s->t, &s->all[i], tsm_csv_trim(scan.cells[i]));
    }
    tsm_csv_scan_end(&scan);
}

struct tsm_csv_texts tsm_csv_texts_of(struct tsm_csv_time_sample *s, size_t column)
{
    struct tsm_csv_texts texts = {0};
    struct tsm_arena arena = {0};
    struct tsm_csv_scan scan;
    size_t cap = 0;
    tsm_csv_scan_begin(&scan, s->t, s->rows, &arena);
    for (enum tsm_csv_step step; (step = tsm_csv_scan_next(&scan)) && step != TSM_CSV_HEADER;) {
        if (scan.cause.len) /* its cells are not sound */
            continue;
        struct tsm_str text = column == TSM_CSV_NO_COLUMN ? scan.time_text
                                                          : tsm_csv_trim(scan.cells[column]);
        if (text.n == 0 ||
            (column != TSM_CSV_NO_COLUMN && tsm_str_eq(text, s->t->columns[column].name)))
            continue;
        TSM_GROW(texts.text, texts.n + 1, cap);
        texts.text[texts.n++] = tsm_arena_str(&s->arena, text);
    }
    tsm_csv_scan_end(&scan);
    tsm_arena_release(&arena);
    if (texts.n)
        texts.text = tsm_arena_take(&s->arena, texts.text, texts.n * sizeof *texts.text);
    return texts;
}

bool tsm_csv_is_taken(const struct tsm_csv_time_sample *s, size_t column)
{
    const struct tsm_csv_options *opt = s->csv->opt;
    const struct tsm_csv_column *c = &s->t->columns[column];
    if (tsm_csv_is_listed(opt->tags, c->name) || tsm_csv_is_listed(opt->fields, c->name) ||
        tsm_csv_is_listed(opt->types, c->name) || (c->annotated && c->annotated != TSM_CSV_TIME))
        return true;
    if (opt->measurement_column)
        return tsm_str_eq(opt->measurement, c->name);
    const struct tsm_str measurement = opt->measurement.n ? opt->measurement : s->csv->context.stem;
    return !opt->tags.n && measurement.n &&
           tsm_csv_known_get(s->csv->context.known, measurement, c->name) == TSM_CSV_KNOWN_TAG;
}

bool tsm_csv_is_answer(const struct tsm_csv_table *t)
{
    return tsm_csv_column(t, TSM_STR("time")) &&
           (tsm_str_eq(t->columns[0].name, TSM_STR("name")) ||
            (tsm_csv_column(t, TSM_STR("name")) && tsm_csv_column(t, TSM_STR("tags"))));
}

bool tsm_csv_is_time_part(const struct tsm_csv_table *t, size_t column)
{
    for (size_t i = 0; i < t->nparts; i++)
        if (t->parts[i] == column)
            return true;
    return column == t->time;
}

static bool is_of_word(char c)
{
    return tsm_csv_is_letter(c) || (uint8_t)c >= 0x80;
}

/* A capital after a small letter begins a word, too. */
static bool take_word(struct tsm_str *text, struct tsm_str *word)
{
    size_t from = 0;
    while (from < text->n && !is_of_word(text->p[from]))
        from++;
    if (from == text->n)
        return false;
    size_t to = from + 1;
    while (to < text->n && is_of_word(text->p[to]) &&
           !((uint8_t)text->p[to] <= 'Z' && (signed char)text->p[to - 1] >= 'a'))
        to++;
    *word = tsm_str(text->p + from, to - from);
    *text = tsm_str(text->p + to, text->n - to);
    return true;
}

static bool is_among(struct tsm_str word, const char *words)
{
    for (size_t n; *words; words += n + (words[n] == ' ')) {
        n = strcspn(words, " ");
        if (n == word.n && strncasecmp(words, word.p, n) == 0)
            return true;
    }
    return false;
}

bool tsm_csv_has_word(struct tsm_str text, const char *words)
{
    for (struct tsm_str word; take_word(&text, &word);)
        if (is_among(word, words))
            return true;
    return false;
}

bool tsm_csv_has_only(struct tsm_str text, const char *words, const char *fillers)
{
    bool found = false;
    for (size_t i = 1; i < text.n; i++)
        if (text.p[i] == '(' || text.p[i] == '[')
            text.n = i;
    for (struct tsm_str word; take_word(&text, &word);) {
        if (is_among(word, words))
            found = true;
        else if (!is_among(word, fillers))
            return false;
    }
    return found;
}

bool tsm_csv_is_local(struct tsm_str name)
{
    return tsm_csv_has_word(name, "local localtime lst ortszeit");
}

bool tsm_csv_is_local_twin(struct tsm_str name, struct tsm_str utc)
{
    if (!tsm_csv_has_word(utc, "utc gmt") || tsm_csv_has_word(name, "utc gmt"))
        return false;
    if (tsm_csv_is_local(name) && tsm_csv_time_name(utc) == TSM_CSV_NAMES_TIME)
        return true;
    return utc.n > 3 && tsm_csv_has_word(tsm_str(utc.p + utc.n - 3, 3), "utc gmt") &&
           name.n <= utc.n + 2 && tsm_str_starts(name, tsm_str(utc.p, utc.n - 3));
}

int tsm_csv_this_year(const struct tsm_csv_time_sample *s)
{
    int year, month, day;
    tsm_date_of_days(s->csv->context.now / TSM_DAY, &year, &month, &day);
    return year;
}

const char *tsm_csv_time_option(struct tsm_csv_time_sample *s, const char *name,
                                struct tsm_str value)
{
    struct tsm_buf out = {0};
    tsm_csv_add_option(&out, name, value);
    const char *text = tsm_arena_str(&s->arena, tsm_buf_view(&out)).p;
    tsm_buf_release(&out);
    return text;
}

void tsm_csv_offer_option(struct tsm_csv_time_sample *s, const char *when, const char *name,
                          const char *value)
{
    tsm_csv_offer(&s->csv->questions, when, tsm_csv_time_option(s, name, tsm_str_of(value)), "");
}

/* The rows of a CSV file arrive at once, so only numbers keep them apart. */
void tsm_csv_offer_arrival(struct tsm_csv_time_sample *s)
{
    const struct tsm_csv *csv = s->csv;
    const bool numbered = s->nrows > 1 && !csv->json && !csv->opt->duplicates;
    tsm_csv_offer(&s->csv->questions, "the rows are to get the present time",
                  numbered ? " --time now --duplicates keep" : " --time now", "");
}
