/*
 * store/engine/page.c: merges the keys of the shards in a range of time, and then their values.
 *
 * The digest is a sum of one hash for each value. So it is the same however blocks and shards are
 * cut.
 */
#include "store/engine/page.h"

#include <endian.h>
#include <inttypes.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "store/read/live.h"
#include "store/read/scan.h"
#include "base/banned.h"

/* Limits of a page. It has to fit into one entry of a log, together with a last long string. */
enum { KEYS_MOST = 8192, BYTES_MOST = 2 << 20, VALUES_MOST = 4 << 20 };

struct source {
    struct tsm_key_room room;
    struct tsm_shard *shard;
    size_t key, end; /* the keys that are left */
    struct tsm_scan *scan;
    const struct tsm_values *batch; /* of the current key; NULL: it has no more */
    size_t at;                      /* in the batch */
};

struct tsm_page_reader {
    struct tsm_engine *engine;
    const struct tsm_portion_request *request;
    struct tsm_portion_record record;
    struct tsm_portion_page page; /* `next` is where reading stops */
    struct source *sources;
    size_t n, cap;
    uint64_t bytes;
    bool full;
    struct tsm_buf blocks, block, records;
    struct tsm_tag_list tags;
};

/* ---- opening ---- */

/* Narrows the range of a record, so that t is in it and the bound is not. */
static void cut_at(struct tsm_portion_record *r, int64_t t, int64_t bound)
{
    if (bound <= t && bound > r->tmin)
        r->tmin = bound;
    if (bound > t && bound - 1 < r->tmax)
        r->tmax = bound - 1;
}

static void choose_range(struct tsm_page_reader *p, const struct tsm_rp *rp)
{
    const struct tsm_portion_request *r = p->request;
    p->record = (struct tsm_portion_record){TSM_PORTION_BLOCKS, r->portion.rp, rp->created,
                                            INT64_MIN,          INT64_MAX,     {0}};
    for (size_t i = 0; i < rp->ngroups; i++)
        if (!rp->groups[i].deleted_at) {
            cut_at(&p->record, r->portion.tmin, rp->groups[i].start);
            cut_at(&p->record, r->portion.tmin, rp->groups[i].end);
        }
    p->page.tmax = r->portion.tmax;
    if (p->record.tmax < p->page.tmax && (r->from.key.n || r->want == TSM_WANT_CHECK))
        p->record.tmax = p->page.tmax;
    else if (p->record.tmax < p->page.tmax)
        p->page.tmax = p->record.tmax;
}

static int add_source(struct tsm_page_reader *p, uint64_t id, struct tsm_err *err)
{
    const struct tsm_portion_request *r = p->request;
    struct source s = {0};
    bool found;
    int rc = tsm_engine_read_shard(p->engine, r->portion.database, r->portion.rp, id, NULL,
                                   &s.shard, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc;
    tsm_shard_measurement(s.shard, r->portion.measurement, &s.key, &s.end);
    size_t first = r->from.key.n ? tsm_shard_seek(s.shard, r->from.key, &found) : 0;
    s.key = first > s.key ? first : s.key;
    if (s.key >= s.end) {
        rc = tsm_shard_check(s.shard, rc, err);
        tsm_engine_release_shard(p->engine, s.shard);
        return rc;
    }
    if (r->want != TSM_WANT_CHECK && s.end - s.key > KEYS_MOST) {
        s.end = s.key + KEYS_MOST;
        struct tsm_str next = tsm_shard_key(s.shard, s.end);
        if (!p->page.next.key.n || tsm_str_cmp(next, p->page.next.key) < 0)
            p->page.next = (struct tsm_portion_cursor){next, INT64_MIN};
    }
    s.scan = tsm_scan_new();
    TSM_GROW(p->sources, p->n + 1, p->cap);
    p->sources[p->n++] = s;
    return TSM_OK;
}

static int add_sources(struct tsm_page_reader *p, const struct tsm_rp *rp, struct tsm_err *err)
{
    int rc = TSM_OK;
    choose_range(p, rp);
    for (size_t i = 0; i < rp->ngroups && rc == TSM_OK; i++) {
        const struct tsm_shard_group *g = &rp->groups[i];
        if (g->deleted_at || g->end <= p->request->portion.tmin)
            continue;
        p->page.shards += g->end - 1 > p->page.tmax;
        for (size_t k = 0; k < g->nshards && g->start <= p->page.tmax && rc == TSM_OK; k++)
            rc = add_source(p, g->shards[k], err);
    }
    return rc;
}

int tsm_page_open(struct tsm_engine *e, const struct tsm_portion_request *r,
                  struct tsm_page_reader **out, struct tsm_err *err)
{
    const struct tsm_meta *m;
    struct tsm_page_reader *p = *out = tsm_calloc(1, sizeof *p);
    p->engine = e;
    p->request = r;
    p->page.next = r->until;
    int rc = tsm_engine_meta(e, &m, err);
    if (rc == TSM_OK && !tsm_portion_exists(&r->portion, m))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "the retention policy was dropped");
    else if (rc == TSM_OK)
        rc = add_sources(p, tsm_meta_rp(tsm_meta_database(m, r->portion.database), r->portion.rp),
                         err);
    tsm_meta_unref(m);
    return rc;
}

