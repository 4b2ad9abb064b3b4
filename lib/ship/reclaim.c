/*
 * ship/reclaim.c: frees the space of deleted points in evicted files.
 *
 * Deletes only write tombstones, and compactions leave evicted files alone. So the evicted files of
 * such a shard are fetched, compacted, uploaded and evicted again. That is done at once when a
 * tenth of them is deleted. Smaller deletes wait a week for more, and each run takes only some of
 * these shards: one dropped series must not move a whole history in one night.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "ship/impl.h"
#include "store/compact/overlap.h"
#include "store/disk/evict.h"
#include "sys/space.h"
#include "base/banned.h"

enum { SHARE = 10, FREE_SHARE = 20 };
#define QUIET (7 * TSM_DAY)
#define SMALL_DELETES ((uint64_t)4 << 30) /* bytes that a run rewrites for them */
#define BATCH ((uint64_t)1 << 30)         /* bytes that are fetched before they are evicted again */

struct deletes {
    uint64_t size, bytes; /* of the files; of what is deleted in them, about */
    int64_t last;         /* time of the newest tombstone file */
};

/* Adds a file. Returns whether all its points are deleted. What cannot be read has no deletes. */
static bool add_deletes(const struct tsm_fs *fs, const struct tsm_backup_file *f, struct deletes *d)
{
    struct tsm_reader *r = NULL;
    struct tsm_fs_stat st;
    struct tsm_dead_blocks dead = {0};
    char *tombstone = tsm_tombstone_path(f->path);
    d->size += f->size;
    if (fs->stat(fs->ctx, tombstone, &st) == 0 &&
        tsm_reader_open(fs, f->path, &r, NULL) == TSM_OK && r->away &&
        (dead = tsm_dead_blocks_count(r)).blocks) {
        if (tsm_reader_check(r, TSM_OK, NULL) != TSM_OK)
            dead = (struct tsm_dead_blocks){.blocks = dead.blocks};
        d->bytes += dead.dead_bytes + dead.cut * (r->blocks_end / dead.blocks) / 2;
        d->last = st.mtime > d->last ? st.mtime : d->last;
    }
    tsm_reader_close(r);
    tsm_free(tombstone);
    return dead.blocks && dead.dead == dead.blocks;
}

static int remove_file(struct tsm_ship *s, const struct tsm_backup_file *f, const char *path,
                       struct tsm_err *err)
{
    char *tombstone = tsm_tombstone_path(path);
    int rc = tsm_ship_note_release(s, f, TSM_GONE_DELETE, err);
    if (rc == TSM_OK) /* first: without its tombstones a tail would bring the points back */
        rc = tsm_evict_remove_tail(s->fs, "delete", path, err);
    if (rc == TSM_OK)
        rc = tsm_fs_remove(s->fs, tombstone, err);
    tsm_free(tombstone);
    return rc == TSM_OK ? tsm_fs_sync_parent(s->fs, path, err) : rc;
}

int tsm_ship_remove_dead(struct tsm_ship *s, const struct tsm_manifest *tails, struct tsm_err *err)
{
    const struct tsm_manifest *finished = tsm_ship_manifest(s, TSM_SHIP_FINISHED);
    int rc = TSM_OK;
    for (size_t i = 0; i < tails->n && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &tails->files[i],
                                     *listed = tsm_manifest_find_same(finished, f);
        struct deletes d = {0};
        if (listed && listed->state != TSM_FILE_LOCAL && add_deletes(s->fs, f, &d))
            rc = tsm_ship_go_on(s, tsm_ship_with_shard(s, f, true, remove_file, err), err);
    }
    return rc;
}

/* For the files and the output of their compaction. */
static bool has_room(struct tsm_ship *s, const struct tsm_backup_file *f, uint64_t size)
{
    uint64_t room, total;
    char *folder = tsm_backup_file_folder(s->data, f);
    bool has = tsm_fs_free_space(s->fs, folder, &room, &total) == 0 &&
               room > 2 * size + total / FREE_SHARE;
    if (!has)
        tsm_ship_say(s, TSM_SHIP_NOTICE, "%s: no room to rewrite its evicted files", folder);
    tsm_free(folder);
    return has;
}

static int rewrite(struct tsm_ship *s, struct tsm_backup_file *files, size_t n, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = tsm_ship_fetch_file(s, &files[i], err);
    rc = tsm_ship_tell_group(s, rc, err);
    if (rc == TSM_OK)
        rc = s->compact(s->ctx, files->shard, err);
    return tsm_ship_go_on(s, rc, err);
}

int tsm_ship_reclaim(struct tsm_ship *s, int (*again)(struct tsm_ship *s, struct tsm_err *err),
                     struct tsm_err *err)
{
    struct tsm_manifest tails = {0};
    uint64_t fetched = 0, small = 0, left = 0;
    int64_t quiet = s->grace && *s->grace < QUIET ? *s->grace : QUIET;
    int rc = tsm_ship_tails(s, false, &tails, err);
    for (size_t first = 0, end; first < tails.n && rc == TSM_OK; first = end) {
        struct tsm_backup_file *files = &tails.files[first];
        struct deletes d = {0};
        for (end = first; end < tails.n && tails.files[end].shard == files->shard; end++)
            add_deletes(s->fs, &tails.files[end], &d);
        bool large = d.bytes >= d.size / SHARE;
        bool due = large || (d.last < tsm_now() - quiet && small < SMALL_DELETES);
        if (!d.bytes || !due || !s->evict || !has_room(s, files, d.size)) {
            left += d.bytes;
            continue;
        }
        small += large ? 0 : d.size;
        fetched += d.size;
        rc = rewrite(s, files, end - first, err);
        if (rc == TSM_OK && fetched >= BATCH) {
            fetched = 0;
            rc = again(s, err);
        }
    }
    if (left)
        tsm_ship_say(s, TSM_SHIP_NOTICE,
                     "evicted files have about %" PRIu64
                     " bytes of deleted points; a later run with --evict frees them",
                     left);
    tsm_manifest_release(&tails);
    return rc == TSM_OK && fetched ? again(s, err) : rc;
}
