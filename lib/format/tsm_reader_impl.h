/* format/tsm_reader_impl.h: what the source files of the reader share. */
#ifndef TSM_FORMAT_TSM_READER_IMPL_H
#define TSM_FORMAT_TSM_READER_IMPL_H

#include <inttypes.h>

#include "base/bytes.h"
#include "format/tsm_reader.h"

enum {
    CRC_SIZE = 4,
    RECORD_MIN = 2 + 1 + 1 + 2 + TSM_ENTRY_SIZE, /* a key of one byte with one entry */
    BLOCK_MIN = CRC_SIZE + 4, /* type, length of the times, a byte of each part */
};

/* The byte at this offset of the whole file. An evicted file has only those behind its blocks. */
static inline const uint8_t *at_offset(const struct tsm_reader *r, uint64_t offset)
{
    return r->map.data + (r->away ? offset - r->away->from + r->away->head : offset);
}

static inline int corrupt(const struct tsm_reader *r, uint64_t offset, struct tsm_err *err,
                          const char *cause)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: offset %" PRIu64 ": %s", r->path, offset, cause);
}

static inline struct tsm_entry get_entry(const uint8_t *p)
{
    return (struct tsm_entry){
        .tmin = (int64_t)tsm_get_be64(p),
        .tmax = (int64_t)tsm_get_be64(p + 8),
        .offset = tsm_get_be64(p + 16),
        .size = tsm_get_be32(p + 24),
    };
}

static inline uint32_t record_offset(const struct tsm_reader *r, size_t i)
{
    return tsm_key_place_get(r->places, i).record;
}

#endif
