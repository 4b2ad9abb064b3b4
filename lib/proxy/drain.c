/* proxy/drain.c: a batch stays in hand until it has left, or the backlog is sifted. */
#include "proxy/drain.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/job.h"
#include "base/time.h"
#include "base/utf8.h"
#include "format/import_line.h"
#include "base/banned.h"

#define RETRY (100 * TSM_MSEC)
#define RETRY_LONGEST (2 * TSM_SEC)
#define LONG_TRY (500 * TSM_MSEC) /* a web proxy tells sooner that its server is down */
#define SENT_ONCE UINT64_MAX      /* in the place of a sender: docs/format/spool.md */

enum { LONG_TRIES = 3 };

struct tsm_drain {
    struct tsm_drain_options opt;
    struct tsm_job thread;
    atomic_bool started;
    atomic_bool wanted; /* somebody waits for `working` */
    atomic_ullong rejected;
    pthread_mutex_t working; /* for all below */
    struct tsm_file rejects;
    struct tsm_backlog_batch batch; /* last 0: none is in hand */
    struct tsm_delivery delivery;
    unsigned long_tries;  /* of the batch, without an answer */
    struct tsm_buf cause; /* of the batch's last line in the file of rejects */
    uint64_t lines;       /* of the batch in that file */
    struct tsm_err lost;  /* the first that could not be written there */
};

static void say(const struct tsm_drain *d, const char *message)
{
    d->opt.log(d->opt.log_ctx, message);
}

/* ---- a batch --------------------------------------------------------------------------------- */

/* Appends lines that the target refuses for good to rejects.lp. That file can be ingested again:
 * comments say where its lines belong, and what was wrong.
 * last: the cause of the batch's lines before, or empty; it becomes this one. */
static int add_rejects(struct tsm_file *f, const struct tsm_backlog_batch *b, struct tsm_str lines,
                       struct tsm_str cause, struct tsm_buf *last, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    if (!tsm_str_eq(cause, tsm_buf_view(last))) {
        struct tsm_str name = tsm_parcel_split(b->database).name;
        tsm_buf_reset(last);
        tsm_buf_str(last, cause);
        tsm_import_line_add(&text, TSM_IMPORT_DATABASE, " ", name);
        tsm_import_line_add(&text, TSM_IMPORT_POLICY, b->rp.n ? " " : "", b->rp);
        tsm_buf_puts(&text, "# ");
        tsm_utf8_line(&text, cause);
        tsm_buf_byte(&text, '\n');
    }
    tsm_buf_str(&text, lines);
    if (lines.n && lines.p[lines.n - 1] != '\n')
        tsm_buf_byte(&text, '\n');
    int rc = tsm_file_write(f, text.data, text.len, err);
    tsm_buf_release(&text);
    return rc;
}

static void reject(void *drain, struct tsm_str lines, struct tsm_str cause)
{
    struct tsm_drain *d = drain;
    struct tsm_err text;
    if (!d->lines) {
        tsm_err_set(&text, TSM_EQUERY, "%s refuses %s for good, see %s: %.*s",
                    tsm_target_name(d->opt.target),
                    d->batch.kind == TSM_PARCEL_POINTS ? "points" : "a statement", d->rejects.path,
                    (int)cause.n, cause.p);
        say(d, text.msg);
    }
    d->lines++;
    if (!d->lost.code)
        (void)add_rejects(&d->rejects, &d->batch, lines, cause, &d->cause, &d->lost);
}

static void reject_all(struct tsm_drain *d, struct tsm_str cause)
{
    struct tsm_points points = {0};
    reject(d, tsm_buf_view(&d->batch.content), cause);
    if (d->batch.kind == TSM_PARCEL_POINTS) {
        tsm_parcel_parse(tsm_buf_view(&d->batch.content), &points);
        d->lines = points.n;
    }
    tsm_points_release(&points);
}

/* Before a batch is sent. An id that could not be written to the disk may be there all the same: so
 * the batch keeps it. */
