/*
 * inlet/inlet.c: parses the lines, divides them into parts, and hands these to the service.
 *
 * All parts are divided by the same map. A part waits for the older ones of its group, and that
 * keeps each series in order.
 */
#include "inlet/inlet.h"

#include <stdatomic.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "format/line_unit.h"
#include "api/freshness.h"
#include "proxy/router.h"
#include "query/change/change.h"
#include "base/banned.h"

enum {
    FIRST_PAUSE_MS = 50,
    LONGEST_PAUSE_MS = 1000,
    STUCK_MS = 2000, /* a group whose oldest write takes longer holds up no other */
    PART_BYTES = 1 << 20,
    GROUP_BYTES = 8 << 20,
};

/* Sound lines for one group: a write, which may take several tries. */
struct tsm_inlet_part {
    struct tsm_inlet *in;
    uint64_t group; /* 0: none has them yet, or there is only one */
    /* A newer map gives points to these groups. The part is divided when its try has ended. */
    uint64_t *others;
    size_t nothers, capothers;
    struct tsm_buf text;
    struct tsm_inlet_piece *lines;
    size_t n, cap;
    uint64_t number;     /* of its id; 0: the next try takes a new one */
    int64_t began, due;  /* the first try, or 0, and the next one: monotonic */
    int64_t pause;       /* after the last try; 0: there was none */
    bool sent;           /* the result of a try has not been looked at */
    atomic_bool pending; /* and the service has not given it yet */
    uint64_t rejected;
    struct tsm_err err;
};

/* ---- parsing --------------------------------------------------------------------------------- */

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    const struct tsm_inlet *in = ctx;
    (void)line, (void)text;
    in->lost(in->ctx, 1, true, cause);
}

static void check_keys(struct tsm_inlet *in, struct tsm_points *points)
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
        on_reject(in, p->line, p->text, tsm_buf_cstr(&message));
    }
    points->n = n;
    tsm_buf_release(&key);
    tsm_buf_release(&message);
}

/* unit_option: NULL for lines that have been accepted before. */
static void parse(struct tsm_inlet *in, const char *text, const struct tsm_inlet_piece *pieces,
                  size_t n, const char *unit_option, struct tsm_points *points)
{
    for (size_t i = 0; i < n; text += pieces[i++].length) {
        struct tsm_line_options opt = {.unit = in->unit,
                                       .now = tsm_time_truncate(pieces[i].time, in->unit)};
        size_t first = points->n;
        tsm_line_parse(tsm_str(text, pieces[i].length), &opt, points, on_reject, in);
        if (unit_option)
            tsm_points_check_unit(points, first, &(struct tsm_unit_check){.option = unit_option},
                                  pieces[i].time, on_reject, in);
    }
    for (size_t i = 0; i < points->n; i++) /* they count in the whole write */
        points->points[i].line = (uint32_t)i + 1;
}

/* ---- parts ----------------------------------------------------------------------------------- */

static size_t weight(const struct tsm_inlet_part *p)
{
    return p->text.len + p->n * sizeof *p->lines;
}

static bool has_group(const struct tsm_inlet_part *p, uint64_t group)
{
    for (size_t i = 0; i < p->nothers; i++)
        if (p->others[i] == group)
            return true;
    return p->group == group;
}

static void free_part(struct tsm_inlet_part *p)
{
    tsm_buf_release(&p->text);
    tsm_free(p->lines);
    tsm_free(p->others);
    tsm_free(p);
}

static void append(struct tsm_inlet *in, struct tsm_inlet_part *p)
{
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    TSM_GROW(in->parts, in->nparts + 1, in->capparts);
    in->parts[in->nparts++] = p;
}

/* The newest part of the group, or a new one if that can take no more. */
static struct tsm_inlet_part *open_part(struct tsm_inlet *in, uint64_t group, int64_t began)
{
    size_t i = in->nparts;
    while (i && !has_group(in->parts[i - 1], group))
        i--;
    struct tsm_inlet_part *p = i ? in->parts[i - 1] : NULL;
    if (p && !p->pause && p->began == began && weight(p) < PART_BYTES)
        return p;
    p = tsm_calloc(1, sizeof *p);
    p->in = in;
    p->group = group;
    p->began = began;
    append(in, p);
    return p;
}

