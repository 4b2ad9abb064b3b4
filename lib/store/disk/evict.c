/* store/disk/evict.c: the tail comes, the file goes. */
#include "store/disk/evict.h"

#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "format/file_verify.h"
#include "pool/pool.h"
#include "store/inventory/inventory.h"
#include "base/banned.h"

enum { FIRST_READ = 256 << 10 }; /* bytes from the end of an object: most tails are shorter */

static bool is_worth_it(uint64_t size, uint64_t blocks_end)
{
    return size - blocks_end < size / 2;
}

bool tsm_evict_is_damaged(const struct tsm_fs *fs, const char *path)
{
    char *tail = tsm_tail_path(path);
    int rc = tsm_file_first_fault(fs, tail, TSM_VERIFY_SECTIONS, NULL);
    tsm_free(tail);
    return rc == TSM_ECORRUPT;
}

static bool is_equal(void *ctx, const uint8_t *p)
{
    const struct tsm_str *own = ctx;
    return memcmp(own->p, p, own->n) == 0;
}

int tsm_evict_compare(const struct tsm_reader *r, struct tsm_err *err)
{
    int rc = TSM_OK;
    if (!r->away || r->sealed)
        return TSM_OK;
    for (size_t at = r->away->head, n; at < r->map.size && rc == TSM_OK; at += n) {
        n = r->map.size - at < TSM_REMOTE_MOST ? r->map.size - at : TSM_REMOTE_MOST;
        struct tsm_str own = tsm_str((const char *)r->map.data + at, n);
        struct tsm_remote_wish wish = {.object = &r->away->object,
                                       .range = {r->away->from + (at - r->away->head), n},
                                       .is_sound = is_equal,
                                       .ctx = &own};
        uint8_t *bytes = tsm_alloc(n);
        rc = tsm_remote_read(r->map.fs->remote, &wish, bytes, err);
        tsm_free(bytes);
    }
    if (rc == TSM_ECORRUPT)
        return tsm_err_set(err, rc, "%s: the tail differs from the end of its object", r->path);
    if (rc != TSM_OK)
        tsm_err_wrap(err, rc, "%s: the tail has no seal and cannot be compared", r->path);
    return rc;
}

int tsm_evict_write_tail(const struct tsm_fs *fs, const char *path, const struct tsm_tail *tail,
                         struct tsm_str bytes, struct tsm_err *err)
{
    struct tsm_file file = {0};
    struct tsm_buf head = {0}, temporary = {0};
    char *to = tsm_tail_path(path);
    tsm_tail_put(&head, tail);
    tsm_buf_printf(&temporary, "%s.tmp", to);
    int rc = tsm_file_create(fs, tsm_buf_cstr(&temporary), &file, err);
    if (rc == TSM_OK)
        rc = tsm_file_write(&file, head.data, head.len, err);
    if (rc == TSM_OK)
        rc = tsm_file_write(&file, bytes.p, bytes.n, err);
    if (rc == TSM_OK)
        rc = tsm_file_sync(&file, err);
    if (rc == TSM_OK)
        rc = tsm_file_first_fault(fs, file.path, TSM_VERIFY_SECTIONS, err);
    const char *paths[] = {to};
    struct tsm_inventory_edit edit = {
        .fs = fs, .reason = "eviction", .verb = TSM_INVENTORY_WRITE, .paths = paths, .n = 1};
    if (rc == TSM_OK)
        rc = tsm_inventory_announce(&edit, err);
    if (rc == TSM_OK)
        rc = tsm_file_install(&file, to, err);
    rc = tsm_inventory_record(&edit, rc, err);
    tsm_file_abandon(&file);
    tsm_buf_release(&temporary);
    tsm_buf_release(&head);
    tsm_free(to);
    return rc;
}

static int settle_around(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    const char *slash = strrchr(path, '/');
    char *dir = slash ? tsm_strndup(path, (size_t)(slash - path)) : tsm_strdup(".");
    int rc = tsm_evict_settle_locked(fs, dir, err);
    tsm_free(dir);
    return rc;
}

