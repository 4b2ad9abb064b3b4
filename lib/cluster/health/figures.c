/* cluster/health/figures.c: the figures of a data node, as Prometheus, /debug/vars and SHOW STATS
 * want them. */
#include <stdio.h>
#include <string.h>

#include "base/metric.h"
#include "cluster/data_node_impl.h"
#include "cluster/inventory/files.h"
#include "cluster/group.h"
#include "cluster/health/ingress.h"
#include "cluster/cardinality/series_census.h"
#include "cluster/stores.h"
#include "client/subscriber_figures.h"
#include "query/context/process_stats.h"
#include "base/banned.h"

/* A figure, by the names that it has in both forms. */
struct figure {
    const char *group, *name, *help;
    uint64_t value;
};

enum { FIGURES = 44 };

static size_t collect(struct tsm_data_node *n, struct figure *f)
{
    struct tsm_raft_status raft;
    struct tsm_engine_stats engine;
    tsm_raft_status(n->raft, &raft);
    pthread_mutex_lock(&n->mutex);
    engine = n->stats;
    pthread_mutex_unlock(&n->mutex);
    pthread_mutex_lock(&n->flow);
    uint64_t pending = n->pending;
    pthread_mutex_unlock(&n->flow);
    struct tsm_stores_figures stores = tsm_stores_figures(n->stores);
    struct tsm_files_stats files = tsm_files_stats(n->files, NULL);
    const struct figure all[] = {
        {"write", "requests_total", "writes taken in", atomic_load(&n->counts.writes)},
        {"write", "rows_total", "rows in them", atomic_load(&n->counts.rows)},
        {"write", "values_total", "values in them", atomic_load(&n->counts.values)},
        {"write", "rejected_total", "rows that could not be stored",
         atomic_load(&n->counts.rejected)},
        {"write", "refused_total", "writes not taken in", atomic_load(&n->counts.refused)},
        {"write", "failed_total", "writes that failed", atomic_load(&n->counts.failed)},
        {"write", "pending_bytes", "of writes on their way", pending},
        {"engine", "rows_total", "rows stored", engine.rows},
        {"engine", "values_total", "values stored", engine.points},
        {"engine", "late_values_total", "values that went to out-of-order files", engine.late},
        {"engine", "series", "series written to since the start, about", engine.series},
        {"engine", "files_total", "files written", engine.files},
        {"engine", "file_bytes_total", "bytes of them", engine.file_bytes},
        {"engine", "waits_total", "times that writing waited for a flush", engine.waits},
        {"engine", "compactions_total", "compactions run by the daemon",
         atomic_load(&n->counts.compactions)},
        {"engine", "exchanges_total", "times a shard got the files of another member",
         atomic_load(&n->counts.exchanged)},
        {"engine", "dense", "which files are dense: 0 none, 1 some that are left, 2 cold, 3 all",
         tsm_engine_dense(n->engine)},
        {"files", "damaged", "files that are missing, changed or unreadable", files.damaged},
        {"files", "unavailable", "those of which no other member supplies a copy",
         files.unavailable},
        {"files", "healed_total", "damaged files that were fetched again", files.healed},
        {"scrub", "files_total", "files read again, to see whether they are sound",
         atomic_load(&n->counts.scrubbed)},
        {"scrub", "damaged_total", "those that were damaged", atomic_load(&n->counts.damaged)},
        {"continuous", "runs_total", "runs of continuous queries that succeeded",
         atomic_load(&n->counts.continuous_runs)},
        {"continuous", "failures_total", "those that failed",
         atomic_load(&n->counts.continuous_failures)},
        {"continuous", "skipped_intervals_total", "intervals that will not be computed",
         atomic_load(&n->counts.intervals_skipped)},
        {"rollup", "sweeps_total", "sweeps of continuous queries", atomic_load(&n->counts.sweeps)},
        {"rollup", "swept_values_total", "values that they stored",
         atomic_load(&n->counts.swept_values)},
        {"rollup", "waiting_shards", "expired shards that wait for a sweep",
         atomic_load(&n->expiry.waiting)},
        {"stores", "listed", "machines that keep finished files", stores.listed},
        {"stores", "silent", "those that do not answer", stores.silent},
        {"stores", "missing_copies", "of files, as the leader has counted them", stores.missing},
        {"raft", "writable", "whether the log can be written", raft.writable},
        {"raft", "term", "current term", raft.term},
        {"raft", "level", "what entries do, by the versions of all members",
         atomic_load(&n->level)},
        {"raft", "committed_index", "last entry committed", raft.committed},
        {"raft", "snapshot_index", "last entry in the snapshot", raft.checkpoint},
        {"raft", "entries_total", "entries committed", raft.entries},
        {"raft", "entry_bytes_total", "bytes of them", raft.bytes},
        {"raft", "log_writes_total", "times the log was written", raft.writes},
        {"raft", "log_failures_total", "times the log had to be opened anew", raft.failures},
        {"raft", "snapshots_total", "snapshots stored", raft.checkpoints},
        {"raft", "log_memory_bytes", "of entries that no snapshot has", raft.log_bytes},
        {"raft", "replayed_total", "entries with points, replayed or from other members",
         atomic_load(&n->counts.replayed)},
        {"raft", "changes_total", "statements that changed something",
         atomic_load(&n->counts.changes)},
    };
    static_assert(sizeof all == FIGURES * sizeof *f, "FIGURES counts them");
    memcpy(f, all, sizeof all);
    return FIGURES;
}

