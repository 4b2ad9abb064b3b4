/*
 * tests/fuzz/fuzz_dense_file.c: any bytes as a dense file: read in whole, read lazily, and mended.
 *
 * The bits of the first byte tell which checksums are made right before. So damage gets past each.
 */
#include <stdlib.h>

#include "codec/block.h"
#include "format/dense_summary.h"
#include "format/series_key.h"
#include "store/inspect/mend_dense.h"
#include "tsm_image.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

enum { PAGES = 1, PIECES = 2, SECTIONS = 4, SEAL = 8 };
enum { MOST_KEYS = 256, MOST_BLOCKS = 8, MOST_POINTS = 1 << 13 }; /* more only takes time */

static void check(bool holds)
{
    if (!holds)
        abort();
}

/* ---- checksums ---- */

static uint64_t pages_of(uint64_t size)
{
    return (size + TSM_PAGE_SIZE - 1) / TSM_PAGE_SIZE;
}

static void renew_pages(uint8_t *p, uint64_t size)
{
    for (uint64_t page = 0; page < pages_of(size); page++)
        tsm_page_renew(p, size, page);
}

static void renew_index(uint8_t *p, uint64_t all)
{
    uint64_t size = 0;
    for (uint64_t step = 1 << 30; step; step /= 2)
        if (size + step + 8 * pages_of(size + step) + tsm_dense_parity_size(size + step) <= all)
            size += step;
    renew_pages(p, size);
}

static void renew_sections(struct image *f, uint64_t at, uint64_t end)
{
    while (at < end && end - at >= TSM_SECTION_HEAD) {
        uint8_t *head = f->p + at, *content = head + TSM_SECTION_HEAD;
        struct tsm_section s = {.size = tsm_get_be64(head + 8)};
        struct tsm_pages pages;
        if (s.size > end - at - TSM_SECTION_HEAD)
            return;
        tsm_pages_open(&pages, content, s.size);
        renew_pages(content, pages.size);
        tsm_pages_release(&pages);
        memcpy(s.name, head, sizeof s.name);
        s.digest = XXH3_64bits(content, s.size);
        tsm_section_put(head, &s);
        at += TSM_SECTION_HEAD + s.size;
    }
}

static void renew_piece(struct image *f, uint64_t at, uint64_t size)
{
    if (size)
        tsm_put_be32(f->p + at, tsm_block_crc(f->p + at + 4, size - 4));
}

static void renew(struct image *f, unsigned what)
{
    uint64_t end = f->n - TSM_FOOTER_SIZE, at = tsm_get_be64(f->p + end);
    memcpy(f->p, "TSMD\1", TSM_HEADER_SIZE); /* NOLINT(bugprone-not-null-terminated-result) */
    if (at < TSM_HEADER_SIZE + TSM_SEAL_SIZE || at > end)
        return;
    if (what & PAGES)
        renew_index(f->p + at, end - at);
    struct tsm_reader r = {.dense = tsm_dense_index_open(f->p + at, end - at)};
    bool usable = r.dense && r.dense->blocks_end < at;
    for (size_t i = 0;
         usable && what & PIECES && i < MOST_KEYS && i < r.dense->tables[TSM_KEYS].rows &&
         !tsm_dense_index_check(r.dense, i, i + 1);
         i++)
        for (size_t k = 0; k < MOST_BLOCKS && k < tsm_reader_entries(&r, i); k++) {
            struct tsm_entry e = tsm_reader_entry(&r, i, k);
            struct tsm_range times = tsm_reader_times(&r, &e);
            renew_piece(f, times.offset, times.size);
            renew_piece(f, e.offset, e.size);
        }
    if (usable && what & SECTIONS)
        renew_sections(f, r.dense->blocks_end, at - TSM_SEAL_SIZE);
    tsm_dense_index_close(r.dense);
    if (what & SEAL)
        tsm_put_be64(f->p + at - 8, XXH3_64bits(f->p + at, f->n - at));
}

/* ---- reading ---- */

static void read_blocks(const struct tsm_reader *r, size_t i, struct tsm_values *v)
{
    for (size_t k = 0; k < MOST_BLOCKS && k < tsm_reader_entries(r, i); k++) {
        struct tsm_entry e = tsm_reader_entry(r, i, k);
        struct tsm_summary s;
        size_t n;
        check(e.tmin <= e.tmax && tsm_reader_entry_at(r, i, 0, e.tmin) == k);
        check(tsm_reader_count(r, &e, &n, NULL) == TSM_OK);
        check(!tsm_reader_summary(r, i, k, &s) || s.n == n);
        if (n <= MOST_POINTS && tsm_reader_decode(r, i, &e, v, NULL) == TSM_OK)
            check(v->n == n);
    }
}

/* whole: all of the index has been checked. */
static void read_keys(const struct tsm_reader *r, bool whole)
{
    struct tsm_key_room room = {0};
    struct tsm_values v = {0};
    for (size_t i = 0; i < r->nkeys && i < MOST_KEYS; i++) {
        if (tsm_reader_check_keys(r, i, i + 1, NULL) != TSM_OK) {
            check(!whole);
            i |= TSM_TABLE_GROUP - 1;
            continue;
        }
        struct tsm_str key = tsm_reader_key(r, i), series[2], field[2];
        bool found, has = tsm_reader_split(r, i, &series[0], &field[0]);
        check(key.n > 0 && key.n <= TSM_KEY_MAX && tsm_reader_compare(r, i, key) == 0);
        check(tsm_str_eq(key, tsm_reader_key_in(r, i, &room)));
        if (whole) {
            check(tsm_reader_seek(r, key, &found) == i && found);
            check(tsm_key_split(key, &series[1], &field[1]) == has);
            check(!has || (tsm_str_eq(series[0], series[1]) && tsm_str_eq(field[0], field[1])));
        }
        read_blocks(r, i, &v);
    }
    tsm_key_room_release(&room);
    tsm_values_release(&v);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (n < 32)
        return 0;
    struct image f[IMAGES] = {0};
    f[0] = image_of("f.tsm", p + 1, n - 1);
    struct tsm_fs fs = image_fs(f);
    struct tsm_reader *r;
    renew(&f[0], *p);
    int rc = tsm_reader_open(&fs, "f.tsm", &r, NULL);
    bool whole = rc == TSM_OK;
    if (whole)
        rc = tsm_reader_check_sections(r, NULL);
    else
        rc = tsm_reader_open_unread(&fs, "f.tsm", &r, NULL);
    check(rc == TSM_OK || rc == TSM_ECORRUPT);
    if (r)
        read_keys(r, whole);
    tsm_reader_close(r);

    struct tsm_buf index = {0};
    struct tsm_map_file map = {.fs = &fs, .data = f[0].p, .size = f[0].n};
    r = tsm_mend_dense_file(&map, "f.tsm", &index);
    check(r || !whole);
    if (r && !whole)
        read_keys(r, false);
    tsm_mended_close(r);
    tsm_buf_release(&index);
    tsm_free(f[0].p);
    return 0;
}
