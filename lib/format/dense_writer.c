/*
 * format/dense_writer.c: words, series, keys and blocks go into the index as they come.
 *
 * A series key is cut before each comma. A part becomes a word when it comes for the second time.
 * What the writer remembers of parts and of times is bounded: when that is full it starts afresh,
 * and the file has some of them twice.
 */
#include "format/dense_writer.h"

#include "base/alloc.h"
#include "base/arena.h"
#include "base/map.h"
#include "codec/varints.h"
#include "format/dense_index.h"
#include "format/dense_summary.h"
#include "format/series_key.h"
#include "format/tsm_file.h"
#include "base/banned.h"

enum {
    CRC_SIZE = 4,
    PARTS_MOST = 2 << 20, /* bytes that are remembered */
    TIMES_MOST = 8 << 20, /* … of one series */
    NOTE_COST = 48,       /* bytes that a note needs besides its text */
};
#define NO_WORD UINT64_MAX

/* A number for each of some texts. */
struct notes {
    struct tsm_map map;
    struct tsm_arena texts;
    uint64_t *numbers;
    size_t n, cap, bytes;
};

struct tsm_dense_writer {
    struct tsm_page_writer index, summaries;
    struct tsm_err fault; /* of one of these */
    struct tsm_table_writer tables[TSM_DENSE_TABLES];
    struct notes parts; /* the number of their word */
    struct notes times; /* their offset in the file */
    struct tsm_buf key, tokens;
    size_t series;         /* length of the series of the key */
    struct tsm_buf record; /* the summary of the last block, which is not written yet */
    int64_t tmin, tmax;
    uint64_t text;
};

/* ---- notes ----------------------------------------------------------------------------------- */

static void forget(struct notes *n)
{
    tsm_map_release(&n->map);
    tsm_arena_release(&n->texts);
    tsm_free(n->numbers);
    *n = (struct notes){0};
}

