/* format/bolt.c: walks the trees of a Bolt file, and trusts none of its numbers. */
#include "format/bolt.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/banned.h"

#define MAGIC 0xED0CDAEDu

enum { BRANCH = 1, LEAF = 2, IS_TABLE = 1, VERSION = 2 };
enum { PAGE_HEADER = 16, ENTRY = 16, TABLE_HEADER = 16, HEAD = 80 };
enum { PAGE_LEAST = 1 << 9, PAGE_MOST = 1 << 24, DEPTH_MOST = 64 };

/* ---- heads ---- */

struct head {
    uint32_t page_size; /* 0: it is not sound */
    uint64_t root, transaction;
};

static uint64_t fnv1a(const uint8_t *p, size_t n)
{
    uint64_t h = 0xCBF29CE484222325u;
    for (size_t i = 0; i < n; i++)
        h = (h ^ p[i]) * 0x100000001B3u;
    return h;
}

static int read_head(const struct tsm_bolt *b, uint64_t at, struct head *h, struct tsm_err *err)
{
    uint8_t p[HEAD];
    *h = (struct head){0};
    if (at + HEAD > b->size)
        return TSM_OK;
    int rc = b->read(b->ctx, at, p, HEAD, err);
    if (rc != TSM_OK)
        return rc;
    uint32_t size = tsm_get_le32(p + 24);
    if (tsm_get_le32(p + 16) == MAGIC && tsm_get_le32(p + 20) == VERSION && size >= PAGE_LEAST &&
        size <= PAGE_MOST && (at == 0 || at == size) && tsm_get_le64(p + 72) == fnv1a(p + 16, 56))
        *h = (struct head){size, tsm_get_le64(p + 32), tsm_get_le64(p + 64)};
    return TSM_OK;
}

int tsm_bolt_open(struct tsm_bolt *b, struct tsm_err *err)
{
    struct head first, second = {0};
    int rc = read_head(b, 0, &first, err);
    if (rc == TSM_OK && first.page_size)
        rc = read_head(b, first.page_size, &second, err);
    for (uint64_t at = PAGE_LEAST;
         rc == TSM_OK && !first.page_size && !second.page_size && at <= PAGE_MOST; at *= 2)
        rc = read_head(b, at, &second, err);
    if (rc != TSM_OK)
        return rc;
    struct head h = !first.page_size || second.transaction > first.transaction ? second : first;
    b->page_size = h.page_size;
    b->root = h.root;
    return h.page_size ? TSM_OK
                       : tsm_err_set(err, TSM_ECORRUPT, "is no Bolt file, or its head is damaged");
}

/* ---- trees ---- */

struct span {
    uint64_t at, n; /* within the file */
};

struct walk {
    const struct tsm_bolt *b;
    int (*row)(struct walk *w, bool is_table, struct span value);
    const char *table;
    tsm_bolt_fn *visit;
    void *ctx;
    struct tsm_err *err;
    uint64_t left; /* bytes that may still be read: a sound tree has none twice */
    struct tsm_buf key, last, value;
};

static int corrupt(const struct walk *w, uint64_t at, const char *cause)
{
    return tsm_err_set(w->err, TSM_ECORRUPT, "offset %" PRIu64 ": %s", at, cause);
}

static int read_span(struct walk *w, struct span s, uint8_t *p)
{
    if (s.n > w->left)
        return corrupt(w, s.at, "pages refer to each other in a circle");
    w->left -= s.n;
    return s.n ? w->b->read(w->b->ctx, s.at, p, (size_t)s.n, w->err) : TSM_OK;
}

static int fetch(struct walk *w, struct span s, struct tsm_buf *out)
{
    tsm_buf_reset(out);
    uint8_t *p = tsm_buf_room(out, (size_t)s.n + 1);
    out->len = (size_t)s.n;
    return read_span(w, s, p);
}

/* room: from the entry to the end of its page. */
static int walk_row(struct walk *w, const uint8_t *entry, struct span room)
{
    uint64_t offset = tsm_get_le32(entry + 4), nkey = tsm_get_le32(entry + 8),
             nvalue = tsm_get_le32(entry + 12);
    if (offset + nkey + nvalue > room.n)
        return corrupt(w, room.at, "an entry ends behind its page");
    int rc = fetch(w, (struct span){room.at + offset, nkey}, &w->key);
    if (rc != TSM_OK)
        return rc;
    if (nkey == 0 ||
        (w->last.len && tsm_str_cmp(tsm_buf_view(&w->last), tsm_buf_view(&w->key)) >= 0))
        return corrupt(w, room.at, "keys are out of order");
    tsm_buf_reset(&w->last);
    tsm_buf_str(&w->last, tsm_buf_view(&w->key));
    return w->row(w, tsm_get_le32(entry) & IS_TABLE,
                  (struct span){room.at + offset + nkey, nvalue});
}

