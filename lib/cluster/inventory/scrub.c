/* cluster/inventory/scrub.c: verifies all files of a node, periodically or on request. */
#include "cluster/inventory/scrub.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/inventory/files_impl.h"
#include "cluster/group.h"
#include "result/cell_text.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "base/banned.h"

enum {
    POLL_MS = 500,
    RESTS = 4, /* times as long as it has read */
    NICEST = 19,
};

/* What others do comes first, at the CPU and at the disk. On Linux both calls are about this thread
 * alone. */
static void lower_priority(void)
{
    enum { THIS_THREAD = 1, IDLE = 3 << 13 }; /* linux/ioprio.h */
    (void)setpriority(PRIO_PROCESS, 0, NICEST);
    (void)syscall(SYS_ioprio_set, THIS_THREAD, 0, IDLE);
}

/* A round that an administrator has asked for. */
struct round {
    uint64_t files, found;
    struct tsm_err trouble;
};

/* As tsm_scrub_shard(), but only a suspect shard is read. */
static int repair(struct tsm_files *f, uint64_t shard, bool suspect, uint64_t *found,
                  struct tsm_err *err)
{
    struct tsm_inventory v;
    bool checked = false, damaged = false, in_tail = false;
    pthread_mutex_lock(&f->work);
    bool installing = atomic_load(&f->node->complete_from) == UINT64_MAX;
    if (!installing)
        tsm_files_follow_meta(f);
    if (suspect)
        tsm_files_suspect(f, shard);
    pthread_mutex_lock(&f->mutex);
    struct tsm_files_item *item = installing ? NULL : tsm_files_find(f, shard);
    pthread_mutex_unlock(&f->mutex);
    *found = 0;
    if (item) { /* its damage changes only under `work` */
        item->read_at = 0;
        bool intact = tsm_files_check(f, item, &v);
        tsm_inventory_release(&v);
        *found = intact ? 0 : item->damaged;
        checked = intact || item->cause;
        if (item->cause)
            tsm_files_heal(f, item);
        damaged = item->cause;
        in_tail = item->in_tail;
    }
    pthread_mutex_unlock(&f->work);
    if (!installing && !tsm_files_is_live(f, shard))
        return tsm_err_set(err, TSM_ENOTFOUND, "there is no shard %" PRIu64, shard);
    if (damaged)
        return tsm_err_set(
            err, TSM_ECORRUPT, "it is damaged; %s",
            tsm_files_repair_advice(f, in_tail, tsm_files_stats(f, NULL).unavailable));
    return checked ? TSM_OK
                   : tsm_err_set(err, TSM_EBUSY,
                                 "the files of shard %" PRIu64 " are being replaced", shard);
}

int tsm_scrub_shard(struct tsm_data_node *n, uint64_t shard, uint64_t *found, struct tsm_err *err)
{
    return repair(n->files, shard, true, found, err);
}

void tsm_scrub_shard_soon(void *node, uint64_t shard)
{
    tsm_files_suspect(((struct tsm_data_node *)node)->files, shard);
}

/* An adopted file gets its digest here, once all its blocks are read. False: it is damaged. */
static bool check_file(struct tsm_data_node *n, struct tsm_inventory *v,
                       struct tsm_listed_file *file)
{
    struct tsm_err err;
    bool intact = tsm_files_verify(v, file, &err) == TSM_OK;
    if (!intact)
        atomic_fetch_add(&n->counts.damaged, 1);
    else if (!file->digest) /* else the next round does it */
        (void)tsm_inventory_record_digest(v, file, "tsm-raftd", &err);
    atomic_fetch_add(&n->counts.scrubbed, 1);
    return intact;
}

/* r is NULL in a periodic round. False: the node closes. */
static bool check_shard(struct tsm_data_node *n, const struct tsm_backup_file *s, struct round *r)
{
    struct tsm_inventory v = {0};
    struct tsm_err err;
    uint64_t found;
    char *folder = tsm_path_shard(n->dir, s->db, s->rp, s->shard);
    bool goes_on = true, suspect = tsm_inventory_check(n->fs, folder, &v, NULL) != TSM_OK || !v.id;
    for (size_t i = 0; i < v.n && goes_on; i++) {
        int64_t began = tsm_monotonic();
        bool intact = check_file(n, &v, &v.files[i]);
        if (!intact && !r) /* the rest of the shard may take long */
            tsm_files_suspect(n->files, s->shard);
        suspect |= !intact && r;
        goes_on = r ? !tsm_files_is_closing(n->files)
                    : tsm_job_wait(&n->scrub_thread, RESTS * (tsm_monotonic() - began));
    }
    if (r && goes_on) {
        if (repair(n->files, s->shard, suspect, &found, &err) == TSM_EBUSY)
            r->trouble = err;
        r->files += v.n;
        r->found += found;
    } else if (suspect) {
        tsm_files_suspect(n->files, s->shard);
    }
    tsm_inventory_release(&v);
    tsm_free(folder);
    return goes_on;
}

/* All shards that are there when it begins. Later ones wait for the next round. */
static bool check_all(struct tsm_data_node *n, struct round *r)
{
    const struct tsm_meta *m;
    size_t count;
    bool all = true;
    if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return false;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &count);
    for (size_t i = 0; i < count && all; i++)
        all = check_shard(n, &shards[i], r);
    tsm_free(shards);
    tsm_meta_unref(m);
    return all;
}

