/* api/spares.c: two stacks, so what is taken is the likeliest to be in the CPU's cache. */
#include "api/spares.h"

#include <pthread.h>

#include "base/account.h"
#include "base/alloc.h"

#include "base/banned.h"

enum { KEPT = 16, LEAST = 512 << 10, SHARE = 4 /* of the limit, for one piece */ };

struct tsm_spares {
    pthread_mutex_t mutex;
    size_t bytes, limit;
    struct tsm_buf bodies[KEPT];
    struct tsm_points points[KEPT];
    unsigned nbodies, npoints;
    /* Each taker that got nothing adds a place. Some writes only give, and would fill them all. */
    unsigned body_places, point_places;
};

struct tsm_spares *tsm_spares_new(size_t limit)
{
    struct tsm_spares *s = tsm_calloc(1, sizeof *s);
    pthread_mutex_init(&s->mutex, NULL);
    s->limit = limit;
    return s;
}

void tsm_spares_free(struct tsm_spares *s)
{
    while (s->nbodies)
        tsm_buf_release(&s->bodies[--s->nbodies]);
    while (s->npoints)
        tsm_points_release(&s->points[--s->npoints]);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}

static size_t bytes_of(const struct tsm_points *p)
{
    return p->cap * sizeof *p->points + p->capfields * sizeof *p->fields;
}

/* The caller holds the mutex. */
static bool count_in(struct tsm_spares *s, unsigned n, unsigned places, size_t bytes)
{
    bool fits = n < places && bytes <= s->limit / SHARE && s->bytes + bytes <= s->limit;
    s->bytes += fits ? bytes : 0;
    return fits;
}

void tsm_spares_keep_body(struct tsm_spares *s, struct tsm_buf *body)
{
    if (!body || body->cap < LEAST)
        return;
    pthread_mutex_lock(&s->mutex);
    if (count_in(s, s->nbodies, s->body_places, body->cap)) {
        tsm_buf_reset(body);
        s->bodies[s->nbodies++] = *body;
        *body = (struct tsm_buf){0};
    }
    pthread_mutex_unlock(&s->mutex);
}

void tsm_spares_keep_points(struct tsm_spares *s, struct tsm_points *points)
{
    if (!points || bytes_of(points) < LEAST)
        return;
    pthread_mutex_lock(&s->mutex);
    if (count_in(s, s->npoints, s->point_places, bytes_of(points))) {
        tsm_points_reset(points);
        s->points[s->npoints++] = *points;
        *points = (struct tsm_points){0};
    }
    pthread_mutex_unlock(&s->mutex);
}

void tsm_spares_take_body(struct tsm_spares *s, struct tsm_buf *body)
{
    pthread_mutex_lock(&s->mutex);
    if (s->nbodies)
        *body = s->bodies[--s->nbodies];
    else
        s->body_places += s->body_places < KEPT;
    s->bytes -= body->cap;
    pthread_mutex_unlock(&s->mutex);
    tsm_account_add((long long)body->cap);
}

void tsm_spares_take_points(struct tsm_spares *s, struct tsm_points *points)
{
    pthread_mutex_lock(&s->mutex);
    if (s->npoints)
        *points = s->points[--s->npoints];
    else
        s->point_places += s->point_places < KEPT;
    s->bytes -= bytes_of(points);
    pthread_mutex_unlock(&s->mutex);
    tsm_account_add((long long)bytes_of(points));
}
