/* query/last_runs.c: the list of last runs, in memory and as bytes. */
#include "query/last_runs.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/protobuf.h"
#include "store/disk/data_dir.h"

#include "base/banned.h"

static void free_names(struct tsm_last_run *run)
{
    tsm_free((char *)run->database.p);
    tsm_free((char *)run->name.p);
}

void tsm_last_runs_release(struct tsm_last_runs *r)
{
    for (size_t i = 0; i < r->n; i++)
        free_names(&r->runs[i]);
    tsm_free(r->runs);
    *r = (struct tsm_last_runs){0};
}

struct tsm_last_run *tsm_last_runs_find(const struct tsm_last_runs *r, struct tsm_str database,
                                        struct tsm_str name)
{
    for (size_t i = 0; i < r->n; i++)
        if (tsm_str_eq(r->runs[i].name, name) && tsm_str_eq(r->runs[i].database, database))
            return &r->runs[i];
    return NULL;
}

static struct tsm_str copy_of(struct tsm_str s)
{
    char *p = tsm_alloc(s.n + 1);
    if (s.n)
        memcpy(p, s.p, s.n);
    return tsm_str(p, s.n);
}

struct tsm_last_run *tsm_last_runs_put(struct tsm_last_runs *r, const struct tsm_last_run *run)
{
    struct tsm_last_run copy = *run, *to = tsm_last_runs_find(r, run->database, run->name);
    copy.database = to ? to->database : copy_of(run->database);
    copy.name = to ? to->name : copy_of(run->name);
    if (!to) {
        TSM_GROW(r->runs, r->n + 1, r->cap);
        to = &r->runs[r->n++];
    }
    *to = copy;
    return to;
}

uint64_t tsm_last_runs_digest(const struct tsm_continuous *cq)
{
    return tsm_hash(cq->query);
}

static bool exists(const struct tsm_last_run *run, const struct tsm_meta *m)
{
    const struct tsm_database *db = tsm_meta_database(m, run->database);
    for (size_t i = 0; db && i < db->ncontinuous; i++)
        if (tsm_str_eq(db->continuous[i].name, run->name))
            return !run->digest || run->digest == tsm_last_runs_digest(&db->continuous[i]);
    return false;
}

void tsm_last_runs_prune(struct tsm_last_runs *r, const struct tsm_meta *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->n; i++)
        if (exists(&r->runs[i], m))
            r->runs[kept++] = r->runs[i];
        else
            free_names(&r->runs[i]);
    r->n = kept;
}

/* ---- bytes ----------------------------------------------------------------------------------- */

enum { RUN = 1, FILE_MAX = 16 << 20 };
enum { DATABASE = 1, NAME, LAST, DIGEST, BORN, FRESH, ANCHOR, JUMPED, SWEEP_AT, FIELDS };

void tsm_last_runs_encode(const struct tsm_last_runs *r, bool only_changed, struct tsm_buf *out)
{
    struct tsm_buf bytes = {0};
    for (size_t i = 0; i < r->n; i++) {
        const struct tsm_last_run *run = &r->runs[i];
        const uint64_t numbers[FIELDS] = {[LAST] = (uint64_t)run->progress.last,
                                          [DIGEST] = run->digest,
                                          [BORN] = run->born,
                                          [FRESH] = run->progress.fresh,
                                          [ANCHOR] = (uint64_t)run->progress.anchor,
                                          [JUMPED] = (uint64_t)run->progress.jumped,
                                          [SWEEP_AT] = (uint64_t)run->sweep_at};
        if (only_changed && !run->changed)
            continue;
        tsm_buf_reset(&bytes);
        tsm_pb_put_bytes(&bytes, DATABASE, run->database);
        tsm_pb_put_bytes(&bytes, NAME, run->name);
        for (uint32_t k = LAST; k < FIELDS; k++)
            if (numbers[k])
                tsm_pb_put_varint(&bytes, k, numbers[k]);
        tsm_pb_put_bytes(out, RUN, tsm_buf_view(&bytes));
    }
    tsm_buf_release(&bytes);
}

static struct tsm_pb_reader reader_of(struct tsm_str bytes)
{
    const uint8_t *p = (const uint8_t *)(bytes.n ? bytes.p : "");
    return (struct tsm_pb_reader){p, p + bytes.n};
}

static bool take_run(struct tsm_last_runs *r, struct tsm_str bytes)
{
    struct tsm_pb_reader reader = reader_of(bytes);
    struct tsm_pb_field f;
    struct tsm_last_run run = {.database = {"", 0}, .name = {"", 0}};
    uint64_t numbers[FIELDS] = {0};
    int more;
    while ((more = tsm_pb_next(&reader, &f)) > 0) {
        if (f.number == DATABASE && f.wire == TSM_PB_BYTES)
            run.database = f.bytes;
        else if (f.number == NAME && f.wire == TSM_PB_BYTES)
            run.name = f.bytes;
        else if (f.number < FIELDS && f.wire == TSM_PB_VARINT)
            numbers[f.number] = f.value;
    }
    if (more < 0 || !run.database.n)
        return false;
    run.digest = numbers[DIGEST];
    run.born = numbers[BORN];
    run.sweep_at = (int64_t)numbers[SWEEP_AT];
    run.progress = (struct tsm_run_progress){.last = (int64_t)numbers[LAST],
                                             .fresh = numbers[FRESH] != 0,
                                             .anchor = (int64_t)numbers[ANCHOR],
                                             .jumped = (int64_t)numbers[JUMPED]};
    tsm_last_runs_put(r, &run);
    return true;
}

int tsm_last_runs_decode(struct tsm_last_runs *r, struct tsm_str bytes, struct tsm_err *err)
{
    struct tsm_pb_reader reader = reader_of(bytes);
    struct tsm_pb_field f;
    bool good = true;
    int more = 0;
    tsm_last_runs_release(r);
    while (good && (more = tsm_pb_next(&reader, &f)) > 0)
        good = f.number == RUN && f.wire == TSM_PB_BYTES && take_run(r, f.bytes);
    if (good && more == 0)
        return TSM_OK;
    tsm_last_runs_release(r);
    return tsm_err_set(err, TSM_ECORRUPT, "the last runs of continuous queries are damaged");
}

/* ---- in a file ------------------------------------------------------------------------------- */

static char *file_path(const char *dir)
{
    return tsm_path_join(dir, "continuous_runs");
}

int tsm_last_runs_load(const struct tsm_fs *fs, const char *dir, struct tsm_last_runs *r,
                       struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    char *path = file_path(dir);
    int rc = tsm_fs_read_file(fs, path, FILE_MAX, &bytes, err);
    if (rc == TSM_OK)
        rc = tsm_last_runs_decode(r, tsm_buf_view(&bytes), NULL);
    tsm_free(path);
    tsm_buf_release(&bytes);
    return rc == TSM_ENOTFOUND || rc == TSM_ELIMIT || rc == TSM_ECORRUPT ? TSM_OK : rc;
}

int tsm_last_runs_save(const struct tsm_fs *fs, const char *dir, const struct tsm_last_runs *r,
                       struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    char *path = file_path(dir);
    tsm_last_runs_encode(r, false, &bytes);
    int rc = tsm_fs_write_file(fs, path, tsm_buf_view(&bytes), err);
    tsm_free(path);
    tsm_buf_release(&bytes);
    return rc;
}
