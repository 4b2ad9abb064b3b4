/* format/summary_record.c: writing and reading the summary of a block. */
#include "format/summary_record.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/bytes.h"
#include "base/banned.h"

enum { COUNT = 4, WORDS = 8, NWORDS = (TSM_SUMMARY_RECORD - WORDS) / 8 };

/* The members behind n are words of 8 bytes. */
static_assert(sizeof(struct tsm_summary) == 8 + 8 * NWORDS, "a record has all members");

__attribute__((flatten)) static uint32_t checksum(const uint8_t *record, uint64_t offset)
{
    return (uint32_t)XXH3_64bits_withSeed(record + COUNT, TSM_SUMMARY_RECORD - COUNT, offset);
}

void tsm_summary_put(uint8_t record[TSM_SUMMARY_RECORD], const struct tsm_summary *s,
                     uint64_t offset)
{
    uint64_t words[1 + NWORDS];
    memcpy(words, s, sizeof words);
    tsm_put_be32(record + COUNT, (uint32_t)s->n);
    for (size_t i = 0; i < NWORDS; i++)
        tsm_put_be64(record + WORDS + 8 * i, words[1 + i]);
    tsm_put_be32(record, checksum(record, offset));
}

bool tsm_summary_get(const uint8_t record[TSM_SUMMARY_RECORD], uint64_t offset,
                     struct tsm_summary *s)
{
    if (tsm_get_be32(record) != checksum(record, offset))
        return false;
    s->n = tsm_get_be32(record + COUNT);
#pragma GCC unroll 16
    for (size_t i = 0; i < NWORDS; i++)
        memcpy((char *)s + 8 * (1 + i), &(uint64_t){tsm_get_be64(record + WORDS + 8 * i)}, 8);
    return true;
}