static int note_id(struct tsm_drain *d, struct tsm_err *err)
{
    if (!d->opt.numbered)
        return TSM_OK;
    if (!d->batch.id.sender)
        d->batch.id = tsm_target_take_id(d->opt.target);
    return tsm_backlog_send(d->opt.backlog, &d->batch, err);
}

static void tell_difference(const struct tsm_drain *d)
{
    if (d->opt.differs)
        d->opt.differs(d->opt.steer_ctx);
}

/* Writes a statement with an unknown outcome to the log and to the file of rejects. */
static int give_up(struct tsm_drain *d, const struct tsm_backlog_batch *b, struct tsm_str why,
                   struct tsm_err *err)
{
    struct tsm_buf comment = {0}, cause = {0}, last = {0}, text = {0};
    tsm_statements_comment(&comment, tsm_buf_view(&b->content));
    tsm_buf_printf(&cause, "nobody can tell whether it was carried out: %.*s", (int)why.n, why.p);
    tsm_buf_printf(&text,
                   "the servers may differ, as %s does not get a statement again, see %s: %s %s",
                   tsm_target_name(d->opt.target), d->rejects.path, tsm_buf_cstr(&cause),
                   tsm_buf_cstr(&comment));
    say(d, tsm_buf_cstr(&text));
    int rc = add_rejects(&d->rejects, b, tsm_buf_view(&comment), tsm_buf_view(&cause), &last, err);
    tsm_buf_release(&comment);
    tsm_buf_release(&cause);
    tsm_buf_release(&last);
    tsm_buf_release(&text);
    return rc;
}

void tsm_drain_give_up(struct tsm_drain *d, const struct tsm_parcel *p, struct tsm_str why)
{
    const struct tsm_backlog_batch b = {
        .database = p->database, .rp = p->rp, .content = p->content};
    struct tsm_err err;
    TSM_ASSERT(p->kind == TSM_PARCEL_STATEMENT);
    pthread_mutex_lock(&d->working);
    if (give_up(d, &b, why, &err) != TSM_OK || tsm_file_sync(&d->rejects, &err) != TSM_OK)
        say(d, err.msg);
    pthread_mutex_unlock(&d->working);
    atomic_fetch_add(&d->rejected, 1);
    tell_difference(d);
}

/* Into both slots of `done`: with the same sequences either may count. */
static int note_sent(struct tsm_drain *d, bool sent, struct tsm_err *err)
{
    struct tsm_backlog_batch b = {.last = d->batch.last, .id.sender = sent ? SENT_ONCE : 0};
    int rc = tsm_backlog_send(d->opt.backlog, &b, err);
    return rc == TSM_OK ? tsm_backlog_send(d->opt.backlog, &b, err) : rc;
}

/* As offer(). A statement goes without an id, which a server of InfluxDB does not know. */
static int offer_statement(struct tsm_drain *d, struct tsm_err *err)
{
    struct tsm_backlog_batch *b = &d->batch;
    struct tsm_delivery *got = &d->delivery;
    struct tsm_str why = TSM_STR("the proxy has not seen the answer");
    if (b->id.sender != SENT_ONCE) {
        if (!d->opt.is_ready(d->opt.ctx, got))
            return TSM_EBUSY;
        bool once = !tsm_may_repeat(tsm_buf_view(&b->content));
        int rc = once ? note_sent(d, true, err) : TSM_OK;
        if (rc != TSM_OK)
            return rc;
        int64_t began = tsm_monotonic();
        enum tsm_delivery_end end = d->opt.deliver(d->opt.ctx, b, got);
        if (end == TSM_DELIVERY_FAILED && got->code == TSM_EBUSY)
            return once && note_sent(d, false, err) != TSM_OK ? err->code : TSM_EBUSY;
        b->id.sender = once ? SENT_ONCE : b->id.sender;
        if (end != TSM_DELIVERY_FAILED) {
            tsm_find_failure(tsm_buf_view(&b->content), reject, d, got);
            return TSM_OK;
        }
        d->long_tries += got->code == TSM_EUNKNOWN && tsm_monotonic() - began > LONG_TRY;
        if (!once && d->long_tries < LONG_TRIES)
            return TSM_EBUSY;
        why = tsm_buf_view(&got->answer.text);
    }
    d->lines++;
    return give_up(d, b, why, err);
}

