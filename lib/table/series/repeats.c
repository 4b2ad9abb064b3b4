/* table/series/repeats.c: the table has open addressing. A slot holds the low bits of a key, and
 * below them 1 more than the offset of its record. */
#include "table/series/repeats.h"

#include "base/banned.h"

enum { FIRST_SLOTS = 256, OFFSET_BITS = 44 };

void tsm_csv_repeats_init(struct tsm_csv_repeats *r, size_t memory)
{
    /* The list is mostly read in order. The table is not, so its pages are small. */
    *r = (struct tsm_csv_repeats){.list = {.memory = memory / 4, .page_size = 16 << 10},
                                  .table = {.memory = memory, .page_size = 1 << 10}};
}

void tsm_csv_repeats_put(struct tsm_csv_repeats *r, uint64_t at, const struct tsm_csv_seen *record)
{
    tsm_paged_write(&r->list, at, record, record->size);
}

void tsm_csv_repeats_add(struct tsm_csv_repeats *r, const struct tsm_csv_seen *record)
{
    tsm_csv_repeats_put(r, r->size, record);
    r->size += record->size;
    r->n++;
}

static bool has_failed(const struct tsm_csv_repeats *r)
{
    return r->list.error || r->table.error;
}

/* Reads the key's next slot, and sets *at to its offset in the table. 0: it is free. */
static uint64_t probe(struct tsm_csv_repeats *r, struct tsm_csv_search *s, uint64_t *at)
{
    uint64_t slot;
    *at = (((s->key >> 24) + s->probes++) & (r->nslots - 1)) * sizeof slot;
    tsm_paged_read(&r->table, *at, &slot, sizeof slot);
    return slot;
}

static void complete_table(struct tsm_csv_repeats *r)
{
    if (4 * r->n >= 3 * r->nslots) {
        tsm_paged_clear(&r->table);
        r->indexed = 0;
        for (r->nslots = FIRST_SLOTS; 4 * r->n >= 3 * r->nslots;)
            r->nslots *= 2;
    }
    for (struct tsm_csv_seen head; r->indexed < r->size && !has_failed(r);
         r->indexed += head.size) {
        tsm_paged_read(&r->list, r->indexed, &head, sizeof head);
        struct tsm_csv_search s = {.key = head.key};
        uint64_t at, slot = head.key << OFFSET_BITS | (r->indexed + 1);
        while (probe(r, &s, &at))
            ;
        tsm_paged_write(&r->table, at, &slot, sizeof slot);
    }
}

void *tsm_csv_repeats_next(struct tsm_csv_repeats *r, struct tsm_csv_search *s, struct tsm_buf *to)
{
    struct tsm_csv_seen head;
    complete_table(r);
    for (uint64_t at, slot; (slot = probe(r, s, &at)) && !has_failed(r);) {
        s->at = (slot ^ s->key << OFFSET_BITS) - 1;
        if (s->at >> OFFSET_BITS)
            continue;
        tsm_paged_read(&r->list, s->at, &head, sizeof head);
        if (head.key != s->key)
            continue;
        tsm_buf_reset(to);
        tsm_paged_read(&r->list, s->at, tsm_buf_room(to, head.size), head.size);
        return has_failed(r) ? NULL : to->data;
    }
    return NULL;
}

int tsm_csv_repeats_check(const struct tsm_csv_repeats *r, struct tsm_err *err)
{
    if (!has_failed(r))
        return TSM_OK;
    tsm_err_sys(err, r->list.error ? r->list.error : r->table.error,
                "the rows that were read need a " TSM_TEMP_FILE);
    return TSM_EIO; /* Waiting for room in the data directory would not help. */
}

void tsm_csv_repeats_clear(struct tsm_csv_repeats *r)
{
    tsm_paged_clear(&r->list);
    tsm_paged_clear(&r->table);
    *r = (struct tsm_csv_repeats){.list = r->list, .table = r->table};
}
