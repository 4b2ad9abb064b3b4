/*
 * store/memory/column.h: the values of one series and field in a memtable.
 *
 * A column takes values in the order in which they arrive, and keeps them in two parts. The ordered
 * part has each value that was newer than all before it. Its full blocks are encoded at once, and
 * its tail, which is less than a block, stays raw. The late part has all other values, raw.
 *
 * Of several values with the same time, the one that came last wins. A late value came after the
 * ordered value of the same time, because the ordered part only takes values that are newer than
 * all before.
 *
 * While the timestamps of the tail are evenly spaced, only the first one and the step are kept. Raw
 * values are in chunks. The position of a chunk gives its size (column_chunk in column.c), so a
 * chunk need not say how full it is.
 *
 * A column that has been copied for a reader goes on taking values, and the copy stays as it is.
 * For that, the column's memory is added to and never changed in place, and is only given back to a
 * slab that is held.
 */
#ifndef TSM_STORE_COLUMN_H
#define TSM_STORE_COLUMN_H

#include "base/arena.h"
#include "codec/block.h"
#include "codec/summary.h"
#include "store/memory/field_types.h"
#include "store/memory/slab.h"

enum { TSM_BLOCK_TEXT = 256 << 10 }; /* a block of strings ends when it holds so many bytes */

/* A raw value has eight bytes, whatever its type. For a string they are the address of its length
 * and its bytes. */
union tsm_slot {
    double f;
    int64_t i;
    uint64_t u;
    const uint8_t *s;
};

struct tsm_chunk;
struct tsm_column_text;

/* What few columns need. */
struct tsm_column_side {
    struct tsm_column_text *text;      /* of the tail */
    struct tsm_column_text *late_text; /* of the late part */
    struct tsm_chunk *late;
    /* bytes of the tail's strings; those that a newer value replaced count, too */
    size_t text_bytes;
    size_t n;       /* late values */
    int64_t oldest; /* of the late values */
};

/* An encoded block of the ordered part. */
struct tsm_encoded {
    struct tsm_encoded *older;
    int64_t tmin, tmax;
    struct tsm_summary summary;
    uint32_t len;
    uint8_t bytes[];
};

/* One cache line. A zeroed struct with field set and newest INT64_MIN is an empty column. */
struct tsm_column {
    const struct tsm_field_def *field;
    int64_t first;              /* of the tail */
    uint64_t step;              /* of the tail, modulo 2^64; valid when it has two values or more */
    int64_t newest;             /* of the ordered part */
    struct tsm_chunk *tail;     /* its newest chunk */
    struct tsm_encoded *blocks; /* the newest */
    struct tsm_column_side *side;
    uint16_t n; /* values in the tail */
    bool irregular;
    uint32_t number; /* the memtable numbers its columns in the order of their creation */
};

/* The memory for all columns of a memtable. */
struct tsm_column_memory {
    struct tsm_slab slab;
    struct tsm_arena arena;   /* encoded blocks */
    struct tsm_values values; /* scratch */
    struct tsm_buf block;     /* scratch */
    uint64_t late;            /* values in late parts */
    uint64_t most_late;       /* in one column */
};

void tsm_column_add(struct tsm_column_memory *m, struct tsm_column *c, int64_t t,
                    union tsm_value v);
/* Keeps the encoded block of these ascending values as it is. False: they have to be added one by
 * one, because they are late, or too few or too many for a block. */
bool tsm_column_add_block(struct tsm_column_memory *m, struct tsm_column *c,
                          const struct tsm_values *v, struct tsm_str block);
/* Prefetches the memory for the next value. */
void tsm_column_prefetch(const struct tsm_column *c);

static inline bool tsm_column_is_empty(const struct tsm_column *c)
{
    return c->n == 0 && !c->blocks && !c->side;
}

/* Makes *out a column that reads as c does now, and goes on to do so while c takes more values.
 * This holds as long as the slab is held and field exists. side is memory that the copy may
 * need. */
void tsm_column_copy(const struct tsm_column *c, const struct tsm_field_def *field,
                     struct tsm_column *out, struct tsm_column_side *side);

/* The temporary memory that a flush needs to sort late parts, for so many columns at a time. */
size_t tsm_column_scratch(const struct tsm_column_memory *m, unsigned jobs);
size_t tsm_column_memory_bytes(const struct tsm_column_memory *m);
void tsm_column_memory_release(struct tsm_column_memory *m);

/* The functions below read a column, for a flush or from a copy. Strings in out point into the
 * column. */
void tsm_column_tail(const struct tsm_column *c, struct tsm_values *out);
/* Ascending, without duplicates. */
void tsm_column_late(const struct tsm_column *c, struct tsm_values *out);
/* The smallest time in the column, which is not empty. */
int64_t tsm_column_oldest(const struct tsm_column *c);

/* The size of the values without compression, roughly. */
size_t tsm_column_raw_bytes(const struct tsm_column *c);

/* The end of the block that starts with value `from`: after TSM_BLOCK_POINTS values, or
 * TSM_BLOCK_TEXT bytes. */
size_t tsm_block_cut(const struct tsm_values *c, size_t from);

#endif
