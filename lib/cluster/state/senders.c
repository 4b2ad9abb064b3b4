/* cluster/state/senders.c: a sorted list of numbers for each sender. There are few of both: a
 * sender ends his numbers soon. */
#include "cluster/state/senders.h"

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/banned.h"

#define FORGOTTEN (24 * TSM_HOUR)
enum {
    SENDERS_MOST = 10000, /* whoever would make more of them makes others be forgotten */
    NUMBERS_MOST = 10000, /* of one that have not ended */
};

struct applied {
    uint64_t number;
    struct tsm_outcome outcome; /* its cause is of tsm_alloc() */
};

struct sender {
    uint64_t id;
    int64_t used;   /* time of the last entry */
    uint64_t first; /* number that has not ended */
    struct applied *applied;
    size_t n, cap;
};

struct tsm_senders {
    struct sender *senders; /* in the order in which they came */
    size_t n, cap;
};

struct tsm_senders *tsm_senders_new(void)
{
    return tsm_calloc(1, sizeof(struct tsm_senders));
}

/* Forgets the first numbers of a sender. */
static void end_numbers(struct sender *s, size_t n)
{
    for (size_t i = 0; i < n; i++)
        tsm_free((char *)s->applied[i].outcome.cause.p);
    s->n -= n;
    if (n && s->n)
        memmove(s->applied, s->applied + n, s->n * sizeof *s->applied);
}

static void forget(struct tsm_senders *s, size_t i)
{
    end_numbers(&s->senders[i], s->senders[i].n);
    tsm_free(s->senders[i].applied);
    memmove(s->senders + i, s->senders + i + 1, (--s->n - i) * sizeof *s->senders);
}

static void forget_all(struct tsm_senders *s)
{
    while (s->n)
        forget(s, s->n - 1);
}

void tsm_senders_free(struct tsm_senders *s)
{
    if (!s)
        return;
    forget_all(s);
    tsm_free(s->senders);
    tsm_free(s);
}

static struct sender *find_sender(const struct tsm_senders *s, uint64_t id)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->senders[i].id == id)
            return &s->senders[i];
    return NULL;
}

/* How many of the applied numbers are below this one. */
static size_t count_below(const struct sender *s, uint64_t number)
{
    size_t n = s->n; /* it is mostly the newest */
    while (n && s->applied[n - 1].number >= number)
        n--;
    return n;
}

const struct tsm_outcome *tsm_senders_find(const struct tsm_senders *s,
                                           const struct tsm_write_id *o)
{
    static const struct tsm_outcome ended = {.points = UINT64_MAX}; /* nobody waits for it */
    const struct sender *from = o->sender && !o->watched ? find_sender(s, o->sender) : NULL;
    if (!from)
        return NULL;
    if (o->number < from->first)
        return &ended;
    size_t i = count_below(from, o->number);
    return i < from->n && from->applied[i].number == o->number ? &from->applied[i].outcome : NULL;
}

static struct sender *add_sender(struct tsm_senders *s, uint64_t id, int64_t now)
{
    size_t oldest = 0;
    for (size_t i = s->n; i-- > 0;)
        if (now - s->senders[i].used > FORGOTTEN)
            forget(s, i);
    for (size_t i = 1; i < s->n; i++)
        if (s->senders[i].used < s->senders[oldest].used)
            oldest = i;
    if (s->n == SENDERS_MOST)
        forget(s, oldest);
    TSM_GROW(s->senders, s->n + 1, s->cap);
    s->senders[s->n] = (struct sender){.id = id, .first = 1};
    return &s->senders[s->n++];
}

/* The outcome of the first time stays. */
static void add_number(struct sender *s, uint64_t number, const struct tsm_outcome *outcome)
{
    size_t i = count_below(s, number);
    if (i < s->n && s->applied[i].number == number)
        return;
    TSM_GROW(s->applied, s->n + 1, s->cap);
    memmove(s->applied + i + 1, s->applied + i, (s->n++ - i) * sizeof *s->applied);
    s->applied[i] = (struct applied){number, *outcome};
    struct tsm_str cause = outcome->cause;
    s->applied[i].outcome.cause = tsm_str(cause.n ? tsm_strndup(cause.p, cause.n) : NULL, cause.n);
}

