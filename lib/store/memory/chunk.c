/* store/memory/chunk.c: lists of chunks. They have 64, 128, 256, 512 bytes, and then 1 KiB. */
#include "store/memory/chunk.h"

#include "base/assert.h"
#include "base/lanes.h"
#include "base/banned.h"

enum { LARGEST_CLASS = TSM_CHUNK_CLASSES - 1, WIDE = 8 };

/* Follows a chunk that is full, or else too narrow. */
static struct tsm_chunk *add_chunk(struct tsm_slab *slab, struct tsm_chunk **list, size_t n,
                                   unsigned width, uint64_t base)
{
    const struct tsm_chunk *older = *list;
    unsigned class = older ? older->class : 0;
    if (older && class < LARGEST_CLASS && tsm_chunk_place(older, n) == older->cap)
        class += 1;
    size_t room = ((size_t)TSM_SLAB_MIN << class) - sizeof *older;
    struct tsm_chunk *k = tsm_slab_alloc(slab, class);
    k->older = *list;
    k->times = NULL;
    k->start = (uint32_t)n;
    k->cap = (uint16_t)((width == WIDE ? room : room - sizeof base) / width);
    k->class = (uint8_t) class;
    k->width = (uint8_t)width;
    k->data[0] = base;
    return *list = k;
}

static bool has_room(const struct tsm_chunk *k, size_t n)
{
    return k && tsm_chunk_place(k, n) < k->cap;
}

static void put_gap(struct tsm_chunk *k, size_t place)
{
    uint8_t *to = (uint8_t *)(k->data + 1) + place * k->width;
    if (k->width == WIDE)
        k->data[place] = TSM_SLOT_GAP;
    else if (k->width == 4)
        memcpy(to, &(int32_t){INT32_MIN}, 4);
    else if (k->width == 2)
        memcpy(to, &(int16_t){INT16_MIN}, 2);
    else
        memcpy(to, &(int8_t){INT8_MIN}, 1);
}

static unsigned width_for(uint64_t difference)
{
    uint64_t size = (int64_t)difference < 0 ? -difference : difference;
    return size <= INT16_MAX ? 2 : size <= INT32_MAX ? 4 : WIDE;
}

void tsm_chunks_add(struct tsm_slab *slab, struct tsm_chunk **list, size_t n, size_t gaps,
                    uint64_t v, bool narrow)
{
    struct tsm_chunk *k = *list;
    for (size_t end = n + gaps;; n++) {
        if (!has_room(k, n))
            k = add_chunk(slab, list, n, k ? k->width : narrow ? 1 : WIDE, v);
        if (n == end)
            break;
        put_gap(k, tsm_chunk_place(k, n));
    }
    if (!tsm_chunk_put(k, tsm_chunk_place(k, n), v))
        (void)tsm_chunk_put(add_chunk(slab, list, n, width_for(v - k->data[0]), v), 0, v);
}

/* The times for a new chunk whose first one is t. */
static struct tsm_chunk_times *begin_times(struct tsm_slab *slab, struct tsm_recent_times *recent,
                                           unsigned class, int64_t t)
{
    struct tsm_chunk_times *times = recent->of[class];
    if (!times || times->t[0] != t) {
        times = recent->of[class] = tsm_slab_alloc(slab, class);
        times->shares = times->n = 0;
    }
    times->shares++;
    return times;
}

void tsm_chunks_add_timed(struct tsm_slab *slab, struct tsm_recent_times *recent,
                          struct tsm_chunk **list, size_t n, int64_t t, uint64_t v)
{
    struct tsm_chunk *k = *list;
    size_t place = k ? tsm_chunk_place(k, n) : 0;
    bool parts = k && place < k->times->n && place < k->cap && k->times->t[place] != t;
    if (parts || !has_room(k, n)) {
        k = add_chunk(slab, list, n, WIDE, v);
        k->times = begin_times(slab, recent, k->class, t);
        place = 0;
    }
    k->data[place] = v;
    if (place == k->times->n)
        k->times->t[k->times->n++] = t;
}

