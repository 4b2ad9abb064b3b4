/* tsm-query/scratch.c: the private engine as the target of a load and as a query's backend. */
#include "tsm-query/scratch.h"

#include <malloc.h>

#include "base/alloc.h"
#include "base/banned.h"

enum { PROGRAM_MEMORY = 16 << 20 };

/* ---- queries --------------------------------------------------------------------------------- */

static int get_meta(void *engine, const struct tsm_meta **m, struct tsm_err *err)
{
    return tsm_engine_meta(engine, m, err);
}

static int open_shard(void *engine, struct tsm_str db, struct tsm_str rp, uint64_t id,
                      const struct tsm_damage *damage, struct tsm_shard **s, struct tsm_err *err)
{
    return tsm_engine_read_series(engine, db, rp, id, damage, s, err);
}

static void close_shard(void *engine, struct tsm_shard *s)
{
    tsm_engine_release_shard(engine, s);
}

static int refuse_change(void *engine, const struct tsm_change *c, struct tsm_err *err)
{
    (void)engine, (void)c;
    return tsm_err_set(err, TSM_EQUERY, TSM_SCRATCH_READ_ONLY);
}

static int refuse_write(void *engine, struct tsm_str db, struct tsm_str rp,
                        const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                        struct tsm_err *err)
{
    (void)db, (void)rp, (void)points, (void)reject, (void)reject_ctx;
    return refuse_change(engine, NULL, err);
}

/* ---- loading --------------------------------------------------------------------------------- */

/* An engine with readers retries a failed flush while its memory grows. Here that ends the load. */
static int check_spill(int rc, struct tsm_err *err)
{
    if (rc == TSM_OK)
        return rc;
    return tsm_err_wrap(err, TSM_EIO, "the points fit neither into --memory nor into TMPDIR");
}

static int use_policy(void *scratch, struct tsm_str db, struct tsm_str rp, struct tsm_err *err)
{
    return tsm_engine_use(((struct tsm_temp_engine *)scratch)->engine, db, rp, err);
}

/* The default database is created late, so that an export has only its own databases. */
static int ensure_policy(struct tsm_temp_engine *s, struct tsm_err *err)
{
    return tsm_engine_rp(s->engine).n ? TSM_OK : use_policy(s, s->database, s->rp, err);
}

static void note_times(struct tsm_temp_engine *s, const struct tsm_points *batch)
{
    struct tsm_str name = {0};
    for (size_t i = 0, at = 0; i < batch->n; i++) {
        const struct tsm_point *p = &batch->points[i];
        if (!i || !tsm_str_starts(p->raw_key, name) ||
            (p->raw_key.n > name.n && p->raw_key.p[name.n] != ',')) {
            name = tsm_series_measurement(p->raw_key);
            at = tsm_map_get(&s->measurements, name, tsm_hash(name));
        }
        if (at == TSM_MAP_NONE) {
            at = s->measurements.used;
            name = tsm_arena_str(&s->names, name);
            tsm_map_put(&s->measurements, name, tsm_hash(name), (uint32_t)at);
            TSM_GROW(s->last, at + 1, s->caplast);
            s->last[at] = (struct tsm_last_time){tsm_line_measurement(name, &s->names), p->time};
        }
        if (p->time > s->last[at].time)
            s->last[at].time = p->time;
    }
}

static int write_points(void *scratch, const struct tsm_points *batch, tsm_reject_fn *reject,
                        void *reject_ctx, struct tsm_err *err)
{
    struct tsm_temp_engine *s = scratch;
    int rc = check_spill(tsm_engine_trouble(s->engine, err), err);
    if (rc == TSM_OK && batch->n)
        rc = ensure_policy(s, err);
    if (rc == TSM_OK) /* An empty batch checks only that the names of fields fit into memory. */
        rc = tsm_engine_admit(s->engine, s->database, s->rp, &(struct tsm_points){0}, err);
    if (rc == TSM_EBUSY)
        return check_spill(rc, err);
    note_times(s, batch);
    return rc == TSM_OK ? tsm_engine_write(s->engine, batch, reject, reject_ctx, err) : rc;
}

struct tsm_load_target tsm_load_into_scratch(struct tsm_temp_engine *s)
{
    return (struct tsm_load_target){.ctx = s, .write = write_points, .use = use_policy};
}

/* ---- opening and closing --------------------------------------------------------------------- */

static int open_engine(struct tsm_temp_engine *s, struct tsm_query_options *query,
                       struct tsm_err *err)
{
    const struct tsm_engine_options options = {
        .dir = s->temp.dir,
        /* One memtable takes up to four fifths of this, which leaves the query its half. */
        .memory = (query->memory - PROGRAM_MEMORY) / 8 * 5,
        .cache = query->memory / 8,
        .jobs = query->jobs,
    };
    int rc = tsm_engine_open(&s->temp.fs, &options, &s->engine, err);
    s->backend = (struct tsm_backend){.ctx = s->engine,
                                      .meta = get_meta,
                                      .open_shard = open_shard,
                                      .close_shard = close_shard,
                                      .change = refuse_change,
                                      .write = refuse_write};
    query->backend = &s->backend;
    return rc;
}

int tsm_temp_engine_open(struct tsm_temp_engine *s, struct tsm_query_options *query,
                         struct tsm_err *err)
{
    *s = (struct tsm_temp_engine){.database = query->database, .rp = query->rp};
    /* Each of a load's threads keeps freed memory, which must stay a small part of the limit. */
    if (query->memory < (size_t)8 * PROGRAM_MEMORY) {
        mallopt(M_MMAP_THRESHOLD, 128 << 10);
        mallopt(M_TRIM_THRESHOLD, 128 << 10);
    }
    int rc = tsm_temp_dir_create(&tsm_fs_posix, "tsm-query", &s->temp, err);
    return rc == TSM_OK ? open_engine(s, query, err) : rc;
}

int tsm_temp_engine_finish(struct tsm_temp_engine *s, struct tsm_query_options *query,
                           struct tsm_err *err)
{
    if (!tsm_engine_fills_up(s->engine)) {
        query->memory /= 2;
        return ensure_policy(s, err);
    }
    int rc = check_spill(tsm_engine_sync(s->engine, err), err);
    if (rc != TSM_OK)
        return rc;
    /* Closing frees the writer's memory and ends its thread, which would get the shell's SIGINT. */
    tsm_engine_close(s->engine);
    (void)malloc_trim(0);
    return open_engine(s, query, err);
}

void tsm_temp_engine_close(struct tsm_temp_engine *s)
{
    tsm_engine_close(s->engine);
    tsm_temp_dir_remove(&s->temp);
    tsm_map_release(&s->measurements);
    tsm_arena_release(&s->names);
    tsm_free(s->last);
}
