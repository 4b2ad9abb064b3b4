/* ship/evict.c: a file leaves the disk when all who will need its object have read from it. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "format/tsm_reader.h"
#include "ship/impl.h"
#include "store/compact/overlap.h"
#include "store/disk/evict.h"
#include "base/banned.h"

enum verdict { GOES, UNCHOSEN, YOUNG, UNFINISHED, SMALL, OVERLAPS, ARCHIVED, UNREADABLE, VERDICTS };

static const char *const WHY[VERDICTS] = {
    [YOUNG] = "has points that are newer than --older-than allows",
    [UNFINISHED] = "a compaction will replace it; 'tsm-compact --cold 0' does that now",
    [SMALL] = "its index, which would stay, is half of it or more",
    [OVERLAPS] = "it overlaps an older file that stays; 'tsm-compact --cold 0' merges them",
    [ARCHIVED] = "its object is in an archive storage class, from which queries cannot read",
};

struct choosing {
    const struct tsm_manifest *all, *next;
    uint64_t counts[VERDICTS];
    const char *examples[VERDICTS]; /* paths */
    const char *refusal;            /* why a daemon cannot read the pool */
};

static const char *why(const struct choosing *c, enum verdict v)
{
    return v == UNREADABLE ? c->refusal : WHY[v];
}

static int look_at_file(const struct tsm_ship *s, const char *path, enum verdict *v,
                        struct tsm_err *err)
{
    struct tsm_reader *r;
    int rc = tsm_reader_open_bare(s->fs, path, &r, err);
    *v = UNCHOSEN;
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc; /* compacted meanwhile */
    *v = !s->run && r->tmax >= tsm_now() - s->older_than ? YOUNG
         : r->size - r->blocks_end >= r->size / 2        ? SMALL
                                                         : GOES;
    tsm_reader_close(r);
    return TSM_OK;
}

/* influxd does not see tails. It would merge an older file that stays with newer ones, and values
 * that this file has replaced would win again. f is a file of c->all. */
static bool overlaps_older(const struct tsm_ship *s, const struct choosing *c,
                           const struct tsm_backup_file *f, const char *path)
{
    struct tsm_reader *pair[2] = {0};
    bool found = false;
    for (size_t i = (size_t)(f - c->all->files);
         !found && i-- > 0 && c->all->files[i].shard == f->shard;) {
        const struct tsm_backup_file *older = &c->all->files[i],
                                     *next = tsm_manifest_find(c->next, older);
        struct tsm_overlaps o = {0};
        if (tsm_file_kind(older->name) != TSM_KIND_TSM || older->state == TSM_FILE_EVICTED ||
            (next && next->leaving))
            continue;
        char *other = tsm_backup_file_path(s->data, older);
        if (!pair[1])
            tsm_reader_open_bare(s->fs, path, &pair[1], NULL);
        tsm_reader_open_bare(s->fs, other, &pair[0], NULL);
        tsm_overlaps_find(&o, pair, 2);
        found = tsm_overlaps_get(&o, 0, 1);
        tsm_overlaps_release(&o);
        tsm_reader_close(pair[0]);
        tsm_free(other);
    }
    tsm_reader_close(pair[1]);
    return found;
}

/* A damaged object is uploaded again. */
static int read_back(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_err *err)
{
    int rc = tsm_ship_renew(s, err);
    if (rc == TSM_OK)
        rc = tsm_content_verify(s->pool, f, err);
    if (rc != TSM_ECORRUPT)
        return rc;
    tsm_ship_say(s, TSM_SHIP_PROBLEM, "%s; it is uploaded again", err->msg);
    rc = tsm_ship_send(s, f, err);
    return rc == TSM_OK ? tsm_content_verify(s->pool, f, err) : rc;
}

static int look_at_object(struct tsm_ship *s, struct choosing *c, const struct tsm_backup_file *f,
                          enum verdict *v, struct tsm_err *err)
{
    const struct tsm_pool_entry *e = tsm_pool_find(&s->there, tsm_ship_object(s, f));
    *v = e && e->archived                            ? ARCHIVED
         : !tsm_ship_is_chosen(s, TSM_SHIP_EVICT, f) ? UNCHOSEN
         : c->refusal                                ? UNREADABLE
                                                     : GOES;
    int rc = *v == GOES ? read_back(s, f, err) : TSM_OK;
    if (rc != TSM_OK || *v != GOES)
        return rc;
    rc = tsm_ship_ask_readers(s, f, c->counts[GOES] == 0, err);
    if (rc != TSM_EACCESS)
        return rc;
    c->refusal = tsm_arena_str(&s->texts, tsm_str_of(err->msg)).p;
    *v = UNREADABLE;
    return TSM_OK;
}