void tsm_page_pin(struct tsm_page_reader *p)
{
    for (size_t i = 0; i < p->n; i++) {
        const struct source *s = &p->sources[i];
        for (size_t key = s->key; key < s->end && s->shard->live; key++)
            (void)tsm_live_view(s->shard, key);
    }
}

void tsm_page_close(struct tsm_page_reader *p)
{
    if (!p)
        return;
    for (size_t i = 0; i < p->n; i++) {
        tsm_scan_free(p->sources[i].scan);
        tsm_key_room_release(&p->sources[i].room);
        tsm_engine_release_shard(p->engine, p->sources[i].shard);
    }
    tsm_buf_release(&p->blocks);
    tsm_buf_release(&p->block);
    tsm_buf_release(&p->records);
    tsm_tag_list_release(&p->tags);
    tsm_free(p->sources);
    tsm_free(p);
}

/* ---- reading ---- */

static uint64_t digest_of(struct tsm_str key, const struct tsm_values *v, size_t from, size_t to)
{
    uint64_t seed = XXH3_64bits_withSeed(key.p, key.n, v->type), sum = 0;
    for (size_t i = from; i < to; i++) {
        uint64_t value = v->type == TSM_STRING    ? XXH3_64bits(v->v.s[i].p, v->v.s[i].n)
                         : v->type == TSM_BOOLEAN ? v->v.b[i]
                                                  : v->v.u[i];
        const uint64_t pair[] = {htole64((uint64_t)v->t[i]), htole64(value)};
        sum += XXH3_64bits_withSeed(pair, sizeof pair, seed);
    }
    return sum;
}

/* Adds the values of a batch up to `to`. */
static int add_values(struct tsm_page_reader *p, struct tsm_str key, const struct source *s,
                      size_t to, struct tsm_err *err)
{
    bool whole = s->at == 0 && to == s->batch->n;
    struct tsm_str block = whole ? tsm_scan_block(s->scan) : TSM_STR("");
    p->page.values += to - s->at;
    p->page.digest += digest_of(key, s->batch, s->at, to);
    if (p->request->want != TSM_WANT_BLOCKS) {
        p->bytes += block.n;
        return TSM_OK;
    }
    if (!block.n) {
        tsm_buf_reset(&p->block);
        int rc = tsm_block_encode(&p->block, s->batch, s->at, to, err);
        if (rc != TSM_OK)
            return tsm_err_wrap(err, TSM_EQUERY, "%.*s", (int)key.n, key.p);
        block = tsm_buf_view(&p->block);
    }
    tsm_pack_text(&p->blocks, key);
    tsm_pack_text(&p->blocks, block);
    p->bytes = p->blocks.len;
    return TSM_OK;
}

static bool is_full(const struct tsm_page_reader *p)
{
    uint64_t most = p->request->most;
    if (p->request->want == TSM_WANT_CHECK)
        return p->page.values > most;
    return p->page.values >= VALUES_MOST || p->bytes >= BYTES_MOST || (most && p->bytes >= most);
}

