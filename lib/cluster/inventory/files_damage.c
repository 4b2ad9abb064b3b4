/* cluster/inventory/files_damage.c: finds damaged files, and blocks reads of their shards. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/inventory/files_impl.h"
#include "cluster/recovery/folders.h"
#include "cluster/group.h"
#include "format/file_verify.h"
#include "store/disk/data_dir.h"
#include "store/inventory/overwritten.h"
#include "base/banned.h"

enum {
    READ_RESTS = 20, /* times as long as it has read a shard */
    FAILURES = 4,    /* after which an inventory that cannot be read is given up */
};
#define UNAVAILABLE (10 * TSM_SEC) /* no member has supplied a file for so long */
#define HOPELESS (3 * TSM_SEC)     /* no member has supplied an inventory for so long */

/* ---- contents -------------------------------------------------------------------------------- */

int tsm_files_verify_blocks(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    struct tsm_err found;
    unsigned parts = tsm_inventory_is_tombstone(strrchr(path, '/') + 1)
                         ? TSM_VERIFY_TOMBSTONES
                         : TSM_VERIFY_STRUCTURE | TSM_VERIFY_CONTENT;
    /* Whether a file that has gone is missed is for the inventory to say. */
    if (!tsm_fs_exists(fs, path) || tsm_file_first_fault(fs, path, parts, &found) == TSM_OK)
        return TSM_OK;
    return tsm_fs_exists(fs, path) ? tsm_err_set(err, TSM_ECORRUPT, "%s", found.msg) : TSM_OK;
}

int tsm_files_verify(struct tsm_inventory *v, struct tsm_listed_file *file, struct tsm_err *err)
{
    int rc = tsm_files_verify_blocks(v->fs, tsm_inventory_path(v, file->name), err);
    return rc == TSM_OK ? tsm_inventory_read_file(v, file, err) : rc;
}

void tsm_files_forget_corrupt(struct tsm_files_item *item, const char *name)
{
    struct tsm_names *l = &item->corrupt;
    for (size_t i = l->n; i-- > 0;)
        if (!name || strcmp(l->names[i], name) == 0) {
            tsm_free(l->names[i]);
            l->names[i] = l->names[--l->n];
        }
}

static void read_contents(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v)
{
    struct tsm_names *l = &item->corrupt;
    int64_t began = tsm_monotonic();
    tsm_files_forget_corrupt(item, NULL);
    for (size_t i = 0; i < v->n && !tsm_files_is_closing(f); i++) {
        struct tsm_listed_file file = v->files[i];
        struct tsm_err found;
        file.state = file.state == TSM_LISTED_STALE ? TSM_LISTED_INTACT : file.state;
        if (file.state != TSM_LISTED_INTACT || tsm_files_verify(v, &file, &found) == TSM_OK)
            continue;
        if (!l->n) {
            tsm_free(item->finding);
            item->finding = tsm_strdup(found.msg);
        }
        TSM_GROW(l->names, l->n + 1, l->cap);
        l->names[l->n++] = tsm_strdup(file.name);
        if (file.state == TSM_LISTED_CHANGED)
            tsm_files_note_result(f, item, tsm_overwritten_note(v, &v->files[i], &found), &found);
    }
    item->read_at = began + TSM_SEC + READ_RESTS * (tsm_monotonic() - began);
}

/* Damaged files are read again from time to time: a read may fail only once, and an operator may
 * replace a file. */
static void add_contents(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v)
{
    pthread_mutex_lock(&f->mutex);
    bool suspect = tsm_files_is_suspect(item);
    bool reads = (suspect || item->corrupt.n) && tsm_monotonic() >= item->read_at;
    if (suspect && reads)
        tsm_files_set_probe(item, item->probe == TSM_FILES_PROBE_SUSPECT ? TSM_FILES_PROBE_IDLE
                                                                         : TSM_FILES_PROBE_DUE);
    else if (suspect)
        tsm_files_make_due(item);
    pthread_mutex_unlock(&f->mutex);
    if (reads)
        read_contents(f, item, v);
    for (size_t i = item->corrupt.n; i-- > 0;) {
        struct tsm_listed_file *file = tsm_inventory_find(v, item->corrupt.names[i]);
        if (file) {
            v->damaged += file->state == TSM_LISTED_INTACT;
            file->state = TSM_LISTED_CHANGED;
        } else {
            tsm_free(item->corrupt.names[i]);
            item->corrupt.names[i] = item->corrupt.names[--item->corrupt.n];
        }
    }
}

