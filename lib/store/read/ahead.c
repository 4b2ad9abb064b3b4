/* store/read/ahead.c: walks through the blocks behind the one that is wanted, and joins them. */
#include "store/read/ahead.h"

#include "base/alloc.h"
#include "base/sort.h"
#include "base/banned.h"

enum {
    /* Bytes that take as long as a request. It waits for some 10 ms, while others are under way. */
    GAP = 64 << 10,
    FIRST = 64 << 10, /* bytes of the first fetch */
    GROWTH = 8,       /* of the next one */
    LOOKS = 1 << 16,  /* blocks and keys that are looked at for one fetch */
};
#define MOST ((uint64_t)4 * TSM_REMOTE_MOST)

struct walk {
    const struct tsm_ahead *a;
    const struct tsm_reader *file;
    size_t position, entry; /* in the file */
    uint32_t *positions;    /* of the expected keys; NULL: not known yet */
    size_t n, first;        /* of those; the first one behind the wanted key */
    size_t passed;
    size_t looks;
    bool scarce;    /* see struct tsm_remote_room */
    bool scattered; /* the keys are walked as they will be read, which is not as in the file */
};

static bool is_read(const struct walk *w, const struct tsm_entry *e)
{
    const struct tsm_ahead *a = w->a;
    const struct tsm_tombstones *dead = &w->file->tombstones;
    struct tsm_summary s;
    size_t from = 0, to = 0;
    tsm_reader_find_tombstones(w->file, w->position, &from, &to);
    from = tsm_tombstones_reaching(dead, from, to, e->tmin);
    if (from < to && dead->items[from].tmin <= e->tmax) {
        /* No summary helps: it is read unless all of it is deleted. */
        const struct tsm_tombstone *t = &dead->items[from];
        return (t->tmin > e->tmin && t->tmin > a->tmin) || (t->tmax < e->tmax && t->tmax < a->tmax);
    }
    return !a->is_enough || e->tmin < a->tmin || e->tmax > a->tmax ||
           !tsm_reader_summary(w->file, w->position, w->entry, &s) ||
           !a->is_enough(a->ctx, e->tmin, e->tmax, &s);
}

static int compare_positions(const void *x, const void *y)
{
    uint32_t a = *(const uint32_t *)x, b = *(const uint32_t *)y;
    return (a > b) - (a < b);
}

/* Where a key of the shard is in the file a->at.file. False: it is not there. */
static bool find_position(const struct tsm_ahead *a, size_t key, uint32_t *position)
{
    struct tsm_place single;
    size_t n;
    if (key >= a->shard->nkeys)
        return false;
    const struct tsm_place *p = tsm_shard_places(a->shard, key, &single, &n);
    for (size_t i = 0; i < n; i++) {
        if (p[i].file == a->at.file) {
            *position = p[i].position;
            return true;
        }
    }
    return false;
}

/* Where the expected keys are in the file, ascending. A query reads them group by group, but in the
 * order of the file their blocks can be joined. When room is scarce they stay in the order of the
 * query: blocks of later groups would be dropped before their turn. */
static void find_positions(struct walk *w)
{
    const struct tsm_ahead *a = w->a;
    size_t n = a->next.n < LOOKS ? a->next.n : LOOKS;
    w->positions = tsm_realloc_array(NULL, n + 1, sizeof *w->positions);
    for (size_t i = 0; i < n; i++) {
        size_t key = a->next.keys ? a->next.keys[i * a->next.step] : a->key + 1 + i;
        if (find_position(a, key, &w->positions[w->n]))
            w->n++;
    }
    for (size_t i = 1; i < w->n && w->scarce && !w->scattered; i++)
        w->scattered = w->positions[i] < w->positions[i - 1];
    if (w->scattered)
        return;
    tsm_sort(w->positions, w->n, sizeof *w->positions, compare_positions);
    while (w->first < w->n && w->positions[w->first] <= a->at.position)
        w->first++;
}

/* Moves on to the next expected key: those behind the wanted one, then those before it. */
static bool next_key(struct walk *w)
{
    if (!w->positions)
        find_positions(w);
    if (w->passed == w->n)
        return false;
    w->position = w->positions[(w->first + w->passed++) % w->n];
    w->entry = tsm_reader_entry_at(w->file, w->position, 0, w->a->tmin);
    return true;
}

/* Finds the key's first block from w->entry on that will be read. */
static bool find_block(struct walk *w, struct tsm_entry *e)
{
    size_t n = tsm_reader_entries(w->file, w->position);
    for (; w->entry < n && w->looks++ < LOOKS; w->entry++) {
        *e = tsm_reader_entry(w->file, w->position, w->entry);
        if (e->tmin > w->a->tmax)
            break;
        if (is_read(w, e))
            return true;
    }
    return false;
}

