/* format/tsm_reader_warm.c: prefetches a key's last index entry, found by the next key's offset. */
#include "format/tsm_reader_warm.h"

#include "format/summary_record.h"
#include "format/tsm_reader_impl.h"
#include "base/banned.h"

void tsm_reader_warm_last(const struct tsm_reader *r, size_t i)
{
    if (r->dense || !r->summaries || i + 1 >= r->nkeys)
        return;
    struct tsm_key_place here = tsm_key_place_get(r->places, i),
                         next = tsm_key_place_get(r->places, i + 1);
    uint64_t behind_key = 3 + (uint64_t)(next.block - here.block) * TSM_ENTRY_SIZE;
    if (next.block <= here.block || next.block > r->nsummaries || next.record > r->index_size ||
        here.record + behind_key > next.record)
        return;
    const uint8_t *index = at_offset(r, r->index_offset);
    const uint8_t *summary = r->summaries + (size_t)(next.block - 1) * TSM_SUMMARY_RECORD;
    if ((i + 1) % TSM_KEY_GROUP == 0) /* only then the length of the key is read */
        __builtin_prefetch(index + here.record);
    __builtin_prefetch(index + next.record - behind_key);
    if (next.block - here.block > 1)
        __builtin_prefetch(index + next.record - TSM_ENTRY_SIZE);
    __builtin_prefetch(index + next.record - 1);
    __builtin_prefetch(summary);
    __builtin_prefetch(summary + TSM_SUMMARY_RECORD / 2);
    __builtin_prefetch(summary + TSM_SUMMARY_RECORD - 1);
}

void tsm_reader_warm_place(const struct tsm_reader *r, size_t i)
{
    if (!r->dense && r->summaries && i < r->nkeys)
        __builtin_prefetch(r->places + i * TSM_KEY_PLACE);
}