/* ---- checking -------------------------------------------------------------------------------- */

static void log_message(void *node, const char *message)
{
    tsm_node_say(node, "%s", message);
}

/* It would stop all flushes of its shard. That meta.db can be read shows that the disk works. */
static void give_up_inventory(struct tsm_files *f, struct tsm_files_item *item)
{
    const struct tsm_data_node *n = f->node;
    struct tsm_meta m;
    if (++item->failures < FAILURES || tsm_meta_load(n->fs, n->dir, &m, NULL) != TSM_OK)
        return;
    tsm_meta_release(&m);
    pthread_mutex_lock(&f->mutex);
    item->journal = atomic_load(&f->replicated) ? TSM_JOURNAL_LOST : TSM_JOURNAL_TRUSTED;
    pthread_mutex_unlock(&f->mutex);
    if (tsm_inventory_drop(n->fs, item->folder, NULL) == TSM_OK)
        tsm_node_say(f->node, "%s: its inventory cannot be read, and is made again", item->folder);
}

static int compare(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v,
                   struct tsm_err *err)
{
    const struct tsm_fs *fs = f->node->fs;
    int rc = TSM_OK;
    *v = (struct tsm_inventory){0};
    if (atomic_load(&f->replicated))
        rc = tsm_files_track(f, item->shard, item->folder, v, err);
    tsm_inventory_release(v);
    int64_t began = tsm_now() - TSM_SEC;           /* the times of files lag behind */
    bool first = !atomic_load(&item->compared_at); /* influxd cannot run beside the daemon */
    if (rc == TSM_OK)
        rc = tsm_overwritten_check(fs, item->folder, atomic_load(&item->compared_at), v, err);
    if (rc == TSM_OK)
        atomic_store(&item->compared_at, began);
    if (v->damaged) /* only its record can have failed, which the next check tries again */
        rc = TSM_OK;
    if (rc == TSM_OK &&
        (tsm_inventory_needs_recovery(v) || (first && tsm_inventory_series_changed(v)))) {
        struct tsm_folders folders = {
            .fs = fs, .dir = f->node->dir, .warn = log_message, .ctx = f->node};
        if (!v->id && !atomic_load(&f->node->reclaimed))
            tsm_folders_recall(&folders, item->shard, false);
        rc = tsm_inventory_recover(fs, item->folder, TSM_FILES_HOLDER, log_message, f->node, err);
        tsm_files_note_result(f, item, rc, err);
        tsm_inventory_release(v);
        rc = tsm_inventory_check(fs, item->folder, v, err);
    }
    if (rc == TSM_OK)
        item->failures = 0;
    else if (rc != TSM_EBUSY)
        give_up_inventory(f, item);
    return rc;
}

static int find_cause(struct tsm_files *f, const struct tsm_files_item *item,
                      const struct tsm_inventory *v, struct tsm_err *err)
{
    int rc = item->corrupt.n ? tsm_err_set(err, TSM_ECORRUPT, "%s", item->finding)
                             : tsm_inventory_complete(v, err);
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++)
        rc = tsm_inventory_fault(v, &v->files[i], err);
    if (rc == TSM_OK && v->lossy && atomic_load(&f->replicated))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: " TSM_INVENTORY_LOSSY, item->folder);
    return rc;
}

/* Returns true if only tails are damaged, so that the pool can cure the shard. */
static bool is_damage_in_tail(const struct tsm_files_item *item, const struct tsm_inventory *v)
{
    const char *name = v->unlisted.n ? v->unlisted.names[0] : NULL;
    for (size_t i = 0; i < v->n && (!name || tsm_file_kind(name) == TSM_KIND_TAIL); i++)
        if (v->files[i].state != TSM_LISTED_INTACT)
            name = v->files[i].name;
    name = item->corrupt.n ? item->corrupt.names[0] : name;
    return name && tsm_file_kind(name) == TSM_KIND_TAIL;
}

const char *tsm_files_repair_advice(struct tsm_files *f, bool in_tail, bool unavailable)
{
    if (!unavailable && tsm_files_has_peers(f))
        return "the shard is being restored from other members";
    return in_tail
               ? "'tsm-inspect repair --from URL DIR', with the URL of the pool, rebuilds the tail "
                 "of an evicted file"
               : "tsm-inspect repair saves what is sound, takes files from a backup with --from, "
                 "or gives them up with --accept-loss";
}

