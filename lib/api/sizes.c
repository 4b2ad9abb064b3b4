/* api/sizes.c: counts the sizes of shards and databases, and keeps the results. */
#include "api/sizes.h"

#include <time.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/num.h"
#include "base/time.h"
#include "query/context/process_stats.h"
#include "query/context/row_sink.h"
#include "query/query.h"
#include "query/show/show.h"
#include "sys/machine.h"
#include "base/banned.h"

enum {
    MEMORY = 256 << 20, /* of a query */
    CPU_SHARE = 100,    /* counting may take a hundredth of a CPU, */
    TIME_SHARE = 10,    /* and with its waits for the disk a tenth of the time */
    TAGS = 3,
};
#define MAX_WAIT TSM_SEC

struct row {
    struct tsm_tag tags[TAGS];
    size_t ntags;
    struct tsm_statistic values[2];
};

struct table {
    struct tsm_arena texts;
    struct row *rows;
    size_t n, cap;
    struct tsm_err failure; /* the first */
};

struct count {
    struct table last;
    int64_t due, wanted_since; /* monotonic; wanted_since is 0 between counts */
};

struct tsm_sizes {
    const struct tsm_backend *backend;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    struct tsm_query_control control;
    struct tsm_job thread;
    pthread_mutex_t mutex;
    pthread_cond_t counted;
    struct count counts[TSM_SIZES_KINDS];
};

static void add_row(struct table *t, struct row row)
{
    for (size_t i = 0; i < row.ntags; i++)
        row.tags[i] = (struct tsm_tag){tsm_arena_str(&t->texts, row.tags[i].key),
                                       tsm_arena_str(&t->texts, row.tags[i].value)};
    TSM_GROW(t->rows, t->n + 1, t->cap);
    t->rows[t->n++] = row;
}

static void release_table(struct table *t)
{
    tsm_arena_release(&t->texts);
    tsm_free(t->rows);
}

/* ---- counting -------------------------------------------------------------------------------- */

static void note_failure(struct table *t, struct tsm_str database, const struct tsm_err *cause)
{
    if (t->failure.code == TSM_OK)
        tsm_err_set(&t->failure, TSM_EQUERY, "the statistics are incomplete: database %.*s: %s",
                    (int)database.n, database.p, cause->msg);
}

static void count_shard(struct tsm_sizes *s, struct tsm_str database, struct tsm_str rp,
                        uint64_t id, struct table *t)
{
    const struct tsm_backend *b = s->backend;
    struct tsm_err err = {0};
    struct tsm_shard *shard;
    char number[TSM_NUM_MAX];
    int rc = b->open_shard(b->ctx, database, rp, id, NULL, &shard, &err);
    if (rc != TSM_OK) {
        if (rc != TSM_ENOTFOUND)
            note_failure(t, database, &err);
        return;
    }
    const struct row row = {
        .tags = {{TSM_STR("database"), database},
                 {TSM_STR("id"), tsm_str(number, tsm_format_uint(number, id))},
                 {TSM_STR("retentionPolicy"), rp}},
        .ntags = TAGS,
        .values = {{"diskBytes", tsm_show_disk_bytes(shard)}, {"numFiles", shard->nfiles}},
    };
    add_row(t, row);
    b->close_shard(b->ctx, shard);
}

/* Not by SHOW STATS, which holds all shards open, reads blocks, and ends at a damaged file. */
static void count_shards(struct tsm_sizes *s, const struct tsm_database *db, struct table *t)
{
    for (size_t i = 0; i < db->nrps; i++)
        for (size_t k = 0; k < db->rps[i].ngroups && !tsm_control_ended(&s->control); k++) {
            const struct tsm_shard_group *g = &db->rps[i].groups[k];
            for (size_t j = 0; j < g->nshards && !g->deleted_at; j++)
                count_shard(s, db->name, db->rps[i].name, g->shards[j], t);
        }
}

static void take_number(void *number, const struct tsm_series_head *head,
                        const struct tsm_cells *columns, size_t i)
{
    (void)head;
    *(uint64_t *)number = (uint64_t)columns[0].v.i[i];
}

static int query_count(struct tsm_sizes *s, struct tsm_str database, const char *query,
                       struct tsm_statistic *answer, struct tsm_err *err)
{
    struct tsm_row_sink reader = tsm_row_sink(take_number, &answer->value);
    uint64_t memory = MEMORY;
    tsm_memory_fit(&memory, 6, 16);
    const struct tsm_query_options opt = {.fs = &tsm_fs_posix,
                                          .backend = s->backend,
                                          .database = database,
                                          .now = tsm_now(),
                                          .jobs = 1,
                                          .reads_unfinished = true,
                                          .memory = memory,
                                          .damage.incomplete = tsm_damage_refuse,
                                          .control = &s->control};
    return tsm_query_run(&opt, tsm_str_of(query), &reader.sink, NULL, err);
}

