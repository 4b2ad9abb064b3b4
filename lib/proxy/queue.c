/*
 * proxy/queue.c: from memory or from the backlog to the target.
 *
 * A parcel's way is decided under the mutex. While something is in the backlog, or on its way
 * there, all that is safe goes there as well.
 */
#include "proxy/queue_impl.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/job.h"
#include "base/time.h"
#include "base/wait.h"
#include "format/line.h"
#include "base/banned.h"

enum {
    KEPT = 4 << 20, /* bytes that become durable at a time */
    RETRY_MS = 100,
    MISSING_MOST = 3, /* times that a database is made for one request */
    MOVED_MOST = 10,  /* times that a request is divided anew */
};

static void say(struct tsm_queue *q, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void say(struct tsm_queue *q, const char *fmt, ...)
{
    char text[1200];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    q->opt.log(q->opt.log_ctx, text);
}

/* ---- lists ----------------------------------------------------------------------------------- */

static void append(struct list *l, struct item *i)
{
    i->next = NULL;
    if (!l->first)
        l->end = &l->first;
    *l->end = i;
    l->end = &i->next;
}

/* Puts `more` in front. */
static void put_back(struct list *l, struct list *more)
{
    if (!more->first)
        return;
    *more->end = l->first;
    l->end = l->first ? l->end : more->end;
    l->first = more->first;
    more->first = NULL;
}

static struct item *pop(struct list *l)
{
    struct item *i = l->first;
    l->first = i->next;
    return i;
}

/* ---- series on their way --------------------------------------------------------------------- */

/* The caller holds the mutex for these three. */
static bool is_flying(const struct tsm_queue *q, const struct tsm_parcel *p)
{
    for (size_t i = 0; i < p->nseries; i++)
        if (tsm_in_flight_has(&q->flying, p->series[i]))
            return true;
    return false;
}

static void fly(struct tsm_queue *q, const struct list *l)
{
    for (struct item *i = l->first; i; i = i->next) {
        TSM_ASSERT(!i->flies && i->way != TSM_WAY_SPOOL);
        i->flies = true;
        for (size_t k = 0; k < i->parcel->nseries; k++)
            tsm_in_flight_add(&q->flying, i->parcel->series[k]);
    }
}

static void land(struct tsm_queue *q, const struct list *l)
{
    bool landed = false;
    for (struct item *i = l->first; i; i = i->next) {
        for (size_t k = 0; i->flies && k < i->parcel->nseries; k++)
            tsm_in_flight_remove(&q->flying, i->parcel->series[k]);
        if (i->rerouted)
            tsm_in_flight_remove(&q->flying, i->parcel->write);
        landed |= i->flies || i->rerouted;
        i->flies = i->rerouted = false;
    }
    put_back(&q->direct, &q->parked);
    if (landed && q->direct.first) /* it may have waited for these */
        tsm_crew_wake(&q->senders);
}

/* ---- ends ------------------------------------------------------------------------------------ */

/* The parcels have come to their end, all in the same way. */
static void finish(struct tsm_queue *q, struct list *l, const struct tsm_delivered *d)
{
    uint64_t bytes = 0;
    if (!l->first)
        return;
    for (const struct item *i = l->first; i; i = i->next)
        bytes += i->parcel->content.len;
    pthread_mutex_lock(&q->mutex);
    land(q, l);
    TSM_ASSERT(q->state.pending_bytes >= bytes);
    q->state.pending_bytes -= bytes; /* before a client hears of it, and sends more */
    if (bytes && d->code == TSM_OK && !d->spooled)
        q->moved_at = tsm_monotonic();
    pthread_mutex_unlock(&q->mutex);
    while (l->first) {
        struct item *i = pop(l);
        struct tsm_delivered own = *d;
        own.parcel = i->parcel;
        if (i->unsure && tsm_is_passing(own.code))
            own.code = TSM_EUNKNOWN;
        i->done(i->ctx, &own);
        tsm_parcel_unref(i->parcel);
        tsm_free(i);
    }
}

static void fail(struct tsm_queue *q, struct list *l, int code, const char *message)
{
    struct tsm_delivered d = {.code = code, .message = tsm_str_of(message)};
    finish(q, l, &d);
}

/* ---- whether the target is there ------------------------------------------------------------- */

/* The caller holds the mutex. */
static void wake_drain(struct tsm_queue *q)
{
    if (!q->closing)
        tsm_drain_wake(q->drain);
}

static void note_answer(struct tsm_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    bool back = q->state.away;
    q->refuses = false;
    q->state.away = false;
    if (back)
        wake_drain(q);
    pthread_mutex_unlock(&q->mutex);
    if (back)
        say(q, "%s answers again", tsm_target_name(q->opt.target));
}

static void note_failure(struct tsm_queue *q, const char *why)
{
    pthread_mutex_lock(&q->mutex);
    bool first = !q->state.away;
    if (first)
        q->state.since = tsm_monotonic();
    q->state.away = true;
    snprintf(q->state.why, sizeof q->state.why, "%s", why);
    pthread_mutex_unlock(&q->mutex);
    if (first)
        say(q, "%s does not answer: %s", tsm_target_name(q->opt.target), why);
}

/* What a request brings. */
struct load {
    const struct tsm_parcel *parcel;
    struct tsm_str content; /* of several parcels */
    struct tsm_write_id id;
    const struct list *batch; /* NULL: it is out of the backlog */
    struct tsm_parcel *stay;  /* what is left of it, when a part belongs to others; or NULL */
    uint64_t rejected;        /* by others */
    struct tsm_buf cause;
};

/* Other groups get their part. *end: when nothing is left, or that failed. */
static bool divide(struct tsm_queue *q, struct load *l, struct tsm_delivery *d,
                   enum tsm_delivery_end *end)
{
    struct tsm_parcel *stay = NULL;
    struct tsm_err err = {0};
    pthread_mutex_lock(&q->mutex);
    land(q, l->batch); /* points that move back must not wait for themselves */
    for (struct item *i = l->batch->first; i; i = i->next) {
        i->rerouted = true;
        tsm_in_flight_add(&q->flying, i->parcel->write);
    }
    pthread_mutex_unlock(&q->mutex);
    int rc = q->opt.moved(q->opt.ctx, q->opt.target, l->parcel, l->content, &stay, &l->rejected,
                          &l->cause, &err);
    if (rc == TSM_OK && stay) {
        tsm_parcel_unref(l->stay);
        l->parcel = l->stay = stay;
        l->content = tsm_buf_view(&stay->content);
        return true;
    }
    tsm_buf_reset(&d->answer.text);
    tsm_buf_puts(&d->answer.text, err.msg);
    d->code = TSM_EUNKNOWN; /* other groups may have stored their part */
    *end = rc == TSM_OK          ? TSM_DELIVERY_DONE
           : rc == TSM_ENOTFOUND ? TSM_DELIVERY_MISSING
                                 : TSM_DELIVERY_FAILED;
    return false;
}

static bool is_admitted(struct tsm_queue *q, enum tsm_parcel_kind kind, struct tsm_delivery *d)
{
    struct tsm_err err = {0};
    int rc = q->opt.admits ? q->opt.admits(q->opt.ctx, q->opt.target, kind, &err) : TSM_OK;
    if (rc == TSM_OK)
        return true;
    if (rc != TSM_ECONFLICT && rc != TSM_ESTOP)
        note_failure(q, err.msg);
    tsm_buf_reset(&d->answer.text);
    tsm_buf_puts(&d->answer.text, err.msg);
    d->code = TSM_EBUSY;
    return false;
}

/* The group works, but cannot take a field type of these points now. */
static bool is_unsettled(const struct tsm_delivery *d)
{
    return d->code == TSM_EBUSY && d->answer.head.reason == TSM_REASON_TYPE_PENDING;
}

/* Delivers. Has a missing database made, and what has moved brought to its group. */
static enum tsm_delivery_end deliver(struct tsm_queue *q, struct load *l, struct tsm_delivery *d)
{
    enum tsm_delivery_end end;
    struct tsm_err err = {0};
    d->accepted = !l->batch ? TSM_IGNORE_SPOOLED : l->parcel->terms.ignore_limits;
    d->all = l->parcel->terms.all;
    d->any_number = l->parcel->any_number;
    d->form = l->parcel->form;
    d->answer.head.reason = TSM_REASON_NONE;
    if (!is_admitted(q, l->parcel->kind, d))
        return TSM_DELIVERY_FAILED;
    for (unsigned missing = 0, moved = 0;;) {
        const struct tsm_parcel *p = l->parcel;
        end = tsm_deliver(q->opt.target, p->kind, p->database, p->rp, l->content, &l->id, d);
        if (end != TSM_DELIVERY_FAILED || (l->batch && is_unsettled(d)))
            note_answer(q);
        else if (d->code != TSM_ECLOSING)
            note_failure(q, tsm_buf_cstr(&d->answer.text));
        if (end == TSM_DELIVERY_MOVED && !l->batch) /* the spool is sorted as a whole */
            break;
        if (end == TSM_DELIVERY_MOVED && q->opt.moved && moved++ < MOVED_MOST) {
            if (!divide(q, l, d, &end))
                break;
        } else if (end == TSM_DELIVERY_MOVED) {
            d->code = TSM_EUNKNOWN;
            return TSM_DELIVERY_FAILED;
        } else if (end == TSM_DELIVERY_MISSING && q->opt.missing && missing++ < MISSING_MOST) {
            int rc = q->opt.missing(q->opt.ctx, q->opt.target, p->database, p->rp, &err);
            if (rc == TSM_ENOTFOUND)
                break;
            if (rc != TSM_OK) {
                d->code = TSM_EBUSY;
                return TSM_DELIVERY_FAILED;
            }
        } else {
            break;
        }
    }
    if (end == TSM_DELIVERY_DONE && l->rejected) {
        tsm_buf_reset(&d->answer.text);
        tsm_buf_str(&d->answer.text, tsm_buf_view(&l->cause));
        d->rejected = l->rejected;
        end = TSM_DELIVERY_PARTIAL;
    } else if (end == TSM_DELIVERY_PARTIAL) {
        d->rejected += l->rejected;
    }
    if (l->stay) /* it has other lines */
        d->nlist = 0;
    return end;
}

/* ---- from memory ----------------------------------------------------------------------------- */

/* A statement for a server that has everything. It goes without an id, as in drain.c. */
static bool is_for_mirror(const struct tsm_queue *q, enum tsm_parcel_kind kind)
{
    return kind == TSM_PARCEL_STATEMENT && q->drain && !q->opt.steer;
}

static bool belongs(const struct item *first, const struct item *i, size_t bytes)
{
    const struct tsm_parcel *a = first->parcel, *b = i->parcel;
    return a->kind == TSM_PARCEL_POINTS && b->kind == a->kind && first->way == i->way &&
           !a->terms.id.sender && !b->terms.id.sender && !a->terms.lists && !b->terms.lists &&
           a->terms.all == b->terms.all && a->terms.ignore_limits == b->terms.ignore_limits &&
           a->any_number == b->any_number && first->id.number == i->id.number &&
           bytes + b->content.len <= TSM_PARCEL_MOST && tsm_str_eq(a->database, b->database) &&
           tsm_str_eq(a->rp, b->rp);
}

/* Of the first parcel in memory, which comes to its end without having been sent again. The caller
 * holds the mutex. */
static struct item *pop_late(struct tsm_queue *q)
{
    struct item *i = pop(&q->direct);
    const struct item *next = q->direct.first;
    if (i->id.sender &&
        (!next || next->id.sender != i->id.sender || next->id.number != i->id.number))
        tsm_target_end_id(q->opt.target, &i->id);
    return i;
}

/* While a piece of a write is rerouted, its other pieces wait aside, so they block no other write.
 * A retry under the proxy's own id has had its turn already. The caller holds the mutex. */
static bool awaits_rerouting(const struct tsm_queue *q, const struct item *i)
{
    return i->id.sender == i->parcel->terms.id.sender &&
           tsm_in_flight_has(&q->flying, i->parcel->write);
}

/* Whether a parcel in memory may leave, if it is its turn. The caller holds the mutex. */
static bool may_send(struct tsm_queue *q, const struct item *i)
{
    struct tsm_backlog_state s;
    if (!i || awaits_rerouting(q, i))
        return false;
    tsm_backlog_state(q->backlog, &s);
    return s.done >= i->after && !is_flying(q, i->parcel);
}

/* Takes the parcels of the next request, which may leave. They pass points for other policies. A
 * retry takes all parcels with its id. The caller holds the mutex. */
static struct list take_batch(struct tsm_queue *q)
{
    struct list batch = {0}, passed = {0};
    const struct item *first = q->direct.first;
    size_t bytes = 0;
    int64_t until;
    do {
        bytes += q->direct.first->parcel->content.len;
        until = q->direct.first->until;
        append(&batch, pop(&q->direct));
        while (!first->id.sender && q->direct.first &&
               tsm_parcels_commute(first->parcel, q->direct.first->parcel))
            append(&passed, pop(&q->direct));
    } while (q->direct.first && belongs(first, q->direct.first, bytes) &&
             (first->id.sender || may_send(q, q->direct.first)));
    put_back(&q->direct, &passed);
    if (!batch.first->id.sender && !is_for_mirror(q, batch.first->parcel->kind)) {
        struct tsm_write_id id = tsm_target_take_id(q->opt.target);
        for (struct item *i = batch.first; i; i = i->next) {
            i->id = id;
            i->until = until; /* they come to their end together, too */
        }
    }
    fly(q, &batch);
    if (q->direct.first) /* for another thread */
        tsm_crew_wake(&q->senders);
    return batch;
}

/* Counts either the expired or the other rejected points in [from, to), and notes the first. */
static bool find_rejected(const struct tsm_delivery *d, uint64_t from, uint64_t to, bool expired,
                          struct tsm_delivered *out)
{
    for (size_t i = 0; i < d->nlist; i++)
        if (d->list[i].point >= from && d->list[i].point < to &&
            tsm_str_eq(d->list[i].cause, TSM_STR(TSM_EXPIRED)) == expired && !out->rejected++) {
            out->message = d->list[i].cause;
            out->first_rejected = d->list[i].point - from;
        }
    return out->rejected;
}

static void tell(struct tsm_queue *q, struct list *batch, enum tsm_delivery_end end,
                 const struct tsm_delivery *d)
{
    TSM_ASSERT(end != TSM_DELIVERY_FAILED && end != TSM_DELIVERY_MOVED);
    tsm_target_end_id(q->opt.target, &batch->first->id);
    struct tsm_delivered listed = {0};
    find_rejected(d, 1, UINT64_MAX, false, &listed);
    struct tsm_delivered result = {
        /* In a cluster the name may exist again: the metadata group is asked for the next try. */
        .code = end != TSM_DELIVERY_MISSING ? TSM_OK
                : q->opt.steer              ? TSM_EBUSY
                                            : TSM_ENOTFOUND,
        .rejected = end == TSM_DELIVERY_PARTIAL ? d->rejected : 0,
        .message = end == TSM_DELIVERY_DONE ? TSM_STR("") : tsm_buf_view(&d->answer.text),
        .head = d->answer.head,
        .answer = tsm_buf_view(&d->body),
        .list = d->list,
        .nlist = d->nlist,
        .first_rejected = listed.first_rejected,
        .withheld = d->withheld,
    };
    finish(q, batch, &result);
}

/* Some points of several parcels were rejected, and it is known which ones. */
static void tell_each(struct tsm_queue *q, struct list *batch, const struct tsm_delivery *d)
{
    tsm_target_end_id(q->opt.target, &batch->first->id);
    for (uint64_t next = 1, end; batch->first; next = end) {
        struct list one = {0};
        struct tsm_delivered result = {.code = TSM_OK, .head = d->answer.head};
        append(&one, pop(batch));
        end = next + one.first->parcel->points;
        if (!find_rejected(d, next, end, false, &result) &&
            find_rejected(d, next, end, true, &result))
            result.head.reason = TSM_REASON_EXPIRED;
        finish(q, &one, &result);
    }
}

/* The target does not answer. What is safe goes to the backlog, with all that came after it; the
 * rest stays in front. */
static void keep_for_later(struct tsm_queue *q, struct list *batch, struct list *behind,
                           const struct tsm_delivery *d)
{
    struct list late = {0};
    for (struct item *i = batch->first; i && d->code == TSM_EUNKNOWN; i = i->next)
        i->unsure = true;
    pthread_mutex_lock(&q->mutex);
    land(q, batch);
    land(q, behind);
    put_back(&q->direct, behind);
    put_back(&q->direct, batch);
    while (q->direct.first && q->direct.first->way == TSM_WAY_SAFE)
        append(&q->keep, pop(&q->direct));
    while (q->direct.first && (tsm_monotonic() > q->direct.first->until || is_long_away(q)))
        append(&late, pop_late(q));
    pthread_cond_signal(&q->to_keep);
    pthread_mutex_unlock(&q->mutex);
    fail(q, &late, d->code, tsm_buf_cstr((struct tsm_buf *)&d->answer.text));
}

/* Returns whether the target has answered. If the batch returns to the queue, the unsent parcels
 * in `behind` follow it. */
static bool send_batch(struct tsm_queue *q, struct list *batch, struct list *behind,
                       struct tsm_buf *joined, struct tsm_delivery *d)
{
    const struct tsm_parcel *p = batch->first->parcel;
    struct tsm_str content = tsm_buf_view(&p->content);
    bool several = batch->first->next;
    if (several) {
        tsm_buf_reset(joined);
        for (const struct item *i = batch->first; i; i = i->next)
            tsm_buf_str(joined, tsm_buf_view(&i->parcel->content));
        content = tsm_buf_view(joined);
    }
    struct load load = {.parcel = p, .content = content, .id = batch->first->id, .batch = batch};
    enum tsm_delivery_end end = deliver(q, &load, d);
    tsm_parcel_unref(load.stay);
    tsm_buf_release(&load.cause);
    if (end == TSM_DELIVERY_FAILED && d->code != TSM_EBUSY && is_for_mirror(q, p->kind) &&
        !tsm_may_repeat(content)) {
        tsm_drain_give_up(q->drain, p, tsm_buf_view(&d->answer.text));
        fail(q, batch, TSM_EUNKNOWN, tsm_buf_cstr(&d->answer.text));
        return false;
    }
    /* Such a write neither holds up others nor fails them. */
    bool unsettled = end == TSM_DELIVERY_FAILED && is_unsettled(d) &&
                     batch->first->way != TSM_WAY_SAFE && !batch->first->unsure;
    if (end == TSM_DELIVERY_FAILED && !unsettled) {
        keep_for_later(q, batch, behind, d);
        return false;
    }
    if (unsettled && !several) {
        tsm_target_end_id(q->opt.target, &batch->first->id);
        fail(q, batch, TSM_EBUSY, tsm_buf_cstr(&d->answer.text));
        return true;
    }
    if (!unsettled && (end != TSM_DELIVERY_PARTIAL || !several)) {
        tell(q, batch, end, d);
        return true;
    }
    if (d->nlist) {
        tell_each(q, batch, d);
        return true;
    }
    tsm_target_end_id(q->opt.target, &batch->first->id);
    size_t n = 0;
    for (struct item *i = batch->first; i; i = i->next, n++)
        i->id = (struct tsm_write_id){0};
    /* Smaller and smaller parts are sent again, until each parcel has its own answer. */
    size_t most = 1 + (n - 1) / 2 / (d->rejected ? d->rejected : 1);
    for (put_back(behind, batch); n;) {
        struct list part = {0};
        const struct tsm_write_id id = tsm_target_take_id(q->opt.target);
        for (size_t k = 0; k < most && n; k++, n--) {
            behind->first->id = id;
            append(&part, pop(behind));
        }
        if (!send_batch(q, &part, behind, joined, d))
            return false;
    }
    return true;
}

/* Behind others in memory a parcel waits longer, while they leave. The caller holds the mutex. */
static bool is_late(const struct tsm_queue *q, const struct item *i)
{
    int64_t now = tsm_monotonic();
    return now > i->until && (now > q->moved_at + PATIENCE_MS * TSM_MSEC ||
                              now > i->until + (TURN_MS - PATIENCE_MS) * TSM_MSEC);
}

/* Takes out what has waited too long for the backlog or its turn. The caller holds the mutex. */
static struct list take_late(struct tsm_queue *q)
{
    struct list late = {0};
    while (q->direct.first && q->direct.first->way != TSM_WAY_SAFE && is_late(q, q->direct.first))
        append(&late, pop_late(q));
    return late;
}

static void fail_late(struct tsm_queue *q, struct list *late)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "earlier writes still wait for ");
    if (q->opt.group)
        tsm_buf_printf(&text, "group %llu", (unsigned long long)q->opt.group);
    else
        tsm_buf_puts(&text, tsm_target_name(q->opt.target));
    pthread_mutex_lock(&q->mutex);
    if (q->state.why[0])
        tsm_buf_printf(&text, "; the last failure: %s", q->state.why);
    pthread_mutex_unlock(&q->mutex);
    fail(q, late, TSM_EBUSY, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

/* Without writes nobody else would notice that the target is away, or back. */
static void look_for_target(struct tsm_queue *q)
{
    struct tsm_client_request r = {.path = "/health", .get = true};
    struct tsm_err err;
    int rc = tsm_target_ask(q->opt.target, &r, NULL, &err);
    pthread_mutex_lock(&q->mutex);
    q->looked = rc == TSM_OK && q->state.away;
    pthread_mutex_unlock(&q->mutex);
    if (rc == TSM_OK)
        note_answer(q);
    else if (rc != TSM_ECLOSING)
        note_failure(q, err.msg);
}

void tsm_queue_look(struct tsm_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    q->asked = true;
    tsm_crew_wake(&q->senders);
    pthread_mutex_unlock(&q->mutex);
}

static void *send_main(void *queue)
{
    struct tsm_queue *q = queue;
    struct tsm_delivery d = {0};
    struct tsm_buf joined = {0};
    pthread_mutex_lock(&q->mutex);
    unsigned number = tsm_crew_join(&q->senders);
    while (!q->closing) {
        while (q->direct.first && awaits_rerouting(q, q->direct.first))
            append(&q->parked, pop(&q->direct));
        struct list late = take_late(q), batch = {0};
        if (may_send(q, q->direct.first))
            batch = take_batch(q);
        bool looks = !batch.first && (q->state.away || q->asked) && !q->looking && !q->refuses;
        if (!late.first && !batch.first && !looks) {
            bool soon = q->direct.first || q->state.away;
            tsm_crew_rest(&q->senders, number, &q->mutex, soon ? RETRY_MS * TSM_MSEC : TSM_SEC);
            continue;
        }
        q->looking |= looks;
        q->asked = q->asked && !looks;
        pthread_mutex_unlock(&q->mutex);
        if (late.first)
            fail_late(q, &late);
        if (batch.first)
            send_batch(q, &batch, &(struct list){0}, &joined, &d);
        if (looks)
            look_for_target(q);
        if (joined.cap > 2 * TSM_PARCEL_MOST)
            tsm_buf_release(&joined);
        pthread_mutex_lock(&q->mutex);
        q->looking = q->looking && !looks;
        if (q->state.away && !q->closing)
            tsm_crew_rest(&q->senders, number, &q->mutex, RETRY_MS * TSM_MSEC);
    }
    pthread_mutex_unlock(&q->mutex);
    tsm_buf_release(&joined);
    tsm_delivery_release(&d);
    return NULL;
}

/* ---- into the backlog ------------------------------------------------------------------------ */

static void keep_list(struct tsm_queue *q, struct list *l)
{
    struct tsm_backlog_state before;
    struct tsm_delivered result = {.code = TSM_OK, .spooled = true};
    struct tsm_parcel **parcels = NULL;
    size_t n = 0, cap = 0;
    struct tsm_err err = {0};
    for (const struct item *i = l->first; i; i = i->next) {
        TSM_ASSERT(!i->flies && i->way != TSM_WAY_DIRECT);
        TSM_GROW(parcels, n + 1, cap);
        parcels[n++] = i->parcel;
    }
    tsm_backlog_state(q->backlog, &before);
    int rc = tsm_backlog_append(q->backlog, parcels, n, &err);
    if (rc == TSM_OK && before.done == before.last && q->opt.falls_behind)
        q->opt.falls_behind(q->opt.ctx);
    if (rc != TSM_OK) {
        say(q, "%s", err.msg);
        result = (struct tsm_delivered){.code = TSM_EBUSY, .message = tsm_str_of(err.msg)};
    }
    tsm_free(parcels);
    finish(q, l, &result);
}

static void *keep_main(void *queue)
{
    struct tsm_queue *q = queue;
    pthread_mutex_lock(&q->mutex);
    while (!q->closing || q->keep.first) {
        struct list l = {0};
        size_t bytes = 0;
        if (!q->keep.first) {
            tsm_cond_wait_for(&q->to_keep, &q->mutex, TSM_SEC);
            continue;
        }
        while (q->keep.first && bytes < KEPT) {
            bytes += q->keep.first->parcel->content.len;
            append(&l, pop(&q->keep));
        }
        q->keeping = true;
        pthread_mutex_unlock(&q->mutex);
        keep_list(q, &l);
        pthread_mutex_lock(&q->mutex);
        q->keeping = false;
        note_backlog(q);
        wake_drain(q);
    }
    pthread_mutex_unlock(&q->mutex);
    return NULL;
}

/* ---- out of the backlog ---------------------------------------------------------------------- */

static enum tsm_delivery_end deliver_spooled(void *queue, const struct tsm_backlog_batch *b,
                                             struct tsm_delivery *d)
{
    const struct tsm_parcel p = {
        .kind = b->kind, .database = b->database, .rp = b->rp, .any_number = b->any_number};
    struct load load = {.parcel = &p, .content = tsm_buf_view(&b->content), .id = b->id};
    struct tsm_queue *q = queue;
    if (is_for_mirror(q, b->kind))
        load.id = (struct tsm_write_id){0};
    enum tsm_delivery_end end = deliver(q, &load, d);
    const struct tsm_response *head = &d->answer.head;
    pthread_mutex_lock(&q->mutex);
    q->looked = q->looked && end == TSM_DELIVERY_FAILED;
    q->refuses = end == TSM_DELIVERY_FAILED &&
                 ((q->looked && q->state.away) || head->client_error || is_unsettled(d) ||
                  (head->server_error && head->code == TSM_EIO && !head->gateway_failed));
    pthread_mutex_unlock(&q->mutex);
    return end;
}

static bool is_ready(void *queue, struct tsm_delivery *d)
{
    return is_admitted(queue, TSM_PARCEL_STATEMENT, d);
}

static void wake_sender(void *queue)
{
    struct tsm_queue *q = queue;
    pthread_mutex_lock(&q->mutex);
    const struct tsm_backlog_state s = note_backlog(q);
    q->refuses = q->refuses && s.done < s.last;
    q->looked = q->looked && s.done < s.last;
    tsm_crew_wake(&q->senders);
    pthread_mutex_unlock(&q->mutex);
}

int tsm_queue_sift(struct tsm_queue *q, const struct tsm_sieve *sieve, struct tsm_err *err)
{
    struct tsm_queue_state state;
    tsm_queue_state(q, &state);
    return tsm_drain_sift(q->drain, sieve, !state.away, err);
}

int tsm_queue_shed(struct tsm_queue *q, uint64_t last, tsm_shed_fn *fn, void *ctx,
                   struct tsm_err *err)
{
    return tsm_drain_shed(q->drain, last, fn, ctx, err);
}

/* ---- taking in ------------------------------------------------------------------------------- */

void tsm_queue_put(struct tsm_queue *q, enum tsm_queue_way way, struct tsm_parcel *p,
                   tsm_delivered_fn *done, void *ctx)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct tsm_backlog_state s;
    struct item *i = tsm_alloc(sizeof *i);
    struct list refused = {0};
    pthread_mutex_lock(&q->mutex);
    tsm_backlog_state(q->backlog, &s);
    *i = (struct item){.parcel = tsm_parcel_ref(p),
                       .way = way,
                       .id = p->terms.id,
                       .after = s.last,
                       .until = tsm_monotonic() + PATIENCE_MS * TSM_MSEC,
                       .done = done,
                       .ctx = ctx};
    bool behind = s.done < s.last || q->keeping || q->keep.first;
    bool spools = way == TSM_WAY_SPOOL || (way == TSM_WAY_SAFE && behind);
    append(q->closing ? &refused : spools ? &q->keep : &q->direct, i);
    q->state.pending_bytes += p->content.len;
    if (spools)
        pthread_cond_signal(&q->to_keep);
    else
        tsm_crew_wake(&q->senders);
    pthread_mutex_unlock(&q->mutex);
    fail(q, &refused, TSM_ECLOSING, "shutting down");
    tsm_account_enter(account);
}

