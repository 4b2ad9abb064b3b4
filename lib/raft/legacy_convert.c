/*
 * raft/legacy_convert.c: takes over the log of tsm-raftd 0.1.
 *
 * The file `member` is written last: with it a directory has a log of ours, whatever else is there.
 * Without it the old files are untouched, and the next start begins anew.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "raft/legacy.h"
#include "raft/log_impl.h"
#include "base/banned.h"

enum { BATCH_BYTES = 4 << 20 };

/* ---- the old files ---- */

static bool is_legacy_name(const char *name)
{
    uint64_t a, b;
    return strcmp(name, "metadata1") == 0 || strcmp(name, "metadata2") == 0 ||
           strncmp(name, "snapshot-", 9) == 0 || strncmp(name, "open-", 5) == 0 ||
           sscanf(name, "%16" SCNu64 "-%16" SCNu64, &a, &b) == 2;
}

/* Of dir; remove: they go. */
static int find_legacy_files(const struct tsm_fs *fs, const char *dir, bool remove, size_t *found,
                             struct tsm_err *err)
{
    struct tsm_names names = {0};
    int rc = tsm_fs_list(fs, dir, &names, err);
    *found = 0;
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        if (!is_legacy_name(names.names[i]))
            continue;
        ++*found;
        char *path = tsm_raft_path(dir, names.names[i]);
        if (remove)
            rc = tsm_fs_remove(fs, path, err);
        tsm_free(path);
    }
    tsm_names_release(&names);
    return rc;
}

static bool has_file(const struct tsm_fs *fs, const char *dir, const char *name)
{
    char *path = tsm_raft_path(dir, name);
    bool there = tsm_fs_exists(fs, path);
    tsm_free(path);
    return there;
}

bool tsm_legacy_log_exists(const struct tsm_fs *fs, const char *dir)
{
    size_t found;
    return !has_file(fs, dir, "member") &&
           (find_legacy_files(fs, dir, false, &found, NULL) == TSM_OK
                ? found > 0
                : has_file(fs, dir, "metadata1"));
}

/* ---- the new ones ---- */

struct converting {
    struct tsm_raft_segment segment;
    bool counts;   /* only `bytes` is wanted */
    size_t bytes;  /* of all records */
    uint64_t next; /* index */
    struct tsm_raft_log_entry *entries;
    size_t n, cap, held; /* bytes of them */
    struct tsm_buf scratch;
    int rc;
    struct tsm_err *err;
};

static void write_entries(struct converting *c)
{
    if (c->n && c->rc == TSM_OK)
        c->rc = tsm_raft_segment_write(&c->segment, c->entries, c->n, &c->scratch, c->err);
    if (c->n && c->rc == TSM_OK)
        tsm_raft_segment_note(&c->segment, c->entries, c->n);
    c->n = c->held = 0;
}

static void add_entry(struct converting *c, enum tsm_raft_type type, const uint8_t *p, size_t len)
{
    struct tsm_raft_log_entry e = {c->next++, 1, type, p, len};
    c->bytes += tsm_raft_segment_bytes(&e, 1);
    if (c->counts)
        return;
    if (c->held + len > BATCH_BYTES)
        write_entries(c);
    TSM_GROW(c->entries, c->n + 1, c->cap);
    c->entries[c->n++] = e;
    c->held += len;
}

/* Indexes that are not given were libraft's own. Entries without content were there to make it take
 * a snapshot. */
static void on_entry(void *ctx, uint64_t index, const uint8_t *p, size_t len)
{
    struct converting *c = ctx;
    bool empty = len == 0 || *p == 0;
    while (c->next < index + 1)
        add_entry(c, TSM_RAFT_BARRIER, NULL, 0);
    add_entry(c, empty ? TSM_RAFT_BARRIER : TSM_RAFT_COMMAND, p, empty ? 0 : len);
}

/* first: index of its first entry. */
static int write_segment(const struct tsm_fs *fs, const char *dir, struct tsm_legacy_log *old,
                         uint64_t first, uint64_t seed, struct tsm_err *err)
{
    struct converting c = {.counts = true, .next = first, .err = err};
    c.segment = (struct tsm_raft_segment){.number = 1, .first = first, .seed = seed};
    tsm_legacy_log_replay(old, on_entry, &c);
    if (c.bytes == 0)
        return TSM_OK;
    char *path = tsm_raft_log_segment_path(dir, 1);
    c.rc = tsm_raft_segment_create(fs, path, c.bytes, &c.segment, err);
    if (c.rc == TSM_OK) {
        c.counts = false;
        c.next = first;
        tsm_legacy_log_replay(old, on_entry, &c);
        write_entries(&c);
        tsm_raft_segment_close(&c.segment);
    }
    tsm_buf_release(&c.scratch);
    tsm_free(c.entries);
    tsm_free(path);
    return c.rc;
}

static int convert(const struct tsm_fs *fs, const char *dir, const struct tsm_raft_member *member,
                   struct tsm_str members, struct tsm_err *err)
{
    struct tsm_raft_log_options opt = {.fs = fs, .dir = dir};
    struct tsm_legacy_log old;
    int rc = tsm_legacy_log_open(&opt, &old, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t index = (old.begin ? old.begin : 1) + 1;
    struct tsm_raft_checkpoint c = {index, 1, index, members, tsm_buf_view(&old.snapshot)};
    rc = write_segment(fs, dir, &old, index + 1, member->id, err);
    if (rc == TSM_OK)
        rc = tsm_raft_checkpoint_store(fs, dir, TSM_RAFT_CHECKPOINT, &c, err);
    if (rc == TSM_OK)
        rc = tsm_raft_member_store(fs, dir, member, err);
    tsm_legacy_log_close(&old);
    return rc;
}

int tsm_legacy_convert(const struct tsm_fs *fs, const char *dir,
                       const struct tsm_raft_member *member, struct tsm_str members,
                       struct tsm_err *err)
{
    size_t found;
    int rc = find_legacy_files(fs, dir, false, &found, err);
    if (rc == TSM_OK && found && !has_file(fs, dir, "member"))
        rc = convert(fs, dir, member, members, err);
    return rc == TSM_OK && found ? find_legacy_files(fs, dir, true, &found, err) : rc;
}
