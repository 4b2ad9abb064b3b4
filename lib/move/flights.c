/*
 * move/flights.c: a thread for each page that is on its way to the new group.
 *
 * A thread tries once, and touches nothing but its flight. Waiting and new maps are the business of
 * the caller's thread: it repeats what has failed when the flight lands.
 */
#include "move/move_impl.h"
#include "base/time.h"
#include "base/banned.h"

static void *fly(void *flight)
{
    struct tsm_flight *f = flight;
    struct tsm_err err;
    int64_t began = tsm_monotonic();
    f->rc = tsm_portion_import(f->target, &f->portion, f->page.records, &err);
    f->took = tsm_monotonic() - began;
    if (f->rc == TSM_OK)
        f->rc = tsm_portion_ask(f->target, &f->check, &f->answer, &f->copy, &err);
    atomic_store(&f->ended, true);
    return NULL;
}

/* The new group's other writes wait behind the pages, so these stay small on a narrow link. */
static void adapt_pages(struct tsm_move_mirror *r, const struct tsm_flight *f)
{
    bool full = f->most == r->page_bytes && f->page.records.n >= f->most / 2;
    r->quick_pages = f->rc != TSM_OK || f->took > TSM_SEC ? 0 : r->quick_pages + full;
    if (f->took > 2 * TSM_SEC && f->most <= r->page_bytes && r->page_bytes > TSM_PAGE_LEAST) {
        r->page_bytes /= 2;
    } else if (r->quick_pages >= TSM_FLIGHTS && r->page_bytes < TSM_PAGE_MOST) {
        r->page_bytes *= 2;
        r->quick_pages = 0;
    }
}

static int land(struct tsm_move_mirror *r, struct tsm_err *err)
{
    struct tsm_flight *f = &r->flights[r->landed++ % TSM_FLIGHTS];
    int rc = TSM_OK;
    tsm_job_stop(&f->job);
    adapt_pages(r, f);
    if (f->rc != TSM_OK)
        rc = tsm_move_link_import(&r->target, f->portion, f->page.records, err);
    if (f->rc != TSM_OK && rc == TSM_OK)
        rc = tsm_move_link_ask(&r->target, f->check, &f->copy, err);
    if (rc != TSM_OK)
        return rc;
    if (f->copy.values == f->page.values && f->copy.digest == f->page.digest)
        *(f->page.records.n ? &r->progress.copied : &r->progress.equal) += f->page.values;
    else
        r->differs = true;
    r->progress.bytes += f->page.records.n;
    r->progress.rp = f->check.portion.rp;
    r->progress.shards = f->page.shards;
    r->move->opt->progress(r->move->opt->ctx, &r->progress);
    return TSM_OK;
}

void tsm_flights_abandon(struct tsm_move_mirror *r)
{
    while (r->landed < r->started)
        tsm_job_stop(&r->flights[r->landed++ % TSM_FLIGHTS].job);
}

int tsm_flights_land(struct tsm_move_mirror *r, unsigned keep, struct tsm_err *err)
{
    int rc = TSM_OK;
    while (
        rc == TSM_OK && r->landed < r->started &&
        (r->started - r->landed > keep || atomic_load(&r->flights[r->landed % TSM_FLIGHTS].ended)))
        rc = land(r, err);
    if (rc != TSM_OK)
        tsm_flights_abandon(r);
    return rc;
}

void tsm_flights_start(struct tsm_move_mirror *r, const struct tsm_portion_request *q,
                       const struct tsm_portion_page *page)
{
    struct tsm_flight *f = &r->flights[r->started++ % TSM_FLIGHTS];
    const struct tsm_buf used = f->room;
    f->room = r->source.room;
    r->source.room = used;
    tsm_buf_reset(&f->from);
    tsm_buf_str(&f->from, q->from.key);
    f->target = r->target.changes;
    f->page = *page;
    f->most = q->most;
    f->portion = r->portion;
    f->check = (struct tsm_portion_request){.portion = q->portion,
                                            .want = TSM_WANT_CHECK,
                                            .from = {tsm_buf_view(&f->from), q->from.time},
                                            .until = page->next,
                                            .most = page->values};
    f->check.portion.tap = 0; /* the caller's thread follows it */
    f->portion.map = f->check.portion.map = r->move->portion.map;
    atomic_store(&f->ended, false);
    if (tsm_job_start(&f->job, fly, f, NULL) != TSM_OK)
        (void)fly(f);
}

void tsm_flights_release(struct tsm_move_mirror *r)
{
    tsm_flights_abandon(r);
    for (size_t i = 0; i < TSM_FLIGHTS; i++) {
        tsm_buf_release(&r->flights[i].room);
        tsm_buf_release(&r->flights[i].from);
        tsm_buf_release(&r->flights[i].answer);
    }
}