int tsm_evict(const struct tsm_fs *fs, const char *path, const struct tsm_remote_object *object,
              uint64_t *freed, struct tsm_err *err)
{
    struct tsm_reader *r;
    *freed = 0;
    int rc = settle_around(fs, path, err);
    if (rc == TSM_OK)
        rc = tsm_reader_open_bare(fs, path, &r, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t size = r->size, left = size - r->blocks_end;
    bool is_worth = !r->away && is_worth_it(size, r->blocks_end);
    if (is_worth && (size != object->size || tsm_map_digest(&r->map) != object->digest))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is not the same as in the pool", path);
    if (rc == TSM_OK && is_worth) {
        struct tsm_tail tail = {.object = *object, .from = r->blocks_end};
        struct tsm_str bytes = tsm_str((const char *)r->map.data + r->blocks_end, left);
        rc = tsm_evict_write_tail(fs, path, &tail, bytes, err);
    }
    rc = tsm_reader_check(r, rc, err);
    tsm_reader_close(r);
    if (rc != TSM_OK || !is_worth)
        return rc;
    rc = tsm_inventory_remove_file(fs, "eviction", path, err);
    *freed = rc == TSM_OK ? size - left : 0;
    return rc == TSM_OK ? settle_around(fs, path, err) : rc;
}

int tsm_evict_remove_tail(const struct tsm_fs *fs, const char *reason, const char *path,
                          struct tsm_err *err)
{
    char *tail = tsm_tail_path(path);
    int rc = tsm_inventory_remove_file(fs, reason, tail, err);
    tsm_free(tail);
    return rc;
}

/* ---- a tail from its object ------------------------------------------------------------------ */

struct object_end {
    struct tsm_pool *pool;
    char *name;
    uint64_t from; /* offset of `bytes` in the object */
    struct tsm_buf bytes;
};

static int read_back_to(struct object_end *e, uint64_t from, struct tsm_err *err)
{
    struct tsm_buf more = {0};
    if (from >= e->from)
        return TSM_OK;
    int rc = e->pool->get(e->pool, e->name, from, e->from - from, tsm_pool_collect, &more, err);
    tsm_buf_str(&more, tsm_buf_view(&e->bytes));
    tsm_buf_release(&e->bytes);
    e->bytes = more;
    e->from = from;
    return rc;
}

static int no_index(const struct object_end *e, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: %s: its index is damaged", e->pool->url, e->name);
}

/* Reads footer and index. They say where the blocks end. */
static int find_blocks_end(struct object_end *e, uint64_t size, uint64_t *end, struct tsm_err *err)
{
    if (size < TSM_HEADER_SIZE + TSM_FOOTER_SIZE)
        return no_index(e, err);
    int rc = read_back_to(e, size > FIRST_READ ? size - FIRST_READ : 0, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t footer = size - TSM_FOOTER_SIZE;
    uint64_t index = tsm_get_be64(e->bytes.data + (footer - e->from));
    if (index >= footer || footer - index > INT32_MAX)
        return no_index(e, err);
    rc = read_back_to(e, index, err);
    if (rc != TSM_OK)
        return rc;
    bool found = tsm_tail_find(e->bytes.data + (index - e->from), footer - index, end);
    return found && *end <= index ? TSM_OK : no_index(e, err);
}

int tsm_evict_make_tail(const struct tsm_fs *fs, struct tsm_pool *pool, const char *path,
                        const struct tsm_remote_object *object, bool *made, struct tsm_err *err)
{
    struct tsm_tail tail = {.object = *object};
    struct object_end e = {
        .pool = pool, .name = tsm_strndup(object->name.p, object->name.n), .from = object->size};
    *made = false;
    int rc = find_blocks_end(&e, object->size, &tail.from, err);
    if (rc == TSM_OK && is_worth_it(object->size, tail.from)) {
        rc = read_back_to(&e, tail.from, err);
        if (rc == TSM_OK) {
            const char *p = (const char *)e.bytes.data + (tail.from - e.from);
            rc = tsm_evict_write_tail(fs, path, &tail, tsm_str(p, object->size - tail.from), err);
        }
        *made = rc == TSM_OK;
    }
    tsm_buf_release(&e.bytes);
    tsm_free(e.name);
    return rc;
}
