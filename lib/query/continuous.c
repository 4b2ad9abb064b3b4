/* query/continuous.c: runs continuous queries. */
#include "query/continuous.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "query/continuous_list.h"
#include "query/plan/keep_names.h"
#include "query/rollup_slice.h"
#include "base/banned.h"

#define TURN (TSM_SEC / 4)     /* of one query that is behind; then the others have theirs */
#define PATIENCE (5 * TSM_SEC) /* with an error that looks final, after runs that succeeded */
#define QUIET TSM_MINUTE

/* ---- its answer ------------------------------------------------------------------------------ */

struct counter {
    struct tsm_sink sink;
    int64_t written;
    struct tsm_err *warning;
};

static int take_message(struct tsm_sink *s, struct tsm_warning note, struct tsm_err *err)
{
    struct counter *c = (struct counter *)s;
    (void)err;
    if (c->warning->code == TSM_OK)
        TSM_FAIL(c->warning, TSM_EQUERY, note.reason, "%s: %s", note.level, note.text);
    return TSM_OK;
}

/* time, written */
static int take_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct counter *c = (struct counter *)s;
    (void)err;
    if (rows->n == 1 && rows->columns[1].type == TSM_INTEGER)
        c->written = rows->columns[1].v.i[0];
    return TSM_OK;
}

/* ---- running --------------------------------------------------------------------------------- */

/* The state of one query during one call of tsm_continuous_run(). */
struct turn {
    bool taken;
    int64_t due; /* When its next run is due; INT64_MAX if it has none. */
};

struct running {
    const struct tsm_continuous_options *opt;
    struct tsm_last_runs *runs;
    int64_t now;
    const struct tsm_meta *meta;
    struct tsm_continuous_list list;
    struct turn *turns; /* one for each query of the list */
    struct tsm_err first_error;
    const struct tsm_continuous_item *q; /* the query that has its turn */
    int64_t held_from;      /* Its runs from this time on wait for a query whose target it reads. */
    struct tsm_err warning; /* of the last run */
};

static struct tsm_continuous_report report_on(const struct running *r, int64_t start, int64_t end)
{
    return (struct tsm_continuous_report){.database = r->q->db->name,
                                          .name = r->q->cq->name,
                                          .start = start,
                                          .end = end,
                                          .written = -1};
}

static bool is_final(int rc)
{
    return rc == TSM_EQUERY || rc == TSM_EACCESS || rc == TSM_EPARSE;
}

static int run_part(struct running *r, int64_t now, int64_t start, int64_t end, int64_t *written,
                    struct tsm_err *err)
{
    const struct tsm_continuous_daemon *daemon = r->opt->daemon;
    struct tsm_query_options query = *r->opt->query;
    struct counter answer = {.sink = {NULL, NULL, take_rows, NULL, NULL, take_message},
                             .warning = &r->warning};
    struct tsm_buf text = {0};
    int rc = tsm_continuous_print(&text, r->q->select, start, end, err);
    query.database = r->q->db->name;
    query.rp = tsm_str("", 0);
    query.now = now;
    query.read_only = false;
    /* the user may have lost a privilege since, or never had it on a database of that name */
    query.user = r->q->cq->owner;
    query.authenticate = query.user.n > 0;
    if (rc == TSM_OK)
        rc = daemon ? daemon->run(r->opt->ctx, &query, tsm_buf_view(&text), &answer.sink, err)
                    : tsm_query_run(&query, tsm_buf_view(&text), &answer.sink, NULL, err);
    *written += answer.written;
    tsm_buf_release(&text);
    return rc;
}

static int64_t kept_from(void *running, int64_t t)
{
    const struct running *r = running;
    return tsm_continuous_kept_from(r->q, t);
}

/* Lets later sweeps tell which raw points a run has seen. Only an error that may pass is returned;
 * any other becomes the run's warning. */
static int record_counts(struct running *r, enum tsm_slice_job job, int64_t now, int64_t from,
                         int64_t to, struct tsm_err *err)
{
    struct tsm_rollup_walk w = {.job = job, .from = from, .to = to, .width = UINT16_MAX};
    while (r->opt->daemon && r->q->rollup && w.from < to) {
        struct tsm_err cause = {0};
        int64_t before = w.from;
        int rc = tsm_rollup_step(r->opt, &r->list, r->q, now, &w, &cause);
        if (rc != TSM_OK && w.from == before)
            return tsm_err_set(err, rc, "%s", cause.msg);
        if (rc != TSM_OK || w.unrecorded.code)
            tsm_err_set(&r->warning, TSM_EQUERY, "warning: " TSM_UNRECORDED ": %s",
                        rc != TSM_OK ? cause.msg : w.unrecorded.msg);
    }
    return TSM_OK;
}

