/* store/inventory/reached.c: the stamp advances by a rename, so no crash leaves two files. */
#include "store/inventory/reached.h"

#include <inttypes.h>

#include "base/arena.h"
#include "base/num.h"
#include "base/banned.h"

#define PREFIX "reached-"

struct stamp {
    uint64_t index, edits;
};

enum action { FIND, ADVANCE, COUNT_EDIT };

static bool is_stamp(const char *name, struct stamp *highest)
{
    struct stamp s = {0};
    if (!tsm_str_starts(tsm_str_of(name), TSM_STR(PREFIX)))
        return false;
    name += strlen(PREFIX);
    size_t n = strcspn(name, ".");
    if (!tsm_parse_uint(tsm_str(name, n), &s.index) ||
        (name[n] && !tsm_parse_uint(tsm_str_of(name + n + 1), &s.edits)))
        return false;
    if (s.index > highest->index || (s.index == highest->index && s.edits > highest->edits))
        *highest = s;
    return true;
}

/* The renames are not synced, so a power cut may leave one file under several of its names. */
static bool are_one_file(const struct tsm_fs *fs, const char *raft, const struct tsm_names *l,
                         struct tsm_arena *a)
{
    struct tsm_fs_stat first = {0}, st;
    for (size_t i = 0, n = 0; i < l->n; i++) {
        if (!is_stamp(l->names[i], &(struct stamp){0}) ||
            fs->stat(fs->ctx, tsm_arena_printf(a, "%s/%s", raft, l->names[i]), &st) != 0)
            continue;
        if (n++ == 0)
            first = st;
        if (st.node != first.node)
            return false;
    }
    return true;
}

static size_t scan_stamps(const struct tsm_fs *fs, const char *dir, uint64_t *index,
                          enum action action)
{
    struct tsm_arena a = {0};
    struct tsm_names l = {0};
    struct stamp s = {.index = *index};
    size_t n = 0;
    const char *raft = tsm_arena_printf(&a, "%s/raft", dir);
    int rc = tsm_fs_list(fs, raft, &l, NULL);
    for (size_t i = 0; i < l.n; i++)
        n += is_stamp(l.names[i], &s);
    bool linked = n > 1 && are_one_file(fs, raft, &l, &a);
    n = linked ? 1 : n;
    *index = s.index;
    s.edits += action == COUNT_EDIT;
    const char *path = tsm_arena_printf(&a, "%s/" PREFIX "%" PRIu64, raft, s.index);
    if (s.edits)
        path = tsm_arena_printf(&a, "%s.%" PRIu64, path, s.edits);
    /* Two stamps stay as they are, as they are the evidence of mixed copies. */
    for (size_t i = 0; i < l.n && action != FIND && n == 1; i++) {
        const char *old = tsm_arena_printf(&a, "%s/%s", raft, l.names[i]);
        if (is_stamp(l.names[i], &s) && strcmp(old, path) != 0 &&
            fs->rename(fs->ctx, old, path) == 0 && linked)
            (void)fs->unlink(fs->ctx, old); /* A rename between hard links keeps both. */
    }
    if (rc == TSM_OK && action == ADVANCE && !n)
        (void)tsm_fs_write_file(fs, path, TSM_STR(""), NULL);
    tsm_names_release(&l);
    tsm_arena_release(&a);
    return n;
}

void tsm_reached_advance(const struct tsm_fs *fs, const char *dir, uint64_t index)
{
    (void)scan_stamps(fs, dir, &index, ADVANCE);
}

void tsm_reached_count_edit(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_arena a = {0};
    if (tsm_fs_exists(fs, tsm_arena_printf(&a, "%s/raft/flushed", dir)))
        (void)scan_stamps(fs, dir, &(uint64_t){0}, COUNT_EDIT);
    tsm_arena_release(&a);
}

size_t tsm_reached_find(const struct tsm_fs *fs, const char *dir, uint64_t *index)
{
    return scan_stamps(fs, dir, index, FIND);
}
