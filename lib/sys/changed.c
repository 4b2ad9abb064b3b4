/* sys/changed.c: notices that files were changed. */
#include "sys/changed.h"

#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/banned.h"

enum { CONTENT_MOST = 1 << 20 };

static uint64_t digest_of(const struct tsm_fs *fs, const char *const *paths, size_t n)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < n; i++) {
        struct tsm_fs_stat st = {0};
        if (!paths[i] || fs->stat(fs->ctx, paths[i], &st) != 0)
            st = (struct tsm_fs_stat){0};
        struct tsm_buf content = {0};
        if (st.size && !st.is_special) /* who needs the file reports an error */
            (void)tsm_fs_read_file(fs, paths[i], CONTENT_MOST, &content, NULL);
        const uint64_t parts[] = {digest, st.size, (uint64_t)st.mtime,
                                  XXH3_64bits(content.data, content.len)};
        if (content.len) /* it may be a key */
            explicit_bzero(content.data, content.len);
        tsm_buf_release(&content);
        digest = XXH3_64bits(parts, sizeof parts);
    }
    return digest;
}

void tsm_changed_begin(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                       size_t n)
{
    c->known = c->seen = digest_of(fs, paths, n);
}

bool tsm_changed_look(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                      size_t n)
{
    uint64_t now = digest_of(fs, paths, n), before = c->seen;
    c->seen = now;
    if (now != before || now == c->known)
        return false;
    c->known = now;
    return true;
}