static int walk_page(struct walk *w, uint64_t number, unsigned depth);

/* s: where the page may be, at least its header. number 0: it is inside a value. */
static int walk_span(struct walk *w, struct span s, uint64_t number, unsigned depth)
{
    uint8_t header[PAGE_HEADER] = {0};
    int rc = read_span(w, (struct span){s.at, PAGE_HEADER}, header);
    if (rc != TSM_OK)
        return rc;
    uint32_t kind = tsm_get_le32(header + 8) & 0xFFFF;
    uint64_t entries = (uint64_t)(tsm_get_le32(header + 8) >> 16) * ENTRY;
    uint64_t size = number ? (tsm_get_le32(header + 12) + (uint64_t)1) * w->b->page_size : s.n;
    if (number && tsm_get_le64(header) != number)
        rc = corrupt(w, s.at, "a page has the wrong number");
    else if (kind != LEAF && (kind != BRANCH || !number || !entries))
        rc = corrupt(w, s.at, "a page is neither leaf nor branch");
    else if (size > s.n || PAGE_HEADER + entries > size)
        rc = corrupt(w, s.at, "a page is cut short");
    if (rc != TSM_OK)
        return rc;
    uint8_t *list = tsm_calloc(entries + 1, 1);
    rc = read_span(w, (struct span){s.at + PAGE_HEADER, entries}, list);
    for (uint64_t i = 0; i < entries && rc == TSM_OK; i += ENTRY)
        rc = kind == BRANCH
                 ? walk_page(w, tsm_get_le64(list + i + 8), depth + 1)
                 : walk_row(w, list + i,
                            (struct span){s.at + PAGE_HEADER + i, size - PAGE_HEADER - i});
    tsm_free(list);
    return rc;
}

static int walk_page(struct walk *w, uint64_t number, unsigned depth)
{
    if (number < 2 || number >= w->b->size / w->b->page_size)
        return tsm_err_set(w->err, TSM_ECORRUPT, "page %" PRIu64 " is not in the file", number);
    uint64_t at = number * w->b->page_size;
    return depth > DEPTH_MOST ? corrupt(w, at, "pages refer to each other in a circle")
                              : walk_span(w, (struct span){at, w->b->size - at}, number, depth);
}

static void release(struct walk *w)
{
    tsm_buf_release(&w->key);
    tsm_buf_release(&w->last);
    tsm_buf_release(&w->value);
}

/* ---- tables ---- */

static int on_row(struct walk *w, bool is_table, struct span value)
{
    if (is_table)
        return TSM_OK;
    int rc = fetch(w, value, &w->value);
    return rc == TSM_OK ? w->visit(w->ctx, tsm_buf_view(&w->key), tsm_buf_view(&w->value), w->err)
                        : rc;
}

static int on_table(struct walk *w, bool is_table, struct span value)
{
    if (!tsm_str_eq(tsm_buf_view(&w->key), tsm_str_of(w->table)))
        return TSM_OK;
    if (!is_table || value.n < TABLE_HEADER)
        return corrupt(w, value.at, "is no table");
    uint8_t header[TABLE_HEADER] = {0};
    int rc = read_span(w, (struct span){value.at, TABLE_HEADER}, header);
    if (rc != TSM_OK)
        return rc;
    struct walk rows = {.b = w->b,
                        .row = on_row,
                        .visit = w->visit,
                        .ctx = w->ctx,
                        .err = w->err,
                        .left = w->b->size};
    uint64_t root = tsm_get_le64(header);
    struct span inside = {value.at + TABLE_HEADER, value.n - TABLE_HEADER};
    rc = root                     ? walk_page(&rows, root, 0)
         : inside.n < PAGE_HEADER ? corrupt(w, inside.at, "a page is cut short")
                                  : walk_span(&rows, inside, 0, 0);
    release(&rows);
    return rc;
}

int tsm_bolt_each(const struct tsm_bolt *b, const char *table, tsm_bolt_fn *visit, void *ctx,
                  struct tsm_err *err)
{
    struct walk w = {.b = b,
                     .row = on_table,
                     .table = table,
                     .visit = visit,
                     .ctx = ctx,
                     .err = err,
                     .left = b->size};
    int rc = walk_page(&w, b->root, 0);
    release(&w);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "table %s", table);
}