void tsm_queue_state(struct tsm_queue *q, struct tsm_queue_state *out)
{
    struct tsm_backlog_state s;
    tsm_backlog_state(q->backlog, &s);
    pthread_mutex_lock(&q->mutex);
    *out = q->state;
    out->behind = s.done < s.last && (s.done < q->missed || is_overdue(q));
    pthread_mutex_unlock(&q->mutex);
    out->spool_bytes = s.bytes + s.taken;
    out->spool_parcels = s.last - s.done;
    out->spool_last = s.last;
    out->damaged = s.damaged;
    out->rejected = tsm_drain_rejected(q->drain);
}

/* ---- opening and closing --------------------------------------------------------------------- */

static int start(struct tsm_queue *q, void *(*run)(void *), struct tsm_err *err)
{
    return tsm_job_start(&q->threads[q->nthreads++], run, q, err);
}

static int open_drain(struct tsm_queue *q, struct tsm_err *err)
{
    const struct tsm_queue_options *opt = &q->opt;
    const struct tsm_drain_options drain = {.fs = opt->fs,
                                            .dir = opt->dir,
                                            .backlog = q->backlog,
                                            .target = opt->target,
                                            .limit = opt->drain_limit,
                                            .numbered = opt->moved != NULL,
                                            .group = opt->group,
                                            .steer = opt->steer,
                                            .steer_ctx = opt->ctx,
                                            .differs = opt->differs,
                                            .deliver = deliver_spooled,
                                            .is_ready = is_ready,
                                            .moves_on = wake_sender,
                                            .ctx = q,
                                            .log = opt->log,
                                            .log_ctx = opt->log_ctx};
    return tsm_drain_open(&drain, &q->drain, err);
}

