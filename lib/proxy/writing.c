/* proxy/writing.c: a write that one target or several get. */
#include "proxy/writing.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/names.h"
#include "base/num.h"
#include "format/line.h"
#include "proxy/write_order.h"
#include "base/banned.h"

enum { ROUNDS_MOST = 32, PARTITIONS = 4 };
enum { LOST_MOST = 10 }; /* names in an answer */

struct part {
    struct tsm_writing *writing;
    struct tsm_queue *queue;
    struct tsm_parcel *parcel;
    size_t round;
    bool failed;
};

struct tsm_writing {
    pthread_mutex_t mutex;
    struct part *all;
    size_t n, cap, unsent;
    size_t ends[ROUNDS_MOST], pauses; /* between rounds: meta/split_fields.h */
    size_t round;                     /* that is being cut; later: the first that is not sent */
    uint64_t *hashes;                 /* of the series of all points, while they are cut */
    bool mixes_types;
    enum tsm_queue_way way;
    size_t left; /* parts whose targets have not answered */
    size_t stored, spooled;
    bool any;   /* the spool is enough */
    bool parts; /* each has other points */
    int code;   /* of the first failure */
    uint64_t rejected;
    uint64_t expired; /* of those; as at a node, they are reported only if there are no others */
    struct tsm_buf message, cause;
    uint32_t cause_place;     /* of its point in the write: the earliest one is named */
    struct tsm_response head; /* that came with the cause */
    struct tsm_name_set lost; /* measurements whose points were not stored, in the arena */
    struct tsm_arena names;
    struct tsm_parcel_terms terms;
    uint64_t epoch, fence;     /* of the map */
    struct tsm_rejected *list; /* for an id, or terms.lists; causes in the arena */
    size_t nlist, caplist;
    uint64_t fewest; /* points that a target has rejected */
    void (*differs)(void *ctx, struct tsm_str database, struct tsm_str cause);
    void *differs_ctx;
    tsm_written_fn *done;
    void *ctx;
};

static void note_names(struct tsm_writing *w, const struct tsm_parcel *p, struct tsm_name_set *set)
{
    struct tsm_points points = {0};
    tsm_parcel_parse(tsm_buf_view(&p->content), &points);
    for (size_t i = 0; i < points.n; i++) {
        struct tsm_str name = tsm_series_measurement(points.points[i].raw_key);
        if (tsm_name_set_find(set, name, 0) == SIZE_MAX)
            tsm_name_set_add(set, tsm_arena_str(&w->names, name), 0);
    }
    tsm_points_release(&points);
}

/* Finds the measurements of the parts that have failed. False: some of their points may be
 * stored. */
static bool find_lost(struct tsm_writing *w)
{
    struct tsm_name_set stored = {0};
    bool whole = w->code != TSM_EUNKNOWN;
    for (size_t i = 0; i < w->n; i++)
        note_names(w, w->all[i].parcel,
                   w->all[i].failed || w->all[i].round >= w->round ? &w->lost : &stored);
    for (size_t i = 0; i < w->lost.n && whole; i++)
        whole = tsm_name_set_find(&stored, w->lost.items[i].s, 0) == SIZE_MAX;
    tsm_name_set_release(&stored);
    return whole;
}

/* Some groups have their part, others do not. The client has to send all of it again. */
static void tell_incomplete(struct tsm_writing *w)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, find_lost(w)
                            ? "write incomplete, send it again: no points were stored of "
                            : "write incomplete, send it again: points may be missing of ");
    for (size_t i = 0; i < w->lost.n && i < LOST_MOST; i++) {
        tsm_buf_puts(&text, i ? ", " : "");
        tsm_buf_str(&text, w->lost.items[i].s);
    }
    if (w->lost.n > LOST_MOST)
        tsm_buf_printf(&text, " and %zu more measurements", w->lost.n - LOST_MOST);
    tsm_buf_puts(&text, ": ");
    tsm_buf_str(&text, tsm_buf_view(&w->message));
    tsm_buf_release(&w->message);
    w->message = text;
    w->code = TSM_EUNKNOWN;
}

static void note_rejected(struct tsm_writing *w, const struct tsm_delivered *d)
{
    for (size_t i = 0; i < d->nlist && d->list[i].point - 1 < d->parcel->points; i++) {
        TSM_GROW(w->list, w->nlist + 1, w->caplist);
        w->list[w->nlist++] = (struct tsm_rejected){d->parcel->places[d->list[i].point - 1],
                                                    tsm_arena_str(&w->names, d->list[i].cause)};
    }
}

