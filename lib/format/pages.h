/*
 * format/pages.h: bytes with a checksum for each page of 4 KiB, so that a reader checks only what
 * it reads.
 *
 * Behind the bytes stand the XXH3-64 of their pages, 8 bytes each. The last page may be shorter.
 */
#ifndef TSM_FORMAT_PAGES_H
#define TSM_FORMAT_PAGES_H

#include "format/spool.h"

enum { TSM_PAGE_SIZE = 4096 };

/* ---- reading ---- */

struct tsm_pages {
    const uint8_t *data; /* without the checksums */
    uint64_t size;
    _Atomic uint8_t *seen; /* one for each page: it was checked */
};

/* content: data and checksums, which must exist as long as p. */
void tsm_pages_open(struct tsm_pages *p, const uint8_t *content, uint64_t size);
void tsm_pages_release(struct tsm_pages *p);
/* The bytes [from, from + n). NULL: they are damaged, or reach beyond the end. Any thread. */
const uint8_t *tsm_pages_view(const struct tsm_pages *p, uint64_t from, uint64_t n);

/* Makes the checksum of a page anew. content has `size` bytes, and then the checksums. */
void tsm_page_renew(uint8_t *content, uint64_t size, uint64_t page);

/* ---- writing ---- */

struct tsm_page_writer {
    struct tsm_spool *to; /* NULL: only the checksums are made */
    const char *beside;   /* for its temporary file */
    const char *suffix;   /* of its name; NULL: ".series.tmp" */
    size_t limit;         /* so many bytes may wait in memory */
    uint64_t size;        /* bytes so far */
    struct tsm_buf page, digests;
    int rc; /* the first failure; after it nothing is written */
    struct tsm_err *err;
};

void tsm_page_writer_add(struct tsm_page_writer *w, const void *p, size_t n);
void tsm_page_writer_number(struct tsm_page_writer *w, uint32_t v); /* big-endian */
/* Adds the checksums, and releases the writer. Returns the first failure. */
int tsm_page_writer_end(struct tsm_page_writer *w);
/* For a writer that is given up. */
void tsm_page_writer_release(struct tsm_page_writer *w);
/* Instead of the end: whether the pages that were written are those of p, whose checksums are
 * right. For a writer that keeps nothing: `to` is NULL. */
bool tsm_page_writer_same(struct tsm_page_writer *w, const struct tsm_pages *p);

#endif