int tsm_queue_open(const struct tsm_queue_options *opt, struct tsm_queue **out, struct tsm_err *err)
{
    struct tsm_queue *q = tsm_calloc(1, sizeof *q);
    struct tsm_backlog_options backlog = {opt->fs, opt->dir, opt->log, opt->log_ctx};
    q->opt = *opt;
    pthread_mutex_init(&q->mutex, NULL);
    tsm_crew_init(&q->senders);
    pthread_cond_init(&q->to_keep, NULL);
    int rc = opt->dir ? tsm_backlog_open(&backlog, &q->backlog, err) : TSM_OK;
    if (rc == TSM_OK && opt->dir) {
        q->missed = note_backlog(q).last;
        rc = open_drain(q, err);
    }
    for (unsigned i = 0; i < (opt->single ? 1 : SENDERS) && rc == TSM_OK; i++)
        rc = start(q, send_main, err);
    if (rc == TSM_OK && opt->dir)
        rc = start(q, keep_main, err);
    *out = rc == TSM_OK ? q : NULL;
    if (rc != TSM_OK)
        tsm_queue_close(q);
    return rc;
}

int tsm_queue_start(struct tsm_queue *q, struct tsm_err *err)
{
    return q->drain ? tsm_drain_start(q->drain, err) : TSM_OK;
}

