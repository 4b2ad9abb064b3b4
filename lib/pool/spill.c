/*
 * pool/spill.c: a ring, and a sorted list of the extents in it.
 *
 * Invariants: all extents lie in [tail, head), which is no longer than the ring. No extent wraps.
 * An extent is not dropped before it has landed, so its owner writes without the mutex.
 */
#include "pool/spill.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "sys/ignored_files.h"
#include "sys/space.h"
#include "base/banned.h"

#define ON_DISK ((uint64_t)4 << 30) /* bytes of the ring */
enum {
    IN_MEMORY = 32 << 20,
    MOST_EXTENTS = 1 << 17, /* each takes at least this share of the ring */
    DROPPED_SHARE = 8,      /* of a full ring, at a time */
    FETCHES = 16,           /* that fit into the ring, for each object in it */
};

struct extent {
    struct tsm_spill_claim claim;
    uint64_t object_size;
    bool landed;
};

struct tsm_spill {
    const struct tsm_fs *fs;
    const char *folder;
    atomic_bool broken;    /* a write has failed */
    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t landed;
    size_t holders, flying;
    uint64_t size; /* of the ring; 0: there is none yet */
    uint64_t tail, head;
    int fd;
    uint8_t *memory;        /* NULL: the ring is in fd */
    struct extent *extents; /* ascending by digest and offset */
    size_t n, cap;
};

static uint64_t end_of(struct tsm_range r)
{
    return r.offset + r.size;
}

/* ---- the ring -------------------------------------------------------------------------------- */

/* A file that a crash leaves before the unlink is empty, and goes when the cache is trimmed. */
static bool open_file(struct tsm_spill *s)
{
    const struct tsm_fs *fs = s->fs;
    uint64_t room, total;
    if (!s->folder ||
        (!tsm_fs_exists(fs, s->folder) && tsm_fs_make_dirs(fs, s->folder, NULL) != TSM_OK) ||
        tsm_fs_free_space(fs, s->folder, &room, &total) != 0 || room / 4 < IN_MEMORY)
        return false;
    char *path = tsm_asprintf("%s/spill-%" PRId64, s->folder, tsm_monotonic());
    s->fd = tsm_fs_open_secret(fs, path, O_RDWR | O_CREAT | O_EXCL);
    if (s->fd >= 0) {
        tsm_fs_unlink(fs, path);
        s->size = tsm_min_u64(room / 4, ON_DISK);
    }
    tsm_free(path);
    return s->fd >= 0;
}

static void open_ring(struct tsm_spill *s)
{
    if (s->size || open_file(s))
        return;
    struct tsm_account *account = tsm_account_enter(NULL);
    s->memory = tsm_alloc(IN_MEMORY);
    s->size = IN_MEMORY;
    tsm_account_enter(account);
}

static void close_ring(struct tsm_spill *s)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    if (s->size && !s->memory)
        s->fs->close(s->fs->ctx, s->fd);
    tsm_free(s->memory);
    tsm_free(s->extents);
    s->memory = NULL;
    s->extents = NULL;
    s->size = s->tail = s->head = s->n = s->cap = 0;
    atomic_store(&s->broken, false);
    tsm_account_enter(account);
}

/* Drops the extents that begin before `tail`. False: one of them is still being fetched. */
static bool drop_before(struct tsm_spill *s, uint64_t tail)
{
    size_t n = 0;
    for (size_t i = 0; i < s->n; i++)
        if (s->extents[i].claim.at < tail && !s->extents[i].landed)
            return false;
    for (size_t i = 0; i < s->n; i++)
        if (s->extents[i].claim.at >= tail)
            s->extents[n++] = s->extents[i];
    s->n = n;
    s->tail = tail;
    return true;
}

static bool reserve(struct tsm_spill *s, uint64_t size, uint64_t *at)
{
    if (size > s->size / 2 || atomic_load(&s->broken))
        return false;
    if (size < s->size / MOST_EXTENTS)
        size = s->size / MOST_EXTENTS;
    uint64_t before_wrap = s->size - s->head % s->size;
    *at = size <= before_wrap ? s->head : s->head + before_wrap;
    uint64_t head = *at + size;
    if (head - s->tail > s->size && !drop_before(s, head - s->size + s->size / DROPPED_SHARE))
        return false;
    s->head = head;
    return true;
}

/* Where a byte of the object is in the file or in memory. */
static uint64_t position(const struct tsm_spill *s, const struct tsm_spill_claim *c,
                         uint64_t offset)
{
    return c->at % s->size + (offset - c->range.offset);
}

struct tsm_spill *tsm_spill_new(const struct tsm_fs *fs, const char *folder)
{
    struct tsm_spill *s = tsm_calloc(1, sizeof *s);
    s->fs = fs;
    s->folder = folder;
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->landed, NULL);
    return s;
}

void tsm_spill_free(struct tsm_spill *s)
{
    close_ring(s);
    pthread_mutex_destroy(&s->mutex);
    pthread_cond_destroy(&s->landed);
    tsm_free(s);
}