void tsm_senders_add(struct tsm_senders *s, const struct tsm_write_id *o, int64_t now,
                     const struct tsm_outcome *outcome)
{
    if (!o->sender || o->watched) /* a watch keeps its own count */
        return;
    struct sender *from = find_sender(s, o->sender);
    if (!from)
        from = add_sender(s, o->sender, now);
    from->used = now;
    if (o->first > from->first) {
        from->first = o->first;
        end_numbers(from, count_below(from, o->first));
    }
    if (from->n == NUMBERS_MOST) /* then the oldest may be applied again, but none is lost */
        end_numbers(from, 1);
    if (o->number >= from->first)
        add_number(from, o->number, outcome);
}

/* ---- bytes ----------------------------------------------------------------------------------- */

void tsm_senders_encode(const struct tsm_senders *s, struct tsm_buf *out)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct sender *from = &s->senders[i];
        uint64_t next = from->first;
        uint8_t *head = tsm_buf_room(out, 16);
        tsm_put_be64(head, from->id);
        tsm_put_be64(head + 8, (uint64_t)from->used);
        out->len += 16;
        tsm_pack_number(out, from->first);
        tsm_pack_number(out, from->n);
        for (size_t k = 0; k < from->n; k++) {
            const struct applied *a = &from->applied[k];
            tsm_pack_number(out, a->number - next);
            tsm_pack_number(out, a->outcome.points);
            tsm_pack_number(out, a->outcome.rejected << 2 | (uint64_t)a->outcome.refused << 1 |
                                     a->outcome.expired);
            if (a->outcome.rejected || a->outcome.refused) {
                tsm_pack_text(out, a->outcome.cause);
            }
            next = a->number + 1;
        }
    }
}

static bool get_number(struct tsm_unpacker *u, struct sender *s, uint64_t *next)
{
    uint64_t gap, rejected;
    struct tsm_outcome outcome = {0};
    if (!tsm_unpack_number(u, UINT64_MAX - *next, &gap) ||
        !tsm_unpack_number(u, UINT64_MAX, &outcome.points) ||
        !tsm_unpack_number(u, UINT64_MAX, &rejected))
        return false;
    outcome.rejected = rejected >> 2;
    outcome.refused = rejected >> 1 & 1;
    outcome.expired = rejected & 1;
    if ((outcome.rejected || outcome.refused) && !tsm_unpack_text(u, &outcome.cause))
        return false;
    add_number(s, *next + gap, &outcome);
    *next += gap + 1;
    return true;
}

static bool get_sender(struct tsm_unpacker *u, struct tsm_senders *s)
{
    const uint8_t *head;
    uint64_t first, n;
    if (s->n == SENDERS_MOST || !tsm_unpack_bytes(u, 16, &head) ||
        !tsm_unpack_number(u, UINT64_MAX, &first) || !tsm_unpack_number(u, NUMBERS_MOST, &n))
        return false;
    TSM_GROW(s->senders, s->n + 1, s->cap);
    struct sender *from = &s->senders[s->n++];
    *from = (struct sender){
        .id = tsm_get_be64(head), .used = (int64_t)tsm_get_be64(head + 8), .first = first};
    bool good = true;
    for (uint64_t i = 0, next = first; i < n && good; i++)
        good = get_number(u, from, &next);
    return good;
}

int tsm_senders_decode(struct tsm_senders *s, struct tsm_str bytes, struct tsm_err *err)
{
    const uint8_t *p = (const uint8_t *)bytes.p;
    struct tsm_unpacker u = {p, bytes.n ? p + bytes.n : p};
    forget_all(s);
    while (u.p < u.end)
        if (!get_sender(&u, s)) {
            forget_all(s);
            return tsm_err_set(err, TSM_ECORRUPT, "snapshot: the list of senders is damaged");
        }
    return TSM_OK;
}