static void disk_metrics(const struct tsm_data_node *n, struct tsm_metric_sink *out)
{
    uint64_t room, total;
    if (tsm_room_of(n->fs, n->dir, &room, &total) && total) {
        const struct tsm_metric disk[] = {{"free_bytes", "on the disk of the data", (double)room},
                                          {"total_bytes", "the size of that disk", (double)total}};
        tsm_metrics_print(out, (struct tsm_metrics){"tsmkit_disk_", NULL, NULL, disk, 1, 2});
    }
}

void tsm_node_metrics(void *node, struct tsm_metric_sink *out)
{
    struct figure f[FIGURES];
    size_t n = collect(node, f);
    for (size_t i = 0; i < n; i++) {
        char prefix[32];
        const struct tsm_metric m = {f[i].name, f[i].help, (double)f[i].value};
        snprintf(prefix, sizeof prefix, "tsmkit_%s_", f[i].group);
        tsm_metrics_print(out, (struct tsm_metrics){prefix, NULL, NULL, &m, 1, 1});
    }
    disk_metrics(node, out);
    tsm_census_metrics(((struct tsm_data_node *)node)->census, out);
    tsm_subscribers_metrics(((struct tsm_data_node *)node)->subscribers, out);
    if (((struct tsm_data_node *)node)->service.enter)
        tsm_node_group_metrics(node, out);
}

/* A group is a series of one row; its name is tsmkit_ and its own. */
static int stats_of_group(const struct figure *f, size_t n, struct tsm_str module,
                          struct tsm_sink *sink, struct tsm_err *err)
{
    char name[32];
    struct tsm_statistic values[FIGURES];
    snprintf(name, sizeof name, "tsmkit_%s", f->group);
    for (size_t i = 0; i < n; i++)
        values[i] = (struct tsm_statistic){f[i].name, f[i].value};
    return tsm_stats_give(&(struct tsm_statistics){name, values, n, NULL, 0}, module, sink, err);
}

static int stats_of_influxd(struct tsm_data_node *n, struct tsm_str module, struct tsm_sink *sink,
                            struct tsm_err *err)
{
    const struct tsm_statistic writes[] = {
        {"pointReq", atomic_load(&n->counts.offered.points)},
        {"req", atomic_load(&n->counts.offered.requests)},
        {"writeDrop", atomic_load(&n->counts.offered.expired_points)},
        {"writeError", atomic_load(&n->counts.offered.failed)},
        {"writeOk", atomic_load(&n->counts.offered.succeeded)},
    };
    const struct tsm_statistic runs[] = {
        {"queryFail", atomic_load(&n->counts.continuous_failures)},
        {"queryOk", atomic_load(&n->counts.continuous_runs)},
    };
    const struct tsm_statistics write = {"write", TSM_STATISTICS(writes), NULL, 0};
    const struct tsm_statistics cq = {"cq", TSM_STATISTICS(runs), NULL, 0};
    int rc = tsm_stats_give(&write, module, sink, err);
    return rc == TSM_OK ? tsm_stats_give(&cq, module, sink, err) : rc;
}

int tsm_node_stats(void *node, struct tsm_str module, bool diagnostics, struct tsm_sink *sink,
                   struct tsm_err *err)
{
    struct figure f[FIGURES];
    if (diagnostics)
        return tsm_process_diagnostics(module, sink, err);
    int rc = tsm_process_stats(module, sink, err);
    struct tsm_ingress *ingress = ((struct tsm_data_node *)node)->ingress;
    if (rc == TSM_OK && ingress && (!module.n || tsm_str_eq(module, TSM_STR("ingress"))))
        rc = tsm_ingress_give(ingress, sink, err);
    if (rc == TSM_OK && (!module.n || tsm_str_eq(module, TSM_STR("subscriber"))))
        rc = tsm_subscribers_stats(((struct tsm_data_node *)node)->subscribers, sink, err);
    size_t n = collect(node, f), to;
    for (size_t from = 0; from < n && rc == TSM_OK; from = to) {
        for (to = from + 1; to < n && strcmp(f[to].group, f[from].group) == 0;)
            to++;
        rc = stats_of_group(&f[from], to - from, module, sink, err);
    }
    return rc == TSM_OK ? stats_of_influxd(node, module, sink, err) : rc;
}
