/* api/edit.c: POST /edit: checks a step of tsm-edit, and hands it to the service. */
#include "api/edit.h"

#include "base/num.h"
#include "base/time.h"
#include "meta/portion.h"
#include "api/bucket.h"
#include "api/routed.h"
#include "api/routes.h"
#include "api/write.h"
#include "query/context/access.h"
#include "base/banned.h"

#define MARGIN (600 * TSM_SEC) /* for which removed points can still be written back */

void tsm_edit_request_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct tsm_err *err = ctx;
    (void)line, (void)text;
    if (err->code == TSM_OK)
        tsm_err_set(err, TSM_EQUERY, "%s", cause);
}

static int read_measurements(struct tsm_edit_request *e, struct tsm_err *err)
{
    struct tsm_str name;
    for (struct tsm_unpacker u = tsm_portion_bytes(e->body); u.p != u.end;) {
        if (e->nmeasurements == TSM_WATCH_MEASUREMENTS || !tsm_unpack_text(&u, &name) || !name.n ||
            name.n > TSM_KEY_MAX)
            return tsm_err_set(err, TSM_EQUERY, "the list of measurements is malformed");
        e->measurements[e->nmeasurements++] = name;
    }
    return TSM_OK;
}

static int read_claim(const struct tsm_request *r, struct tsm_edit_claim *c, struct tsm_err *err)
{
    struct tsm_str edit = tsm_parameter(&r->url, TSM_STR("edit"));
    struct tsm_str claim = tsm_parameter(&r->url, TSM_STR("claim"));
    struct tsm_str canary = tsm_parameter(&r->url, TSM_STR("canary"));
    uint64_t blocks = TSM_BLOCKS_NOTHING, step = TSM_CANARY_NONE;
    if ((edit.n && !tsm_parse_uint(edit, &c->edit)) ||
        (claim.n && !tsm_parse_uint(claim, &blocks)) || blocks > TSM_BLOCKS_EDITS_AND_DELETES)
        return tsm_err_set(err, TSM_EQUERY, "edit must be a number, and claim 0, 1 or 2");
    if (canary.n && (!tsm_parse_uint(canary, &step) || step > TSM_CANARY_REMOVE))
        return tsm_err_set(err, TSM_EQUERY, "canary must be 0, 1, 2 or 3");
    c->canary = (enum tsm_canary_step)step;
    c->blocks = (enum tsm_edit_blocks)blocks;
    return TSM_OK;
}

static void cover(struct tsm_edit_request *e, int64_t first, int64_t last)
{
    e->first = first < e->first ? first : e->first;
    e->last = last > e->last ? last : e->last;
}

static int read_points(struct tsm_edit_request *e, struct tsm_err *err)
{
    const struct tsm_line_options opt = {.unit = 1, .now = TSM_TIME_OPEN};
    struct tsm_buf key = {0};
    if (!tsm_line_parse(e->body, &opt, &e->points, tsm_edit_request_reject, err))
        return tsm_err_set(err, TSM_ELIMIT,
                           "these points need too much memory "
                           "(a node's --request-memory, a proxy's --memory)");
    int rc = err->code;
    for (size_t i = 0; i < e->points.n && rc == TSM_OK; i++) {
        const struct tsm_point *p = &e->points.points[i];
        cover(e, p->time, p->time);
        tsm_buf_reset(&key);
        if ((!i || p->hash != p[-1].hash) && tsm_line_key(p->raw_key, &key, err) != TSM_OK)
            rc = TSM_EQUERY;
    }
    tsm_buf_release(&key);
    if (rc == TSM_OK && (!e->points.n || e->first == TSM_TIME_OPEN))
        rc = tsm_err_set(err, TSM_EQUERY, "points with times are required");
    return rc;
}

static int read_spans(struct tsm_edit_request *e, struct tsm_arena *a, struct tsm_err *err)
{
    if (e->body.n > (size_t)2 * TSM_REMOVAL_BYTES)
        return tsm_err_set(err, TSM_ELIMIT, "too many spans for one request");
    int rc = tsm_removal_decode(e->body, a, &e->removal, err);
    for (size_t i = 0; rc == TSM_OK && i < e->removal.n; i++)
        cover(e, e->removal.spans[i].first, e->removal.spans[i].last);
    e->to.rp = e->removal.rp;
    return rc;
}

static int check_policy(const struct tsm_edit_request *e, int64_t now, struct tsm_err *err)
{
    const struct tsm_rp *rp = tsm_meta_rp(e->db, e->to.rp);
    if (!rp)
        return tsm_err_set(err, TSM_EQUERY, "retention policy not found: %.*s", (int)e->to.rp.n,
                           e->to.rp.p);
    int64_t then = e->step == TSM_STEP_REMOVE ? now + MARGIN : now;
    if (!e->to.ignore_limits && (tsm_write_limits_check(&rp->limits, then, e->first) ||
                                 tsm_write_limits_check(&rp->limits, now, e->last)))
        return tsm_err_set(err, TSM_EACCESS,
                           "only an administrator may edit points beyond the write limits of %.*s",
                           (int)rp->name.n, rp->name.p);
    return TSM_OK;
}

