/* cluster/files_damage.c: which files of this member are damaged. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/files_impl.h"
#include "format/tail.h"
#include "store/disk/data_dir.h"
#include "store/inspect/verify.h"
#include "base/banned.h"

enum {
    UNREADABLE = 1, /* in place of a digest */
    REREAD_MS = 1000,
    WITHHOLD_MINUTES = 10,
    REREAD_RESTS = 20, /* times as long as it has read */
};

struct finding {
    struct tsm_data_node *node; /* that tells of it; NULL: nobody */
    const char *cure;
    bool damaged;
};

static int on_finding(void *ctx, enum tsm_finding kind, const char *line, struct tsm_err *err)
{
    struct finding *f = ctx;
    (void)err;
    if (kind == TSM_FINDING_NOTE)
        return TSM_OK;
    if (f->node && !f->damaged)
        tsm_node_say(f->node, "damage: %s%s", line, f->cure);
    f->damaged = true;
    return TSM_OK;
}

static int verify(struct tsm_data_node *n, const char *path, struct finding *found)
{
    struct tsm_fs local = *n->fs;
    local.remote = NULL; /* a damaged object must not count against this node's disk */
    struct tsm_verify v = {.fs = &local, .jobs = 1, .report = on_finding, .ctx = found};
    return tsm_verify_path(&v, path, NULL);
}

bool tsm_node_is_damaged(struct tsm_data_node *n, const char *path)
{
    bool is_tail = strstr(path, ".tsm" TSM_TAIL_SUFFIX) != NULL;
    struct finding found = {
        .node = n,
        .cure = is_tail ? "; tsm-inspect repair makes a tail again from its object" : ""};
    /* One that has gone meanwhile is no damage. */
    if (tsm_fs_exists(n->fs, path))
        (void)verify(n, path, &found);
    return found.damaged && tsm_fs_exists(n->fs, path);
}

/* Lists what the file has now. False: it cannot be read. The caller holds `work`. */
static bool renew_digest(struct tsm_files *f, struct tsm_files_item *item,
                         struct tsm_snapshot_file *listed)
{
    struct tsm_snapshot_file file = *listed;
    struct tsm_snapshot_shard one = *item->own.shards;
    uint64_t budget = UINT64_MAX;
    one.files = &file;
    one.n = 1;
    file.digest = 0;
    bool read = tsm_snapshot_digest(f->node->fs, f->node->dir, NULL, &budget, &one);
    pthread_mutex_lock(&f->mutex);
    listed->digest = read ? file.digest : UNREADABLE;
    item->settled = false;
    pthread_mutex_unlock(&f->mutex);
    return read;
}

/* Where a file is in the item's list; NULL: there is none. The list may be older than the file:
 * then a new one is made. The caller holds `work`. */
static struct tsm_snapshot_file *find_listed(struct tsm_files *f, struct tsm_files_item *item,
                                             struct tsm_str name)
{
    struct tsm_snapshot now = {0};
    uint64_t nothing = 0;
    for (bool again = false;; again = true) {
        struct tsm_snapshot_shard *own = item->own.n ? item->own.shards : NULL;
        for (size_t i = 0; own && i < own->n; i++)
            if (tsm_str_eq(own->files[i].name, name))
                return &own->files[i];
        if (again ||
            tsm_snapshot_list_shard(f->node->fs, f->node->dir, tsm_str_of(item->db),
                                    tsm_str_of(item->rp), item->shard, &now, NULL) != TSM_OK)
            return NULL;
        if (now.n)
            tsm_snapshot_digest(f->node->fs, f->node->dir, &item->own, &nothing, now.shards);
        pthread_mutex_lock(&f->mutex);
        tsm_snapshot_release(&item->own);
        item->own = now;
        item->mtime = 0;
        pthread_mutex_unlock(&f->mutex);
    }
}

static bool has_name(const struct tsm_names *l, struct tsm_str name)
{
    for (size_t i = 0; i < l->n; i++)
        if (tsm_str_eq(tsm_str_of(l->names[i]), name))
            return true;
    return false;
}

static void add_name(struct tsm_names *l, struct tsm_str name)
{
    if (has_name(l, name))
        return;
    TSM_GROW(l->names, l->n + 1, l->cap);
    l->names[l->n++] = tsm_strndup(name.p, name.n);
}

/* From here on the list is not as agreed, so it gets settled. The caller holds `work`. */
static void note_damage(struct tsm_files *f, uint64_t shard, struct tsm_str name)
{
    tsm_files_follow_meta(f);
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, shard);
    pthread_mutex_unlock(&f->mutex);
    struct tsm_snapshot_file *file = item ? find_listed(f, item, name) : NULL;
    if (!file)
        return;
    pthread_mutex_lock(&f->mutex);
    add_name(&item->damaged, name);
    pthread_mutex_unlock(&f->mutex);
    (void)renew_digest(f, item, file);
    tsm_files_look(f);
}