/* Who gets the points out of the spool will reject a wrong type as well, but has its own limit of
 * size. */
static bool may_differ(const struct tsm_writing *w)
{
    return w->rejected && (w->fewest < w->rejected || (w->spooled && w->head.code == TSM_ELIMIT));
}

static void finish_write(struct tsm_writing *w)
{
    if (w->differs && may_differ(w))
        w->differs(w->differs_ctx, w->all[0].parcel->database, tsm_buf_view(&w->cause));
    if (w->code != TSM_OK && w->parts && w->stored + w->spooled)
        tell_incomplete(w);
    struct tsm_write_result r = {.code = w->code, .routed = true};
    if (r.code == TSM_OK && !w->stored && !w->any) {
        r.code = TSM_EUNKNOWN;
        tsm_buf_puts(&w->message, "no server has answered; the points wait for them");
    }
    r.message = tsm_buf_cstr(&w->message);
    if (r.code == TSM_OK && w->rejected) {
        r.rejected = w->rejected > w->expired ? w->rejected - w->expired : w->expired;
        r.first_cause = tsm_buf_cstr(&w->cause);
        r.expired = w->head.reason == TSM_REASON_EXPIRED;
    }
    if (w->nlist && r.rejected && w->nlist == w->rejected) {
        tsm_rejected_sort(w->list, w->nlist);
        r.list = w->list;
        r.nlist = w->nlist;
    }
    w->done(w->ctx, &r);
    for (size_t i = 0; i < w->n; i++)
        tsm_parcel_unref(w->all[i].parcel);
    tsm_free(w->all);
    tsm_free(w->list);
    tsm_buf_release(&w->message);
    tsm_buf_release(&w->cause);
    tsm_name_set_release(&w->lost);
    tsm_arena_release(&w->names);
    pthread_mutex_destroy(&w->mutex);
    tsm_free(w);
}

static void send_round(struct tsm_writing *w, tsm_delivered_fn *done)
{
    size_t round = SIZE_MAX, left = 0;
    for (size_t i = 0; i < w->n; i++)
        if (w->all[i].round >= w->round && w->all[i].round < round)
            round = w->all[i].round;
    w->round = round + 1;
    for (size_t i = 0; i < w->n; i++)
        left += w->all[i].round == round;
    w->left = left;
    w->unsent -= left;
    for (size_t i = 0; left; i++) { /* w may be gone during the last one */
        if (w->all[i].round != round)
            continue;
        left--;
        struct tsm_parcel *p = tsm_parcel_ref(w->all[i].parcel);
        tsm_queue_put(w->all[i].queue, w->way, p, done, &w->all[i]);
        tsm_parcel_unref(p);
    }
}

static void delivered(void *ctx, const struct tsm_delivered *d)
{
    struct part *part = ctx;
    struct tsm_writing *w = part->writing;
    pthread_mutex_lock(&w->mutex);
    if (d->code != TSM_OK) {
        if (w->code == TSM_OK || d->code == TSM_EUNKNOWN)
            w->code = d->code;
        if (!w->message.len)
            tsm_buf_str(&w->message, d->message);
        part->failed = true;
    } else if (d->spooled) {
        w->spooled++;
    } else {
        w->fewest = !w->stored || d->rejected < w->fewest ? d->rejected : w->fewest;
        w->stored++;
    }
    const struct tsm_parcel *p = d->parcel;
    uint32_t place = p->places && d->first_rejected < p->points ? p->places[d->first_rejected] : 0;
    if (w->parts && d->head.reason == TSM_REASON_EXPIRED) {
        w->expired += d->rejected;
        place = UINT32_MAX;
    }
    if (p->places && (p->terms.id.sender || p->terms.lists))
        note_rejected(w, d);
    if (d->rejected && (!w->cause.len || place < w->cause_place)) {
        w->cause_place = place;
        tsm_buf_reset(&w->cause);
        tsm_buf_str(&w->cause, d->message);
        w->head = d->head;
    }
    if (w->parts)
        w->rejected += d->rejected;
    else
        w->rejected = d->rejected > w->rejected ? d->rejected : w->rejected;
    bool last = --w->left == 0;
    pthread_mutex_unlock(&w->mutex);
    if (last && w->code == TSM_OK && w->unsent)
        send_round(w, delivered);
    else if (last)
        finish_write(w);
}

