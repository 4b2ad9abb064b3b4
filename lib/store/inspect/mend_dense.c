/* store/inspect/mend_dense.c: the index is found by the footer, by its magic or by the seal. */
#include "store/inspect/mend_dense.h"

#include "base/alloc.h"
#include "base/banned.h"

/* Where the footer says that the index is; 0: nowhere. */
static uint64_t by_footer(const struct tsm_map_file *map)
{
    if (map->size < TSM_HEADER_SIZE + TSM_SEAL_SIZE + TSM_FOOTER_SIZE)
        return 0;
    uint64_t end = map->size - TSM_FOOTER_SIZE, at = tsm_get_be64(map->data + end);
    return at >= TSM_HEADER_SIZE + TSM_SEAL_SIZE && at < end ? at : 0;
}

bool tsm_is_dense_file(const struct tsm_map_file *map)
{
    uint32_t magic = map->size >= 4 ? tsm_get_be32(map->data) : 0;
    uint64_t at = by_footer(map);
    return magic == TSM_DENSE_MAGIC ||
           (magic != TSM_MAGIC && at && tsm_index_is_dense(map->data + at, map->size - at));
}

/* NULL: the index has another offset or size, or is too damaged. */
static struct tsm_dense_index *try_size(const struct tsm_map_file *map, uint64_t at, uint64_t size,
                                        struct tsm_buf *index)
{
    if (size == 0 || size > INT32_MAX)
        return NULL;
    tsm_buf_reset(index);
    memset(tsm_buf_room(index, size), 0, size);
    tsm_buf_add(index, map->data + at, size < map->size - at ? size : map->size - at);
    tsm_dense_index_mend(index->data, size);
    struct tsm_dense_index *x = tsm_dense_index_open(index->data, size);
    if (x && x->blocks_end < at)
        return x;
    tsm_dense_index_close(x);
    return NULL;
}

/* The index ends at the footer, unless the file was cut or extended. */
static struct tsm_dense_index *try_at(const struct tsm_map_file *map, uint64_t at,
                                      struct tsm_buf *index)
{
    uint64_t left = map->size - at;
    struct tsm_dense_index *x = try_size(map, at, left - TSM_FOOTER_SIZE, index);
    return x ? x : try_size(map, at, tsm_dense_index_measure(map->data + at, left), index);
}

struct tsm_reader *tsm_mend_dense_file(const struct tsm_map_file *map, const char *path,
                                       struct tsm_buf *index)
{
    enum { TRIES = 8 }; /* strings may have the same bytes, and the parity has the magic */
    uint64_t at = by_footer(map);
    struct tsm_dense_index *x = at ? try_at(map, at, index) : NULL;
    at = map->size > TSM_FOOTER_SIZE + 8 ? map->size - TSM_FOOTER_SIZE - 8 : 0;
    for (int tries = 0; !x && tries < TRIES && at >= TSM_SEAL_SIZE; at--) {
        if (tsm_index_is_dense(map->data + at, 8) ||
            memcmp(map->data + at - TSM_SEAL_SIZE, TSM_SEAL_MAGIC, 8) == 0) {
            x = try_at(map, at, index);
            tries++;
        }
    }
    if (!x)
        return NULL;
    struct tsm_reader *r = tsm_calloc(1, sizeof *r);
    *r = (struct tsm_reader){.path = tsm_strdup(path),
                             .map = *map,
                             .size = map->size,
                             .blocks_end = x->blocks_end,
                             .dense = x,
                             .nkeys = x->tables[TSM_KEYS].rows};
    return r;
}

void tsm_mended_close(struct tsm_reader *r)
{
    if (r)
        r->map = (struct tsm_map_file){0};
    tsm_reader_close(r);
}
