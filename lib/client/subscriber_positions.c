/* client/subscriber_positions.c: the subscribers' queues as bytes, for the log and snapshots. */
#include "base/account.h"
#include "base/pack.h"
#include "client/subscribers_impl.h"
#include "base/banned.h"

constexpr size_t SAVED_BYTES = 4 << 20; /* of a snapshot, for all queues */

static struct queue *find_queue(const struct tsm_subscribers *s, struct tsm_str key)
{
    struct queue *q = next_queue(s, nullptr);
    while (q && !tsm_str_eq(q->key, key))
        q = next_queue(s, q);
    return q;
}

static uint64_t find_position(const struct queue *q)
{
    uint64_t done = q->last;
    for (size_t k = 0; k <= q->nlanes; k++)
        for (const struct item *i = items_of(q, k); i; i = i->next)
            if (i->write->index && i->write->index <= done)
                done = i->write->index - 1;
    return done;
}

void tsm_subscribers_positions(struct tsm_subscribers *s, struct tsm_buf *out)
{
    pthread_mutex_lock(&s->mutex);
    for (struct queue *q = nullptr; (q = next_queue(s, q));) {
        if (q->moved)
            q->done = find_position(q);
        q->moved = false;
        if (q->done > q->agreed) {
            tsm_pack_text(out, q->key);
            tsm_pack_number(out, q->done);
        }
    }
    pthread_mutex_unlock(&s->mutex);
}

int tsm_subscribers_advance(struct tsm_subscribers *s, struct tsm_str positions,
                            struct tsm_err *err)
{
    struct tsm_unpacker u = {(const uint8_t *)positions.p,
                             (const uint8_t *)positions.p + positions.n};
    struct tsm_str key;
    uint64_t index;
    while (s && u.p < u.end) {
        if (!tsm_unpack_text(&u, &key) || !tsm_unpack_number(&u, UINT64_MAX, &index))
            return tsm_err_set(err, TSM_ECORRUPT, "the positions of subscribers are damaged");
        pthread_mutex_lock(&s->mutex);
        struct queue *q = find_queue(s, key);
        if (q && index > q->agreed) {
            q->agreed = index;
            tsm_queue_forget(q, index);
        }
        pthread_mutex_unlock(&s->mutex);
    }
    return TSM_OK;
}

static void save_write(const struct queue *q, const struct write *w, struct tsm_buf *out)
{
    tsm_pack_text(out, q->key);
    tsm_pack_number(out, w->index);
    tsm_pack_number(out, w->writes);
    tsm_pack_number(out, w->points);
    tsm_pack_text(out, tsm_str(w->bytes, w->n));
}

static void save_queue(const struct queue *q, struct tsm_buf *out)
{
    struct write gap = {0};
    for (size_t k = 0; k <= q->nlanes; k++)
        for (const struct item *i = items_of(q, k); i; i = i->next)
            if (i->write->index && out->len + i->write->n <= SAVED_BYTES)
                save_write(q, i->write, out);
            else if (i->write->index)
                widen_gap(&gap, i->write);
    if (gap.writes)
        save_write(q, &gap, out);
}

void tsm_subscribers_save(struct tsm_subscribers *s, struct tsm_buf *out)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->mutex);
    for (struct queue *q = nullptr; (q = next_queue(s, q));)
        save_queue(q, out);
    pthread_mutex_unlock(&s->mutex);
}

static bool load_write(struct tsm_subscribers *s, struct tsm_unpacker *u)
{
    struct tsm_str key, bytes;
    struct write w = {0};
    if (!tsm_unpack_text(u, &key) || !tsm_unpack_number(u, UINT64_MAX, &w.index) ||
        !tsm_unpack_number(u, UINT64_MAX, &w.writes) ||
        !tsm_unpack_number(u, UINT64_MAX, &w.points) || !tsm_unpack_text(u, &bytes) || !w.index)
        return false;
    struct queue *q = find_queue(s, key);
    if (q) /* else a tool has dropped the subscription, or this node sends nothing */
        tsm_queue_add(q, &w, bytes);
    return true;
}

int tsm_subscribers_load(struct tsm_subscribers *s, struct tsm_str saved, struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(nullptr);
    const uint8_t *p = (const uint8_t *)saved.p;
    struct tsm_unpacker u = {p, saved.n ? p + saved.n : p};
    bool sound = true;
    pthread_mutex_lock(&s->mutex);
    for (struct queue *q = nullptr; (q = next_queue(s, q));)
        tsm_queue_forget(q, UINT64_MAX);
    while (sound && u.p < u.end)
        sound = load_write(s, &u);
    pthread_mutex_unlock(&s->mutex);
    tsm_account_enter(account);
    return sound
               ? TSM_OK
               : tsm_err_set(err, TSM_ECORRUPT, "snapshot: the writes for subscribers are damaged");
}