#define WIDEN(type, gap)                                         \
    for (size_t i = 0; i < n; i++) {                             \
        type d;                                                  \
        memcpy(&d, narrow + i * sizeof d, sizeof d);             \
        out[i] = d == (gap) ? TSM_SLOT_GAP : base + (uint64_t)d; \
    }

/* The same for many slots of one byte without gaps. Returns how many are done. */
TSM_VECTOR static size_t widen_bytes(const uint8_t *narrow, size_t n, uint64_t base,
                                     uint64_t *restrict out)
{
    enum { MANY = 16 };
    size_t done = 0;
    for (; done + MANY <= n; done += MANY) {
        int8_t d[MANY];
        memcpy(d, narrow + done, sizeof d);
        for (size_t i = 0; i < MANY; i++)
            out[done + i] = base + (uint64_t)d[i];
    }
    return done;
}

static void read_slots(const struct tsm_chunk *k, size_t from, size_t n, uint64_t *out)
{
    const uint8_t *narrow = (const uint8_t *)(k->data + 1) + from * k->width;
    if (k->width == WIDE) {
        memcpy(out, k->data + from, n * sizeof *out);
        return;
    }
    uint64_t base = k->data[0];
    if (k->width == 4) {
        WIDEN(int32_t, INT32_MIN)
    } else if (k->width == 2) {
        WIDEN(int16_t, INT16_MIN)
    } else {
        if (n >= 16 && tsm_has_vectors() && !memchr(narrow, (uint8_t)INT8_MIN, n)) {
            size_t done = widen_bytes(narrow, n, base, out);
            narrow += done, out += done, n -= done;
        }
        WIDEN(int8_t, INT8_MIN)
    }
}

static void *move_piece(struct tsm_slab *slab, void *piece, unsigned class)
{
    void *copy = tsm_slab_alloc(slab, class);
    memcpy(copy, piece, (size_t)TSM_SLAB_MIN << class);
    tsm_slab_free(slab, piece, class);
    return copy;
}

bool tsm_chunks_set(struct tsm_slab *slab, struct tsm_chunk **list, size_t i, uint64_t v,
                    uint64_t *was)
{
    for (;; list = &(*list)->older) {
        if (tsm_slab_is_held(slab))
            *list = move_piece(slab, *list, (*list)->class);
        if ((*list)->start <= i)
            break;
    }
    size_t place = tsm_chunk_place(*list, i);
    read_slots(*list, place, 1, was);
    return tsm_chunk_put(*list, place, v);
}

void tsm_chunks_read(const struct tsm_chunk *list, size_t n, uint64_t *slots, int64_t *times)
{
    for (const struct tsm_chunk *k = list; k; k = k->older) {
        size_t count = tsm_chunk_place(k, n);
        TSM_ASSERT(count <= k->cap && count <= n);
        n -= count;
        read_slots(k, 0, count, slots + n);
        if (k->times)
            memcpy(times + n, k->times->t, count * sizeof *times);
    }
}

void tsm_chunks_read_part(const struct tsm_chunk *list, size_t from, size_t to, uint64_t *slots)
{
    for (const struct tsm_chunk *k = list; from < to; k = k->older) {
        size_t first = k->start > from ? k->start : from;
        if (first >= to)
            continue;
        TSM_ASSERT(to - k->start <= k->cap);
        read_slots(k, first - k->start, to - first, slots + (first - from));
        to = first;
    }
}

uint64_t tsm_chunks_last(const struct tsm_chunk *list, size_t n)
{
    uint64_t slot;
    read_slots(list, tsm_chunk_place(list, n - 1), 1, &slot);
    return slot;
}

void tsm_chunks_free(struct tsm_slab *slab, struct tsm_recent_times *recent, struct tsm_chunk *list)
{
    while (list) {
        struct tsm_chunk *older = list->older;
        TSM_ASSERT(!list->times || list->times->shares > 0);
        if (list->times && --list->times->shares == 0) {
            if (recent->of[list->class] == list->times)
                recent->of[list->class] = NULL;
            tsm_slab_free(slab, list->times, list->class);
        }
        tsm_slab_free(slab, list, list->class);
        list = older;
    }
}