/* With AS *, each shard gets its own statement, because a field has one type only within a shard.
 * So does an interval that spans shards, unless a part of it has expired since it ended. */
static int run_select(struct running *r, int64_t now, struct tsm_continuous_report *report,
                      struct tsm_err *err)
{
    int64_t began = tsm_monotonic(), written = 0;
    r->warning.code = TSM_OK;
    int rc = TSM_OK;
    for (int64_t from = report->start, to; from < report->end && (!rc || is_final(rc)); from = to) {
        int64_t border = tsm_continuous_shard_end(r->q, from, report->end);
        to = tsm_schedule_floor(&r->q->schedule, border);
        to = to > from ? to : tsm_schedule_ceiling(&r->q->schedule, border);
        if (to <= from || border == report->end || !r->q->by_shard)
            to = report->end;
        else if (to > border && from < kept_from(r, r->now) && from >= kept_from(r, to))
            continue;
        struct tsm_err cause = {0};
        int code = record_counts(r, TSM_SLICE_BEFORE_RUN, now, from, to, &cause);
        if (code == TSM_OK)
            code = run_part(r, now, from, to, &written, &cause);
        if (is_final(code) &&
            record_counts(r, TSM_SLICE_AFTER_FAILURE, now, from, to, &cause) != TSM_OK)
            code = cause.code;
        rc = code ? tsm_err_set(err, code, "%s", cause.msg) : rc;
    }
    report->took = tsm_monotonic() - began;
    report->written = rc == TSM_OK ? written : -1;
    report->warning = rc == TSM_OK && r->warning.code ? r->warning.msg : NULL;
    report->error = rc == TSM_OK ? NULL : err->msg;
    report->event = rc == TSM_OK   ? TSM_CONTINUOUS_DONE
                    : is_final(rc) ? TSM_CONTINUOUS_FAILED
                                   : TSM_CONTINUOUS_POSTPONED;
    return rc;
}

static int run_for_cron(struct running *r, struct tsm_err *err)
{
    const struct tsm_last_run *known = tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name);
    int64_t last = known ? known->progress.last : tsm_schedule_before(&r->q->schedule, r->now);
    struct tsm_schedule_run run = tsm_schedule_at(&r->q->schedule, &last, r->now);
    struct tsm_continuous_report report = report_on(r, run.start, run.end);
    int rc = TSM_OK;
    run.due = run.due && run.last < r->held_from;
    if (run.due && run.end > run.start) {
        rc = run_select(r, r->now, &report, err);
        r->opt->report(r->opt->ctx, &report);
    }
    if (run.due && report.event != TSM_CONTINUOUS_POSTPONED)
        tsm_last_runs_put(r->runs, &(struct tsm_last_run){.database = r->q->db->name,
                                                          .name = r->q->cq->name,
                                                          .progress.last = run.last});
    return rc;
}

/* ---- in a daemon ----------------------------------------------------------------------------- */

/* To the nearest number, as a day of local time may have 23 hours. */
static uint64_t count_intervals(const struct running *r, int64_t from, int64_t to)
{
    uint64_t interval = (uint64_t)r->q->schedule.interval;
    return to > from ? ((uint64_t)to - (uint64_t)from + interval / 2) / interval : 0;
}

static struct tsm_last_run *find_own(const struct running *r)
{
    struct tsm_last_run *known = tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name);
    return known ? known
                 : tsm_last_runs_put(r->runs, &(struct tsm_last_run){
                                                  .database = r->q->db->name,
                                                  .name = r->q->cq->name,
                                                  .digest = tsm_last_runs_digest(r->q->cq),
                                                  .progress = {.last = r->now, .fresh = true}});
}

static bool keeps_quiet(int64_t *until, int64_t pause)
{
    int64_t now = tsm_monotonic();
    if (now < *until)
        return true;
    *until = now + pause;
    return false;
}

/* An error from another group arrives as text, so a passing one may look final. A run that waits
 * long before it fails is repeated less often: the other queries wait with it. */
static void note_failure(struct tsm_last_run *own, struct tsm_continuous_report *report)
{
    int64_t now = tsm_monotonic();
    if (!own->failing_since || report->event == TSM_CONTINUOUS_POSTPONED)
        own->failing_since = now;
    if (now - own->failing_since < PATIENCE)
        report->event = TSM_CONTINUOUS_POSTPONED;
    if (report->event == TSM_CONTINUOUS_POSTPONED) {
        own->retry_at = now + (report->took < QUIET ? report->took : QUIET);
        own->pace = (struct tsm_pace){0};
    }
    report->quiet = keeps_quiet(&own->quiet_until[report->event], QUIET);
}

