/*
 * move/mirror.c: copies a portion page by page.
 *
 * A page is of one entry of the source's log, and comes with the records of the tap up to that
 * entry. The target gets the deletes among them before the page, and no later record until it has
 * told its digest. So both have the same digest for the page, whatever clients do, and later
 * records keep it equal. Written points may wait: the page has those before it, and repeating them
 * in order changes nothing. So several pages are on their way until a delete comes.
 *
 * The target's own tap tells if anybody else has touched the copies.
 */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/time.h"
#include "base/wait.h"
#include "move/move_impl.h"
#include "base/banned.h"

#define BEHIND_LONGEST (10 * TSM_MINUTE)
#define FOLLOW_EVERY (5 * TSM_SEC) /* an unused tap expires */
enum {
    LITTLE = 64 << 10,     /* bytes of the tap in one round */
    IMPORT_MOST = 1 << 20, /* bytes of records that are joined */
    DEFERRED_MOST = 8 << 20,
    COPIES_MOST = 4,    /* of one shard */
    PAGES_A_SECOND = 4, /* under a limit */
};

int tsm_mirror_open(struct tsm_move_mirror *r, struct tsm_move *m, uint64_t from, uint64_t slots,
                    struct tsm_err *err)
{
    *r = (struct tsm_move_mirror){
        .move = m, .portion = m->portion, .page_bytes = 2 * (uint64_t)TSM_PAGE_LEAST};
    r->portion.slots = slots;
    int rc = tsm_move_link_open(&r->source, m, from, err);
    return rc == TSM_OK ? tsm_move_link_open(&r->target, m, m->opt->to, err) : rc;
}

void tsm_mirror_close(struct tsm_move_mirror *r)
{
    const struct tsm_portion_request end = {.portion = r->portion, .want = TSM_WANT_END};
    struct tsm_portion_page page;
    tsm_flights_release(r);
    tsm_buf_release(&r->deferred);
    if (r->portion.tap) { /* or else they expire */
        (void)tsm_portion_ask(r->source.reads, &end, &r->source.room, &page, NULL);
        (void)tsm_portion_ask(r->target.reads, &end, &r->target.room, &page, NULL);
    }
    tsm_move_link_close(&r->source);
    tsm_move_link_close(&r->target);
    tsm_arena_release(&r->names);
    tsm_free(r->due);
}

/* ---- what is due ----------------------------------------------------------------------------- */

/* A dropped policy is gone from both sides. */
static int unless_dropped(int rc)
{
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static struct tsm_portion add_due(struct tsm_move_mirror *r, const struct tsm_portion_record *range)
{
    struct tsm_portion p = r->portion;
    p.rp = tsm_arena_str(&r->names, range->rp);
    p.created = range->created;
    p.tmin = range->tmin;
    p.tmax = range->tmax;
    TSM_GROW(r->due, r->ndue + 1, r->capdue);
    r->due[r->ndue++] = p;
    return p;
}

static void make_all_due(struct tsm_move_mirror *r)
{
    const struct tsm_database *db = tsm_meta_database(r->move->meta, r->portion.database);
    r->ndue = 0;
    for (size_t i = db->nrps; i-- > 0;)
        add_due(r, &(struct tsm_portion_record){.rp = db->rps[i].name,
                                                .created = db->rps[i].created,
                                                .tmin = INT64_MIN,
                                                .tmax = INT64_MAX});
}

int tsm_mirror_check_empty(struct tsm_move_mirror *r, uint64_t slots, struct tsm_err *err)
{
    struct tsm_portion_page page = {0};
    int rc = TSM_OK;
    make_all_due(r);
    for (size_t i = 0; i < r->ndue && slots && !page.values && rc == TSM_OK; i++) {
        struct tsm_portion_request q = {.portion = r->due[i], .want = TSM_WANT_CHECK};
        q.portion.slots = slots;
        rc = unless_dropped(tsm_move_link_ask(&r->target, q, &page, err));
    }
    if (rc == TSM_OK && page.values)
        rc = tsm_err_set(err, TSM_EEXISTS,
                         "group %" PRIu64 " holds points of %.*s that it does not own: merge or "
                         "discard them first, with 'tsm-cluster strays'",
                         r->target.group, (int)r->portion.measurement.n, r->portion.measurement.p);
    return rc;
}

int tsm_mirror_begin(struct tsm_move_mirror *r, struct tsm_err *err)
{
    struct tsm_portion_page page;
    r->stale = r->stale || r->portion.tap;
    r->portion.tap = (tsm_hash(r->portion.measurement) ^ (uint64_t)tsm_now()) | 1;
    r->source.taken = r->target.taken = 0;
    r->followed = tsm_monotonic();
    tsm_buf_reset(&r->deferred);
    r->progress.copied = r->progress.equal = 0;
    const struct tsm_portion_request q = {.portion = r->portion, .want = TSM_WANT_BEGIN};
    int rc = tsm_move_link_ask(&r->target, q, &page, err);
    if (rc == TSM_OK)
        rc = tsm_move_link_ask(&r->source, q, &page, err);
    if (rc == TSM_OK) /* the tap has all points of a policy that is newer than this look */
        rc = tsm_move_look(r->move, err);
    make_all_due(r);
    return rc;
}

/* ---- taps ------------------------------------------------------------------------------------ */

static int malformed(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "the record of recent changes is malformed");
}

