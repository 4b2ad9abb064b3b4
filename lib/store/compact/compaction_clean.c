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
#include "store/disk/data_dir.h"
#include "store/disk/evict.h"
#include "store/compact/file_set.h"
#include "store/inventory/inventory.h"
#include "store/read/difference.h"
#include "base/banned.h"

struct cleaning {
    struct tsm_compaction_run *run;
    struct tsm_names names;
    struct tsm_inventory inventory;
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
    struct tsm_names kept = {.names = tsm_calloc(c->names.n, sizeof(char *))};
    for (size_t i = 0; i < c->names.n; i++) {
        struct tsm_file_name name;
        char *path = tsm_path_join(c->run->dir, c->names.names[i]);
        bool keep = tsm_file_name_parse(tsm_str_of(c->names.names[i]), ".tsm", &name) &&
                    tsm_fs_exists(c->run->fs, path);
        for (size_t k = 0; k < n && keep; k++)
            keep = strcmp(paths[k], path) != 0;
        if (keep)
            kept.names[kept.n++] = path;
        else
            tsm_free(path);
    }
    int rc = tsm_shard_open_files(c->run->fs, kept.names, kept.n, &skip, s, err);
    tsm_names_release(&kept);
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

/* The path of an origin of the output, which the caller frees; NULL when it is gone. */
static int find_origin(const struct cleaning *c, const struct output *o, size_t i, char **path,
                       enum origin *what, struct tsm_err *err)
{
    *what = GONE;
    *path = tsm_compaction_find_file(c->run->dir, &c->names, o->r->origins[i].name);
    return *path ? look_at_origin(c->run->fs, *path, &o->r->origins[i], what, err) : TSM_OK;
}

/* Removes the origins that are still there, in their order. Stops at the first doubtful one: it
 * stays, so the later ones, whose values win over its own, must stay, too. */
static int remove_origins(const struct cleaning *c, const struct output *o, struct tsm_err *err)
{
    int rc = TSM_OK;
    enum origin what = GONE;
    struct tsm_names left = {.names = tsm_calloc(o->r->norigins, sizeof(char *))};
    for (size_t i = 0; i < o->r->norigins && rc == TSM_OK && what != DOUBTFUL; i++) {
        char *path;
        rc = find_origin(c, o, i, &path, &what, err);
        if (rc == TSM_OK && what == THERE)
            left.names[left.n++] = path;
        else
            tsm_free(path);
    }
    if (rc == TSM_OK && left.n)
        rc = remove_redundant(c, left.names, left.n, err);
    tsm_names_release(&left);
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
        tsm_free(path);
    }
    return rc;
}

/* ---- outputs ---- */

static bool any_origin_is_listed(const struct cleaning *c, const struct tsm_reader *r)
{
    bool any = false;
    for (size_t i = 0; i < r->norigins && !any; i++) {
        char *path = tsm_compaction_find_file(c->run->dir, &c->names, r->origins[i].name);
        any = path != NULL;
        tsm_free(path);
    }
    return any;
}

/* *is: whether the file of this name is part `number` of the merge that made r. *last: whether it
 * is the last part. */
static int is_part(const struct cleaning *c, const struct tsm_reader *r, struct tsm_file_name name,
                   uint32_t number, bool *is, bool *last, struct tsm_err *err)
{
    struct tsm_reader *other = NULL;
    char *path = tsm_compaction_find_file(c->run->dir, &c->names, name);
    int rc = path ? open_proof(c->run->fs, path, &other, err) : TSM_OK;
    *is = other && other->part.number == number && other->norigins == r->norigins &&
          memcmp(other->origins, r->origins, r->norigins * sizeof *r->origins) == 0;
    *last = *is && other->part.last;
    tsm_reader_close(other);
    tsm_free(path);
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
static int clean_behind(const struct cleaning *c, const char *text, struct tsm_err *err)
{
    struct output o;
    struct tsm_reader *r;
    if (!tsm_file_name_parse(tsm_str_of(text), ".tsm", &o.name) || o.name.level < 2)
        return TSM_OK;
    char *path = tsm_path_join(c->run->dir, text);
    int rc = open_proof(c->run->fs, path, &r, err);
    if (rc == TSM_OK && r && any_origin_is_listed(c, r)) {
        o.r = r;
        bool complete = false, redundant = false;
        rc = is_complete(c, &o, &complete, err);
        if (rc == TSM_OK && complete)
            rc = remove_origins(c, &o, err);
        else if (rc == TSM_OK)
            rc = all_origins_are_there(c, &o, &redundant, err);
        if (rc == TSM_OK && redundant && !r->away)
            rc = remove_redundant(c, &path, 1, err);
    }
    tsm_reader_close(r);
    tsm_free(path);
    return rc;
}

/* ---- unfinished files ---- */

/* What a compaction was writing. The temporary files of a flush are the writer's. */
static bool is_unfinished(const char *text)
{
    struct tsm_file_name name;
    struct tsm_str s = tsm_str_of(text);
    return (tsm_file_name_parse(s, ".tsm.tmp", &name) ||
            tsm_file_name_parse(s, ".tsm" TSM_TAIL_SUFFIX ".tmp", &name) ||
            tsm_file_name_parse(s, ".tsm.index.tmp", &name)) &&
           name.level >= 2;
}

/* What nobody will finish any more. */
static int remove_unfinished(const struct cleaning *c, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < c->names.n && rc == TSM_OK; i++) {
        const char *text = c->names.names[i];
        if ((!is_unfinished(text) && !tsm_is_orphan_tombstone(&c->names, i)) ||
            tsm_inventory_find(&c->inventory, text))
            continue;
        char *path = tsm_path_join(c->run->dir, text);
        rc = tsm_fs_remove(c->run->fs, path, err);
        tsm_free(path);
    }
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
        rc = tsm_tail_list(run->fs, run->dir, &c.names, err);
    /* Whoever was killed may have got no further than to make its last change visible. */
    if (rc == TSM_OK)
        rc = tsm_fs_sync_dir(run->fs, run->dir, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_check(run->fs, run->dir, &c.inventory, err);
    if (rc == TSM_OK)
        rc = remove_unfinished(&c, err);
    tsm_lock_release(&lock);
    bool complete = tsm_inventory_complete(&c.inventory, NULL) == TSM_OK;
    for (size_t i = 0; i < c.names.n && complete && rc == TSM_OK; i++)
        rc = clean_behind(&c, c.names.names[i], err);
    tsm_inventory_release(&c.inventory);
    tsm_names_release(&c.names);
    return rc;
}
