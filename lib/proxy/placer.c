/* proxy/placer.c: a list and a thread. */
#include "proxy/placer.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/names.h"
#include "base/time.h"
#include "base/wait.h"
#include "base/banned.h"

#define PATIENCE (30 * TSM_SEC)
#define MOMENT (TSM_SEC / 20)

enum { JOINED = 64 << 10 }; /* bytes of names, after which no write joins a request */

struct tsm_placer {
    struct tsm_target *first;
    struct tsm_catalog *catalog;
    struct tsm_job thread;
    pthread_mutex_t mutex;
    struct tsm_placing *waiting, **last;
};

static int send_edit(struct tsm_placer *p, const struct tsm_map_edit *e, struct tsm_err *err)
{
    struct tsm_buf body = {0};
    tsm_map_edit_encode(e, &body);
    struct tsm_client_request r = {.path = "/cluster/map?quiet=true",
                                   .body = tsm_buf_view(&body),
                                   .expected = {TSM_EMOVED},
                                   .otherwise = TSM_EBUSY};
    int rc = tsm_target_call(p->first, &r, NULL, err);
    tsm_buf_release(&body);
    return rc;
}

static int place(struct tsm_placer *p, const struct tsm_placing *w, struct tsm_err *err)
{
    const struct tsm_map_edit e = {
        .kind = TSM_MAP_PLACE, .database = w->database, .measurements = w->missing};
    return send_edit(p, &e, err);
}

int tsm_placer_edit(struct tsm_placer *p, const struct tsm_map_edit *e, struct tsm_err *err)
{
    int rc = send_edit(p, e, err);
    int known = tsm_catalog_refresh(p->catalog, rc == TSM_OK ? err : NULL);
    return rc == TSM_OK ? known : rc;
}

int tsm_placer_place(struct tsm_placer *p, struct tsm_str database, struct tsm_texts missing,
                     struct tsm_err *err)
{
    int rc = place(p, &(struct tsm_placing){.database = database, .missing = missing}, err);
    return rc == TSM_OK ? tsm_catalog_refresh(p->catalog, err) : rc;
}

/* Places the measurements of a write, and those of later ones for its database. Sets `asked`. */
static int place_joined(struct tsm_placer *p, struct tsm_placing *first, struct tsm_err *err)
{
    struct tsm_placing all = {.database = first->database};
    struct tsm_name_set seen = {0};
    size_t bytes = 0;
    for (struct tsm_placing *w = first; w && bytes < JOINED; w = w->next) {
        if (!w->missing.n || !tsm_str_eq(w->database, all.database))
            continue;
        w->asked = true;
        TSM_GROW(all.missing.items, all.missing.n + w->missing.n, all.missing.cap);
        for (size_t i = 0; i < w->missing.n; i++)
            if (tsm_name_set_add(&seen, w->missing.items[i], 0) == all.missing.n) {
                all.missing.items[all.missing.n++] = w->missing.items[i];
                bytes += w->missing.items[i].n;
            }
    }
    int rc = place(p, &all, err);
    tsm_name_set_release(&seen);
    tsm_free(all.missing.items);
    return rc;
}

/* Takes the writes that fail out of the list. True: some have to wait for a move. */
static bool place_all(struct tsm_placer *p, struct tsm_placing **list)
{
    bool moves = false;
    while (*list) {
        struct tsm_err err = {0};
        if (!(*list)->missing.n) {
            list = &(*list)->next;
            continue;
        }
        int rc = place_joined(p, *list, &err);
        moves |= rc == TSM_EMOVED;
        for (struct tsm_placing **at = list, *w; (w = *at);) {
            if (w->asked && rc != TSM_OK && (rc != TSM_EMOVED || tsm_monotonic() > w->until)) {
                *at = w->next;
                w->again(w, rc == TSM_EMOVED ? TSM_EBUSY : rc, err.msg);
                continue;
            }
            w->missing.n = w->asked ? 0 : w->missing.n;
            w->asked = false;
            at = &w->next;
        }
    }
    return moves;
}

/* Tries the writes again, in their order. They share one pause and one new catalog. */
static void settle(struct tsm_placer *p, struct tsm_placing *list)
{
    struct tsm_err err = {0};
    bool moves = false;
    for (const struct tsm_placing *w = list; w; w = w->next)
        moves |= !w->missing.n;
    if (!atomic_load(&p->thread.stop))
        moves |= place_all(p, &list);
    if (!list)
        return;
    int rc = tsm_sleep(moves ? MOMENT : 0, &p->thread.stop)
                 ? tsm_catalog_refresh(p->catalog, &err)
                 : tsm_err_set(&err, TSM_ECLOSING, "shutting down");
    for (struct tsm_placing *w; (w = list);) {
        list = w->next;
        if (rc == TSM_OK && tsm_monotonic() > w->until)
            w->again(w, TSM_EBUSY, "a measurement is moving to another group");
        else
            w->again(w, rc, err.msg);
    }
}

static struct tsm_placing *take_all(struct tsm_placer *p)
{
    pthread_mutex_lock(&p->mutex);
    struct tsm_placing *list = p->waiting;
    p->waiting = NULL;
    p->last = &p->waiting;
    pthread_mutex_unlock(&p->mutex);
    return list;
}

static void *run(void *arg)
{
    struct tsm_placer *p = arg;
    for (bool goes_on = true; goes_on;) {
        goes_on = tsm_job_wait(&p->thread, INT64_MAX);
        for (struct tsm_placing *list; (list = take_all(p));)
            settle(p, list);
    }
    return NULL;
}

void tsm_placer_add(struct tsm_placer *p, struct tsm_placing *w)
{
    w->next = NULL;
    if (!w->until)
        w->until = tsm_monotonic() + PATIENCE;
    pthread_mutex_lock(&p->mutex);
    *p->last = w;
    p->last = &w->next;
    pthread_mutex_unlock(&p->mutex);
    tsm_job_wake(&p->thread);
}

int tsm_placer_open(struct tsm_target *first, struct tsm_catalog *catalog, struct tsm_placer **out,
                    struct tsm_err *err)
{
    struct tsm_placer *p = *out = tsm_calloc(1, sizeof *p);
    p->first = first;
    p->catalog = catalog;
    p->last = &p->waiting;
    pthread_mutex_init(&p->mutex, NULL);
    return tsm_job_start(&p->thread, run, p, err);
}

void tsm_placer_close(struct tsm_placer *p)
{
    if (!p)
        return;
    tsm_job_stop(&p->thread);
    pthread_mutex_destroy(&p->mutex);
    tsm_free(p);
}