void tsm_files_report(struct tsm_files *f)
{
    tsm_raft_set_damaged(f->node->raft, tsm_files_stats(f, NULL).damaged);
}

static void note_damage(struct tsm_files *f, struct tsm_files_item *item, const char *cause,
                        const struct tsm_inventory *v)
{
    size_t files = v->damaged + v->unlisted.n;
    pthread_mutex_lock(&f->mutex);
    bool is_new = !item->cause || strcmp(item->cause, cause) != 0;
    if (!item->cause)
        item->damaged_since = tsm_monotonic();
    tsm_free(item->cause);
    item->cause = tsm_strdup(cause);
    item->damaged = files ? files : 1;
    item->in_tail = is_damage_in_tail(item, v);
    item->own = 0;
    item->unsure = atomic_load(&f->node->index) + 1;
    if (is_new && item->match == TSM_MATCH_DONE)
        tsm_files_set_match(item, TSM_MATCH_PENDING);
    f->urgent |= is_new;
    pthread_mutex_unlock(&f->mutex);
    if (is_new) {
        if (!atomic_load(&f->replicated)) /* a member refuses its readers */
            tsm_engine_forget_readers(f->node->engine, item->folder);
        tsm_files_report(f);
        tsm_node_say(f->node, "damage: %s; %s", cause,
                     tsm_files_repair_advice(f, item->in_tail, false));
    }
}

/* A drop that is still to be applied here may have removed the shard already. */
static bool knows_of_drops(const struct tsm_data_node *n)
{
    return atomic_load(&n->caught_up) && !atomic_load(&n->reclaimed);
}

bool tsm_files_check(struct tsm_files *f, struct tsm_files_item *item, struct tsm_inventory *v)
{
    struct tsm_err err;
    int rc = compare(f, item, v, &err);
    if (rc == TSM_OK) {
        add_contents(f, item, v);
        rc = find_cause(f, item, v, &err);
    } else {
        tsm_inventory_release(v);
    }
    pthread_mutex_lock(&f->mutex);
    bool lost = item->journal == TSM_JOURNAL_LOST;
    pthread_mutex_unlock(&f->mutex);
    struct tsm_err failure;
    if (lost && item->cause && tsm_monotonic() - item->damaged_since > HOPELESS)
        tsm_files_note_result(f, item, tsm_inventory_mark_lost(v, &failure), &failure);
    if (lost && rc == TSM_OK && knows_of_drops(f->node))
        rc = tsm_err_set(&err, TSM_ECORRUPT, "%s: its inventory was lost or set back",
                         item->folder);
    if (rc != TSM_OK && rc != TSM_EBUSY && tsm_files_is_live(f, item->shard))
        note_damage(f, item, err.msg, v);
    return rc == TSM_OK && !lost;
}

void tsm_files_end_damage(struct tsm_files *f, struct tsm_files_item *item)
{
    pthread_mutex_lock(&f->mutex);
    char *cause = item->cause;
    item->cause = NULL;
    item->damaged = 0;
    /* Points in memory were accepted without knowing the types in the damaged files. */
    if (cause) {
        item->unsure = atomic_load(&f->node->index) + 1;
        tsm_files_set_match(item, TSM_MATCH_DOUBTED);
        f->urgent = true;
    }
    pthread_mutex_unlock(&f->mutex);
    if (cause)
        tsm_node_say(f->node, "%s is no longer damaged", item->folder);
    tsm_free(cause);
}

/* ---- who may use the files ------------------------------------------------------------------- */

static int refuse(uint64_t shard, const char *cause, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EBUSY,
                       "shard %" PRIu64 " is damaged here: %.800s; ask another member", shard,
                       cause);
}

int tsm_files_check_usable(struct tsm_files *f, uint64_t shard, struct tsm_err *err)
{
    struct tsm_err why;
    if (atomic_load(&f->node->mixed))
        return tsm_err_set(err, TSM_EBUSY, "this member is replacing its files; ask another one");
    pthread_mutex_lock(&f->mutex);
    const struct tsm_files_item *item = tsm_files_find(f, shard);
    int rc = item && (item->cause || item->journal == TSM_JOURNAL_LOST)
                 ? refuse(shard, item->cause ? item->cause : "its inventory was lost", &why)
                 : TSM_OK;
    pthread_mutex_unlock(&f->mutex);
    return rc != TSM_OK && tsm_files_has_peers(f) ? tsm_err_set(err, rc, "%s", why.msg) : TSM_OK;
}