void *tsm_node_scrub_main(void *arg)
{
    struct tsm_data_node *n = arg;
    struct tsm_fs_stat st;
    char *raft = tsm_path_raft(n->dir), *note = tsm_path_join(raft, "scrubbed");
    int64_t seen = INT64_MIN, last = 0; /* the last round, by the disk's clock and by ours */
    lower_priority();
    while (tsm_job_wait(&n->scrub_thread, POLL_MS * TSM_MSEC)) {
        bool noted = n->fs->stat(n->fs->ctx, note, &st) == 0;
        if (noted && st.mtime != seen)
            last = seen = st.mtime;
        int64_t age = tsm_now() - last;
        /* A time in the future is as good as none. */
        if (noted && age >= 0 && (age < n->scrub_interval || !check_all(n, NULL)))
            continue;
        last = tsm_now();
        if (tsm_fs_write_file(n->fs, note, TSM_STR(""), NULL) != TSM_OK &&
            !tsm_job_wait(&n->scrub_thread, n->scrub_interval))
            break;
        if (n->fs->stat(n->fs->ctx, note, &st) == 0)
            seen = st.mtime;
    }
    tsm_free(note);
    tsm_free(raft);
    return NULL;
}

/* ---- rounds on request ----------------------------------------------------------------------- */

static void *round_main(void *files)
{
    struct tsm_files *f = files;
    struct round r = {0};
    struct tsm_files_stats left;
    struct tsm_err damage;
    if (!check_all(f->node, &r) || tsm_files_is_closing(f) ||
        atomic_load(&f->node->complete_from) == UINT64_MAX)
        tsm_err_set(&r.trouble, TSM_EBUSY, "it is shutting down, or its files are being replaced");
    do
        left = tsm_files_stats(f, &damage);
    while (left.damaged > left.unavailable && tsm_job_wait(&f->scrub.thread, POLL_MS * TSM_MSEC));
    tsm_files_report(f);
    pthread_mutex_lock(&f->mutex);
    struct tsm_buf *out = &f->scrub.result;
    tsm_buf_reset(out);
    tsm_buf_printf(out, ",\"files\":%" PRIu64 ",\"found\":%" PRIu64 ",\"damaged\":%" PRIu64,
                   r.files, r.found > left.damaged ? r.found : left.damaged, left.damaged);
    if (left.damaged || r.trouble.code) {
        tsm_buf_puts(out, ",\"trouble\":");
        tsm_json_string(out, tsm_str_of(left.damaged ? damage.msg : r.trouble.msg));
    }
    f->scrub.ended++;
    pthread_mutex_unlock(&f->mutex);
    return NULL;
}

/* A new caller gets the next round, as a running one may have passed the damage. */
static int poll_here(struct tsm_files *f, uint64_t round, struct tsm_buf *out, struct tsm_err *err)
{
    int rc = TSM_OK;
    pthread_mutex_lock(&f->mutex);
    if (!round || round > f->scrub.begun)
        round = f->scrub.begun + 1;
    if (round > f->scrub.begun && f->scrub.begun == f->scrub.ended && !f->closing &&
        atomic_load(&f->node->open)) {
        tsm_job_stop(&f->scrub.thread);
        rc = tsm_job_start(&f->scrub.thread, round_main, f, err);
        f->scrub.begun += rc == TSM_OK;
    }
    tsm_buf_printf(out, "{\"round\":%" PRIu64 "%s}\n", round,
                   round <= f->scrub.ended ? tsm_buf_cstr(&f->scrub.result) : "");
    pthread_mutex_unlock(&f->mutex);
    return rc;
}

bool tsm_scrub_answer(struct tsm_files *f, struct tsm_str question, struct tsm_raft_answer *answer)
{
    struct tsm_buf out = {0};
    uint64_t round;
    bool sent = tsm_question_parse(question, "scrub", &round, 1) &&
                poll_here(f, round, &out, NULL) == TSM_OK &&
                tsm_raft_answer_write(answer, out.data, out.len);
    tsm_buf_release(&out);
    return sent;
}

int tsm_scrub_poll(struct tsm_data_node *n, struct tsm_str member, uint64_t round,
                   struct tsm_buf *out, struct tsm_err *err)
{
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST], *m = NULL;
    char question[32];
    size_t count = tsm_raft_group(n->raft, members, TSM_RAFT_MEMBERS_MOST);
    for (size_t i = 0; i < count && i < TSM_RAFT_MEMBERS_MOST; i++)
        if (tsm_str_eq(member, tsm_str_of(members[i].address)))
            m = &members[i];
    if (!member.n || (m && m->self))
        return poll_here(n->files, round, out, err);
    if (!m || (!round && tsm_member_is_silent(m)))
        return tsm_err_set(err, TSM_EBUSY, "the member is %s", m ? "silent" : "not in the group");
    snprintf(question, sizeof question, "scrub %" PRIu64, round);
    int rc = tsm_raft_ask_member(n->raft, m->address, tsm_str_of(question), tsm_pool_collect, out,
                                 err);
    return rc == TSM_OK ? rc : (err->code = TSM_EBUSY);
}