static int repeat_removal(struct tsm_move_mirror *r, const struct tsm_portion_record *record,
                          struct tsm_err *err)
{
    /* A shard that overlaps the dropped one keeps its points, so the range is read again. */
    if (record->kind == TSM_PORTION_DROP)
        return unless_dropped(tsm_move_link_drop(&r->target, add_due(r, record), TSM_STR(""), err));
    int rc = tsm_move_link_drop(&r->target, r->portion, record->body, err);
    return rc == TSM_EQUERY ? TSM_ESTOP : rc; /* a tag of the condition is a field there */
}

static int import_between(struct tsm_move_mirror *r, const uint8_t *from, const uint8_t *to,
                          struct tsm_err *err)
{
    return tsm_move_link_import(&r->target, r->portion,
                                tsm_str((const char *)from, (size_t)(to - from)), err);
}

/* Does to the target what has happened to the source. */
static int repeat_records(struct tsm_move_mirror *r, struct tsm_err *err)
{
    struct tsm_unpacker u = tsm_portion_bytes(tsm_buf_view(&r->deferred));
    const uint8_t *unsent = u.p;
    int rc = tsm_flights_land(r, 0, err);
    while (rc == TSM_OK && u.p != u.end) {
        const uint8_t *start = u.p;
        struct tsm_portion_record record;
        if (!tsm_portion_record_unpack(&u, &record))
            return malformed(err);
        bool removes = record.kind >= TSM_PORTION_DELETE;
        if (removes || u.p - unsent > IMPORT_MOST) {
            rc = import_between(r, unsent, start, err);
            unsent = removes ? u.p : start;
        }
        if (rc == TSM_OK && removes)
            rc = repeat_removal(r, &record, err);
    }
    if (rc == TSM_OK)
        rc = import_between(r, unsent, u.p, err);
    if (rc == TSM_OK)
        tsm_buf_reset(&r->deferred);
    return rc;
}

/* may_wait: written points need not be repeated yet. */
static int take_records(struct tsm_move_mirror *r, struct tsm_str records, bool may_wait,
                        struct tsm_err *err)
{
    for (struct tsm_unpacker u = tsm_portion_bytes(records); u.p != u.end; r->source.taken++) {
        struct tsm_portion_record record;
        if (!tsm_portion_record_unpack(&u, &record))
            return malformed(err);
        may_wait = may_wait && record.kind < TSM_PORTION_DELETE;
    }
    tsm_buf_str(&r->deferred, records);
    return may_wait && r->deferred.len < DEFERRED_MOST ? TSM_OK : repeat_records(r, err);
}

/* What others have done to the copies makes them due. */
static int note_records(struct tsm_move_mirror *r, struct tsm_str records, struct tsm_err *err)
{
    for (struct tsm_unpacker u = tsm_portion_bytes(records); u.p != u.end; r->target.taken++) {
        struct tsm_portion_record record;
        if (!tsm_portion_record_unpack(&u, &record))
            return malformed(err);
        if (record.kind != TSM_PORTION_DROP)
            return tsm_err_set(err, TSM_ESTOP, "the copies in group %" PRIu64 " were changed",
                               r->target.group);
        add_due(r, &record);
    }
    return TSM_OK;
}

/* Asks one side, and deals with the records that come before the page. */
static int ask(struct tsm_move_mirror *r, struct tsm_move_link *side,
               const struct tsm_portion_request *q, struct tsm_portion_page *page,
               struct tsm_err *err)
{
    int64_t until = r->deadline ? r->deadline : tsm_monotonic() + BEHIND_LONGEST;
    for (;;) {
        int rc = tsm_move_link_ask(side, *q, page, err);
        if (rc == TSM_OK)
            rc = side == &r->source ? take_records(r, page->tapped, q->want == TSM_WANT_BLOCKS, err)
                                    : note_records(r, page->tapped, err);
        if (rc != TSM_OK || !page->behind)
            return rc;
        if (tsm_monotonic() > until)
            return tsm_err_set(
                err, TSM_ELOCKED,
                "the move cannot keep up with the writes and deletes in group %" PRIu64,
                side->group);
    }
}

static int follow_target(struct tsm_move_mirror *r, struct tsm_err *err)
{
    const struct tsm_portion_request q = {.portion = r->portion, .want = TSM_WANT_TAP};
    struct tsm_portion_page page = {0};
    r->followed = tsm_monotonic();
    return ask(r, &r->target, &q, &page, err);
}

