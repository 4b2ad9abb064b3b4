/*
 * store/compact/compaction_clean.c: cleaning up after a compaction that was killed.
 *
 * Each output of a merge names the inputs as its origins. There are three cases:
 * - All outputs are there. They have all points, so the inputs are removed.
 * - Some outputs are missing, and all inputs are there. The merge was killed while it renamed its
 *   outputs. The inputs have all points, so the outputs are removed.
 * - Some outputs are missing, and some inputs, too. Another program has changed the shard since.
 *   Nothing is removed: points that are there twice do no harm.
 *
 * A later file may have the name, size and index of an input. So the points are compared first.
 */
#include <string.h>

#include "base/alloc.h"
#include "store/compact/compaction_files.h"
#include "store/disk/evict.h"
#include "store/inventory/listing.h"
#include "store/read/difference.h"
#include "base/banned.h"

struct cleaning {
    struct tsm_compaction_run *run;
    struct tsm_shard_listing listing;
};

/* An output, open. */
struct output {
    const struct tsm_reader *r;
    struct tsm_file_name name;
};

/* Opens a file to read its index and origins. *r is NULL when the file is gone or damaged: then it
 * proves nothing. */
static int open_proof(const struct tsm_fs *fs, const char *path, struct tsm_reader **r,
                      struct tsm_err *err)
{
    int rc = tsm_reader_open_bare(fs, path, r, err);
    return rc == TSM_ECORRUPT || rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static int remove_file(const struct cleaning *c, char *path, struct tsm_err *err)
{
    struct tsm_lock lock = {0};
    int rc = tsm_compaction_lock_deletes(c->run, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_compaction_remove_files(c->run->fs, c->run->dir, &path, 1, false, err);
    tsm_lock_release(&lock);
    return rc;
}

/* ---- the proof ---- */

static int stop_comparing(void *ctx, struct tsm_str text, struct tsm_err *err)
{
    (void)ctx, (void)text;
    return tsm_err_set(err, TSM_ESTOP, "the points differ");
}

/* Opens the shard's whole files, except for these paths. */
static int open_without(const struct cleaning *c, char *const *paths, size_t n,
                        struct tsm_shard **s, struct tsm_err *err)
{
    static const struct tsm_damage skip = {.skip = true};
    char **kept = tsm_calloc(c->listing.n, sizeof *kept);
    size_t nkept = 0;
    for (size_t i = 0; i < c->listing.n; i++) {
        char *path = c->listing.files[i].path;
        bool keep = tsm_fs_exists(c->run->fs, path);
        for (size_t k = 0; k < n && keep; k++)
            keep = strcmp(paths[k], path) != 0;
        if (keep)
            kept[nkept++] = path;
    }
    int rc = tsm_shard_open_files(c->run->fs, kept, nkept, &skip, s, err);
    tsm_free(kept);
    return rc;
}

/* Removes the files, in this order, if the shard has the same points without them. */
static int remove_redundant(const struct cleaning *c, char *const *paths, size_t n,
                            struct tsm_err *err)
{
    struct tsm_shard *with = NULL, *without = NULL;
    struct tsm_difference d = {.write = stop_comparing};
    struct tsm_lock lock = {0};
    int rc = tsm_compaction_lock_deletes(c->run, &lock, err); /* both get the same tombstones */
    if (rc == TSM_OK)
        rc = open_without(c, NULL, 0, &with, err);
    if (rc == TSM_OK)
        rc = open_without(c, paths, n, &without, err);
    tsm_lock_release(&lock);
    if (rc == TSM_OK)
        rc = tsm_difference_run(&d, &without, 1, &with, 1, err);
    tsm_shard_close(with);
    tsm_shard_close(without);
    if (rc == TSM_ECORRUPT || d.missing || d.different || d.extra)
        return TSM_OK;
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = remove_file(c, paths[i], err);
    return rc;
}

/* ---- origins ---- */

enum origin { GONE, THERE, DOUBTFUL };

/* Sets *what to THERE when the file at path is the input that `origin` describes: it has the same
 * size and the same index. Any other file of that name is DOUBTFUL. It may be damaged or repaired,
 * and its values may be older than those of later inputs. An evicted file is DOUBTFUL, too: no
 * compaction removes a tail. */
static int look_at_origin(const struct tsm_fs *fs, const char *path,
                          const struct tsm_origin *origin, enum origin *what, struct tsm_err *err)
{
    struct tsm_reader *r;
    *what = DOUBTFUL;
    int rc = tsm_reader_open_bare(fs, path, &r, err);
    if (rc == TSM_ENOTFOUND)
        *what = GONE;
    if (rc != TSM_OK)
        return rc == TSM_ECORRUPT || rc == TSM_ENOTFOUND ? TSM_OK : rc;
    if (!r->away && r->size == origin->size && tsm_reader_digest(r) == origin->digest)
        *what = THERE;
    tsm_reader_close(r);
    return TSM_OK;
}

/* The path of an origin of the output; NULL when it is gone. */
static int find_origin(const struct cleaning *c, const struct output *o, size_t i, char **path,
                       enum origin *what, struct tsm_err *err)
{
    *what = GONE;
    const struct tsm_data_file *f = tsm_shard_listing_find(&c->listing, o->r->origins[i].name);
    *path = f ? f->path : NULL;
    return *path ? look_at_origin(c->run->fs, *path, &o->r->origins[i], what, err) : TSM_OK;
}

/* Removes the origins that are still there, in their order. Stops at the first doubtful one: it
 * stays, so the later ones, whose values win over its own, must stay, too. */
static int remove_origins(const struct cleaning *c, const struct output *o, struct tsm_err *err)
{
    int rc = TSM_OK;
    enum origin what = GONE;
    char **left = tsm_calloc(o->r->norigins, sizeof *left);
    size_t nleft = 0;
    for (size_t i = 0; i < o->r->norigins && rc == TSM_OK && what != DOUBTFUL; i++) {
        char *path;
        rc = find_origin(c, o, i, &path, &what, err);
        if (rc == TSM_OK && what == THERE)
            left[nleft++] = path;
    }
    if (rc == TSM_OK && nleft)
        rc = remove_redundant(c, left, nleft, err);
    tsm_free(left);
    return rc;
}

static int all_origins_are_there(const struct cleaning *c, const struct output *o, bool *all,
                                 struct tsm_err *err)
{
    int rc = TSM_OK;
    *all = true;
    for (size_t i = 0; i < o->r->norigins && rc == TSM_OK && *all; i++) {
        char *path;
        enum origin what;
        rc = find_origin(c, o, i, &path, &what, err);
        *all = what == THERE;
    }
    return rc;
}

/* ---- outputs ---- */

static bool any_origin_is_listed(const struct cleaning *c, const struct tsm_reader *r)
{
    bool any = false;
    for (size_t i = 0; i < r->norigins && !any; i++)
        any = tsm_shard_listing_find(&c->listing, r->origins[i].name) != NULL;
    return any;
}

/* *is: whether the file of this name is part `number` of the merge that made r. *last: whether it
 * is the last part. */
static int is_part(const struct cleaning *c, const struct tsm_reader *r, struct tsm_file_name name,
                   uint32_t number, bool *is, bool *last, struct tsm_err *err)
{
    struct tsm_reader *other = NULL;
    const struct tsm_data_file *f = tsm_shard_listing_find(&c->listing, name);
    int rc = f ? open_proof(c->run->fs, f->path, &other, err) : TSM_OK;
    *is = other && other->part.number == number && other->norigins == r->norigins &&
          memcmp(other->origins, r->origins, r->norigins * sizeof *r->origins) == 0;
    *last = *is && other->part.last;
    tsm_reader_close(other);
    return rc;
}

/* Whether all outputs of the merge that made this one are there. */
static int is_complete(const struct cleaning *c, const struct output *o, bool *complete,
                       struct tsm_err *err)
{
    int rc = TSM_OK;
    bool is = o->name.level >= o->r->part.number, last = false;
    struct tsm_file_name name = {o->name.generation, o->name.level - o->r->part.number};
    for (uint32_t number = 1; is && !last && rc == TSM_OK; number++) {
        name.level++;
        rc = is_part(c, o->r, name, number, &is, &last, err);
    }
    *complete = is;
    return rc;
}

/* A file that may be an output: only what a compaction wrote has origins. */
static int clean_behind(const struct cleaning *c, const struct tsm_data_file *f,
                        struct tsm_err *err)
{
    struct tsm_reader *r;
    if (f->name.level < 2)
        return TSM_OK;
    int rc = open_proof(c->run->fs, f->path, &r, err);
    if (rc == TSM_OK && r && any_origin_is_listed(c, r)) {
        struct output o = {r, f->name};
        bool complete = false, redundant = false;
        rc = is_complete(c, &o, &complete, err);
        if (rc == TSM_OK && complete)
            rc = remove_origins(c, &o, err);
        else if (rc == TSM_OK)
            rc = all_origins_are_there(c, &o, &redundant, err);
        if (rc == TSM_OK && redundant && !r->away)
            rc = remove_redundant(c, &f->path, 1, err);
    }
    tsm_reader_close(r);
    return rc;
}

int tsm_compaction_clean(struct tsm_compaction_run *run, struct tsm_err *err)
{
    struct cleaning c = {.run = run};
    struct tsm_lock lock = {0};
    struct tsm_err local;
    if (!err)
        err = &local;
    int rc = tsm_compaction_lock_deletes(run, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_evict_settle_locked(run->fs, run->dir, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_list(run->fs, run->dir, TSM_LIST_CHECKED, &c.listing, err);
    /* Whoever was killed may have got no further than to make its last change visible. */
    if (rc == TSM_OK)
        rc = tsm_fs_sync_dir(run->fs, run->dir, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_remove_leftovers(&c.listing, TSM_LEFT_BY_COMPACTION,
                                            &c.listing.inventory, err);
    tsm_lock_release(&lock);
    bool complete = tsm_inventory_complete(&c.listing.inventory, NULL) == TSM_OK;
    for (size_t i = 0; i < c.listing.n && complete && rc == TSM_OK; i++)
        rc = clean_behind(&c, &c.listing.files[i], err);
    tsm_shard_listing_release(&c.listing);
    return rc;
}