/* TSM_EBUSY: later, and nothing needs to be said. */
static int offer(struct tsm_drain *d, bool refused, struct tsm_err *err)
{
    struct tsm_backlog_batch *b = &d->batch;
    if (b->kind == TSM_PARCEL_STATEMENT && !d->opt.steer)
        return offer_statement(d, err);
    int rc = d->opt.steer ? d->opt.steer(d->opt.steer_ctx, d->opt.group, b, refused, err) : TSM_OK;
    if (rc == TSM_ENOTFOUND)
        reject_all(d, tsm_str_of(err->msg));
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : TSM_EBUSY;
    rc = note_id(d, err);
    if (rc != TSM_OK)
        return rc;
    enum tsm_delivery_end end = d->opt.deliver(d->opt.ctx, b, &d->delivery);
    if (b->kind == TSM_PARCEL_STATEMENT && end != TSM_DELIVERY_FAILED)
        tsm_find_failure(tsm_buf_view(&b->content), reject, d, &d->delivery);
    else if (end == TSM_DELIVERY_PARTIAL)
        end = tsm_find_rejected(d->opt.target, b->database, b->rp, tsm_buf_view(&b->content),
                                reject, d, &d->delivery);
    if (end == TSM_DELIVERY_MISSING && d->opt.steer && tsm_parcel_split(b->database).accepted)
        return TSM_EMOVED; /* they may be meant for a successor */
    if (end == TSM_DELIVERY_MISSING)
        reject_all(d, tsm_buf_view(&d->delivery.answer.text));
    return end == TSM_DELIVERY_MOVED ? TSM_EMOVED : end == TSM_DELIVERY_FAILED ? TSM_EBUSY : TSM_OK;
}

static void forget_rejects(struct tsm_drain *d)
{
    tsm_buf_reset(&d->cause);
    d->lines = 0;
    d->lost.code = TSM_OK;
}

/* The batch does not leave while its rejects cannot be written. */
static int leave(struct tsm_drain *d, struct tsm_err *err)
{
    int rc = d->lost.code ? tsm_err_set(err, d->lost.code, "%s", d->lost.msg) : TSM_OK;
    if (rc == TSM_OK && d->lines)
        rc = tsm_file_sync(&d->rejects, err);
    if (rc == TSM_OK)
        rc = tsm_backlog_leave(d->opt.backlog, &d->batch, err);
    if (rc != TSM_OK)
        return rc;
    atomic_fetch_add(&d->rejected, d->lines);
    if (d->lines)
        tell_difference(d);
    tsm_target_end_id(d->opt.target, &d->batch.id);
    d->batch.last = 0;
    d->long_tries = 0;
    return TSM_OK;
}

/* True: the batch has left. */
static bool send_batch(struct tsm_drain *d)
{
    struct tsm_err err = {0};
    TSM_ASSERT(d->batch.last > 0);
    forget_rejects(d);
    int rc = offer(d, false, &err);
    if (rc == TSM_EMOVED)
        rc = offer(d, true, &err);
    if (rc == TSM_EMOVED || rc == TSM_EBUSY)
        return false;
    if (rc == TSM_OK)
        rc = leave(d, &err);
    if (rc != TSM_OK)
        say(d, err.msg);
    return rc == TSM_OK;
}

