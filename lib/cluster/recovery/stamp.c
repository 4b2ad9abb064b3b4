/* cluster/recovery/stamp.c: the stamp advances by a rename, so no crash leaves two files. */
#include "cluster/recovery/stamp.h"

#include <inttypes.h>

#include "base/arena.h"
#include "base/num.h"
#include "base/banned.h"

#define PREFIX "reached-"

static bool is_stamp(const char *name, uint64_t *highest)
{
    uint64_t index;
    if (!tsm_str_starts(tsm_str_of(name), TSM_STR(PREFIX)) ||
        !tsm_parse_uint(tsm_str_of(name + strlen(PREFIX)), &index))
        return false;
    *highest = index > *highest ? index : *highest;
    return true;
}

/* The renames are not synced, so a power cut may leave one file under several of its names. */
static bool are_one_file(const struct tsm_fs *fs, const char *raft, const struct tsm_names *l,
                         struct tsm_arena *a)
{
    struct tsm_fs_stat first = {0}, st;
    for (size_t i = 0, n = 0; i < l->n; i++) {
        if (!is_stamp(l->names[i], &(uint64_t){0}) ||
            fs->stat(fs->ctx, tsm_arena_printf(a, "%s/%s", raft, l->names[i]), &st) != 0)
            continue;
        if (n++ == 0)
            first = st;
        if (st.node != first.node)
            return false;
    }
    return true;
}

static size_t visit(const struct tsm_fs *fs, const char *dir, uint64_t *index, bool advance)
{
    struct tsm_arena a = {0};
    struct tsm_names l = {0};
    size_t n = 0;
    const char *raft = tsm_arena_printf(&a, "%s/raft", dir);
    int rc = tsm_fs_list(fs, raft, &l, NULL);
    for (size_t i = 0; i < l.n; i++)
        n += is_stamp(l.names[i], index);
    if (n > 1 && !advance && are_one_file(fs, raft, &l, &a))
        n = 1;
    const char *path = tsm_arena_printf(&a, "%s/" PREFIX "%" PRIu64, raft, *index);
    for (size_t i = 0; i < l.n && advance; i++) {
        uint64_t own = 0;
        if (is_stamp(l.names[i], &own) && own < *index)
            (void)fs->rename(fs->ctx, tsm_arena_printf(&a, "%s/%s", raft, l.names[i]), path);
    }
    if (rc == TSM_OK && advance && !n)
        (void)tsm_fs_write_file(fs, path, TSM_STR(""), NULL);
    tsm_names_release(&l);
    tsm_arena_release(&a);
    return n;
}

void tsm_stamp_advance(const struct tsm_fs *fs, const char *dir, uint64_t index)
{
    (void)visit(fs, dir, &index, true);
}

size_t tsm_stamp_find(const struct tsm_fs *fs, const char *dir, uint64_t *index)
{
    return visit(fs, dir, index, false);
}
