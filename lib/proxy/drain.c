/* proxy/drain.c: a batch stays in hand until it has left, or the backlog is sifted. */
#include "proxy/drain.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "proxy/rejects.h"
#include "base/banned.h"

#define RETRY (100 * TSM_MSEC)
#define RETRY_LONGEST (2 * TSM_SEC)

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
    struct tsm_buf cause; /* of the batch's last line in the file of rejects */
    uint64_t lines;       /* of the batch in that file */
    struct tsm_err lost;  /* the first that could not be written there */
};

static void say(const struct tsm_drain *d, const char *message)
{
    d->opt.log(d->opt.log_ctx, message);
}

/* ---- a batch --------------------------------------------------------------------------------- */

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
        (void)tsm_rejects_add(&d->rejects, &d->batch, lines, cause, &d->cause, &d->lost);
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

/* TSM_EBUSY: later, and nothing needs to be said. */
static int offer(struct tsm_drain *d, bool refused, struct tsm_err *err)
{
    struct tsm_backlog_batch *b = &d->batch;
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
    if (end == TSM_DELIVERY_MISSING)
        reject_all(d, tsm_buf_view(&d->delivery.answer.text));
    return end == TSM_DELIVERY_MOVED ? TSM_EMOVED : end == TSM_DELIVERY_FAILED ? TSM_EBUSY : TSM_OK;
}

/* True: the batch has left. It does not while its rejects cannot be written. */
static bool send_batch(struct tsm_drain *d)
{
    struct tsm_err err = {0};
    tsm_buf_reset(&d->cause);
    d->lines = 0;
    d->lost.code = TSM_OK;
    int rc = offer(d, false, &err);
    if (rc == TSM_EMOVED)
        rc = offer(d, true, &err);
    if (rc == TSM_EMOVED || rc == TSM_EBUSY)
        return false;
    if (rc == TSM_OK && d->lost.code)
        rc = tsm_err_set(&err, d->lost.code, "%s", d->lost.msg);
    if (rc == TSM_OK && d->lines)
        rc = tsm_file_sync(&d->rejects, &err);
    if (rc == TSM_OK)
        rc = tsm_backlog_leave(d->opt.backlog, &d->batch, &err);
    if (rc != TSM_OK) {
        say(d, err.msg);
        return false;
    }
    atomic_fetch_add(&d->rejected, d->lines);
    tsm_target_end_id(d->opt.target, &d->batch.id);
    d->batch.last = 0;
    return true;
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
    return tsm_rejects_open(opt->fs, opt->dir, &d->rejects, err);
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
