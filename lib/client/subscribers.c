/*
 * client/subscribers.c: the queues of the subscriptions, and a thread for each destination.
 *
 * One mutex protects everything. A thread starts with the first write for its destination. It takes
 * writes out of the queue for a request, and puts them back in front if that is to be tried again.
 */
#include "client/subscribers_impl.h"

#include <inttypes.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/url.h"
#include "base/banned.h"

#define FIRST_PAUSE (TSM_SEC / 4) /* after a failure; it doubles */
#define LONGEST_PAUSE (2 * TSM_SEC)
#define SHUNNED (60 * TSM_SEC) /* ANY prefers others to one that has not answered */
#define FRESH (TSM_SEC / 10)   /* for so long the catalog is believed */
#define LOOK (TSM_SEC / 20)
#define LAST (2 * TSM_SEC)
#define COMPLAIN (60 * TSM_SEC)
#define BEHIND (TSM_SEC / 10) /* a write that has waited so long takes later ones along */

enum { JOINED_BYTES = 256 << 10, JOINED_POINTS = 5000 };

/* ---- losses ---------------------------------------------------------------------------------- */

/* Whether the log gets a line: one a minute is enough. */
static bool is_due(int64_t *complained)
{
    int64_t now = tsm_monotonic();
    if (*complained && now - *complained < COMPLAIN)
        return false;
    *complained = now;
    return true;
}