static int read_plan(struct tsm_edit_request *e, int64_t now, struct tsm_err *err)
{
    struct tsm_unpacker u = tsm_portion_bytes(e->body);
    struct tsm_edit_plan *p = &e->plan;
    uint64_t latest, dry_run;
    if (!tsm_unpack_text(&u, &p->source) || !tsm_unpack_text(&u, &p->target) ||
        !tsm_unpack_text(&u, &p->tag) || !tsm_unpack_number(&u, INT64_MAX, &latest) ||
        !tsm_unpack_number(&u, 1, &dry_run) || p->target.n > TSM_KEY_MAX)
        return tsm_err_set(err, TSM_EQUERY, "the plan is malformed");
    p->rp = e->to.rp;
    p->latest = (int64_t)latest;
    p->dry_run = dry_run;
    return tsm_edit_plan_check(p, e->db, now, err);
}

static int read_step(struct tsm_request *r, struct tsm_edit_request *e, struct tsm_err *err)
{
    while (!tsm_str_eq(tsm_parameter(&r->url, TSM_STR("step")), tsm_edit_step_name(e->step)))
        if (e->step++ == TSM_STEP_PREPARE)
            return tsm_err_set(err, TSM_EQUERY, "step must be watch, write, remove or prepare");
    if (e->step == TSM_STEP_PREPARE)
        return read_plan(e, tsm_call_time(r).now, err);
    if (e->step == TSM_STEP_WATCH)
        return read_claim(r, &e->claim, err) == TSM_OK ? read_measurements(e, err) : TSM_EQUERY;
    if (!tsm_parse_uint(tsm_parameter(&r->url, TSM_STR("number")), &e->number) || !e->number)
        return tsm_err_set(err, TSM_EQUERY, "a number above 0 is required");
    int rc = e->step == TSM_STEP_WRITE ? read_points(e, err) : read_spans(e, &r->arena, err);
    return rc == TSM_OK ? check_policy(e, tsm_call_time(r).now, err) : rc;
}

static int run_step(struct tsm_request *r, struct tsm_str database, struct tsm_buf *token,
                    struct tsm_err *err)
{
    const struct tsm_service *s = tsm_call(r)->api->service;
    const struct tsm_meta *m = tsm_call(r)->meta;
    struct tsm_edit_request e = {.meta = m,
                                 .db = tsm_meta_database(m, database),
                                 .to = {.database = database,
                                        .rp = tsm_parameter(&r->url, TSM_STR("rp")),
                                        .map = tsm_call_map(r),
                                        .ignore_limits = tsm_write_ignores(r),
                                        .parsed = true},
                                 .token = tsm_parameter(&r->url, TSM_STR("watch")),
                                 .body = tsm_buf_view(&r->body),
                                 .first = INT64_MAX,
                                 .last = INT64_MIN};
    struct tsm_account *before = tsm_account_enter(&r->account);
    int rc = read_step(r, &e, err);
    tsm_account_enter(NULL); /* other threads free what the service proposes */
    if (rc == TSM_OK)
        rc = tsm_call_check_map(r, false, err);
    if (rc == TSM_OK)
        rc = s->edit(s->ctx, &e, token, err);
    tsm_account_enter(&r->account);
    tsm_points_release(&e.points);
    tsm_account_enter(before);
    return rc;
}

static void answer(struct tsm_request *r, struct tsm_str database)
{
    struct tsm_buf token = {0};
    struct tsm_err err = {0};
    int rc = run_step(r, database, &token, &err);
    if (rc == TSM_OK) {
        tsm_request_status(r, token.len ? TSM_HTTP_OK : TSM_HTTP_NO_CONTENT);
        r->type = "text/plain";
        tsm_buf_str(&r->text, tsm_buf_view(&token));
        tsm_call_add_index(r);
    } else if (rc == TSM_EQUERY) {
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
    } else if (rc == TSM_EACCESS) {
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "%s", err.msg);
    } else if (rc == TSM_ELIMIT) {
        tsm_request_error(r, TSM_HTTP_CONTENT_TOO_LARGE, "%s", err.msg);
    } else {
        tsm_request_failed(r, rc, err.msg);
    }
    tsm_buf_release(&token);
}

/* False: an answer has been set. */
static bool may_remove(struct tsm_request *r, struct tsm_str database)
{
    if (tsm_call_asks_rights(r) &&
        !tsm_access_database(tsm_call(r)->meta, r->user, TSM_PRIVILEGE_ALL, database))
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "an edit requires ALL PRIVILEGES on %.*s",
                          (int)database.n, database.p);
    return !r->status;
}

static void work(struct tsm_request *r)
{
    struct tsm_str database = tsm_parameter(&r->url, TSM_STR("db"));
    if (!tsm_call(r)->api->service->edit)
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "a proxy with --backend cannot edit points");
    else if (tsm_bucket_enter(r) && may_remove(r, database) && tsm_write_allowed(r, database))
        answer(r, database);
    tsm_request_done(r);
}

void tsm_api_edit(struct tsm_request *r)
{
    tsm_request_hand_over(r, tsm_call_pool(r), work);
}