void tsm_queue_stop(struct tsm_queue *q)
{
    pthread_mutex_lock(&q->mutex);
    q->closing = true;
    while (tsm_crew_wake(&q->senders))
        continue;
    pthread_cond_broadcast(&q->to_keep);
    pthread_mutex_unlock(&q->mutex);
    for (unsigned i = 0; i < q->nthreads; i++)
        tsm_job_stop(&q->threads[i]);
    /* Only now have the senders put back all parcels, in their order. */
    pthread_mutex_lock(&q->mutex);
    struct list keep = q->keep, late = {0};
    q->keep = (struct list){0};
    while (q->direct.first)
        if (q->direct.first->way == TSM_WAY_SAFE)
            append(&keep, pop(&q->direct));
        else
            append(&late, pop_late(q));
    pthread_mutex_unlock(&q->mutex);
    if (keep.first)
        keep_list(q, &keep);
    fail(q, &late, TSM_ECLOSING, "shutting down");
    tsm_drain_stop(q->drain);
}

void tsm_queue_close(struct tsm_queue *q)
{
    if (!q)
        return;
    tsm_queue_stop(q);
    TSM_ASSERT(!q->direct.first && !q->keep.first && !q->keeping);
    tsm_in_flight_release(&q->flying);
    tsm_drain_close(q->drain);
    tsm_backlog_close(q->backlog);
    tsm_crew_release(&q->senders);
    pthread_cond_destroy(&q->to_keep);
    pthread_mutex_destroy(&q->mutex);
    tsm_free(q);
}