static void count_database(struct tsm_sizes *s, struct tsm_str name, struct table *t)
{
    struct tsm_err err = {0};
    struct row row = {{{TSM_STR("database"), name}}, 1, {{"numMeasurements", 0}, {"numSeries", 0}}};
    if (query_count(s, name, "SHOW MEASUREMENT CARDINALITY", &row.values[0], &err) == TSM_OK &&
        query_count(s, name, "SHOW SERIES CARDINALITY", &row.values[1], &err) == TSM_OK)
        add_row(t, row);
    else
        note_failure(t, name, &err);
}

static void fill(struct tsm_sizes *s, enum tsm_sizes_of kind, struct table *t)
{
    const struct tsm_meta *meta;
    if (s->backend->meta(s->backend->ctx, &meta, &t->failure) != TSM_OK)
        return;
    for (size_t i = 0; i < meta->ndatabases && !tsm_control_ended(&s->control); i++)
        if (kind == TSM_SIZES_OF_SHARDS)
            count_shards(s, &meta->databases[i], t);
        else
            count_database(s, meta->databases[i].name, t);
    tsm_meta_unref(meta);
}

static int64_t thread_cpu(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * TSM_SEC + t.tv_nsec;
}

static void renew(struct tsm_sizes *s, enum tsm_sizes_of kind)
{
    struct count *c = &s->counts[kind];
    struct table t = {0};
    int64_t began = tsm_monotonic(), cpu = thread_cpu();
    fill(s, kind, &t);
    int64_t by_cpu = CPU_SHARE * (thread_cpu() - cpu);
    int64_t by_time = TIME_SHARE * (tsm_monotonic() - began);
    if (t.failure.code != TSM_OK && strcmp(t.failure.msg, c->last.failure.msg) != 0 && s->log &&
        !tsm_control_ended(&s->control))
        s->log(s->log_ctx, t.failure.msg);
    pthread_mutex_lock(&s->mutex);
    release_table(&c->last);
    *c = (struct count){.last = t, .due = began + (by_cpu > by_time ? by_cpu : by_time)};
    pthread_cond_broadcast(&s->counted);
    pthread_mutex_unlock(&s->mutex);
}

static void *run(void *sizes)
{
    struct tsm_sizes *s = sizes;
    while (tsm_job_wait(&s->thread, INT64_MAX))
        for (enum tsm_sizes_of kind = 0; kind < TSM_SIZES_KINDS; kind++) {
            pthread_mutex_lock(&s->mutex);
            bool wanted = s->counts[kind].wanted_since;
            pthread_mutex_unlock(&s->mutex);
            if (wanted)
                renew(s, kind);
        }
    return NULL;
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* The caller holds the mutex. */
static int await_count(struct tsm_sizes *s, struct count *c, struct tsm_err *err)
{
    int rc = s->thread.runs ? TSM_OK : tsm_job_start(&s->thread, run, s, err);
    int64_t now = tsm_monotonic();
    if (rc == TSM_OK && !c->wanted_since && now >= c->due) {
        c->wanted_since = now;
        tsm_job_wake(&s->thread);
    }
    for (; c->wanted_since && now < c->wanted_since + MAX_WAIT; now = tsm_monotonic())
        tsm_cond_wait_for(&s->counted, &s->mutex, c->wanted_since + MAX_WAIT - now);
    return rc;
}

int tsm_sizes_emit(struct tsm_sizes *s, enum tsm_sizes_of kind, struct tsm_sink *sink,
                   struct tsm_err *err)
{
    struct count *c = &s->counts[kind];
    struct table copy = {0}; /* the sink may wait for a slow client */
    pthread_mutex_lock(&s->mutex);
    int rc = await_count(s, c, err);
    for (size_t i = 0; i < c->last.n; i++)
        add_row(&copy, c->last.rows[i]);
    pthread_mutex_unlock(&s->mutex);
    for (size_t i = 0; i < copy.n && rc == TSM_OK; i++) {
        const struct row *row = &copy.rows[i];
        const struct tsm_statistics series = {kind == TSM_SIZES_OF_SHARDS ? "shard" : "database",
                                              TSM_STATISTICS(row->values), row->tags, row->ntags};
        rc = tsm_stats_give(&series, TSM_STR(""), sink, err);
    }
    release_table(&copy);
    return rc;
}

struct tsm_sizes *tsm_sizes_new(const struct tsm_backend *backend,
                                void (*log)(void *ctx, const char *message), void *log_ctx)
{
    struct tsm_sizes *s = tsm_calloc(1, sizeof *s);
    s->backend = backend;
    s->log = log;
    s->log_ctx = log_ctx;
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->counted, NULL);
    return s;
}

void tsm_sizes_free(struct tsm_sizes *s)
{
    if (!s)
        return;
    (void)tsm_control_end(&s->control, TSM_END_SHUTDOWN);
    tsm_job_stop(&s->thread);
    for (size_t i = 0; i < TSM_SIZES_KINDS; i++)
        release_table(&s->counts[i].last);
    pthread_cond_destroy(&s->counted);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}
