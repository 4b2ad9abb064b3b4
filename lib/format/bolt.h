/*
 * format/bolt.h: reads tables of a Bolt file, in which InfluxDB 2 keeps all but its points.
 *
 * The file is an array of pages. All integers are little-endian.
 *
 *   page     8 bytes number, 2 bytes kind (1 branch, 2 leaf, 4 head), 2 bytes count of entries,
 *            4 bytes count of further pages that belong to it; then the entries
 *   branch   entry: 4 bytes offset of the key, 4 bytes its length, 8 bytes page of the child
 *   leaf     entry: 4 bytes each: flags (1: a table), offset of the key, its length, length of the
 *            value. An offset counts from its entry. The value follows the key
 *   table    a value: 8 bytes root page, 8 bytes sequence. With root page 0 a leaf follows
 *   head     pages 0 and 1. From byte 16: 4 bytes each of magic, version (2), page size and flags;
 *            the table of tables; 8 bytes each of free list, count of pages, transaction, and
 *            FNV-1a of all that. The sound head with the higher transaction counts
 *
 * Only heads have a checksum. The reader asks for no byte of another table's content, even where
 * tables share a page: some of them hold secrets.
 */
#ifndef TSM_FORMAT_BOLT_H
#define TSM_FORMAT_BOLT_H

#include <stdint.h>

#include "base/err.h"
#include "base/str.h"

struct tsm_bolt {
    /* Set by the caller. read() gives exactly n bytes, which are always within the size. */
    int (*read)(void *ctx, uint64_t offset, void *p, size_t n, struct tsm_err *err);
    void *ctx;
    uint64_t size;
    /* Set by tsm_bolt_open(). */
    uint32_t page_size;
    uint64_t root;
};

/* Reads the heads. TSM_ECORRUPT: neither is sound. There is nothing to release. */
int tsm_bolt_open(struct tsm_bolt *b, struct tsm_err *err);

/* Key and value are valid during the call. An error ends the walk. */
typedef int tsm_bolt_fn(void *ctx, struct tsm_str key, struct tsm_str value, struct tsm_err *err);

/* Visits the rows of a table by ascending key, without tables inside it. A missing table has no
 * rows. TSM_ECORRUPT names offset and cause. Time and memory are linear in the file's size. */
int tsm_bolt_each(const struct tsm_bolt *b, const char *table, tsm_bolt_fn *visit, void *ctx,
                  struct tsm_err *err);

#endif
