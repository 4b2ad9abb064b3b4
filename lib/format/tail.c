/* format/tail.c: heads and names of tails. */
#include "format/tail.h"

#include <errno.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/pack.h"
#include "format/dense_index.h"
#include "format/tsm_file.h"
#include "base/banned.h"

enum {
    FIXED = 32, /* bytes before the texts */
    LOOKS = 4,  /* while a file is evicted and brought back */
};

static void put_text(struct tsm_buf *out, struct tsm_str s)
{
    tsm_put_be16(tsm_buf_room(out, 2), (uint16_t)s.n);
    out->len += 2;
    tsm_buf_str(out, s);
}

void tsm_tail_put(struct tsm_buf *out, const struct tsm_tail *t)
{
    size_t start = out->len;
    uint8_t *p = tsm_buf_room(out, FIXED);
    memcpy(p, TSM_TAIL_MAGIC, 8);
    tsm_put_be64(p + 8, t->object.size);
    tsm_put_be64(p + 16, t->object.digest);
    tsm_put_be64(p + 24, t->from);
    out->len += FIXED;
    put_text(out, t->object.pool);
    put_text(out, t->object.name);
    tsm_pack_be64(out, XXH3_64bits(out->data + start, out->len - start));
}

static bool get_text(const uint8_t *p, size_t len, size_t *at, struct tsm_str *s)
{
    if (len - *at < 2 || len - *at - 2 < tsm_get_be16(p + *at))
        return false;
    *s = tsm_str((const char *)p + *at + 2, tsm_get_be16(p + *at));
    *at += 2 + s->n;
    return true;
}

bool tsm_tail_get_head(const uint8_t *p, size_t len, struct tsm_tail *t)
{
    size_t at = FIXED;
    if (len < FIXED || memcmp(p, TSM_TAIL_MAGIC, 8) != 0)
        return false;
    *t = (struct tsm_tail){
        .object = {.size = tsm_get_be64(p + 8), .digest = tsm_get_be64(p + 16)},
        .from = tsm_get_be64(p + 24),
    };
    if (!get_text(p, len, &at, &t->object.pool) || !get_text(p, len, &at, &t->object.name) ||
        len - at < 8 || tsm_get_be64(p + at) != XXH3_64bits(p, at))
        return false;
    t->head = at + 8;
    return t->from <= t->object.size;
}

bool tsm_tail_get(const uint8_t *p, size_t len, struct tsm_tail *t)
{
    return tsm_tail_get_head(p, len, t) && len - t->head == t->object.size - t->from;
}

bool tsm_tail_find(const uint8_t *index, size_t len, uint64_t *from)
{
    size_t at = 0;
    *from = TSM_HEADER_SIZE;
    if (tsm_index_is_dense(index, len)) {
        struct tsm_dense_index *x = tsm_dense_index_open(index, len);
        *from = x ? x->blocks_end : 0;
        tsm_dense_index_close(x);
        return *from >= TSM_HEADER_SIZE;
    }
    while (len - at > 5) {
        size_t key = tsm_get_be16(index + at);
        if (len - at < 5 + key)
            return false;
        size_t n = tsm_get_be16(index + at + 3 + key);
        at += 5 + key;
        for (; n > 0 && len - at >= TSM_ENTRY_SIZE; n--, at += TSM_ENTRY_SIZE) {
            uint64_t end = tsm_get_be64(index + at + 16) + tsm_get_be32(index + at + 24);
            *from = end > *from ? end : *from;
        }
        if (n > 0)
            return false;
    }
    return at == len;
}

char *tsm_tail_path(const char *tsm_path)
{
    return tsm_asprintf("%s%s", tsm_path, TSM_TAIL_SUFFIX);
}

/* Cuts ".tail" off. False: the name is not that of a tail. */
static bool cut_suffix(char *name)
{
    static const char suffix[] = ".tsm" TSM_TAIL_SUFFIX;
    size_t n = strlen(name), cut = strlen(TSM_TAIL_SUFFIX);
    if (n < strlen(suffix) || strcmp(name + n - strlen(suffix), suffix) != 0)
        return false;
    name[n - cut] = '\0';
    return true;
}

/* Whether one of the first n names is this one; names that begin alike are side by side. */
static bool is_listed(const struct tsm_names *l, size_t n, const char *name)
{
    while (n > 0 && strncmp(l->names[n - 1], name, strlen(name)) == 0)
        if (strcmp(l->names[--n], name) == 0)
            return true;
    return false;
}

int tsm_tail_list(const struct tsm_fs *fs, const char *dir, struct tsm_names *out,
                  struct tsm_err *err)
{
    int rc = tsm_fs_list(fs, dir, out, err);
    size_t n = 0;
    for (size_t i = 0; i < out->n; i++) {
        char *name = out->names[i];
        if (cut_suffix(name) && is_listed(out, n, name))
            tsm_free(name);
        else
            out->names[n++] = name;
    }
    out->n = n;
    return rc;
}

int tsm_tail_stat(const struct tsm_fs *fs, const char *tsm_path, struct tsm_fs_stat *st)
{
    int e = fs->stat(fs->ctx, tsm_path, st);
    for (int i = 1; i < LOOKS && e == -ENOENT; i++) {
        char *tail = i % 2 ? tsm_tail_path(tsm_path) : tsm_strdup(tsm_path);
        e = fs->stat(fs->ctx, tail, st);
        tsm_free(tail);
    }
    return e;
}

int tsm_tail_map(const struct tsm_fs *fs, const char *tsm_path, struct tsm_map_file *m,
                 bool *is_tail, struct tsm_err *err)
{
    struct tsm_err gone;
    int rc = tsm_fs_blame(fs, tsm_path, tsm_map_open(fs, tsm_path, m, &gone), &gone);
    *is_tail = false;
    if (rc != TSM_ENOTFOUND) {
        if (rc != TSM_OK && err)
            *err = gone;
        return rc;
    }
    for (int i = 1; i < LOOKS && rc == TSM_ENOTFOUND; i++) {
        *is_tail = i % 2;
        char *path = *is_tail ? tsm_tail_path(tsm_path) : tsm_strdup(tsm_path);
        rc = tsm_fs_blame(fs, path, tsm_map_open(fs, path, m, err), err);
        tsm_free(path);
    }
    if (rc == TSM_ENOTFOUND && err)
        *err = gone; /* it names the file */
    return rc;
}