/* Moves on to the next block that will be read. */
static bool next_block(struct walk *w, struct tsm_entry *e)
{
    w->entry++;
    while (!find_block(w, e))
        if (!next_key(w))
            return false;
    return true;
}

struct fetch {
    struct tsm_range *ranges;
    size_t n;
    uint64_t bytes;
};

/* Joins the range to one that ends shortly before it, if possible. Shared times and values each
 * ascend, but in different places. False: the fetch is full. */
static bool add_range(const struct walk *w, struct fetch *f, struct tsm_range x)
{
    struct tsm_range *join = NULL;
    uint64_t more = x.size, gap = w->scattered ? x.size / 4 : GAP;
    for (size_t i = w->file->dense ? 0 : f->n - 1; i < f->n && x.size; i++) {
        struct tsm_range *r = &f->ranges[i];
        uint64_t end = r->offset + r->size, behind = x.offset + x.size - end;
        if (x.offset >= r->offset && x.offset + x.size <= end)
            return true;
        if (x.offset >= end && x.offset - end < gap && r->size + behind <= TSM_REMOTE_MOST &&
            (!join || behind < more)) {
            join = r;
            more = behind;
        }
    }
    f->bytes += more;
    if (x.size && (f->bytes > w->a->reach || (!join && f->n == TSM_REMOTE_RANGES)))
        return false;
    if (join)
        join->size += more;
    else if (x.size)
        f->ranges[f->n++] = x;
    return true;
}

size_t tsm_ahead_ranges(void *ctx, struct tsm_remote_room room,
                        struct tsm_range ranges[TSM_REMOTE_RANGES])
{
    struct tsm_ahead *a = ctx;
    struct walk w = {.a = a, .file = a->shard->files[a->at.file], .position = a->at.position};
    w.entry = a->entry;
    w.scarce = room.scarce;
    struct tsm_entry e = tsm_reader_entry(w.file, w.position, w.entry);
    a->reach = !a->reach ? FIRST : a->reach * GROWTH < MOST ? a->reach * GROWTH : MOST;
    a->reach = a->reach < room.bytes ? a->reach : room.bytes;
    /* What is wanted comes first. In a dense file that may be the times of the block. */
    struct tsm_range wanted = tsm_reader_times(w.file, &e);
    if (!wanted.size || wanted.offset != ranges[0].offset)
        wanted = (struct tsm_range){e.offset, e.size};
    ranges[0] = wanted;
    struct fetch f = {ranges, 1, wanted.size};
    bool room_left = add_range(&w, &f, (struct tsm_range){e.offset, e.size});
    while (room_left && next_block(&w, &e))
        room_left = add_range(&w, &f, tsm_reader_times(w.file, &e)) &&
                    add_range(&w, &f, (struct tsm_range){e.offset, e.size});
    tsm_free(w.positions);
    return f.n;
}

/* Makes the first block that will be read from the file a->at.file the wanted one. Takes the keys
 * up to its own off a->next. False: there is no such block. */
static bool find_first(struct tsm_ahead *a, struct tsm_entry *e)
{
    struct walk w = {.a = a, .file = a->shard->files[a->at.file]};
    while (a->next.n && w.looks++ < LOOKS) {
        a->key = *a->next.keys;
        if (--a->next.n)
            a->next.keys += a->next.step;
        if (!find_position(a, a->key, &a->at.position))
            continue;
        w.position = a->at.position;
        w.entry = tsm_reader_entry_at(w.file, w.position, 0, a->tmin);
        if (find_block(&w, e)) {
            a->entry = w.entry;
            return true;
        }
    }
    return false;
}

int tsm_ahead_fetch(const struct tsm_ahead *a, struct tsm_err *err)
{
    const struct tsm_shard *s = a->shard;
    int rc = TSM_OK;
    struct tsm_buf block = {0};
    for (uint32_t i = 0; i < s->nfiles && rc == TSM_OK; i++) {
        struct tsm_ahead own = *a;
        struct tsm_remote_plan plan = {tsm_ahead_ranges, &own};
        struct tsm_entry e;
        const uint8_t *p;
        size_t len;
        own.at.file = i;
        own.reach = MOST;
        if (s->files[i]->away && find_first(&own, &e))
            rc = tsm_reader_load(s->files[i], &e, &plan, &block, &p, &len, err);
        if (s->damage && (rc == TSM_EAWAY ? s->damage->skip_missing : s->damage->skip))
            rc = TSM_OK;
    }
    tsm_buf_release(&block);
    return rc;
}

struct tsm_remote *tsm_shard_remote(const struct tsm_shard *s)
{
    for (size_t i = 0; i < s->nfiles; i++)
        if (s->files[i]->away)
            return s->files[i]->map.fs->remote;
    return NULL;
}