static void say(const struct feed *f, const struct lane *lanes, size_t n, const char *why,
                const char *result)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "subscription to ");
    for (size_t i = 0; i < n; i++) {
        tsm_buf_puts(&text, i ? " or " : "");
        tsm_buf_str(&text, lanes[i].state.url);
    }
    tsm_buf_printf(&text, ": %.*s on %.*s.%.*s: %s; %s", (int)f->name.n, f->name.p,
                   (int)f->database.n, f->database.p, (int)f->rp.n, f->rp.p, why, result);
    f->all->opt.log(f->all->opt.ctx, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

static void tell_losses(struct queue *q, const char *why)
{
    char *text = tsm_asprintf("%" PRIu64 " write%s lost so far, with %" PRIu64 " point%s",
                              q->lost_writes, q->lost_writes == 1 ? "" : "s", q->lost_points,
                              q->lost_points == 1 ? "" : "s");
    say(q->feed, q->lanes, q->nlanes, why, text);
    q->told = q->lost_writes;
    tsm_free(text);
}

/* why NULL: the caller tells. */
static void lose(struct queue *q, struct write *w, const char *why)
{
    w->lost = true;
    q->lost_writes += w->writes;
    q->lost_points += w->points;
    if (why && is_due(&q->complained))
        tell_losses(q, why);
}

/* ---- queues ---------------------------------------------------------------------------------- */

static void leave_write(struct tsm_subscribers *s, struct write *w)
{
    if (--w->users)
        return;
    s->lost_writes += w->lost ? w->writes : 0;
    s->points += w->lost || w->left ? 0 : w->points;
    tsm_free(w);
}

static size_t cost(const struct queue *q, const struct write *w)
{
    return sizeof(struct item) + q->nlanes + sizeof *w + w->n;
}

static struct item *take_out(struct queue *q, struct item **at)
{
    struct item *i = *at;
    *at = i->next;
    if (!*at)
        q->end = at;
    return i;
}

static void put_in(struct queue *q, struct item **at, struct item *i)
{
    i->next = *at;
    *at = i;
    if (!i->next)
        q->end = &i->next;
}

static void finish(struct queue *q, struct item *i)
{
    q->bytes -= cost(q, i->write);
    leave_write(q->feed->all, i->write);
    tsm_free(i);
}

static bool is_ours(const struct queue *q, const struct write *w)
{
    return !w->index || q->feed->all->leads;
}

/* An item of a feed that has ended. */
static void give_up(struct queue *q, struct item *i)
{
    if (is_ours(q, i->write))
        lose(q, i->write, NULL);
    i->write->left = true;
    finish(q, i);
}

/* Of a feed that has ended. The last request that comes back tells the log. */
static void clear(struct queue *q)
{
    while (q->first)
        give_up(q, take_out(q, &q->first));
    if (!q->bytes && q->told < q->lost_writes)
        tell_losses(q, q->feed->why_ended);
}

/* ---- whose turn it is ------------------------------------------------------------------------ */

static bool is_ready(const struct lane *l, int64_t now)
{
    const struct queue *q = l->queue;
    if (!l->thread.runs || l->busy || now < l->paused_until)
        return false;
    for (size_t i = 0; i < q->nlanes && now < l->shunned_until; i++)
        if (q->lanes[i].state.up)
            return false;
    return true;
}

/* The link to the item that this lane is to send now; NULL: there is none. */
static struct item **find_item(struct lane *l, int64_t now)
{
    struct queue *q = l->queue;
    size_t own = (size_t)(l - q->lanes);
    struct item **at = &q->first;
    if (!is_ready(l, now))
        return NULL;
    while (*at && (*at)->refused[own])
        at = &(*at)->next;
    if (*at && !is_ours(q, (*at)->write))
        return NULL;
    for (size_t i = q->turn; *at && i != own; i = (i + 1) % q->nlanes)
        if (!(*at)->refused[i] && is_ready(&q->lanes[i], now))
            return NULL;
    return *at ? at : NULL;
}

/* ---- sending --------------------------------------------------------------------------------- */

static bool may_be_dropped(const struct tsm_subscribers *s, const struct write *w, int64_t now)
{
    return s->opt.catch_up && now - w->came > FRESH && now - s->caught_up > FRESH;
}

/* One thread does it for all. */
static void catch_up(struct tsm_subscribers *s)
{
    bool (*run)(void *) = s->opt.catch_up;
    if (s->catching_up) {
        pthread_cond_wait(&s->changed, &s->mutex);
        return;
    }
    s->catching_up = true;
    pthread_mutex_unlock(&s->mutex);
    bool done = run(s->opt.ctx);
    if (!done)
        tsm_sleep(FIRST_PAUSE, NULL);
    pthread_mutex_lock(&s->mutex);
    if (done)
        s->caught_up = tsm_monotonic();
    s->catching_up = false;
    pthread_cond_broadcast(&s->changed);
}

/* Without the mutex. */
static enum tsm_send_result deliver(struct lane *l, const struct item *i, struct tsm_err *err)
{
    const struct feed *f = l->queue->feed;
    const struct tsm_subscribers_options *opt = &f->all->opt;
    struct tsm_buf text = {0};
    enum tsm_send_result delivery = TSM_DELIVERY_SPOILT;
    int rc = TSM_OK;
    for (; i && rc == TSM_OK; i = i->next)
        if (opt->render)
            rc = opt->render(opt->ctx, tsm_str(i->write->bytes, i->write->n), &text, err);
        else
            tsm_buf_add(&text, i->write->bytes, i->write->n);
    if (rc == TSM_OK && !atomic_load(&f->ended))
        delivery = tsm_destination_send(&l->destination, f->database, f->rp, tsm_buf_view(&text),
                                        err);
    tsm_buf_release(&text);
    return delivery;
}

/* The write of a failed request stays in the queue. */
static void pause_lane(struct lane *l, enum tsm_send_result delivery, const char *why)
{
    int64_t now = tsm_monotonic();
    l->pause = !l->pause ? FIRST_PAUSE : l->pause < LONGEST_PAUSE ? 2 * l->pause : l->pause;
    l->paused_until = now + l->pause;
    l->shunned_until = delivery == TSM_DELIVERY_UNANSWERED ? now + SHUNNED : 0;
    if (is_due(&l->complained))
        say(l->queue->feed, l, 1, why,
            l->queue->nlanes > 1 ? "trying the next destination" : "its writes wait");
}

/* A failure of joined writes may be due to one of them, or to their size. So each gets a request of
 * its own then. */
static void settle(struct lane *l, struct item *i, enum tsm_send_result delivery, const char *why)
{
    struct queue *q = l->queue;
    bool ended = atomic_load(&q->feed->ended), joined = i->next;
    struct item **back = &q->first;
    l->state.up = delivery == TSM_DELIVERY_TAKEN;
    l->state.failures += !l->state.up;
    q->moved |= delivery != TSM_DELIVERY_AWAY;
    for (struct item *next; i; i = next) {
        next = i->next;
        i->refused[l - q->lanes] = !joined && delivery == TSM_DELIVERY_REFUSED;
        i->alone |= delivery != TSM_DELIVERY_AWAY;
        if (l->state.up) {
            l->state.points += i->write->points;
            l->pause = l->shunned_until = 0;
            finish(q, i);
        } else if (ended) {
            give_up(q, i);
        } else if ((!joined && delivery == TSM_DELIVERY_SPOILT) ||
                   !memchr(i->refused, 0, q->nlanes)) {
            lose(q, i->write, why);
            finish(q, i);
        } else {
            put_in(q, back, i);
            back = &i->next;
        }
    }
    if (back != &q->first && delivery != TSM_DELIVERY_SPOILT)
        pause_lane(l, delivery, why);
}

/* The items of one request, as a list. Datagrams wait for no answer, and stay small. */
static struct item *take_joined(struct lane *l, struct item **at)
{
    struct item *first = take_out(l->queue, at), *last = first;
    uint64_t bytes = first->write->n, points = first->write->points;
    bool joins = !first->alone && tsm_monotonic() - first->write->came > BEHIND &&
                 !tsm_str_starts(l->state.url, TSM_STR("udp://"));
    while (joins && *at && !(*at)->alone && is_ours(l->queue, (*at)->write)) {
        bytes += (*at)->write->n;
        points += (*at)->write->points;
        if (bytes > JOINED_BYTES || points > JOINED_POINTS)
            break;
        last->next = take_out(l->queue, at);
        last = last->next;
    }
    last->next = NULL;
    return first;
}

static void send_item(struct lane *l, struct item **at)
{
    struct queue *q = l->queue;
    struct tsm_subscribers *s = q->feed->all;
    struct item *i = take_joined(l, at);
    struct tsm_err err = {0};
    q->turn = (size_t)(l - q->lanes + 1) % q->nlanes;
    l->busy = i;
    pthread_cond_broadcast(&q->changed);
    pthread_mutex_unlock(&s->mutex);
    enum tsm_send_result delivery = deliver(l, i, &err);
    pthread_mutex_lock(&s->mutex);
    l->busy = nullptr;
    settle(l, i, delivery, err.msg);
    pthread_cond_broadcast(&q->changed);
}

static void *run(void *lane)
{
    struct lane *l = lane;
    struct queue *q = l->queue;
    struct tsm_subscribers *s = q->feed->all;
    pthread_mutex_lock(&s->mutex);
    while (!atomic_load(&q->feed->ended)) {
        int64_t now = tsm_monotonic();
        struct item **at = find_item(l, now);
        if (q->told < q->lost_writes && is_due(&q->complained))
            tell_losses(q, "further writes were refused or found no room");
        if (at && may_be_dropped(s, (*at)->write, now))
            catch_up(s);
        else if (at)
            send_item(l, at);
        else
            tsm_cond_wait_for(&q->changed, &s->mutex,
                              q->first && is_ours(q, q->first->write) ? LOOK : COMPLAIN);
    }
    clear(q);
    tsm_destination_release(&l->destination);
    q->feed->threads--;
    pthread_mutex_unlock(&s->mutex);
    return NULL;
}

/* ---- taking in ------------------------------------------------------------------------------- */

/* False: the queue has no thread at all. */
static bool start_threads(struct queue *q, struct tsm_err *err)
{
    bool any = false;
    for (struct lane *l = q->lanes; l < q->lanes + q->nlanes; l++) {
        if (!l->thread.runs && tsm_job_start(&l->thread, run, l, err) == TSM_OK)
            q->feed->threads++;
        q->feed->all->start_failures += !l->thread.runs;
        any |= l->thread.runs;
    }
    return any;
}

/* The caller is its first user. */
static struct write *new_write(uint64_t index, uint64_t writes, uint64_t points,
                               struct tsm_str bytes)
{
    struct write *w = tsm_alloc(sizeof *w + bytes.n);
    *w = (struct write){.users = 1,
                        .n = bytes.n,
                        .index = index,
                        .writes = writes,
                        .points = points,
                        .came = tsm_monotonic()};
    memcpy(w->bytes, bytes.p, bytes.n);
    return w;
}

static void append(struct queue *q, struct write *w)
{
    struct item *i = tsm_calloc(1, sizeof *i + q->nlanes);
    i->write = w;
    w->users++;
    q->bytes += cost(q, w);
    put_in(q, q->end, i);
}

/* The leader may still deliver it, so it is not lost yet. */
static void add_to_gap(struct queue *q, struct write *w)
{
    static_assert(offsetof(struct item, next) == 0);
    if (!q->first || ((struct item *)q->end)->write->n) {
        struct write *gap = new_write(0, 0, 0, TSM_STR(""));
        gap->users = 0;
        append(q, gap);
    }
    widen_gap(((struct item *)q->end)->write, w);
    w->left = true;
}

static void add(struct queue *q, struct write *w)
{
    struct tsm_err err;
    bool fits = w->n && (!q->bytes || q->bytes + cost(q, w) <= q->feed->all->opt.memory);
    q->last = w->index > q->last ? w->index : q->last;
    if (!start_threads(q, &err))
        lose(q, w, err.msg);
    else if (fits)
        append(q, w);
    else if (is_ours(q, w))
        lose(q, w, "does not keep up, its queue is full");
    else
        add_to_gap(q, w);
    if (is_ours(q, w))
        pthread_cond_broadcast(&q->changed);
}

bool tsm_subscribers_exist(const struct tsm_subscribers *s)
{
    return s && atomic_load(&s->exist);
}

void tsm_subscribers_send(struct tsm_subscribers *s, struct tsm_str database, struct tsm_str rp,
                          uint64_t index, struct tsm_str write, uint64_t points)
{
    /* The memory outlives the request that is counted on this thread. */
    struct tsm_account *account = tsm_account_enter(NULL);
    pthread_mutex_lock(&s->mutex);
    for (struct feed *f = s->feeds; f && write.n; f = f->next) {
        if (!tsm_str_eq(f->database, database) || !(rp.n ? tsm_str_eq(f->rp, rp) : f->is_default))
            continue;
        struct write *w = new_write(index, 1, points, write);
        for (size_t i = 0; i < f->nqueues; i++)
            add(&f->queues[i], w);
        leave_write(s, w);
    }
    pthread_mutex_unlock(&s->mutex);
    tsm_account_enter(account);
}

/* ---- among members --------------------------------------------------------------------------- */

static void lose_gaps(struct queue *q)
{
    for (struct item **at = &q->first; *at;) {
        if ((*at)->write->n) {
            at = &(*at)->next;
            continue;
        }
        lose(q, (*at)->write, nullptr);
        finish(q, take_out(q, at));
        q->moved = true;
    }
    if (q->told < q->lost_writes)
        tell_losses(
            q, "a gap, as not all waiting writes were kept across a restart or a change of leader");
}

void tsm_subscribers_lead(struct tsm_subscribers *s, bool leads)
{
    pthread_mutex_lock(&s->mutex);
    for (struct queue *q = nullptr; leads && !s->leads && (q = next_queue(s, q));) {
        lose_gaps(q);
        pthread_cond_broadcast(&q->changed);
    }
    s->leads = leads;
    pthread_mutex_unlock(&s->mutex);
}

void tsm_queue_forget(struct queue *q, uint64_t index)
{
    for (struct item **at = &q->first; *at;) {
        struct write *w = (*at)->write;
        if (!w->index || w->index > index) {
            at = &(*at)->next;
            continue;
        }
        w->left = true;
        finish(q, take_out(q, at));
    }
}

void tsm_queue_add(struct queue *q, const struct write *head, struct tsm_str bytes)
{
    struct write *w = new_write(head->index, head->writes, head->points, bytes);
    add(q, w);
    leave_write(q->feed->all, w);
}

/* ---- the subscriptions ----------------------------------------------------------------------- */

static void init_lane(struct lane *l, struct queue *q, struct tsm_str url)
{
    struct feed *f = q->feed;
    struct tsm_buf shown = {0};
    tsm_url_redact(&shown, url);
    l->queue = q;
    l->destination.url = tsm_arena_printf(&f->arena, "%.*s", (int)url.n, url.p);
    l->destination.timeout = f->all->opt.timeout;
    l->destination.stop = &f->ended;
    l->state.url = tsm_arena_str(&f->arena, tsm_buf_view(&shown));
    l->state.up = true;
    tsm_buf_release(&shown);
}

static void name_queue(struct queue *q)
{
    struct feed *f = q->feed;
    struct tsm_buf key = {0};
    tsm_pack_text(&key, f->database);
    tsm_pack_text(&key, f->rp);
    tsm_pack_text(&key, f->name);
    tsm_pack_number(&key, f->created);
    tsm_pack_number(&key, (uint64_t)(q - f->queues));
    q->key = tsm_arena_str(&f->arena, tsm_buf_view(&key));
    tsm_buf_release(&key);
}

static struct feed *new_feed(struct tsm_subscribers *s, struct tsm_str database, struct tsm_str rp,
                             const struct tsm_subscription *sub)
{
    struct feed *f = tsm_calloc(1, sizeof *f);
    bool any = tsm_str_eq(sub->mode, TSM_STR("ANY"));
    f->all = s;
    f->database = tsm_arena_str(&f->arena, database);
    f->rp = tsm_arena_str(&f->arena, rp);
    f->name = tsm_arena_str(&f->arena, sub->name);
    f->mode = tsm_arena_str(&f->arena, sub->mode);
    f->created = sub->created;
    f->nlanes = sub->ndestinations;
    f->nqueues = any && f->nlanes ? 1 : f->nlanes;
    f->lanes = tsm_calloc(f->nlanes + 1, sizeof *f->lanes);
    f->queues = tsm_calloc(f->nqueues + 1, sizeof *f->queues);
    for (size_t i = 0; i < f->nqueues; i++) {
        struct queue *q = &f->queues[i];
        *q = (struct queue){
            .feed = f, .lanes = &f->lanes[i], .nlanes = any ? f->nlanes : 1, .end = &q->first};
        pthread_cond_init(&q->changed, NULL);
        name_queue(q);
    }
    for (size_t i = 0; i < f->nlanes; i++)
        init_lane(&f->lanes[i], &f->queues[any ? 0 : i], sub->destinations[i]);
    return f;
}

/* Waits for its threads. */
static void free_feed(struct feed *f)
{
    for (size_t i = 0; i < f->nlanes; i++)
        tsm_job_stop(&f->lanes[i].thread);
    for (size_t i = 0; i < f->nqueues; i++)
        pthread_cond_destroy(&f->queues[i].changed);
    tsm_free(f->lanes);
    tsm_free(f->queues);
    tsm_arena_release(&f->arena);
    tsm_free(f);
}

static bool is_same(const struct feed *f, struct tsm_str database, struct tsm_str rp,
                    const struct tsm_subscription *sub)
{
    bool same = tsm_str_eq(f->database, database) && tsm_str_eq(f->rp, rp) &&
                tsm_str_eq(f->name, sub->name) && tsm_str_eq(f->mode, sub->mode) &&
                f->created == sub->created && f->nlanes == sub->ndestinations;
    for (size_t i = 0; i < f->nlanes && same; i++)
        same = tsm_str_eq(tsm_str_of(f->lanes[i].destination.url), sub->destinations[i]);
    return same;
}

/* Takes it out of s->feeds, or makes it. */
static struct feed *take_feed(struct tsm_subscribers *s, struct tsm_str database, struct tsm_str rp,
                              const struct tsm_subscription *sub)
{
    for (struct feed **at = &s->feeds, *f; (f = *at); at = &f->next)
        if (is_same(f, database, rp, sub)) {
            *at = f->next;
            return f;
        }
    return new_feed(s, database, rp, sub);
}

static void end_feeds(struct tsm_subscribers *s, const char *why)
{
    for (struct feed *f; (f = s->feeds);) {
        s->feeds = f->next;
        f->next = s->ended;
        s->ended = f;
        f->why_ended = why;
        atomic_store(&f->ended, true);
        for (size_t i = 0; i < f->nqueues; i++) {
            clear(&f->queues[i]);
            pthread_cond_broadcast(&f->queues[i].changed);
        }
    }
}

/* Frees the feeds whose threads need the mutex no more. */
static void sweep(struct tsm_subscribers *s)
{
    for (struct feed **at = &s->ended, *f; (f = *at);) {
        if (f->threads) {
            at = &f->next;
        } else {
            *at = f->next;
            free_feed(f);
        }
    }
}

void tsm_subscribers_update(struct tsm_subscribers *s, const struct tsm_meta *m)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct feed *feeds = NULL, **end = &feeds;
    pthread_mutex_lock(&s->mutex);
    for (size_t d = 0; d < m->ndatabases; d++) {
        const struct tsm_database *db = &m->databases[d];
        for (size_t p = 0; p < db->nrps; p++) {
            const struct tsm_rp *rp = &db->rps[p];
            for (size_t i = 0; i < rp->nsubscriptions; i++, end = &(*end)->next) {
                *end = take_feed(s, db->name, rp->name, &rp->subscriptions[i]);
                (*end)->is_default = tsm_str_eq(rp->name, db->default_rp);
            }
        }
    }
    *end = NULL;
    end_feeds(s, "it was dropped");
    s->feeds = feeds;
    atomic_store(&s->exist, feeds != nullptr);
    sweep(s);
    pthread_mutex_unlock(&s->mutex);
    tsm_account_enter(account);
}