/* uploaded: the same file in the next list; NULL: it is not there. */
static int choose(struct tsm_ship *s, struct choosing *c, const struct tsm_backup_file *f,
                  struct tsm_backup_file *uploaded, struct tsm_err *err)
{
    enum verdict v;
    char *path = tsm_backup_file_path(s->data, f);
    int rc = look_at_file(s, path, &v, err);
    if (!uploaded && (v == GOES || v == SMALL))
        v = s->plan || s->run ? UNCHOSEN : UNFINISHED;
    if (v == GOES && !s->plan && !c->refusal && overlaps_older(s, c, f, path))
        v = OVERLAPS;
    if (v == GOES)
        rc = look_at_object(s, c, uploaded, &v, err);
    if (rc == TSM_OK && c->counts[v]++ == 0)
        c->examples[v] = tsm_arena_str(&s->texts, tsm_str_of(path)).p;
    else if (rc == TSM_OK && v > UNCHOSEN)
        tsm_ship_say(s, TSM_SHIP_DETAIL, "not evicted: %s: %s", path, why(c, v));
    if (rc == TSM_OK && v == GOES) {
        uploaded->state = TSM_FILE_RETURNED;
        uploaded->leaving = true;
    }
    tsm_free(path);
    return tsm_ship_go_on(s, rc, err);
}

int tsm_ship_choose(struct tsm_ship *s, struct tsm_manifest *m, const struct tsm_manifest *all,
                    struct tsm_err *err)
{
    struct choosing c = {.all = all, .next = m};
    int rc = TSM_OK;
    for (size_t i = 0; i < all->n && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &all->files[i];
        if (f->state != TSM_FILE_EVICTED && tsm_file_kind(f->name) == TSM_KIND_TSM &&
            !tsm_ship_is_damaged(m, f->shard))
            rc = choose(s, &c, f, tsm_manifest_find(m, f), err);
    }
    for (enum verdict v = s->run ? SMALL : YOUNG; v < VERDICTS && !s->plan; v++) {
        const char *more = tsm_arena_printf(&s->texts, " (and %" PRIu64 " more)", c.counts[v] - 1);
        if (c.counts[v])
            tsm_ship_say(s, v >= ARCHIVED ? TSM_SHIP_PROBLEM : TSM_SHIP_NOTICE,
                         "not evicted: %s%s: %s", c.examples[v], c.counts[v] > 1 ? more : "",
                         why(&c, v));
        s->totals.refused += v >= ARCHIVED ? c.counts[v] : 0;
    }
    return rc;
}

static int evict(struct tsm_ship *s, const struct tsm_backup_file *f, const char *path,
                 struct tsm_err *err)
{
    struct tsm_remote_object object = tsm_ship_remote(s, f);
    uint64_t freed;
    int rc = tsm_evict(s->fs, path, &object, &freed, err);
    if (rc != TSM_OK || !freed)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc; /* compacted meanwhile */
    s->totals.evicted_files++;
    s->totals.freed += freed;
    tsm_ship_say(s, TSM_SHIP_DETAIL, "evicted %s", path);
    return TSM_OK;
}

int tsm_ship_evict(struct tsm_ship *s, struct tsm_manifest *m, struct tsm_err *err)
{
    uint64_t earlier = s->totals.evicted_files;
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &m->files[i];
        uint64_t before = s->totals.evicted_files;
        if (!f->leaving)
            continue;
        tsm_manifest_close(m, f); /* which would keep its space */
        rc = s->to.stop && atomic_load(s->to.stop)
                 ? tsm_err_set(err, TSM_ESTOP, "stopped by a signal")
                 : tsm_ship_go_on(s, tsm_ship_with_shard(s, f, false, evict, err), err);
        if (s->totals.evicted_files > before)
            f->state = TSM_FILE_EVICTED;
    }
    bool any = s->totals.evicted_files > earlier;
    return rc == TSM_OK && any ? tsm_ship_put_list(s, TSM_SHIP_FINISHED, m, err) : rc;
}