void tsm_spill_hold(struct tsm_spill *s)
{
    pthread_mutex_lock(&s->mutex);
    s->holders++;
    pthread_mutex_unlock(&s->mutex);
}

void tsm_spill_release(struct tsm_spill *s)
{
    pthread_mutex_lock(&s->mutex);
    if (--s->holders == 0 && s->flying == 0)
        close_ring(s);
    pthread_mutex_unlock(&s->mutex);
}

struct tsm_remote_room tsm_spill_room(struct tsm_spill *s)
{
    uint64_t objects = 0, bytes = 0;
    pthread_mutex_lock(&s->mutex);
    open_ring(s);
    bool filling = s->head > s->size / 4;
    for (size_t i = 0; filling && i < s->n; i++) {
        if (i && s->extents[i].claim.digest == s->extents[i - 1].claim.digest)
            continue;
        objects++;
        bytes += s->extents[i].object_size;
    }
    struct tsm_remote_room room = {.bytes = s->size / FETCHES, .scarce = bytes > s->size / 2};
    if (room.scarce)
        room.bytes /= objects;
    pthread_mutex_unlock(&s->mutex);
    return room;
}

/* ---- extents --------------------------------------------------------------------------------- */

/* The index of the first extent that does not end before this byte. */
static size_t seek(const struct tsm_spill *s, uint64_t digest, uint64_t offset)
{
    size_t low = 0, high = s->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct tsm_spill_claim *c = &s->extents[middle].claim;
        if (c->digest < digest || (c->digest == digest && end_of(c->range) <= offset))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The object's extent that has this byte, or else its next one, or NULL. */
static const struct extent *find(const struct tsm_spill *s, uint64_t digest, uint64_t offset)
{
    size_t i = seek(s, digest, offset);
    return i < s->n && s->extents[i].claim.digest == digest ? &s->extents[i] : NULL;
}

static void insert(struct tsm_spill *s, struct extent e)
{
    size_t i = seek(s, e.claim.digest, e.claim.range.offset);
    struct tsm_account *account = tsm_account_enter(NULL);
    TSM_GROW(s->extents, s->n + 1, s->cap);
    tsm_account_enter(account);
    memmove(s->extents + i + 1, s->extents + i, (s->n++ - i) * sizeof e);
    s->extents[i] = e;
}

size_t tsm_spill_claim(struct tsm_spill *s, const struct tsm_remote_object *o,
                       struct tsm_range range, struct tsm_spill_claim *claims, size_t most)
{
    size_t n = 0;
    pthread_mutex_lock(&s->mutex);
    open_ring(s);
    for (uint64_t from = range.offset, end = end_of(range); from < end && n < most;) {
        const struct extent *e = find(s, o->digest, from);
        if (e && e->claim.range.offset <= from) {
            from = end_of(e->claim.range);
            continue;
        }
        uint64_t to = e ? tsm_min_u64(e->claim.range.offset, end) : end;
        struct tsm_spill_claim c = {.digest = o->digest, .range = {from, to - from}};
        if (!reserve(s, c.range.size, &c.at))
            break;
        insert(s, (struct extent){.claim = c, .object_size = o->size});
        claims[n++] = c;
        from = to;
    }
    s->flying += n;
    pthread_mutex_unlock(&s->mutex);
    return n;
}

void tsm_spill_write(struct tsm_spill *s, const struct tsm_spill_claim *c, uint64_t offset,
                     const uint8_t *p, size_t n)
{
    uint64_t at = position(s, c, offset);
    if (s->memory)
        memcpy(s->memory + at, p, n);
    else if (s->fs->pwrite(s->fs->ctx, s->fd, p, n, (off_t)at) != (ssize_t)n)
        atomic_store(&s->broken, true);
}

void tsm_spill_land(struct tsm_spill *s, const struct tsm_spill_claim *c, bool complete)
{
    pthread_mutex_lock(&s->mutex);
    size_t i = seek(s, c->digest, c->range.offset);
    if (complete && !atomic_load(&s->broken))
        s->extents[i].landed = true;
    else
        memmove(s->extents + i, s->extents + i + 1, (--s->n - i) * sizeof *s->extents);
    s->flying--;
    pthread_cond_broadcast(&s->landed);
    pthread_mutex_unlock(&s->mutex);
}

bool tsm_spill_read(struct tsm_spill *s, const struct tsm_remote_object *o, struct tsm_range range,
                    uint8_t *to)
{
    uint64_t from = range.offset, end = end_of(range);
    pthread_mutex_lock(&s->mutex);
    while (from < end) {
        const struct extent *e = find(s, o->digest, from);
        if (!e || e->claim.range.offset > from)
            break;
        if (!e->landed) {
            pthread_cond_wait(&s->landed, &s->mutex);
            continue;
        }
        uint64_t at = position(s, &e->claim, from),
                 n = tsm_min_u64(end_of(e->claim.range), end) - from;
        if (s->memory)
            memcpy(to, s->memory + at, n);
        else if (s->fs->pread(s->fs->ctx, s->fd, to, n, (off_t)at) != (ssize_t)n)
            break;
        to += n;
        from += n;
    }
    pthread_mutex_unlock(&s->mutex);
    return from == end;
}