/* The number of a text, valid until the next call. *known: it has been asked for before. */
static uint64_t *note(struct notes *n, struct tsm_str text, size_t most, bool *known)
{
    uint64_t hash = tsm_hash(text);
    uint32_t at = tsm_map_get(&n->map, text, hash);
    *known = at != TSM_MAP_NONE;
    if (*known)
        return &n->numbers[at];
    if (n->bytes > most)
        forget(n);
    tsm_map_put(&n->map, tsm_arena_str(&n->texts, text), hash, (uint32_t)n->n);
    n->bytes += text.n + NOTE_COST;
    TSM_GROW(n->numbers, n->n + 1, n->cap);
    n->numbers[n->n] = NO_WORD;
    return &n->numbers[n->n++];
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* Adds a text to the index, and a row for it. */
static uint64_t *add_text(struct tsm_dense_writer *w, enum tsm_dense_table table,
                          struct tsm_str text)
{
    static_assert((int)TSM_WORD_AT == TSM_SERIES_AT && (int)TSM_WORD_SIZE == TSM_SERIES_SIZE,
                  "both tables begin alike");
    uint64_t *row = tsm_table_add(&w->tables[table], &w->index);
    row[TSM_WORD_AT] = w->index.size;
    row[TSM_WORD_SIZE] = text.n;
    tsm_page_writer_add(&w->index, text.p, text.n);
    return row;
}

/* NO_WORD: the text is new, and need not be a word. */
static uint64_t word_of(struct tsm_dense_writer *w, struct tsm_str text, bool needed)
{
    bool known;
    uint64_t *word = note(&w->parts, text, PARTS_MOST, &known);
    if (*word == NO_WORD && (known || needed)) {
        *word = w->tables[TSM_WORDS].rows;
        add_text(w, TSM_WORDS, text);
    }
    return *word;
}

static void add_token(struct tsm_dense_writer *w, uint64_t word, struct tsm_str text)
{
    tsm_buf_uvarint(&w->tokens, word == NO_WORD ? 2 * text.n : 2 * word + 1);
    if (word == NO_WORD)
        tsm_buf_str(&w->tokens, text);
}

/* Of a new tag, the name is mostly known. */
static void add_part(struct tsm_dense_writer *w, struct tsm_str part)
{
    uint64_t word = word_of(w, part, false);
    const char *sign = word == NO_WORD ? memchr(part.p, '=', part.n - 1) : NULL;
    struct tsm_str name = tsm_str(part.p, sign ? (size_t)(sign + 1 - part.p) : 0);
    uint64_t name_word = sign ? word_of(w, name, false) : NO_WORD;
    if (name_word != NO_WORD) {
        add_token(w, name_word, name);
        part = tsm_str(sign + 1, part.n - name.n);
    }
    add_token(w, word, part);
}

static void add_series(struct tsm_dense_writer *w, struct tsm_str series)
{
    tsm_buf_reset(&w->tokens);
    for (size_t at = 0, end; at < series.n; at = end) {
        const char *comma = memchr(series.p + at + 1, ',', series.n - at - 1);
        end = comma ? (size_t)(comma - series.p) : series.n;
        add_part(w, tsm_str(series.p + at, end - at));
    }
    add_text(w, TSM_SERIES, tsm_buf_view(&w->tokens))[TSM_SERIES_LENGTH] = series.n;
    w->series = series.n;
    w->text += series.n;
    if (w->times.n)
        forget(&w->times);
}

void tsm_dense_writer_key(struct tsm_dense_writer *w, struct tsm_str key, enum tsm_type type)
{
    struct tsm_str series = key, field,
                   before = tsm_str((const char *)w->key.data, w->series + TSM_FIELD_SEPARATOR.n);
    if (before.n > w->key.len || !tsm_str_starts(key, before)) {
        tsm_key_split(key, &series, &field);
        add_series(w, series);
    }
    tsm_buf_reset(&w->key);
    tsm_buf_str(&w->key, key);
    uint64_t word = word_of(w, tsm_str(key.p + w->series, key.n - w->series), true);
    uint64_t *row = tsm_table_add(&w->tables[TSM_KEYS], &w->index);
    row[TSM_KEY_SERIES] = w->tables[TSM_SERIES].rows - 1;
    row[TSM_KEY_FIELD] = word;
    row[TSM_KEY_TYPE] = type;
    row[TSM_KEY_FIRST] = w->tables[TSM_BLOCKS].rows;
}

struct tsm_str tsm_dense_writer_last_key(const struct tsm_dense_writer *w)
{
    return tsm_buf_view(&w->key);
}

/* ---- blocks ---------------------------------------------------------------------------------- */

static int write_piece(struct tsm_file *file, const uint8_t *p, size_t n, struct tsm_err *err)
{
    uint8_t crc[CRC_SIZE];
    tsm_put_be32(crc, tsm_block_crc(p, n));
    int rc = tsm_file_write(file, crc, sizeof crc, err);
    return rc == TSM_OK ? tsm_file_write(file, p, n, err) : rc;
}

/* The first failure to write a temporary file. */
static int fault_of(const struct tsm_dense_writer *w, struct tsm_err *err)
{
    int rc = w->index.rc != TSM_OK ? w->index.rc : w->summaries.rc;
    if (rc != TSM_OK && err)
        *err = w->fault;
    return rc;
}

int tsm_dense_writer_block(struct tsm_dense_writer *w, struct tsm_file *file,
                           const struct tsm_block_parts *b, struct tsm_err *err)
{
    tsm_page_writer_add(&w->summaries, w->record.data, w->record.len);
    uint64_t *row = tsm_table_add(&w->tables[TSM_BLOCKS], &w->index);
    int rc = fault_of(w, err);
    if (rc == TSM_OK && b->time_bytes) {
        bool known;
        uint64_t *at = note(&w->times, tsm_str((const char *)b->times, b->time_bytes), TIMES_MOST,
                            &known);
        if (!known) {
            *at = file->size;
            rc = write_piece(file, b->times, b->time_bytes, err);
        }
        row[TSM_BLOCK_TIMES_BACK] = file->size - *at;
        row[TSM_BLOCK_TIMES_SIZE] = CRC_SIZE + b->time_bytes;
    }
    row[TSM_BLOCK_AT] = file->size;
    row[TSM_BLOCK_SIZE] = CRC_SIZE + b->value_bytes;
    row[TSM_BLOCK_COUNT] = b->n;
    row[TSM_BLOCK_TMIN] = (uint64_t)b->tmin;
    row[TSM_BLOCK_SPAN] = (uint64_t)b->tmax - (uint64_t)b->tmin;
    row[TSM_BLOCK_SUMMARY] = w->summaries.size;
    tsm_table_last(&w->tables[TSM_KEYS])[TSM_KEY_BLOCKS]++;
    w->tmin = b->tmin < w->tmin ? b->tmin : w->tmin;
    w->tmax = b->tmax > w->tmax ? b->tmax : w->tmax;
    tsm_dense_writer_summary(w, &(struct tsm_summary){0});
    return rc == TSM_OK ? write_piece(file, b->values, b->value_bytes, err) : rc;
}

void tsm_dense_writer_summary(struct tsm_dense_writer *w, const struct tsm_summary *s)
{
    tsm_buf_reset(&w->record);
    tsm_dense_summary_put(&w->record,
                          (enum tsm_type)tsm_table_last(&w->tables[TSM_KEYS])[TSM_KEY_TYPE],
                          (int64_t)tsm_table_last(&w->tables[TSM_BLOCKS])[TSM_BLOCK_TMIN], s);
}

/* ---- the whole ------------------------------------------------------------------------------- */

struct tsm_dense_writer *tsm_dense_writer_new(struct tsm_spool *index, struct tsm_spool *summaries,
                                              const char *beside)
{
    struct tsm_dense_writer *w = tsm_calloc(1, sizeof *w);
    w->index = (struct tsm_page_writer){
        .to = index, .beside = beside, .suffix = ".index.tmp", .limit = SIZE_MAX, .err = &w->fault};
    w->summaries = w->index;
    w->summaries.to = summaries;
    w->summaries.suffix = ".summary.tmp";
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++)
        w->tables[i].columns = tsm_dense_columns[i];
    w->tmin = INT64_MAX;
    w->tmax = INT64_MIN;
    tsm_page_writer_add(&w->index, TSM_DENSE_INDEX_MAGIC, 8);
    return w;
}