/* The last blank of a line and the number behind it. */
struct ending {
    struct tsm_str text;
    int64_t time;
};

/* A line that ends in its time in nanoseconds is taken as it is. Points of Prometheus have no line:
 * their text is the key. Lines often end like the one before. */
static bool is_complete(const struct tsm_point *p, struct ending *last)
{
    struct tsm_str s = p->text;
    if (s.n <= p->raw_key.n)
        return false;
    if (last->text.n && last->time == p->time && s.n > last->text.n &&
        memcmp(s.p + s.n - last->text.n, last->text.p, last->text.n) == 0)
        return true;
    const char *space = memrchr(s.p, ' ', s.n);
    int64_t time;
    if (!space || !tsm_parse_int(tsm_str(space + 1, s.n - (size_t)(space + 1 - s.p)), &time))
        return false;
    *last = (struct ending){tsm_str(space, s.n - (size_t)(space - s.p)), time};
    return time == p->time;
}

/* Of the lines that pack() takes, if they are complete. */
static size_t bytes_of_lines(const struct tsm_points *points, const uint64_t *groups,
                             uint64_t group, size_t from, size_t most)
{
    size_t bytes = 0;
    for (size_t i = from; i < points->n && bytes < most; i++)
        if (!groups || groups[i] == group)
            bytes += points->points[i].text.n + 1;
    return bytes < most ? bytes : most;
}

/* From the point *from on, at most so many bytes, but one point at least. *from: the next one. */
static struct tsm_parcel *pack(struct tsm_str db, struct tsm_str rp,
                               const struct tsm_points *points, const uint64_t *groups,
                               uint64_t group, size_t *from, size_t most)
{
    struct tsm_parcel *p = tsm_parcel_new(TSM_PARCEL_POINTS, db, rp);
    struct ending last = {0};
    size_t i = *from;
    p->any_number = points->fit == TSM_FIT_ANY;
    tsm_buf_grow(&p->content, bytes_of_lines(points, groups, group, i, most));
    for (; i < points->n; i++) {
        const struct tsm_point *point = &points->points[i];
        if (groups && groups[i] != group)
            continue;
        if (p->points && p->content.len + point->text.n > most)
            break;
        if (is_complete(point, &last))
            tsm_buf_str(&p->content, point->text);
        else
            tsm_line_point(&p->content, point, points->fields);
        tsm_buf_byte(&p->content, '\n');
        p->points++;
    }
    *from = i;
    return p;
}

struct tsm_parcel *tsm_writing_pack(struct tsm_str db, struct tsm_str rp,
                                    const struct tsm_points *points, const uint64_t *groups,
                                    uint64_t group)
{
    return pack(db, rp, points, groups, group, &(size_t){0}, SIZE_MAX);
}

struct tsm_writing *tsm_writing_new(bool parts, bool any, tsm_written_fn *done, void *ctx)
{
    struct tsm_writing *w = tsm_calloc(1, sizeof *w);
    *w = (struct tsm_writing){.any = any, .parts = parts, .done = done, .ctx = ctx};
    pthread_mutex_init(&w->mutex, NULL);
    return w;
}

void tsm_writing_compare(struct tsm_writing *w,
                         void (*differs)(void *ctx, struct tsm_str database, struct tsm_str cause),
                         void *ctx)
{
    w->differs = differs;
    w->differs_ctx = ctx;
}

void tsm_writing_add(struct tsm_writing *w, struct tsm_queue *q, struct tsm_parcel *p)
{
    TSM_GROW(w->all, w->n + 1, w->cap);
    w->all[w->n++] = (struct part){w, q, tsm_parcel_ref(p), w->round, false};
}

void tsm_writing_set_terms(struct tsm_writing *w, const struct tsm_parcel_terms *terms,
                           const struct tsm_group_map *map)
{
    w->terms = *terms;
    w->epoch = map->epoch;
    w->fence = map->fence;
}

/* An id must always stand for the same points in a group, or a repetition would lose some. So a
 * piece of a write has a sender of its own, and another one when the map divides differently.
 * to 0: up to the end. A group keeps few senders, so writes of any length share that one. */