int tsm_files_admit(void *files, uint64_t shard, const char *folder,
                    const struct tsm_inventory_verdict *verdict, struct tsm_err *err)
{
    struct tsm_files *f = files;
    struct tsm_inventory v = {0};
    if (verdict->passing)
        return tsm_err_set(err, TSM_EBUSY, "%s; ask another member", verdict->lack);
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, shard);
    bool older = item &&
                 (verdict->version < item->version || (item->id && verdict->id != item->id));
    if (verdict->lack && item && !item->cause) {
        tsm_files_make_due(item);
        tsm_files_wake(f);
    }
    pthread_mutex_unlock(&f->mutex);
    if (verdict->lack && tsm_files_has_peers(f))
        return refuse(shard, verdict->lack, err);
    /* Mostly it is just the verdict that is old. */
    int rc = older ? tsm_files_track(f, shard, folder, &v, err) : TSM_OK;
    tsm_inventory_release(&v);
    return rc == TSM_OK ? tsm_files_check_usable(f, shard, err) : rc;
}

int tsm_files_check_complete(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                             uint64_t shard, struct tsm_err *err)
{
    char *folder = tsm_path_shard(f->node->dir, db, rp, shard);
    struct tsm_inventory v = {0};
    pthread_mutex_lock(&f->mutex);
    const struct tsm_files_item *item = tsm_files_find(f, shard);
    int64_t since = item ? atomic_load(&item->compared_at) : 0;
    pthread_mutex_unlock(&f->mutex);
    int rc = tsm_pin_check_links(f->node->fs, folder, err);
    if (rc == TSM_OK && tsm_overwritten_check(f->node->fs, folder, since, &v, err) != TSM_OK)
        rc = err->code = TSM_EBUSY;
    tsm_inventory_release(&v);
    struct tsm_inventory_verdict verdict = tsm_inventory_verdict_of(f->node->fs, folder);
    if (rc == TSM_OK)
        rc = tsm_files_admit(f, shard, folder, &verdict, err);
    if (rc == TSM_OK && verdict.lack)
        rc = tsm_err_set(err, TSM_EBUSY, "%s: files are missing; is a disk not mounted? %s", folder,
                         verdict.lack);
    tsm_free(verdict.lack);
    tsm_free(folder);
    return rc;
}

static bool has_intact_peer(struct tsm_files *f)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    size_t n = tsm_raft_group(f->node->raft, members, TSM_RAFT_MEMBERS_MOST);
    for (size_t i = 0; i < n && i < TSM_RAFT_MEMBERS_MOST; i++)
        if (!members[i].self && !tsm_member_is_silent(&members[i]) && !members[i].report.damaged &&
            !members[i].report.refuses && !members[i].report.full)
            return true;
    return false;
}

/* The engine keeps the field types that it reads for the first write, so one check is enough. */
static int check_typed(struct tsm_files *f, uint64_t shard, struct tsm_err *err)
{
    struct tsm_inventory_verdict verdict = {0};
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = tsm_files_find(f, shard);
    char *folder = item && item->hash && !item->typed ? tsm_strdup(item->folder) : NULL;
    pthread_mutex_unlock(&f->mutex);
    if (!folder)
        return TSM_OK;
    int rc = tsm_files_check_usable(f, shard, err);
    if (rc == TSM_OK) {
        verdict = tsm_inventory_verdict_of(f->node->fs, folder);
        rc = tsm_files_admit(f, shard, folder, &verdict, err);
    }
    pthread_mutex_lock(&f->mutex);
    if ((item = tsm_files_find(f, shard)))
        item->typed = rc == TSM_OK;
    pthread_mutex_unlock(&f->mutex);
    tsm_free(verdict.lack);
    tsm_free(folder);
    return rc != TSM_OK && has_intact_peer(f) ? TSM_EBUSY : TSM_OK;
}

