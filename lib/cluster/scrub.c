/* cluster/scrub.c: reads all files again from time to time. */
#include "cluster/scrub.h"

#include <inttypes.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/files.h"
#include "format/tail.h"
#include "format/tombstone.h"
#include "format/tsm_reader.h"
#include "store/disk/data_dir.h"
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

static char *path_of(struct tsm_data_node *n, const struct tsm_snapshot_shard *s,
                     const struct tsm_snapshot_file *file)
{
    struct tsm_buf path = {0};
    char *dir = tsm_path_shard(n->dir, s->db, s->rp, s->shard);
    tsm_buf_printf(&path, "%s/%.*s", dir, (int)file->name.n, file->name.p);
    tsm_free(dir);
    return tsm_buf_detach(&path, NULL);
}

static void check_file(struct tsm_data_node *n, const struct tsm_snapshot_shard *s,
                       const struct tsm_snapshot_file *file)
{
    char *path = path_of(n, s, file);
    if (tsm_node_is_damaged(n, path)) {
        atomic_fetch_add(&n->counts.damaged, 1);
        tsm_files_damaged(n->files, s->shard, file->name);
    }
    atomic_fetch_add(&n->counts.scrubbed, 1);
    tsm_free(path);
}

/* False: the node closes. */
static bool check_shard(struct tsm_data_node *n, const struct tsm_snapshot_shard *s)
{
    for (size_t i = 0; i < s->n; i++) {
        int64_t began = tsm_monotonic();
        check_file(n, s, &s->files[i]);
        if (!tsm_job_wait(&n->scrub_thread, RESTS * (tsm_monotonic() - began)))
            return false;
    }
    return true;
}

static bool list_all(struct tsm_data_node *n, struct tsm_snapshot *list)
{
    const struct tsm_meta *m;
    if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return false;
    bool all = tsm_snapshot_list(n->fs, n->dir, m, NULL, 0, list, NULL) == TSM_OK;
    tsm_meta_unref(m);
    return all;
}

/* All files that are there when it begins. Later ones wait for the next round. */
static bool check_all(struct tsm_data_node *n)
{
    struct tsm_snapshot list = {0};
    bool all = list_all(n, &list);
    for (size_t i = 0; i < list.n && all; i++)
        all = check_shard(n, &list.shards[i]);
    tsm_snapshot_release(&list);
    return all;
}

static int open_tombstones(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    struct tsm_tombstones t = {0};
    int rc = tsm_tombstones_read(fs, path, &t, err);
    tsm_tombstones_release(&t);
    return rc;
}

/* As a delete does it. What is left of an evicted file counts as the file. */
static int open_file(const struct tsm_fs *fs, char *path, struct tsm_err *err)
{
    struct tsm_reader *r = NULL;
    size_t n = strlen(path) - strlen(TSM_TAIL_SUFFIX);
    if (strcmp(path + n, TSM_TAIL_SUFFIX) == 0)
        path[n] = '\0';
    int rc = tsm_reader_open(fs, path, &r, err);
    tsm_reader_close(r);
    return rc;
}

static bool is_unusable(struct tsm_data_node *n, const struct tsm_snapshot_shard *s,
                        const struct tsm_snapshot_file *file)
{
    static const char TOMBSTONE[] = ".tombstone";
    struct tsm_err err = {0};
    char *path = path_of(n, s, file);
    size_t len = strlen(path), end = strlen(TOMBSTONE);
    int rc = len > end && strcmp(path + len - end, TOMBSTONE) == 0
                 ? open_tombstones(n->fs, path, &err)
                 : open_file(n->fs, path, &err);
    if (rc == TSM_ECORRUPT)
        tsm_node_say(n, "damage: %s", err.msg);
    tsm_free(path);
    return rc == TSM_ECORRUPT;
}

bool tsm_node_find_damage(struct tsm_data_node *n)
{
    struct tsm_snapshot list = {0};
    bool found = false, noted = true;
    list_all(n, &list);
    for (size_t i = 0; i < list.n; i++)
        for (size_t j = 0; j < list.shards[i].n; j++)
            if (is_unusable(n, &list.shards[i], &list.shards[i].files[j])) {
                atomic_fetch_add(&n->counts.damaged, 1);
                noted &= tsm_files_try_damaged(n->files, list.shards[i].shard,
                                               list.shards[i].files[j].name);
                found = true;
            }
    tsm_snapshot_release(&list);
    return found && noted;
}

void *tsm_node_scrub_main(void *arg)
{
    struct tsm_data_node *n = arg;
    struct tsm_fs_stat st;
    char *raft = tsm_path_raft(n->dir), *note = tsm_path_join(raft, "scrubbed");
    stand_back();
    while (tsm_job_wait(&n->scrub_thread, LOOK_MS * TSM_MSEC)) {
        bool noted = n->fs->stat(n->fs->ctx, note, &st) == 0;
        int64_t age = noted ? tsm_now() - st.mtime : 0;
        /* A time in the future is as good as none. */
        if (noted && age >= 0 && (age < n->scrub_interval || !check_all(n)))
            continue;
        if (tsm_fs_write_file(n->fs, note, TSM_STR(""), NULL) != TSM_OK &&
            !tsm_job_wait(&n->scrub_thread, n->scrub_interval))
            break;
    }
    tsm_free(note);
    tsm_free(raft);
    return NULL;
}
