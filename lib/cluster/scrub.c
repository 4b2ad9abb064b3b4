/* cluster/scrub.c: reads all files again from time to time. */
#include "cluster/scrub.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/files.h"
#include "store/disk/data_dir.h"
#include "store/disk/inventory.h"
#include "base/banned.h"

enum {
    LOOK_MS = 500,
    RESTS = 4, /* times as long as it has read */
    NICEST = 19,
};

/* What others do comes first, at the CPU and at the disk. On Linux both calls are about this thread
 * alone. */
static void stand_back(void)
{
    enum { THIS_THREAD = 1, IDLE = 3 << 13 }; /* linux/ioprio.h */
    (void)setpriority(PRIO_PROCESS, 0, NICEST);
    (void)syscall(SYS_ioprio_set, THIS_THREAD, 0, IDLE);
}

/* An adopted file gets its digest here, once all its blocks have been read. */
static void check_file(struct tsm_data_node *n, uint64_t shard, struct tsm_inventory *v,
                       struct tsm_listed_file *file)
{
    struct tsm_err err;
    if (tsm_files_verify(v, file, &err) != TSM_OK) {
        atomic_fetch_add(&n->counts.damaged, 1);
        tsm_files_suspect(n->files, shard);
    } else if (!file->digest) { /* else the next round does it */
        (void)tsm_inventory_learn(v, file, "tsm-raftd", &err);
    }
    atomic_fetch_add(&n->counts.scrubbed, 1);
}

/* False: the node closes. */
static bool check_shard(struct tsm_data_node *n, const struct tsm_backup_file *s)
{
    struct tsm_inventory v = {0};
    char *folder = tsm_path_shard(n->dir, s->db, s->rp, s->shard);
    bool goes_on = true;
    if (tsm_inventory_check(n->fs, folder, &v, NULL) != TSM_OK || !v.id)
        tsm_files_suspect(n->files, s->shard);
    for (size_t i = 0; i < v.n && goes_on; i++) {
        int64_t began = tsm_monotonic();
        check_file(n, s->shard, &v, &v.files[i]);
        goes_on = tsm_job_wait(&n->scrub_thread, RESTS * (tsm_monotonic() - began));
    }
    tsm_inventory_release(&v);
    tsm_free(folder);
    return goes_on;
}

/* All shards that are there when it begins. Later ones wait for the next round. */
static bool check_all(struct tsm_data_node *n)
{
    const struct tsm_meta *m;
    size_t count;
    bool all = true;
    if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return false;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &count);
    for (size_t i = 0; i < count && all; i++)
        all = check_shard(n, &shards[i]);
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
    stand_back();
    while (tsm_job_wait(&n->scrub_thread, LOOK_MS * TSM_MSEC)) {
        bool noted = n->fs->stat(n->fs->ctx, note, &st) == 0;
        if (noted && st.mtime != seen)
            last = seen = st.mtime;
        int64_t age = tsm_now() - last;
        /* A time in the future is as good as none. */
        if (noted && age >= 0 && (age < n->scrub_interval || !check_all(n)))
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