int tsm_mirror_follow(struct tsm_move_mirror *r, size_t *bytes, struct tsm_err *err)
{
    const struct tsm_portion_request q = {.portion = r->portion, .want = TSM_WANT_TAP};
    struct tsm_portion_page page = {0};
    int rc = ask(r, &r->source, &q, &page, err);
    *bytes = page.tapped.n;
    return rc == TSM_OK ? follow_target(r, err) : rc;
}

/* ---- pages ----------------------------------------------------------------------------------- */

/* Reads a page, and sends it off. Cuts the range of q to the shard. */
static int mirror_page(struct tsm_move_mirror *r, struct tsm_portion_request *q,
                       struct tsm_portion_page *page, struct tsm_err *err)
{
    const struct tsm_move_options *opt = r->move->opt;
    uint64_t limited = opt->io_limit / PAGES_A_SECOND;
    bool blocks = q->want == TSM_WANT_BLOCKS;
    q->most = !blocks ? 0 : limited && limited < r->page_bytes ? limited : r->page_bytes;
    int rc = ask(r, &r->source, q, page, err);
    if (rc != TSM_OK)
        return rc;
    q->portion.tmax = page->tmax;
    tsm_flights_start(r, q, page);
    tsm_sleep(tsm_rate_delay(&r->rate, opt->io_limit, page->records.n), NULL);
    rc = tsm_flights_land(r, blocks && page->next.key.n ? TSM_FLIGHTS - 1 : 0, err);
    if (rc == TSM_OK && tsm_monotonic() - r->followed > FOLLOW_EVERY)
        rc = follow_target(r, err);
    return rc;
}

/* The first shard of a range, to which it is cut. Stops when a page differs after its copy. */
static int mirror_pages(struct tsm_move_mirror *r, struct tsm_portion *range, bool compare_first,
                        bool *equal, struct tsm_err *err)
{
    struct tsm_portion_request q = {*range,
                                    .want = compare_first ? TSM_WANT_DIGEST : TSM_WANT_BLOCKS};
    struct tsm_portion_page page = {0};
    struct tsm_buf key = {0};
    int rc;
    r->differs = false;
    while ((rc = mirror_page(r, &q, &page, err)) == TSM_OK) {
        if (r->differs && q.want == TSM_WANT_DIGEST) {
            r->differs = false;
            q.want = TSM_WANT_BLOCKS;
            continue;
        }
        if (r->differs || !page.next.key.n)
            break;
        tsm_buf_reset(&key);
        tsm_buf_str(&key, page.next.key);
        q.from = (struct tsm_portion_cursor){tsm_buf_view(&key), page.next.time};
    }
    tsm_flights_abandon(r);
    *equal = !r->differs;
    range->tmax = q.portion.tmax;
    tsm_buf_release(&key);
    return rc;
}

static int mirror_shard(struct tsm_move_mirror *r, struct tsm_portion *range, struct tsm_err *err)
{
    const struct tsm_move_progress before = r->progress;
    char time[TSM_TIME_TEXT_MAX];
    for (int i = 0; i < COPIES_MOST; i++) {
        bool equal = false;
        int rc = mirror_pages(r, range, r->stale && !i, &equal, err);
        if (rc == TSM_OK && !equal) /* the cause may be that the copies were changed */
            rc = follow_target(r, err);
        if (rc == TSM_OK && !equal)
            rc = tsm_move_link_drop(&r->target, *range, TSM_STR(""), err);
        if (rc != TSM_OK || equal)
            return rc;
        r->move->opt->say(r->move->opt->ctx, "a shard of %.*s differs, and is copied again",
                          (int)range->rp.n, range->rp.p);
        r->progress.copied = before.copied;
        r->progress.equal = before.equal;
    }
    return tsm_err_set(err, TSM_EIO, "policy %.*s, shard of %.*s: the copy differs again and again",
                       (int)range->rp.n, range->rp.p, (int)tsm_format_rfc3339(time, range->tmin),
                       time);
}

static int mirror_range(struct tsm_move_mirror *r, struct tsm_portion range, struct tsm_err *err)
{
    for (;;) {
        struct tsm_portion shard = range;
        int rc = mirror_shard(r, &shard, err);
        if (rc == TSM_ELOCKED) { /* the move goes on with the same taps */
            TSM_GROW(r->due, r->ndue + 1, r->capdue);
            r->due[r->ndue++] = range;
        }
        if (rc != TSM_OK || shard.tmax >= range.tmax)
            return unless_dropped(rc);
        range.tmin = shard.tmax + 1;
    }
}

int tsm_mirror_run(struct tsm_move_mirror *r, struct tsm_err *err)
{
    size_t bytes = SIZE_MAX, before;
    int rc = TSM_OK;
    do {
        before = r->ndue ? SIZE_MAX : bytes;
        while (r->ndue && rc == TSM_OK)
            rc = mirror_range(r, r->due[--r->ndue], err);
        if (rc == TSM_OK)
            rc = tsm_mirror_follow(r, &bytes, err);
    } while (rc == TSM_OK && (r->ndue || (bytes > LITTLE && bytes < before)));
    return rc;
}