/* False: the step is still due. */
static bool take_step(struct running *r, struct tsm_last_run *own,
                      const struct tsm_catch_up_step *step, int *first, struct tsm_err *err)
{
    struct tsm_continuous_report report = report_on(r, step->start, step->end);
    struct tsm_continuous_report lost = report_on(r, step->lost_from, step->lost_to);
    struct tsm_err cause = {0};
    if (step->end > step->start) {
        int rc = run_select(r, step->at, &report, &cause);
        if (rc != TSM_OK && *first == TSM_OK)
            *first = tsm_err_set(err, rc, "%s", cause.msg);
        if (rc != TSM_OK && r->opt->daemon->stop(r->opt->ctx))
            return false;
        if (rc == TSM_OK)
            own->failing_since = 0;
        else
            note_failure(own, &report);
        if (report.warning)
            report.quiet = keeps_quiet(&own->quiet_until[report.event], QUIET);
        if (report.event == TSM_CONTINUOUS_FAILED)
            report.skipped = count_intervals(r, step->lost_to, step->done_to);
        r->opt->report(r->opt->ctx, &report);
    }
    if (report.event == TSM_CONTINUOUS_POSTPONED)
        return false;
    lost.event = step->expired ? TSM_CONTINUOUS_EXPIRED : TSM_CONTINUOUS_TOO_LATE;
    lost.skipped = count_intervals(r, lost.start, lost.end);
    if (lost.skipped && !r->q->rollup) /* A sweep makes up for them. */
        r->opt->report(r->opt->ctx, &lost);
    own->progress = step->next;
    own->changed = true;
    return true;
}

/* A repeated run would undo corrections, while a sweep mends just what ran too early. So a rollup
 * never returns to an earlier anchor, and goes on from a later one once the clock is past it. */
static void leave_to_sweep(const struct tsm_catch_up *c, struct tsm_run_progress *p)
{
    if (p->anchor > p->last && c->now - p->anchor > c->slack)
        p->last = p->anchor;
    if (p->anchor <= p->last)
        p->anchor = 0;
}

static void follow_clock(struct running *r, struct tsm_catch_up c, struct tsm_last_run *own)
{
    const struct tsm_run_progress before = own->progress;
    if (r->q->rollup)
        leave_to_sweep(&c, &own->progress);
    else
        c.limit = r->opt->daemon->limit; /* The longer one of AS * is only for missed runs. */
    if (tsm_catch_up_follow_clock(&c, &own->progress) && own->progress.last < before.last) {
        struct tsm_continuous_report report = report_on(r, own->progress.last, before.last);
        report.event = TSM_CONTINUOUS_SET_BACK;
        r->opt->report(r->opt->ctx, &report);
    }
    own->changed = own->changed || own->progress.last != before.last ||
                   own->progress.anchor != before.anchor;
}

static int run_for_daemon(struct running *r, struct tsm_err *err)
{
    const struct tsm_continuous_daemon *daemon = r->opt->daemon;
    struct tsm_catch_up c = {&r->q->schedule, r->now, daemon->slack, daemon->limit, kept_from, r};
    int64_t kept = kept_from(r, r->now);
    if (c.limit && tsm_select_keeps_names(r->q->select) && kept > 0 && r->now - kept > c.limit)
        c.limit = r->now - kept; /* a skipped interval would be lost when its source expires */
    struct tsm_last_run *own = find_own(r);
    int64_t began = tsm_monotonic();
    int rc = TSM_OK;
    if (own->unknown)
        return TSM_OK;
    follow_clock(r, c, own);
    if (began < own->retry_at)
        return TSM_OK;
    unsigned runs = r->q->divisible ? tsm_catch_up_pace(&c, &own->progress, &own->pace) : 1;
    for (bool late = false;; late = tsm_monotonic() - began > TURN) {
        struct tsm_catch_up_step step = tsm_catch_up_step(&c, &own->progress, runs);
        if (step.due && step.next.last >= r->held_from) {
            own->pace = (struct tsm_pace){0}; /* Waiting is no reason to join runs. */
            return rc;
        }
        if (step.due && late)
            *daemon->behind = true;
        if (!step.due || late || daemon->stop(r->opt->ctx) || !take_step(r, own, &step, &rc, err))
            return rc;
    }
}

