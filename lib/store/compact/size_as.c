/* store/compact/size_as.c: a sample of blocks is converted, and the index is counted. */
#include "store/compact/size_as.h"

#include "codec/block.h"
#include "codec/dense.h"
#include "format/series_key.h"
#include "format/summary_record.h"
#include "base/banned.h"

enum {
    SAMPLE = 256, /* blocks */
    CRC_SIZE = 4,
    /* Usual bytes behind the blocks of a dense file: */
    DENSE_FILE = 1000,
    DENSE_SERIES = 20,
    DENSE_TAG = 2,
    DENSE_KEY = 4,
    DENSE_BLOCK = 18,
    DENSE_FLOATS = 20, /* in addition */
    /* In the index of series, which both have: */
    LISTED = 4,
};

struct sample {
    const struct tsm_reader *r;
    uint64_t before, after; /* bytes of the blocks that were converted */
    struct tsm_buf room, converted;
    struct tsm_values values;
};

/* Whether the key before, which is of the same series, seems to have a block with these times. */
static bool repeats_times(const struct tsm_reader *r, size_t key, const struct tsm_entry *e)
{
    size_t at = tsm_reader_entry_at(r, key - 1, 0, e->tmin), n, other_n;
    if (at == tsm_reader_entries(r, key - 1))
        return false;
    struct tsm_entry other = tsm_reader_entry(r, key - 1, at);
    return other.tmin == e->tmin && other.tmax == e->tmax &&
           tsm_reader_count(r, e, &n, NULL) == TSM_OK &&
           tsm_reader_count(r, &other, &other_n, NULL) == TSM_OK && n == other_n;
}

static void convert(struct sample *s, size_t key, const struct tsm_entry *e, bool same_series)
{
    const uint8_t *p;
    size_t len;
    struct tsm_block_parts b;
    tsm_buf_reset(&s->converted);
    if (s->r->away || tsm_reader_load(s->r, e, NULL, &s->room, &p, &len, NULL) != TSM_OK ||
        tsm_block_convert(&s->converted, p, len, &s->values, NULL) != TSM_OK)
        return;
    s->before += e->size;
    if (s->r->dense || tsm_dense_split(s->converted.data, s->converted.len, &b, NULL) != TSM_OK)
        s->after += CRC_SIZE + s->converted.len;
    else if (!b.time_bytes || (same_series && repeats_times(s->r, key, e)))
        s->after += CRC_SIZE + b.value_bytes;
    else
        s->after += CRC_SIZE + b.value_bytes + CRC_SIZE + b.time_bytes;
}

static uint64_t series_bytes(struct tsm_str series, bool dense)
{
    uint64_t tags = 0;
    for (size_t i = 0; i < series.n; i++)
        tags += series.p[i] == ',';
    return LISTED * (2 + tags) + (dense ? DENSE_SERIES + DENSE_TAG * tags : 0);
}

uint64_t tsm_block_overhead(enum tsm_type type, bool dense)
{
    if (dense)
        return DENSE_BLOCK + (type == TSM_FLOAT ? DENSE_FLOATS : 0);
    return TSM_ENTRY_SIZE + TSM_SUMMARY_RECORD;
}

static uint64_t index_bytes(size_t key_length, enum tsm_type type, size_t blocks, bool dense)
{
    uint64_t key = dense ? DENSE_KEY : 5 + key_length + TSM_KEY_PLACE;
    return key + blocks * tsm_block_overhead(type, dense);
}

uint64_t tsm_size_as(const struct tsm_reader *r, bool dense)
{
    if ((r->dense != NULL) == dense)
        return r->size;
    uint64_t nblocks = 0, blocks = 0, index = dense ? DENSE_FILE : 0, number = 0;
    for (size_t key = 0; key < r->nkeys; key++)
        nblocks += tsm_reader_entries(r, key);
    struct sample s = {.r = r};
    struct tsm_key_room room = {0};
    struct tsm_buf last = {0};
    for (size_t key = 0; key < r->nkeys; key++) {
        struct tsm_str text = tsm_reader_key_in(r, key, &room), series = text, field;
        bool same = tsm_key_is_of(text, tsm_buf_view(&last));
        if (!same) {
            tsm_key_split(text, &series, &field);
            tsm_buf_reset(&last);
            tsm_buf_str(&last, series);
            index += series_bytes(series, dense);
        }
        size_t n = tsm_reader_entries(r, key);
        index += index_bytes(text.n, tsm_reader_type(r, key), n, dense);
        for (size_t i = 0; i < n; i++) {
            struct tsm_entry e = tsm_reader_entry(r, key, i);
            blocks += e.size;
            if (tsm_sample_place(number++, nblocks / SAMPLE + 1) == 0)
                convert(&s, key, &e, same);
        }
    }
    tsm_key_room_release(&room);
    tsm_buf_release(&last);
    tsm_buf_release(&s.room);
    tsm_buf_release(&s.converted);
    tsm_values_release(&s.values);
    return index +
           (s.before ? (uint64_t)((double)blocks / (double)s.before * (double)s.after) : blocks);
}
