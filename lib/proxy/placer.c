/* proxy/placer.c: a list and a thread. */
#include "proxy/placer.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "base/wait.h"
#include "base/banned.h"

#define PATIENCE (30 * TSM_SEC)
#define MOMENT (TSM_SEC / 20)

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

/* Whether the write can be tried again; if not, it waits on. */
static void settle(struct tsm_placer *p, struct tsm_placing *w)
{
    struct tsm_err err = {0};
    int rc = w->missing.n ? place(p, w, &err) : TSM_OK;
    while (rc == TSM_EMOVED && tsm_monotonic() < w->until && tsm_sleep(MOMENT, &p->thread.stop))
        rc = place(p, w, &err);
    if (rc == TSM_EMOVED)
        rc = TSM_EBUSY;
    if (rc == TSM_OK)
        rc = tsm_catalog_refresh(p->catalog, &err);
    if (rc == TSM_OK && tsm_monotonic() > w->until)
        rc = tsm_err_set(&err, TSM_EBUSY, "a measurement is moving to another group");
    w->again(w, rc, err.msg);
}

static struct tsm_placing *next(struct tsm_placer *p)
{
    pthread_mutex_lock(&p->mutex);
    struct tsm_placing *w = p->waiting;
    p->waiting = w ? w->next : NULL;
    p->last = p->waiting ? p->last : &p->waiting;
    pthread_mutex_unlock(&p->mutex);
    return w;
}

static void *run(void *arg)
{
    struct tsm_placer *p = arg;
    for (bool goes_on = true; goes_on;) {
        goes_on = tsm_job_wait(&p->thread, INT64_MAX);
        for (struct tsm_placing *w; (w = next(p));)
            if (tsm_sleep(w->missing.n ? 0 : MOMENT, &p->thread.stop)) /* a move takes a moment */
                settle(p, w);
            else
                w->again(w, TSM_ECLOSING, "shutting down");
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