/* False: there is no batch. */
static bool take_batch(struct tsm_drain *d)
{
    struct tsm_err err;
    int rc = d->batch.last ? TSM_OK
                           : tsm_backlog_next(d->opt.backlog, TSM_PARCEL_MOST, &d->batch, &err);
    if (rc != TSM_OK && rc != TSM_ENOTFOUND)
        say(d, err.msg);
    return rc == TSM_OK;
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void *run(void *drain)
{
    struct tsm_drain *d = drain;
    int64_t pause = RETRY, due = 0;
    for (bool goes_on = true; goes_on;) {
        pthread_mutex_lock(&d->working);
        bool has = !atomic_load(&d->wanted) && take_batch(d);
        size_t bytes = d->batch.content.len;
        bool left = has && send_batch(d);
        pthread_mutex_unlock(&d->working);
        d->opt.moves_on(d->opt.ctx);
        if (left)
            goes_on = tsm_sleep(tsm_rate_delay(&due, d->opt.limit, bytes), &d->thread.stop);
        else
            goes_on = tsm_job_wait(&d->thread, has ? pause : TSM_SEC);
        pause = left || !has ? RETRY : pause < RETRY_LONGEST / 2 ? 2 * pause : RETRY_LONGEST;
    }
    return NULL;
}

int tsm_drain_sift(struct tsm_drain *d, const struct tsm_sieve *sieve, bool ask,
                   struct tsm_err *err)
{
    atomic_store(&d->wanted, true);
    pthread_mutex_lock(&d->working);
    if (take_batch(d) && ask && d->batch.id.sender)
        (void)send_batch(d);
    const struct tsm_write_id id = d->batch.last ? d->batch.id : (struct tsm_write_id){0};
    d->batch.last = 0;
    int rc = tsm_backlog_sift(d->opt.backlog, sieve, err);
    if (take_batch(d) && d->batch.id.sender)
        d->batch.id = id.sender ? id : d->batch.id;
    else if (rc == TSM_OK)
        tsm_target_end_id(d->opt.target, &id);
    atomic_store(&d->wanted, false);
    pthread_mutex_unlock(&d->working);
    d->opt.moves_on(d->opt.ctx);
    tsm_drain_wake(d);
    return rc;
}

int tsm_drain_shed(struct tsm_drain *d, uint64_t last, tsm_shed_fn *fn, void *ctx,
                   struct tsm_err *err)
{
    int rc = TSM_OK;
    pthread_mutex_lock(&d->working);
    while (rc == TSM_OK) {
        if (!d->batch.last)
            rc = tsm_backlog_next(d->opt.backlog, TSM_PARCEL_MOST, &d->batch, err);
        if (rc != TSM_OK || d->batch.last > last)
            break;
        if (d->batch.ahead.last > last)
            d->batch.ahead.last = last;
        forget_rejects(d);
        if (d->batch.kind == TSM_PARCEL_STATEMENT)
            rc = fn(ctx, &d->batch, reject, d, err);
        if (rc == TSM_OK)
            rc = leave(d, err);
    }
    pthread_mutex_unlock(&d->working);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

void tsm_drain_wake(struct tsm_drain *d)
{
    if (d && atomic_load(&d->started))
        tsm_job_wake(&d->thread);
}

uint64_t tsm_drain_rejected(const struct tsm_drain *d)
{
    return d ? atomic_load(&d->rejected) : 0;
}

/* ---- opening and closing --------------------------------------------------------------------- */

int tsm_drain_open(const struct tsm_drain_options *opt, struct tsm_drain **out, struct tsm_err *err)
{
    struct tsm_drain *d = *out = tsm_calloc(1, sizeof *d);
    d->opt = *opt;
    d->rejects.fd = -1;
    pthread_mutex_init(&d->working, NULL);
    char *path = tsm_asprintf("%s/rejects.lp", opt->dir);
    int rc = tsm_file_create_output(opt->fs, path, true, &d->rejects, err);
    tsm_free(path);
    return rc;
}

int tsm_drain_start(struct tsm_drain *d, struct tsm_err *err)
{
    int rc = tsm_job_start(&d->thread, run, d, err);
    atomic_store(&d->started, rc == TSM_OK);
    return rc;
}

void tsm_drain_stop(struct tsm_drain *d)
{
    if (!d)
        return;
    atomic_store(&d->started, false);
    tsm_job_stop(&d->thread);
}

void tsm_drain_close(struct tsm_drain *d)
{
    struct tsm_err err;
    if (!d)
        return;
    tsm_drain_stop(d);
    if (d->rejects.fd >= 0 && tsm_file_finish(&d->rejects, &err) != TSM_OK)
        say(d, err.msg);
    tsm_backlog_batch_release(&d->batch);
    tsm_delivery_release(&d->delivery);
    tsm_buf_release(&d->cause);
    pthread_mutex_destroy(&d->working);
    tsm_free(d);
}