static void add_point(struct tsm_inlet_part *p, const struct tsm_point *point)
{
    tsm_buf_str(&p->text, point->text);
    TSM_GROW(p->lines, p->n + 1, p->cap);
    p->lines[p->n++] = (struct tsm_inlet_piece){point->text.n, point->time};
}

/* Whether as much is held for the group as may be. *stuck: its writes do not get on. */
static bool is_full(const struct tsm_inlet *in, uint64_t group, bool *stuck)
{
    int64_t now = tsm_monotonic();
    size_t bytes = 0;
    *stuck = false;
    for (size_t i = 0; i < in->nparts; i++) {
        const struct tsm_inlet_part *p = in->parts[i];
        if (!has_group(p, group))
            continue;
        bytes += weight(p);
        *stuck = *stuck || (p->began && now - p->began > STUCK_MS * TSM_MSEC);
    }
    return bytes >= GROUP_BYTES;
}

/* ---- dividing -------------------------------------------------------------------------------- */

/* m may be NULL. */
static void route(const struct tsm_inlet *in, const struct tsm_meta *m,
                  const struct tsm_points *points, struct tsm_routing *r)
{
    const struct tsm_database *db = m && in->divided
                                        ? tsm_meta_database(m, tsm_str_of(in->database))
                                        : NULL;
    if (db)
        tsm_route(db, points, r);
    else
        r->groups = tsm_calloc(points->n + 1, sizeof *r->groups);
}

/* Appends the part, or the parts that this map makes of it. */
static void divide(struct tsm_inlet *in, const struct tsm_meta *m, struct tsm_inlet_part *p)
{
    struct tsm_points points = {0};
    struct tsm_routing r = {0};
    parse(in, tsm_buf_cstr(&p->text), p->lines, p->n, NULL, &points);
    route(in, m, &points, &r);
    p->nothers = 0;
    for (size_t i = 0; i < points.n; i++) {
        if (has_group(p, r.groups[i]))
            continue;
        TSM_GROW(p->others, p->nothers + 1, p->capothers);
        p->others[p->nothers++] = r.groups[i];
    }
    if (p->nothers && !p->sent) {
        for (size_t i = 0; i < points.n; i++)
            add_point(open_part(in, r.groups[i], p->began), &points.points[i]);
        free_part(p);
    } else {
        append(in, p);
    }
    tsm_routing_release(&r);
    tsm_points_release(&points);
}

