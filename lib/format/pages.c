/* format/pages.c: pages and their checksums. */
#include "format/pages.h"

#include <stdatomic.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/pack.h"
#include "base/banned.h"

enum { DIGEST = 8 };

/* ---- reading --------------------------------------------------------------------------------- */

void tsm_pages_open(struct tsm_pages *p, const uint8_t *content, uint64_t size)
{
    uint64_t n = (size + TSM_PAGE_SIZE + DIGEST - 1) / (TSM_PAGE_SIZE + DIGEST);
    *p = (struct tsm_pages){.data = content, .size = size - n * DIGEST};
    if (size <= n * DIGEST)
        p->size = 0;
    p->seen = tsm_calloc(n + 1, sizeof *p->seen);
}

void tsm_pages_release(struct tsm_pages *p)
{
    tsm_free((void *)p->seen);
    *p = (struct tsm_pages){0};
}

static uint64_t digest_of(const uint8_t *data, uint64_t size, uint64_t page)
{
    uint64_t from = page * TSM_PAGE_SIZE, left = size - from;
    return XXH3_64bits(data + from, left < TSM_PAGE_SIZE ? left : TSM_PAGE_SIZE);
}

void tsm_page_renew(uint8_t *content, uint64_t size, uint64_t page)
{
    tsm_put_be64(content + size + page * DIGEST, digest_of(content, size, page));
}

static bool check_page(const struct tsm_pages *p, uint64_t page)
{
    if (tsm_get_be64(p->data + p->size + page * DIGEST) != digest_of(p->data, p->size, page))
        return false;
    atomic_store_explicit(&p->seen[page], 1, memory_order_relaxed);
    return true;
}

const uint8_t *tsm_pages_view(const struct tsm_pages *p, uint64_t from, uint64_t n)
{
    if (from > p->size || n > p->size - from)
        return NULL;
    for (uint64_t page = from / TSM_PAGE_SIZE; page * TSM_PAGE_SIZE < from + n; page++)
        if (!atomic_load_explicit(&p->seen[page], memory_order_relaxed) && !check_page(p, page))
            return NULL;
    return p->data + from;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* A whole page, or the last one. */
static void end_page(struct tsm_page_writer *w)
{
    tsm_pack_be64(&w->digests, XXH3_64bits(w->page.data, w->page.len));
    if (w->to)
        tsm_buf_add(&w->to->bytes, w->page.data, w->page.len);
    tsm_buf_reset(&w->page);
    if (w->to && w->rc == TSM_OK && w->to->bytes.len > w->limit)
        w->rc = tsm_spool_spill(w->to, w->beside, w->suffix ? w->suffix : ".series.tmp", w->err);
}

void tsm_page_writer_add(struct tsm_page_writer *w, const void *bytes, size_t n)
{
    const uint8_t *p = bytes;
    w->size += n;
    while (n > 0 && w->rc == TSM_OK) {
        size_t room = TSM_PAGE_SIZE - w->page.len, some = n < room ? n : room;
        tsm_buf_add(&w->page, p, some);
        p += some;
        n -= some;
        if (w->page.len == TSM_PAGE_SIZE)
            end_page(w);
    }
}

void tsm_page_writer_number(struct tsm_page_writer *w, uint32_t v)
{
    uint8_t bytes[4];
    tsm_put_be32(bytes, v);
    tsm_page_writer_add(w, bytes, sizeof bytes);
}

void tsm_page_writer_release(struct tsm_page_writer *w)
{
    tsm_buf_release(&w->page);
    tsm_buf_release(&w->digests);
}

int tsm_page_writer_end(struct tsm_page_writer *w)
{
    if (w->page.len)
        end_page(w);
    if (w->rc == TSM_OK)
        tsm_buf_add(&w->to->bytes, w->digests.data, w->digests.len);
    tsm_page_writer_release(w);
    return w->rc;
}

bool tsm_page_writer_same(struct tsm_page_writer *w, const struct tsm_pages *p)
{
    if (w->page.len)
        end_page(w);
    bool same = w->size == p->size &&
                (w->size == 0 || memcmp(w->digests.data, p->data + p->size, w->digests.len) == 0);
    tsm_page_writer_release(w);
    return same;
}