static uint64_t sender_of_piece(const struct tsm_writing *w, size_t from, size_t to)
{
    char text[5 * TSM_NUM_MAX];
    snprintf(text, sizeof text, "%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%zu.%zu", w->terms.id.sender,
             w->epoch, w->fence, from, to);
    return XXH3_64bits(text, strlen(text)) | 1;
}

/* p has the points of a group from `from` on. There is room for one more hash. */
static void note_series(const struct tsm_writing *w, struct tsm_parcel *p, const uint64_t *groups,
                        uint64_t group, size_t from)
{
    p->series = tsm_calloc(p->points + 1, sizeof *p->series);
    p->places = tsm_calloc(p->points + 1, sizeof *p->places);
    p->write = (uintptr_t)w;
    for (size_t i = from; p->nseries < p->points; i++)
        if (!groups || groups[i] == group) {
            p->places[p->nseries] = (uint32_t)i + 1;
            p->series[p->nseries++] = w->hashes[i];
        }
}

void tsm_writing_find_rounds(struct tsm_writing *w, const struct tsm_split_fields *fields,
                             const struct tsm_points *points)
{
    w->pauses = tsm_split_fields_rounds(fields, points, w->ends, ROUNDS_MOST) - 1;
}

/* Consecutive pieces of a write mostly share series, and would be sent one at a time. Partitions
 * share none. Their parcels alternate, as only the first parcel of a queue can leave. */
static void cut_by_series(struct tsm_writing *w, struct tsm_queue *q, struct tsm_str db,
                          struct tsm_str rp, const struct tsm_points *points,
                          const uint64_t *groups, uint64_t group)
{
    uint64_t *partitions = tsm_calloc(points->n, sizeof *partitions);
    size_t from[PARTITIONS] = {0}, left = 0;
    for (size_t i = 0; i < points->n; i++) {
        bool own = !groups || groups[i] == group;
        partitions[i] = own ? (w->hashes[i] >> 32) % PARTITIONS : PARTITIONS;
        left += own;
    }
    for (size_t k = 0; left; k = (k + 1) % PARTITIONS) {
        size_t first = from[k];
        struct tsm_parcel *p = pack(db, rp, points, partitions, k, &from[k], TSM_PARCEL_MOST);
        p->terms = w->terms;
        note_series(w, p, partitions, k, first);
        if (p->points)
            tsm_writing_add(w, q, p);
        left -= p->points;
        tsm_parcel_unref(p);
    }
    tsm_free(partitions);
}

void tsm_writing_cut(struct tsm_writing *w, struct tsm_queue *q, struct tsm_str db,
                     struct tsm_str rp, const struct tsm_points *points, const uint64_t *groups,
                     uint64_t group)
{
    struct tsm_points head = *points; /* up to the end of the round */
    bool direct = !w->any;            /* a spool sends one batch at a time */
    if (direct && !w->hashes) {
        w->hashes = tsm_order_hashes(points);
        w->mixes_types = tsm_order_mixes_types(points);
    }
    w->round = 0;
    /* The pieces of a write with an id are named by their positions: sender_of_piece(). */
    if (direct && !w->mixes_types && !w->terms.id.sender &&
        bytes_of_lines(points, groups, group, 0, SIZE_MAX) > TSM_PARCEL_MOST) {
        cut_by_series(w, q, db, rp, points, groups, group);
        return;
    }
    for (size_t from = 0; from < points->n;) {
        w->round += w->round < w->pauses && from == w->ends[w->round];
        head.n = w->round < w->pauses ? w->ends[w->round] : points->n;
        size_t first = from;
        struct tsm_parcel *p = pack(db, rp, &head, groups, group, &from, TSM_PARCEL_MOST);
        p->terms = w->terms;
        if (direct)
            note_series(w, p, groups, group, first);
        if (direct && w->mixes_types) /* a common hash keeps all pieces in order */
            p->series[p->nseries++] = w->hashes[0];
        if (p->terms.id.sender && p->points < points->n)
            p->terms.id.sender = sender_of_piece(w, first, from < points->n ? from : 0);
        if (p->points)
            tsm_writing_add(w, q, p);
        tsm_parcel_unref(p);
    }
}

void tsm_writing_send(struct tsm_writing *w, enum tsm_queue_way way)
{
    tsm_free(w->hashes);
    w->way = way;
    w->round = 0;
    w->unsent = w->n;
    send_round(w, delivered);
}