/* ---- without a recorded run, as after a restore ---------------------------------------------- */

struct probe {
    struct tsm_sink sink;
    bool results; /* it seeks the newest result; else the oldest point of the sources */
    bool found;
    int64_t time;
};

static int take_time(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct probe *p = (struct probe *)s;
    (void)err;
    for (size_t i = 0; i < rows->n; i++) {
        int64_t t = rows->columns[0].v.i[i];
        if (!p->found || (p->results ? t > p->time : t < p->time))
            p->time = t;
        p->found = true;
    }
    return TSM_OK;
}

static int probe_source(const struct running *r, const struct tsm_source *from, struct probe *p,
                        struct tsm_err *err)
{
    struct tsm_query_options query = *r->opt->query;
    struct tsm_buf text = {0};
    query.database = r->q->db->name;
    query.now = r->now;
    tsm_buf_puts(&text, "SELECT *::field FROM ");
    tsm_source_print(&text, from);
    tsm_buf_printf(&text, " WHERE time >= 0 AND time < %" PRId64 " ORDER BY time %s LIMIT 1",
                   r->now, p->results ? "DESC" : "ASC");
    int rc = r->opt->daemon->run(r->opt->ctx, &query, tsm_buf_view(&text), &p->sink, err);
    tsm_buf_release(&text);
    return rc;
}

static int probe_select(const struct running *r, const struct tsm_select *s, struct probe *p,
                        struct tsm_err *err)
{
    const struct tsm_source *target = r->q->select->target;
    int rc = TSM_OK;
    for (size_t i = 0; i < s->nsources && rc == TSM_OK; i++) {
        const struct tsm_source *source = &s->sources[i], *place = p->results ? target : source;
        const struct tsm_source *named = place->name.n ? place : source; /* INTO :MEASUREMENT */
        const struct tsm_source from = {.database = place->database,
                                        .rp = place->rp,
                                        .name = named->name,
                                        .regex = named->regex};
        rc = source->subquery ? probe_select(r, source->subquery, p, err)
                              : probe_source(r, &from, p, err);
    }
    return rc;
}

/* The start of the first interval that may lack its result. */
static int find_gap(const struct running *r, int64_t *from, struct tsm_err *err)
{
    const struct tsm_schedule *s = &r->q->schedule;
    struct probe p = {.sink = {.rows = take_time}, .results = true, .time = r->now};
    int rc = probe_select(r, r->q->select, &p, err);
    if (rc == TSM_OK && !p.found) {
        p.results = false;
        rc = probe_select(r, r->q->select, &p, err);
    }
    bool complete = p.results && (!s->every || s->every >= s->interval);
    *from = complete ? tsm_schedule_ceiling(s, p.time + 1) : tsm_schedule_floor(s, p.time);
    return rc;
}

static int resume(struct running *r, struct tsm_err *err)
{
    const struct tsm_schedule *s = &r->q->schedule;
    struct tsm_continuous_report report = report_on(r, 0, r->now);
    int rc = find_gap(r, &report.start, err);
    struct tsm_last_run *own = find_own(r);
    own->unknown = true;
    if (rc != TSM_OK && r->opt->daemon->stop(r->opt->ctx))
        return rc;
    if (rc != TSM_OK) {
        struct tsm_continuous_report failure = report_on(r, 0, 0);
        failure.event = is_final(rc) ? TSM_CONTINUOUS_FAILED : TSM_CONTINUOUS_POSTPONED;
        failure.error = report.error = err->msg;
        note_failure(own, &failure);
        if (failure.event == TSM_CONTINUOUS_POSTPONED) {
            r->opt->report(r->opt->ctx, &failure);
            return rc;
        }
        report.start = tsm_schedule_before(s, r->now);
    }
    report.start = report.start < r->now ? report.start : r->now;
    own->progress = (struct tsm_run_progress){.last = tsm_schedule_at(s, NULL, report.start).last};
    own->unknown = false;
    own->changed = true;
    report.event = TSM_CONTINUOUS_RESUMED;
    r->opt->report(r->opt->ctx, &report);
    return rc;
}

static bool is_unknown(const struct running *r)
{
    const struct tsm_last_run *own = tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name);
    if (own)
        return own->unknown;
    r->opt->daemon->take_created(r->opt->ctx, r->runs);
    tsm_last_runs_prune(r->runs, r->meta);
    return !tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name);
}

/* ---- all queries ----------------------------------------------------------------------------- */