void tsm_files_damaged(struct tsm_files *f, uint64_t shard, struct tsm_str name)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->work);
    note_damage(f, shard, name);
    pthread_mutex_unlock(&f->work);
}

static bool is_noted(struct tsm_files *f, uint64_t shard, struct tsm_str name)
{
    pthread_mutex_lock(&f->mutex);
    const struct tsm_files_item *item = tsm_files_find(f, shard);
    bool is = item && has_name(&item->damaged, name);
    pthread_mutex_unlock(&f->mutex);
    return is;
}

/* The repair of this very file may hold `work` for long, while a member is slow to send it. */
bool tsm_files_try_damaged(struct tsm_files *f, uint64_t shard, struct tsm_str name)
{
    if (pthread_mutex_trylock(&f->work) != 0)
        return is_noted(f, shard, name);
    note_damage(f, shard, name);
    pthread_mutex_unlock(&f->work);
    return true;
}

/* ---- damage that has gone -------------------------------------------------------------------- */

/* What cannot be told stays damaged. The caller holds `work`. */
static bool has_healed(struct tsm_files *f, struct tsm_files_item *item, const char *name)
{
    struct tsm_data_node *n = f->node;
    struct finding found = {0};
    struct tsm_fs_stat st;
    bool there = true;
    char *dir = tsm_path_shard(n->dir, tsm_str_of(item->db), tsm_str_of(item->rp), item->shard);
    char *path = tsm_path_join(dir, name);
    int rc = tsm_fs_look(n->fs, path, &st, &there, NULL);
    if (rc == TSM_OK && !there) /* without its folder a disk may not be mounted */
        rc = tsm_fs_exists(n->fs, dir) ? TSM_OK : TSM_ENOTFOUND;
    else if (rc == TSM_OK)
        rc = verify(n, path, &found);
    tsm_free(path);
    tsm_free(dir);
    if (rc != TSM_OK || found.damaged)
        return false;
    struct tsm_snapshot_file *file = there ? find_listed(f, item, tsm_str_of(name)) : NULL;
    return !file || renew_digest(f, item, file);
}

static void reread(struct tsm_files *f, struct tsm_files_item *item)
{
    struct tsm_names *damaged = &item->damaged;
    for (size_t i = damaged->n; i-- > 0 && !tsm_files_is_closing(f);) {
        if (!has_healed(f, item, damaged->names[i]))
            continue;
        tsm_node_say(f->node, "%s/%s/%" PRIu64 "/%s is no longer damaged", item->db, item->rp,
                     item->shard, damaged->names[i]);
        pthread_mutex_lock(&f->mutex);
        tsm_free(damaged->names[i]);
        damaged->names[i] = damaged->names[--damaged->n];
        f->look = true;
        pthread_mutex_unlock(&f->mutex);
    }
}

/* The first shard with damage from this one on, or NULL. */
static struct tsm_files_item *next_damaged(struct tsm_files *f, uint64_t shard)
{
    pthread_mutex_lock(&f->mutex);
    size_t at = tsm_files_place(f, shard);
    while (at < f->n && !f->items[at]->damaged.n)
        at++;
    struct tsm_files_item *item = at < f->n ? f->items[at] : NULL;
    pthread_mutex_unlock(&f->mutex);
    return item;
}

bool tsm_files_has_damage(struct tsm_files *f)
{
    return f && next_damaged(f, 0);
}

bool tsm_files_withhold(struct tsm_files *f)
{
    struct tsm_raft_status st;
    if (!tsm_files_has_damage(f))
        return false;
    tsm_raft_status(f->node->raft, &st);
    if (st.voters < 2)
        return false;
    int64_t now = tsm_monotonic();
    pthread_mutex_lock(&f->mutex);
    bool begins = !f->withheld_at || now - f->withheld_at > TSM_MINUTE * WITHHOLD_MINUTES * 2;
    f->withheld_at = begins ? now : f->withheld_at;
    bool withholds = now - f->withheld_at < WITHHOLD_MINUTES * TSM_MINUTE;
    pthread_mutex_unlock(&f->mutex);
    if (begins)
        tsm_node_say(f->node,
                     "a file is damaged: a member that is too far behind gets no files until it "
                     "is repaired, for %d minutes at most",
                     WITHHOLD_MINUTES);
    return withholds;
}

void tsm_files_reread_damaged(struct tsm_files *f)
{
    pthread_mutex_lock(&f->work);
    int64_t began = tsm_monotonic();
    if (began >= f->reread_at) {
        for (struct tsm_files_item *i = next_damaged(f, 0); i; i = next_damaged(f, i->shard + 1))
            reread(f, i);
        f->reread_at = began + REREAD_MS * TSM_MSEC + REREAD_RESTS * (tsm_monotonic() - began);
    }
    pthread_mutex_unlock(&f->work);
}