/* Divides the parts by the present map. Returns that, for tsm_meta_unref(), or NULL. */
static const struct tsm_meta *follow_map(struct tsm_inlet *in)
{
    const struct tsm_backend *b = in->service->backend;
    const struct tsm_meta *m;
    if (b->meta(b->ctx, &m, NULL) != TSM_OK) { /* the next try reports it */
        in->version = UINT64_MAX; /* no map has it: what comes meanwhile is divided later */
        return NULL;
    }
    bool changed = m->map.epoch != in->epoch || m->map.version != in->version;
    size_t n = in->nparts;
    in->epoch = m->map.epoch;
    in->version = m->map.version;
    in->divided = m->map.ngroups > 1;
    struct tsm_inlet_part **parts = in->parts;
    in->parts = NULL;
    in->nparts = in->capparts = 0;
    for (size_t i = 0; i < n; i++) {
        if (changed || (parts[i]->nothers && !parts[i]->sent))
            divide(in, m, parts[i]);
        else
            append(in, parts[i]);
    }
    tsm_free(parts);
    return m;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* The statement that makes what is missing, or NULL. */
static const char *creation(const struct tsm_inlet *in, const struct tsm_meta *m)
{
    const struct tsm_database *db = tsm_meta_database(m, tsm_str_of(in->database));
    return !db ? in->create : tsm_meta_rp(db, tsm_str_of(in->rp)) ? NULL : in->create_policy;
}

/* Gives the present meta.db, which the caller releases. A statement may fail because somebody else
 * was first, with another policy: what counts is whether it is still needed. */
static int make_database(const struct tsm_inlet *in, const struct tsm_meta **m, struct tsm_err *err)
{
    const struct tsm_backend *b = in->service->backend;
    const char *tried = NULL;
    int rc, outcome = TSM_OK;
    tsm_freshness_await(in->service->freshness, tsm_monotonic() - TSM_LEASE);
    while ((rc = b->meta(b->ctx, m, err)) == TSM_OK) {
        const char *text = creation(in, *m);
        if (!text || text == tried)
            return text ? outcome : TSM_OK;
        tsm_meta_unref(*m);
        *m = NULL;
        struct tsm_change change = {.text = tsm_str_of(text), .now = tsm_now()};
        outcome = b->change(b->ctx, &change, err);
        tried = text;
        if (outcome != TSM_OK && !tsm_is_passing(outcome))
            tsm_freshness_await(in->service->freshness, tsm_monotonic());
    }
    return rc;
}

static int find_policy(const struct tsm_inlet *in, const struct tsm_meta *m, struct tsm_err *err)
{
    const struct tsm_database *db = tsm_meta_database(m, tsm_str_of(in->database));
    if (db && !tsm_meta_rp(db, tsm_str_of(in->rp)))
        return tsm_err_set(err, TSM_ENOTFOUND, "retention policy not found: %s", in->rp);
    return TSM_OK;
}

static void written(void *ctx, const struct tsm_write_result *r)
{
    struct tsm_inlet_part *p = ctx;
    tsm_err_set(&p->err, r->code, "%s", r->code == TSM_OK ? "" : r->message);
    p->rejected = r->code == TSM_OK ? r->rejected : 0;
    if (p->rejected)
        p->in->lost(p->in->ctx, r->rejected, true, r->first_cause);
    atomic_store(&p->pending, false);
}

/* Each group has a sender of its own. A new number ends its earlier ones, so a part that a new map
 * has put behind this one needs another. */
static struct tsm_write_id take_id(struct tsm_inlet *in, struct tsm_inlet_part *p)
{
    if (!in->sender)
        return (struct tsm_write_id){0};
    for (size_t i = 0; i < in->nparts; i++)
        if (in->parts[i] != p && in->parts[i]->group == p->group)
            in->parts[i]->number = 0;
    if (!p->number)
        p->number = ++in->number;
    return (struct tsm_write_id){(in->sender + 2 * p->group) | 1, p->number, p->number, false};
}

/* The service takes the points and their text, so each try has its own. */
static void begin_try(struct tsm_inlet *in, struct tsm_inlet_part *p)
{
    const struct tsm_write_to to = {
        .database = tsm_str_of(in->database), .rp = tsm_str_of(in->rp), .id = take_id(in, p)};
    const struct tsm_meta *meta = NULL;
    p->sent = true;
    p->began = p->began ? p->began : tsm_monotonic();
    p->pause = p->pause ? 2 * p->pause : FIRST_PAUSE_MS * TSM_MSEC;
    if (p->pause > LONGEST_PAUSE_MS * TSM_MSEC)
        p->pause = LONGEST_PAUSE_MS * TSM_MSEC;
    int rc = make_database(in, &meta, &p->err);
    p->err.code = rc == TSM_OK ? find_policy(in, meta, &p->err) : rc;
    if (p->err.code == TSM_OK) {
        struct tsm_points points = {0};
        struct tsm_buf own = {0};
        tsm_buf_str(&own, tsm_buf_view(&p->text));
        parse(in, tsm_buf_cstr(&own), p->lines, p->n, NULL, &points);
        points.fit = TSM_FIT_SIGN;
        atomic_store(&p->pending, true);
        in->service->write(in->service->ctx, &to, &points, &own, written, p);
    }
    tsm_meta_unref(meta);
}

/* Looks at the result of a try. True: the points are stored or lost. */
static bool end_try(struct tsm_inlet *in, struct tsm_inlet_part *p)
{
    int64_t now = tsm_monotonic();
    bool patient = now - p->began < in->patience && !(in->stop && atomic_load(in->stop));
    p->sent = false;
    p->due = now + p->pause;
    /* With `others` the failure may be that of another group: the new parts get a try each. */
    if (tsm_is_passing(p->err.code) && (patient || p->nothers))
        return false;
    if (p->err.code == TSM_OK) {
        atomic_fetch_add(&in->stored, p->n - p->rejected);
    } else {
        in->failure = p->err.code;
        in->lost(in->ctx, p->n, false, p->err.msg);
    }
    return true;
}

static bool has_turn(const struct tsm_inlet *in, size_t at)
{
    for (size_t i = 0; i < in->nparts; i++)
        if ((i < at || in->parts[i]->sent) && has_group(in->parts[i], in->parts[at]->group))
            return false;
    return true;
}

int64_t tsm_inlet_work(struct tsm_inlet *in, int64_t most)
{
    size_t n = 0;
    tsm_meta_unref(follow_map(in));
    for (size_t i = 0; i < in->nparts; i++) {
        struct tsm_inlet_part *p = in->parts[i];
        if (p->sent && !atomic_load(&p->pending) && end_try(in, p))
            free_part(p);
        else
            in->parts[n++] = p;
    }
    in->nparts = n;
    tsm_meta_unref(follow_map(in));
    for (size_t i = 0; i < in->nparts; i++) {
        struct tsm_inlet_part *p = in->parts[i];
        if (p->due <= tsm_monotonic() && has_turn(in, i))
            begin_try(in, p);
        int64_t pause = p->sent ? TSM_MSEC : FIRST_PAUSE_MS * TSM_MSEC;
        most = pause < most ? pause : most;
    }
    return most;
}

/* ---- taking points --------------------------------------------------------------------------- */

/* Whether a group that is stuck loses points, so that the others can go on. */
static bool sheds(const struct tsm_inlet *in)
{
    return in->divided && in->patience != TSM_INLET_FOREVER;
}

static bool must_wait(const struct tsm_inlet *in)
{
    bool stuck;
    for (size_t i = 0; i < in->nparts; i++)
        if (is_full(in, in->parts[i]->group, &stuck) && !(stuck && sheds(in)))
            return true;
    return false;
}

void tsm_inlet_add(struct tsm_inlet *in, struct tsm_str text, const struct tsm_inlet_piece *pieces,
                   size_t n)
{
    struct tsm_points points = {0};
    struct tsm_routing r = {0};
    struct tsm_inlet_part *p = NULL;
    uint64_t lost = 0;
    while (must_wait(in))
        tsm_sleep(tsm_inlet_work(in, TSM_MSEC), NULL);
    parse(in, text.p, pieces, n, in->unit_option, &points);
    check_keys(in, &points);
    const struct tsm_meta *m = follow_map(in);
    route(in, m, &points, &r);
    for (size_t i = 0; i < points.n; i++) {
        if (!i || r.groups[i] != r.groups[i - 1] || (p && weight(p) >= PART_BYTES)) {
            bool stuck, full = sheds(in) && is_full(in, r.groups[i], &stuck) && stuck;
            p = full ? NULL : open_part(in, r.groups[i], 0);
        }
        if (p)
            add_point(p, &points.points[i]);
        else
            lost++;
    }
    if (lost) {
        in->failure = TSM_EBUSY;
        in->lost(in->ctx, lost, false, "too many points wait for a group that takes none");
    }
    tsm_meta_unref(m);
    tsm_routing_release(&r);
    tsm_points_release(&points);
    tsm_inlet_work(in, 0);
}

void tsm_inlet_finish(struct tsm_inlet *in)
{
    while (in->nparts)
        tsm_sleep(tsm_inlet_work(in, TSM_MSEC), NULL);
    tsm_free(in->parts);
    in->parts = NULL;
    in->capparts = 0;
}
