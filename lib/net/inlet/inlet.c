/* net/inlet/inlet.c: parses the lines, and hands the points to the service. */
#include "net/inlet/inlet.h"

#include <stdatomic.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "query/change/change.h"
#include "base/banned.h"

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    const struct tsm_inlet *in = ctx;
    (void)line, (void)text;
    in->lost(in->ctx, 1, cause);
}

/* A write that is on its way. */
struct sent {
    const struct tsm_inlet *in;
    uint64_t points;
    atomic_uint pending;
};

static void written(void *ctx, const struct tsm_write_result *r)
{
    struct sent *s = ctx;
    if (r->code != TSM_OK)
        s->in->lost(s->in->ctx, s->points, r->message);
    else if (r->rejected)
        s->in->lost(s->in->ctx, r->rejected, r->first_cause);
    atomic_store(&s->pending, 0);
}

static void check_keys(const struct tsm_inlet *in, struct tsm_points *points)
{
    struct tsm_buf key = {0};
    struct tsm_err err;
    size_t n = 0;
    for (size_t i = 0; i < points->n; i++) {
        tsm_buf_reset(&key);
        if (tsm_line_key(points->points[i].raw_key, &key, &err) == TSM_OK)
            points->points[n++] = points->points[i];
        else
            in->lost(in->ctx, 1, err.msg);
    }
    points->n = n;
    tsm_buf_release(&key);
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

void tsm_inlet_write(const struct tsm_inlet *in, struct tsm_buf *text)
{
    struct tsm_points points = {0};
    struct tsm_line_options opt = {.unit = 1, .now = TSM_TIME_OPEN};
    const struct tsm_meta *meta = NULL;
    struct tsm_err err;
    tsm_line_parse(tsm_buf_view(text), &opt, &points, on_reject, (void *)in);
    check_keys(in, &points);
    struct sent s = {.in = in, .points = points.n, .pending = 1};
    int rc = points.n ? make_database(in, &meta, &err) : TSM_OK;
    if (rc != TSM_OK)
        in->lost(in->ctx, points.n, err.msg);
    if (rc != TSM_OK || points.n == 0) {
        tsm_points_release(&points);
        tsm_buf_reset(text);
        return;
    }
    const struct tsm_write_to to = {.database = tsm_str_of(in->database)};
    in->service->write(in->service->ctx, &to, &points, text, written, &s);
    while (atomic_load(&s.pending))
        tsm_sleep(TSM_MSEC, NULL);
    tsm_meta_unref(meta);
}