static int run_query(struct running *r, struct tsm_err *err)
{
    if (r->q->schedule.interval > 0)
        return r->opt->daemon ? run_for_daemon(r, err) : run_for_cron(r, err);
    if (r->q->invalid.code == TSM_OK)
        return TSM_OK;
    struct tsm_continuous_report report = report_on(r, 0, 0);
    *err = r->q->invalid;
    report.event = TSM_CONTINUOUS_FAILED;
    report.error = err->msg;
    report.quiet = r->opt->daemon && keeps_quiet(&find_own(r)->quiet_until[report.event], QUIET);
    r->opt->report(r->opt->ctx, &report);
    return err->code;
}

static int64_t next_due(const struct running *r)
{
    const struct tsm_schedule *s = &r->q->schedule;
    const struct tsm_last_run *own = tsm_last_runs_find(r->runs, r->q->db->name, r->q->cq->name);
    if (s->interval <= 0)
        return INT64_MAX;
    if (!own || own->unknown)
        return INT64_MIN;
    return own->progress.fresh ? own->progress.last : tsm_schedule_after(s, own->progress.last);
}

/* Whether the results of query `from` reach query `to`, directly or through others. */
static bool reaches(const struct tsm_continuous_list *l, size_t from, size_t to, bool *seen)
{
    seen[from] = true;
    for (size_t i = 0; i < l->n && !seen[to]; i++)
        if (!seen[i] && tsm_continuous_feeds(&l->items[from], &l->items[i]))
            reaches(l, i, to, seen);
    return seen[to];
}

static bool waits_for(const struct tsm_continuous_list *l, size_t reader, size_t writer)
{
    if (!tsm_continuous_feeds(&l->items[writer], &l->items[reader]))
        return false;
    bool *seen = tsm_calloc(l->n, sizeof *seen), cycle = reaches(l, reader, writer, seen);
    tsm_free(seen);
    return !cycle;
}

/* Runs query i, after the queries whose targets it reads. */
static void take_turn(struct running *r, size_t i)
{
    struct tsm_err cause = {0};
    int64_t held_from = INT64_MAX;
    if (r->turns[i].taken)
        return;
    r->turns[i].taken = true;
    for (size_t k = 0; k < r->list.n && r->turns[i].due <= r->now; k++) {
        if (r->turns[k].due > r->now || !waits_for(&r->list, i, k))
            continue;
        take_turn(r, k);
        held_from = r->turns[k].due < held_from ? r->turns[k].due : held_from;
    }
    r->q = &r->list.items[i];
    r->held_from = held_from;
    int rc = run_query(r, &cause);
    if (rc != TSM_OK && r->first_error.code == TSM_OK)
        tsm_err_set(&r->first_error, rc, "%s", cause.msg);
    r->turns[i].due = next_due(r);
}

static int run_all(struct running *r, struct tsm_err *err)
{
    struct tsm_str only = r->opt->query->database;
    bool resumes = r->opt->daemon != NULL;
    tsm_continuous_list_read(r->meta, &r->list);
    r->turns = tsm_calloc(r->list.n + 1, sizeof *r->turns);
    for (size_t i = 0; i < r->list.n; i++) {
        struct tsm_err reported = {0};
        r->q = &r->list.items[i];
        bool wanted = !only.n || tsm_str_eq(only, r->q->db->name);
        /* Before any run, as queries may share a target. */
        if (wanted && resumes && is_unknown(r) && r->q->schedule.interval > 0)
            resume(r, &reported);
        r->turns[i] = (struct turn){!wanted, wanted ? next_due(r) : INT64_MAX};
    }
    for (size_t i = 0; i < r->list.n; i++)
        take_turn(r, i);
    tsm_free(r->turns);
    tsm_continuous_list_release(&r->list);
    int rc = r->first_error.code;
    return rc == TSM_OK ? rc : tsm_err_set(err, rc, "%s", r->first_error.msg);
}

int tsm_continuous_run(const struct tsm_continuous_options *opt, int64_t now,
                       struct tsm_last_runs *r, struct tsm_err *err)
{
    struct running running = {.opt = opt, .runs = r, .now = now};
    const struct tsm_backend *backend = opt->query->backend;
    int rc = backend->meta(backend->ctx, &running.meta, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_str only = opt->query->database;
    if (only.n && !tsm_meta_database(running.meta, only)) {
        rc = tsm_err_set(err, TSM_EQUERY, "database not found: %.*s", (int)only.n, only.p);
    } else {
        tsm_last_runs_prune(r, running.meta);
        rc = run_all(&running, err);
    }
    tsm_meta_unref(running.meta);
    return rc;
}
