/* proxy/watch.c: a list of groups and a thread. */
#include "proxy/watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/num.h"
#include "base/time.h"
#include "meta/meta_db.h"
#include "base/banned.h"

#define TIMEOUT (3 * TSM_SEC) /* for each member */

struct group {
    uint64_t number;    /* 0: the first group */
    int64_t down_since; /* monotonic; 0: it is well */
    bool stalls;
    uint64_t strays;
    char why[256];
    struct tsm_target *target;
};

struct tsm_group_watch {
    struct tsm_watch_options opt;
    struct tsm_job thread;
    pthread_mutex_t mutex; /* only the thread changes the list */
    struct group *groups;
    size_t n, cap;
};

static struct group *find(const struct tsm_group_watch *w, uint64_t number)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->groups[i].number == number)
            return &w->groups[i];
    return NULL;
}

/* A first group that takes points is asked under its number. */
static bool is_wanted(const struct tsm_group_map *map, uint64_t number)
{
    return number ? tsm_group_find(map, number) != NULL : !tsm_group_by_id(map, map->keeper);
}

static void follow_map(struct tsm_group_watch *w, const struct tsm_group_map *map)
{
    size_t kept = 0;
    pthread_mutex_lock(&w->mutex);
    for (size_t i = 0; i < w->n; i++)
        if (is_wanted(map, w->groups[i].number))
            w->groups[kept++] = w->groups[i];
        else
            tsm_target_free(w->groups[i].target);
    w->n = kept;
    for (size_t i = 0; i <= map->ngroups; i++) {
        uint64_t number = i ? map->groups[i - 1].number : 0;
        if (find(w, number) || !is_wanted(map, number))
            continue;
        TSM_GROW(w->groups, w->n + 1, w->cap);
        w->groups[w->n++] = (struct group){.number = number};
    }
    pthread_mutex_unlock(&w->mutex);
}

static int aim(const struct tsm_watch_options *o, const struct tsm_group_map *map, struct group *g,
               struct tsm_err *err)
{
    if (g->number)
        return tsm_target_of_group(map, tsm_group_find(map, g->number), &o->client, o->jwt_secret,
                                   &g->target, err);
    int rc = tsm_target_new(tsm_str_of(o->first), &o->client, o->jwt_secret, &g->target, err);
    if (rc == TSM_OK)
        tsm_target_expect(g->target, map, NULL);
    return rc;
}

static int ask(const struct tsm_group_watch *w, const struct tsm_group_map *map, struct group *g,
               struct tsm_buf *answer, struct tsm_err *err)
{
    const struct tsm_client_request r = {
        .path = "/cluster/status?ready=true", .get = true, .otherwise = TSM_EBUSY};
    int rc = g->target ? TSM_OK : aim(&w->opt, map, g, err);
    if (rc == TSM_OK)
        rc = tsm_target_call(g->target, &r, answer, err);
    if (rc != TSM_OK) { /* it may have other members by the next time */
        tsm_target_free(g->target);
        g->target = NULL;
    }
    return rc;
}

static void look(struct tsm_group_watch *w, const struct tsm_group_map *map, struct group *g)
{
    struct tsm_err err = {0};
    int64_t began = tsm_monotonic();
    struct tsm_buf answer = {0};
    int rc = ask(w, map, g, &answer, &err);
    pthread_mutex_lock(&w->mutex);
    if (rc == TSM_OK)
        g->down_since = 0;
    else if (!g->down_since)
        g->down_since = tsm_monotonic();
    if (rc == TSM_OK && !tsm_parse_uint(tsm_buf_view(&answer), &g->strays))
        g->strays = 0;
    tsm_buf_release(&answer);
    g->stalls = tsm_monotonic() - began > TIMEOUT / 2;
    snprintf(g->why, sizeof g->why, "%.255s", err.msg);
    pthread_mutex_unlock(&w->mutex);
}

static void *run(void *watch)
{
    struct tsm_group_watch *w = watch;
    while (tsm_job_wait(&w->thread, TSM_SEC)) {
        const struct tsm_meta *m;
        if (w->opt.backend->meta(w->opt.backend->ctx, &m, NULL) != TSM_OK)
            continue;
        follow_map(w, &m->map);
        for (size_t i = 0; i < w->n; i++)
            look(w, &m->map, &w->groups[i]);
        tsm_meta_unref(m);
    }
    return NULL;
}

struct tsm_watched tsm_watch_group(struct tsm_group_watch *w, uint64_t number)
{
    struct tsm_watched state = {0};
    if (!w)
        return state;
    pthread_mutex_lock(&w->mutex);
    const struct group *g = find(w, number);
    if (g && g->down_since)
        state = (struct tsm_watched){tsm_monotonic() - g->down_since + 1, g->stalls, 0};
    state.strays = g ? g->strays : 0;
    pthread_mutex_unlock(&w->mutex);
    return state;
}

void tsm_watch_trouble(struct tsm_group_watch *w, struct tsm_err *trouble)
{
    struct tsm_buf text = {0};
    if (!w)
        return;
    tsm_buf_puts(&text, trouble->msg);
    pthread_mutex_lock(&w->mutex);
    for (size_t i = 0; i < w->n; i++) {
        const struct group *g = &w->groups[i];
        if (!g->down_since)
            continue;
        tsm_buf_puts(&text, text.len ? "; " : "");
        if (g->number)
            tsm_buf_printf(&text, "group %" PRIu64 " is not ready: %s", g->number, g->why);
        else
            tsm_buf_printf(&text, "the first group is not ready: %s", g->why);
    }
    pthread_mutex_unlock(&w->mutex);
    snprintf(trouble->msg, sizeof trouble->msg, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

int tsm_watch_open(const struct tsm_watch_options *opt, struct tsm_group_watch **out,
                   struct tsm_err *err)
{
    struct tsm_group_watch *w = *out = tsm_calloc(1, sizeof *w);
    w->opt = *opt;
    w->opt.first = tsm_strdup(opt->first);
    w->opt.client.stop = &w->thread.stop;
    w->opt.client.timeout = w->opt.client.connect_timeout = TIMEOUT;
    pthread_mutex_init(&w->mutex, NULL);
    return tsm_job_start(&w->thread, run, w, err);
}

void tsm_watch_close(struct tsm_group_watch *w)
{
    if (!w)
        return;
    tsm_job_stop(&w->thread);
    for (size_t i = 0; i < w->n; i++)
        tsm_target_free(w->groups[i].target);
    tsm_free(w->groups);
    tsm_free((char *)w->opt.first);
    pthread_mutex_destroy(&w->mutex);
    tsm_free(w);
}