static int64_t time_of(const struct source *s)
{
    return s->batch->t[s->at];
}

/* The source with the oldest value, apart from one; or NULL. */
static struct source *oldest(const struct tsm_page_reader *p, const struct source *except)
{
    struct source *best = NULL;
    for (size_t i = 0; i < p->n; i++) {
        struct source *s = &p->sources[i];
        if (s != except && s->batch && (!best || time_of(s) < time_of(best)))
            best = s;
    }
    return best;
}

static int merge_values(struct tsm_page_reader *p, struct tsm_str key, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (struct source *s; rc == TSM_OK && (s = oldest(p, NULL));) {
        const struct source *other = oldest(p, s);
        if (is_full(p)) {
            p->full = true;
            p->page.next = (struct tsm_portion_cursor){key, time_of(s)};
            break;
        }
        size_t to = tsm_block_cut(s->batch, s->at);
        size_t before = other ? tsm_values_lower_bound(s->batch, time_of(other)) : to;
        if (before <= s->at)
            return tsm_err_set(err, TSM_ECONFLICT,
                               "two overlapping shards have a value of %.*s at time %" PRId64,
                               (int)key.n, key.p, time_of(s));
        to = before < to ? before : to;
        rc = add_values(p, key, s, to, err);
        s->at = to < s->batch->n ? to : 0;
        if (rc == TSM_OK && !s->at)
            rc = tsm_scan_next(s->scan, &s->batch, err);
    }
    return rc;
}

static int read_key(struct tsm_page_reader *p, struct tsm_str key, struct tsm_err *err)
{
    const struct tsm_portion_request *r = p->request;
    struct tsm_str series, field;
    int64_t tmin = r->portion.tmin, tmax = p->page.tmax;
    bool wanted = tsm_key_split(key, &series, &field) &&
                  tsm_portion_has(&r->portion, series, &p->tags);
    int rc = TSM_OK;
    if (tsm_str_eq(key, r->from.key) && r->from.time > tmin)
        tmin = r->from.time;
    if (tsm_str_eq(key, p->page.next.key) && p->page.next.time <= tmax) {
        wanted = wanted && p->page.next.time > tmin;
        tmax = wanted ? p->page.next.time - 1 : tmax;
    }
    for (size_t i = 0; i < p->n && rc == TSM_OK; i++) {
        struct source *s = &p->sources[i];
        if (s->key == s->end || tsm_shard_compare(s->shard, s->key, key) != 0)
            continue;
        size_t number = s->key++;
        if (!wanted)
            continue;
        tsm_scan_expect(s->scan, (struct tsm_expected){.n = s->end - s->key, .step = 1});
        rc = tsm_scan_start(s->scan, s->shard, number, tmin, tmax, err);
        if (rc == TSM_OK)
            rc = tsm_scan_next(s->scan, &s->batch, err);
    }
    return rc == TSM_OK ? merge_values(p, key, err) : rc;
}

/* Empty: the page has no more keys. */
static struct tsm_str next_key(const struct tsm_page_reader *p)
{
    struct tsm_str least = {0}, last = p->page.next.key;
    for (size_t i = 0; i < p->n && !p->full; i++) {
        struct source *s = &p->sources[i];
        struct tsm_str key = s->key < s->end ? tsm_shard_key_in(s->shard, s->key, &s->room) : least;
        if (!least.n || tsm_str_cmp(key, least) < 0)
            least = key;
    }
    return least.n && last.n && tsm_str_cmp(least, last) > 0 ? TSM_STR("") : least;
}

int tsm_page_read(struct tsm_page_reader *p, struct tsm_portion_page *page, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (struct tsm_str key; rc == TSM_OK && (key = next_key(p)).n;)
        rc = read_key(p, key, err);
    for (size_t i = 0; i < p->n; i++)
        rc = tsm_shard_check(p->sources[i].shard, rc, err);
    p->record.body = tsm_buf_view(&p->blocks);
    if (rc == TSM_OK && p->blocks.len)
        tsm_portion_record_pack(&p->records, &p->record);
    *page = p->page;
    page->records = tsm_buf_view(&p->records);
    return rc;
}