/* ---- the whole ------------------------------------------------------------------------------- */

static struct tsm_subscription_state state_of(const struct feed *f, struct tsm_arena *a)
{
    struct tsm_subscription_state st = {
        .database = tsm_arena_str(a, f->database),
        .rp = tsm_arena_str(a, f->rp),
        .name = tsm_arena_str(a, f->name),
        .mode = tsm_arena_str(a, f->mode),
        .destinations = tsm_arena_calloc(a, (f->nlanes + 1) * sizeof *st.destinations),
        .n = f->nlanes};
    for (size_t i = 0; i < f->nqueues; i++) {
        st.queue_bytes += f->queues[i].bytes;
        st.unlogged += f->queues[i].moved || f->queues[i].done > f->queues[i].agreed;
        st.lost_writes += f->queues[i].lost_writes;
        st.lost_points += f->queues[i].lost_points;
    }
    for (size_t i = 0; i < f->nlanes; i++) {
        st.destinations[i] = f->lanes[i].state;
        st.destinations[i].url = tsm_arena_str(a, f->lanes[i].state.url);
    }
    return st;
}

struct tsm_subscribers_state tsm_subscribers_state(struct tsm_subscribers *s, struct tsm_arena *a)
{
    size_t n = 0;
    pthread_mutex_lock(&s->mutex);
    struct tsm_subscribers_state st = {
        .points = s->points, .lost_writes = s->lost_writes, .start_failures = s->start_failures};
    for (const struct feed *f = s->feeds; f; f = f->next)
        n++;
    st.subscriptions = tsm_arena_calloc(a, (n + 1) * sizeof *st.subscriptions);
    for (const struct feed *f = s->feeds; f; f = f->next)
        st.subscriptions[st.n++] = state_of(f, a);
    pthread_mutex_unlock(&s->mutex);
    return st;
}

