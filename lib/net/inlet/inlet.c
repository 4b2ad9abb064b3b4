/* net/inlet/inlet.c: parses the lines, and hands the points to the service. */
#include "net/inlet/inlet.h"

#include <stdatomic.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "query/change/change.h"
#include "base/banned.h"

enum { FIRST_PAUSE_MS = 50, LONGEST_PAUSE_MS = 1000 };

/* A write, which may take several tries. */
struct sent {
    const struct tsm_inlet *in;
    bool again;                /* lines that are wrong have been told */
    uint64_t points, rejected; /* that the service gets; that it has not stored of them */
    struct tsm_err err;
    atomic_uint pending;
};

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    const struct sent *s = ctx;
    (void)line, (void)text;
    if (!s->again)
        s->in->lost(s->in->ctx, 1, true, cause);
}

static void written(void *ctx, const struct tsm_write_result *r)
{
    struct sent *s = ctx;
    tsm_err_set(&s->err, r->code, "%s", r->code == TSM_OK ? "" : r->message);
    s->rejected = r->code == TSM_OK ? r->rejected : 0;
    if (s->rejected)
        s->in->lost(s->in->ctx, r->rejected, true, r->first_cause);
    atomic_store(&s->pending, 0);
}

static void check_keys(struct sent *s, struct tsm_points *points)
{
    struct tsm_buf key = {0}, message = {0};
    struct tsm_err err;
    size_t n = 0;
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        tsm_buf_reset(&key);
        if (tsm_line_key(p->raw_key, &key, &err) == TSM_OK) {
            points->points[n++] = *p;
            continue;
        }
        tsm_buf_reset(&message);
        tsm_line_error(&message, p->text, err.msg);
        on_reject(s, p->line, p->text, tsm_buf_cstr(&message));
    }
    points->n = n;
    tsm_buf_release(&key);
    tsm_buf_release(&message);
}

static void parse(struct sent *s, const char *text, const struct tsm_inlet_piece *pieces, size_t n,
                  struct tsm_points *points)
{
    int64_t unit = s->in->unit;
    for (size_t i = 0; i < n; text += pieces[i++].length) {
        struct tsm_line_options opt = {.unit = unit,
                                       .now = tsm_time_truncate(pieces[i].time, unit)};
        tsm_line_parse(tsm_str(text, pieces[i].length), &opt, points, on_reject, s);
    }
    check_keys(s, points);
    for (size_t i = 0; i < points->n; i++) /* they count in the whole write */
        points->points[i].line = (uint32_t)i + 1;
    s->points = points->n;
}

/* Gives the present meta.db, which the caller releases. */
static int make_database(const struct tsm_inlet *in, const struct tsm_meta **m, struct tsm_err *err)
{
    const struct tsm_backend *b = in->service->backend;
    struct tsm_change change = {.text = tsm_str_of(in->create), .now = tsm_now()};
    int rc = b->meta(b->ctx, m, err);
    if (rc != TSM_OK || tsm_meta_database(*m, tsm_str_of(in->database)))
        return rc;
    tsm_meta_unref(*m);
    *m = NULL;
    rc = b->change(b->ctx, &change, err);
    return rc == TSM_OK ? b->meta(b->ctx, m, err) : rc;
}

static int find_policy(const struct tsm_inlet *in, const struct tsm_meta *m, struct tsm_err *err)
{
    const struct tsm_database *db = tsm_meta_database(m, tsm_str_of(in->database));
    if (db && !tsm_meta_rp(db, tsm_str_of(in->rp)))
        return tsm_err_set(err, TSM_ENOTFOUND, "retention policy not found: %s", in->rp);
    return TSM_OK;
}

/* The service takes the points and their text, so each try has its own. */
static int try_write(struct sent *s, struct tsm_str text, const struct tsm_inlet_piece *pieces,
                     size_t n)
{
    const struct tsm_inlet *in = s->in;
    const struct tsm_write_to to = {
        .database = tsm_str_of(in->database), .rp = tsm_str_of(in->rp), .id = in->id};
    const struct tsm_meta *meta = NULL;
    struct tsm_points points = {0};
    struct tsm_buf own = {0};
    tsm_buf_str(&own, text);
    parse(s, tsm_buf_cstr(&own), pieces, n, &points);
    int rc = points.n ? make_database(in, &meta, &s->err) : TSM_OK;
    if (rc == TSM_OK && points.n)
        rc = find_policy(in, meta, &s->err);
    if (rc == TSM_OK && points.n) {
        atomic_store(&s->pending, 1);
        in->service->write(in->service->ctx, &to, &points, &own, written, s);
        while (atomic_load(&s->pending))
            tsm_sleep(TSM_MSEC, NULL);
        rc = s->err.code;
    }
    if (meta)
        tsm_meta_unref(meta);
    tsm_points_release(&points);
    tsm_buf_release(&own);
    return rc;
}

uint64_t tsm_inlet_write(struct tsm_inlet *in, struct tsm_str text,
                         const struct tsm_inlet_piece *pieces, size_t n)
{
    struct sent s = {.in = in};
    struct tsm_backoff backoff = {.pause = FIRST_PAUSE_MS * TSM_MSEC,
                                  .longest = LONGEST_PAUSE_MS * TSM_MSEC,
                                  .until = tsm_monotonic() + in->patience,
                                  .stop = in->stop};
    if (in->id.sender)
        in->id.first = ++in->id.number;
    int rc = try_write(&s, text, pieces, n);
    for (s.again = true; tsm_is_passing(rc) && in->patience && tsm_backoff_wait(&backoff, 0);)
        rc = try_write(&s, text, pieces, n);
    if (rc != TSM_OK)
        in->lost(in->ctx, s.points, false, s.err.msg);
    return rc == TSM_OK ? s.points - s.rejected : 0;
}
