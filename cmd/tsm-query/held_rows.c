/* tsm-query/held_rows.c: the target of a load, which switches from frames to the engine. */
#include "tsm-query/held_rows.h"

#include "base/banned.h"

/* The rows of one file never clash, so the check needs no callback. */
static int number_and_write(struct tsm_held_rows *h, const struct tsm_csv_origin *origin,
                            struct tsm_points points, tsm_reject_fn *reject, void *ctx,
                            struct tsm_err *err)
{
    const struct tsm_load_target to = tsm_load_into_scratch(h->scratch);
    points.arena = (struct tsm_arena){0}; /* for the keys with numbers */
    int rc = origin->file ? tsm_csv_run_check(h->run, origin, &points, 0, NULL, NULL, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = to.write(to.ctx, &points, reject, ctx, err);
    tsm_arena_release(&points.arena);
    return rc;
}

/* The text of a held row is gone, so it cannot be reported as a rejected line. */
static void fail(void *failure, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)line, (void)text;
    tsm_err_set(failure, TSM_EQUERY, "a row cannot be read: %s", cause);
}

static int move_to_engine(struct tsm_held_rows *h, struct tsm_err *err)
{
    struct tsm_frame_view view = {0};
    struct tsm_points points = {0};
    struct tsm_err failure = {0};
    int rc = tsm_frames_finish(h->frames, err);
    for (size_t i = 0; i < h->frames->n && rc == TSM_OK && !failure.code; i++) {
        if ((rc = tsm_frames_read(h->frames, i, &view, err)) != TSM_OK)
            break;
        tsm_frame_points(h->frames, &view, &points);
        rc = number_and_write(h, &h->origin, points, fail, &failure, err);
        tsm_frames_drop(h->frames, i);
    }
    tsm_points_release(&points);
    tsm_frame_view_release(&view);
    tsm_frames_free(h->frames);
    h->frames = NULL;
    return rc == TSM_OK && failure.code ? tsm_err_set(err, failure.code, "%s", failure.msg) : rc;
}

static int write_points(void *held, const struct tsm_points *batch, tsm_reject_fn *reject,
                        void *ctx, struct tsm_err *err)
{
    struct tsm_held_rows *h = held;
    const struct tsm_csv_origin *origin = &h->needs->origin;
    struct tsm_points rest = *batch;
    size_t taken = 0;
    int rc = TSM_OK;
    if (!batch->n)
        return TSM_OK;
    /* Rows of another table, or with one value each, may complete earlier ones. */
    if (h->frames && origin->file && !origin->narrow &&
        (!h->origin.file || origin->table == h->origin.table)) {
        h->origin = *origin;
        rc = tsm_frames_add(h->frames, batch, &taken, err);
    }
    if (rc != TSM_OK || taken == batch->n)
        return rc;
    rest.points += taken;
    rest.n -= taken;
    rc = h->frames ? move_to_engine(h, err) : TSM_OK;
    return rc == TSM_OK ? number_and_write(h, origin, rest, reject, ctx, err) : rc;
}

static int use_policy(void *held, struct tsm_str db, struct tsm_str rp, struct tsm_err *err)
{
    const struct tsm_load_target to = tsm_load_into_scratch(
        ((struct tsm_held_rows *)held)->scratch);
    return to.use(to.ctx, db, rp, err);
}

struct tsm_load_target tsm_held_rows_open(struct tsm_held_rows *h, struct tsm_temp_engine *scratch,
                                          const struct tsm_csv_needs *needs, size_t memory)
{
    *h = (struct tsm_held_rows){
        .scratch = scratch,
        .needs = needs,
        .frames = tsm_frames_new(memory / 2),
        .run = tsm_csv_run_new(TSM_CSV_NUMBER_WITHIN, NULL, true, memory / 16)};
    return (struct tsm_load_target){.ctx = h, .write = write_points, .use = use_policy};
}

static bool gives_way(void *held, int code)
{
    (void)code;
    return tsm_held_rows_refused(held);
}

int tsm_held_rows_finish(struct tsm_held_rows *h, struct tsm_query_options *query,
                         struct tsm_err *err)
{
    struct tsm_points outline = {0};
    int rc = h->frames ? tsm_frames_finish(h->frames, err) : TSM_OK;
    if (rc == TSM_OK && h->frames && h->frames->n) {
        tsm_frames_outline(h->frames, &outline);
        rc = number_and_write(h, &(struct tsm_csv_origin){0}, outline, fail, &(struct tsm_err){0},
                              err);
        tsm_points_release(&outline);
        tsm_frames_serve(h->frames);
        query->source = &h->frames->source;
        query->gives_way = gives_way;
        query->gives_way_ctx = h;
    } else {
        tsm_held_rows_close(h);
    }
    return rc == TSM_OK ? tsm_temp_engine_finish(h->scratch, query, err) : rc;
}

bool tsm_held_rows_refused(const struct tsm_held_rows *h)
{
    return h->frames && h->frames->refused;
}

int tsm_held_rows_store(struct tsm_held_rows *h, struct tsm_query_options *query,
                        struct tsm_err *err)
{
    query->source = NULL;
    query->memory *= 2; /* as it was before tsm_temp_engine_finish() */
    tsm_temp_engine_close(h->scratch);
    int rc = tsm_temp_engine_open(h->scratch, query, err);
    if (rc == TSM_OK)
        rc = move_to_engine(h, err);
    tsm_held_rows_close(h);
    return rc == TSM_OK ? tsm_temp_engine_finish(h->scratch, query, err) : rc;
}

void tsm_held_rows_close(struct tsm_held_rows *h)
{
    tsm_frames_free(h->frames);
    tsm_csv_run_free(h->run);
    h->frames = NULL;
    h->run = NULL;
}