struct tsm_subscribers *tsm_subscribers_new(const struct tsm_subscribers_options *opt)
{
    struct tsm_subscribers *s = tsm_calloc(1, sizeof *s);
    s->opt = *opt;
    s->opt.timeout = opt->timeout ? opt->timeout : TSM_DESTINATION_TIMEOUT;
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->changed, NULL);
    return s;
}

void tsm_subscribers_detach(struct tsm_subscribers *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->mutex);
    s->opt.catch_up = NULL;
    while (s->catching_up)
        pthread_cond_wait(&s->changed, &s->mutex);
    pthread_mutex_unlock(&s->mutex);
}

static bool has_writes(const struct tsm_subscribers *s)
{
    for (struct queue *q = nullptr; (q = next_queue(s, q));)
        for (size_t k = 0; k <= q->nlanes; k++)
            if (items_of(q, k) && is_ours(q, items_of(q, k)->write))
                return true;
    return false;
}

void tsm_subscribers_drain(struct tsm_subscribers *s)
{
    int64_t end = tsm_monotonic() + LAST;
    pthread_mutex_lock(&s->mutex);
    while (has_writes(s) && tsm_monotonic() < end)
        tsm_cond_wait_for(&s->changed, &s->mutex, LOOK);
    pthread_mutex_unlock(&s->mutex);
}

void tsm_subscribers_free(struct tsm_subscribers *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->mutex);
    s->leads = false; /* the log has what waits */
    end_feeds(s, "shutting down");
    pthread_mutex_unlock(&s->mutex);
    for (struct feed *f; (f = s->ended);) {
        s->ended = f->next;
        free_feed(f);
    }
    pthread_cond_destroy(&s->changed);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}