int tsm_files_admit_write(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                          const struct tsm_points *points, struct tsm_err *err)
{
    const struct tsm_meta *m = NULL;
    const struct tsm_shard_group *g = NULL;
    int rc = atomic_load(&f->replicated) ? tsm_engine_meta(f->node->engine, &m, err) : TSM_OK;
    const struct tsm_database *d = m ? tsm_meta_database(m, db) : NULL;
    const struct tsm_rp *policy = d ? tsm_meta_rp(d, rp) : NULL;
    int64_t now = policy ? tsm_now() : 0;
    for (size_t i = 0; policy && i < points->n && rc == TSM_OK; i++) {
        int64_t time = points->points[i].time == TSM_TIME_OPEN ? now : points->points[i].time;
        if ((!g || time < g->start || time >= g->end) && (g = tsm_rp_group_at(policy, time)) &&
            g->nshards)
            rc = check_typed(f, g->shards[0], err);
    }
    tsm_meta_unref(m);
    return rc;
}

/* Returns a shard whose inventory is lost, or 0. That of a shard that was just dropped looks lost,
 * too, and does not count. */
static uint64_t find_lost(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    uint64_t *lost = NULL, shard = 0;
    size_t n = 0, cap = 0;
    for (size_t i = 0; i < f->n; i++)
        if (f->items[i]->journal == TSM_JOURNAL_LOST) {
            TSM_GROW(lost, n + 1, cap);
            lost[n++] = f->items[i]->shard;
        }
    pthread_mutex_unlock(&f->mutex);
    for (size_t i = 0; i < n && !shard; i++)
        shard = tsm_files_is_live(f, lost[i]) ? lost[i] : 0;
    tsm_free(lost);
    return shard;
}

/* If files are unavailable, a backup saves all else. But it follows the inventory, so it waits for
 * a lost one. */
bool tsm_files_has_damage(struct tsm_files *f)
{
    bool has = find_lost(f) != 0;
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n && !has; i++)
        has = f->items[i]->cause && tsm_monotonic() - f->items[i]->damaged_since < UNAVAILABLE;
    pthread_mutex_unlock(&f->mutex);
    return has && tsm_files_has_peers(f);
}

bool tsm_files_withhold(struct tsm_files *f)
{
    struct tsm_err why = {0};
    int64_t now = tsm_monotonic();
    if (!tsm_files_stats(f, &why).damaged)
        return tsm_files_has_damage(f);
    pthread_mutex_lock(&f->mutex);
    bool logs = !f->withheld_at || now - f->withheld_at > 10 * TSM_MINUTE;
    f->withheld_at = logs ? now : f->withheld_at;
    pthread_mutex_unlock(&f->mutex);
    if (logs)
        tsm_node_say(f->node,
                     "a member that is too far behind gets no files until it is repaired: %s",
                     why.msg);
    return true;
}

struct tsm_files_stats tsm_files_stats(struct tsm_files *f, struct tsm_err *err)
{
    struct tsm_files_stats sum = {.healed = atomic_load(&f->healed)};
    struct tsm_err first = {0};
    bool alone = !tsm_files_has_peers(f), in_tail = false;
    pthread_mutex_lock(&f->mutex);
    for (size_t i = 0; i < f->n; i++) {
        const struct tsm_files_item *item = f->items[i];
        if (!item->cause)
            continue;
        if (!sum.damaged) {
            tsm_err_set(&first, TSM_ECORRUPT, "%s", item->cause);
            in_tail = item->in_tail;
        }
        sum.damaged += item->damaged;
        if (alone || item->tried_at - item->damaged_since > UNAVAILABLE)
            sum.unavailable += item->damaged;
    }
    pthread_mutex_unlock(&f->mutex);
    /* Queries of such a shard are refused even before the next check notes the cause. */
    uint64_t lost = !sum.damaged && !alone && knows_of_drops(f->node) ? find_lost(f) : 0;
    if (lost) {
        sum.damaged = 1;
        tsm_err_set(&first, TSM_ECORRUPT, "shard %" PRIu64 ": its inventory was lost", lost);
    }
    if (sum.damaged)
        tsm_err_set(err, TSM_ECORRUPT, "%" PRIu64 " damaged file%s: %.700s; %s", sum.damaged,
                    sum.damaged == 1 ? "" : "s", first.msg,
                    tsm_files_repair_advice(f, in_tail, sum.unavailable));
    return sum;
}