void tsm_dense_writer_free(struct tsm_dense_writer *w)
{
    if (!w)
        return;
    tsm_page_writer_release(&w->index);
    tsm_page_writer_release(&w->summaries);
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++)
        tsm_buf_release(&w->tables[i].directory);
    forget(&w->parts);
    forget(&w->times);
    tsm_buf_release(&w->key);
    tsm_buf_release(&w->tokens);
    tsm_buf_release(&w->record);
    tsm_free(w);
}

void tsm_dense_writer_limit(struct tsm_dense_writer *w, size_t bytes)
{
    w->index.limit = w->summaries.limit = bytes;
}

uint64_t tsm_dense_writer_size(const struct tsm_dense_writer *w)
{
    uint64_t index = w->index.size + TSM_DENSE_INDEX_END;
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++) {
        const struct tsm_table_writer *t = &w->tables[i];
        uint64_t waiting = t->rows ? (t->rows - 1) % TSM_TABLE_GROUP + 1 : 0;
        index += t->directory.len + TSM_TABLE_HEAD + t->columns * (TSM_TABLE_COLUMN + 8 * waiting);
    }
    uint64_t paged = index + w->summaries.size + w->record.len;
    /* The parity grows a page at a time. This bound has no such steps. */
    uint64_t parity = tsm_dense_parity_size(index),
             even = (index + TSM_PAGE_SIZE) / TSM_DENSE_STRIPE;
    return paged + (paged / TSM_PAGE_SIZE + 2) * 8 + (parity > even ? parity : even);
}

size_t tsm_dense_writer_memory(const struct tsm_dense_writer *w)
{
    size_t n = sizeof *w + w->parts.bytes + w->times.bytes;
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++)
        n += w->tables[i].directory.cap;
    return n;
}

int tsm_dense_writer_end(struct tsm_dense_writer *w, uint64_t blocks_end, struct tsm_err *err)
{
    uint8_t end[TSM_DENSE_INDEX_END], *p = end;
    for (size_t i = 0; i < TSM_DENSE_TABLES; i++, p += 8) {
        tsm_put_be32(p, tsm_table_end(&w->tables[i], &w->index));
        tsm_put_be32(p + 4, w->tables[i].rows);
    }
    tsm_put_be64(p, (uint64_t)w->tmin);
    tsm_put_be64(p + 8, (uint64_t)w->tmax);
    tsm_put_be64(p + 16, blocks_end);
    tsm_put_be64(p + 24, w->text);
    tsm_page_writer_add(&w->index, end, sizeof end);
    tsm_page_writer_add(&w->summaries, w->record.data, w->record.len);
    tsm_page_writer_end(&w->summaries);
    tsm_page_writer_end(&w->index);
    const uint8_t *pages;
    int rc = fault_of(w, err);
    if (rc == TSM_OK)
        rc = tsm_spool_view(w->index.to, &pages, err);
    if (rc != TSM_OK)
        return rc;
    size_t size = tsm_dense_parity_size(w->index.size);
    uint8_t *parity = tsm_calloc(1, size);
    tsm_dense_parity_add(parity, pages, w->index.size);
    tsm_buf_add(&w->index.to->bytes, parity, size);
    tsm_free(parity);
    return TSM_OK;
}
