/*
 * store/read/live.h: what memory has of a shard, for those who read the shard while others write to
 * it.
 *
 * tsm_engine_read_shard() opens a shard together with its memtables. The first time somebody reads
 * a key of a series, the columns of all its keys are copied, without their values. So a row is
 * visible as a whole or not at all. A query first names the keys that it reads, with
 * tsm_live_project(). The list of the keys knows where their columns are, so nothing is searched.
 *
 * Writes made between opening the shard and first reading the series are visible. One exception: a
 * write that adds a new field to the series hides itself and all later ones.
 *
 * A long reader keeps memtables in memory although their points are in files by now. When this
 * takes too much memory, the readers with the oldest memtables have to give up: their next read
 * fails with TSM_ELIMIT.
 */
#ifndef TSM_STORE_LIVE_H
#define TSM_STORE_LIVE_H

#include <pthread.h>
#include <stdatomic.h>

#include "store/memory/memtable.h"
#include "store/read/memory_index.h"
#include "store/read/shard.h"
#include "store/memory/turn.h"

/* What memory has of a key: columns of its type, those of older memtables first. In each column the
 * late part is newer than the rest. */
struct tsm_key_view {
    size_t n;
    struct tsm_column columns[];
};

/* A key without a place in a file. */
struct tsm_extra_key {
    struct tsm_str series;
    const struct tsm_field_def *field;
};

struct tsm_live_table {
    struct tsm_memtable *memtable; /* shared and held */
    uint64_t number;
    unsigned epoch;
    uint32_t limit; /* columns with this number or a larger one are newer than the reader */
};

enum { TSM_VIEW_PAGE = 256 }; /* keys */

struct tsm_view_page {
    _Atomic(const struct tsm_key_view *) views[TSM_VIEW_PAGE]; /* NULL: not copied yet */
};

/* What has been copied for the keys of a shard, by their numbers. */
struct tsm_live_views {
    /* The views by slot, in pages that are made on demand: most queries read few keys. */
    _Atomic(struct tsm_view_page *) *pages;
    /* For each 64 keys: which ones are read, and so have a slot. NULL: key i has slot i. */
    struct tsm_read_keys {
        uint64_t bits;
        size_t slot; /* of the first one */
    } * wanted;
    struct tsm_shard *glance; /* see tsm_live_glance(); or NULL */
    bool is_glance;
    char apart[64];        /* all threads read what is above, and write what is below */
    pthread_mutex_t mutex; /* for the next three members */
    struct tsm_arena arena;
    char *unused; /* the rest of a large piece of the arena */
    size_t nunused;
    struct tsm_arena sides; /* under the fair lock */
    /* Hints, which need no mutex: */
    atomic_size_t next;  /* the key after the last one that was copied */
    atomic_size_t ahead; /* number of series to copy together with the next one */
};

struct tsm_live_views *tsm_live_views_new(size_t nkeys);
void tsm_live_views_free(struct tsm_live_views *v); /* NULL is allowed */

struct tsm_live {
    struct tsm_turn *turn;
    uint32_t shard; /* its number in the memtables */
    struct tsm_live_table *tables;
    size_t ntables;
    struct tsm_memory_view memory;    /* the series of these tables */
    struct tsm_live *before, *behind; /* in the engine's list, under the fair lock */
    atomic_bool outdated;             /* the reader has to give up */
};

static inline const struct tsm_memory_view *tsm_live_memory(const struct tsm_shard *s)
{
    static const struct tsm_memory_view none;
    return s->live ? &s->live->memory : &none;
}

/* Whether memory has never had anything of the shard since its points were last put into files. */
bool tsm_live_is_empty(const struct tsm_shard *s);

/* TSM_ELIMIT when the reader has to give up. */
int tsm_live_check(const struct tsm_shard *s, struct tsm_err *err);

/* From now on, reading a series copies only those of its columns that have one of these n keys.
 * No other keys may be read. Numbers that no key has are ignored. This must precede all reads. */
void tsm_live_project(const struct tsm_shard *s, const uint32_t *keys, size_t n);

/* Sets s->views->glance: the same shard, with copies of its own for these keys. There the raw
 * values of a column have extremes, too (store/read/key_blocks.h). So a series in which no row can
 * pass a condition needs no copy of its other columns. The two copies may be of different moments,
 * so rows must be made from s alone. No other thread may be reading s. */
void tsm_live_glance(const struct tsm_shard *s, const uint32_t *keys, size_t n);

/* Any thread may call the functions below. Views are valid as long as the shard. */

struct tsm_live_series {
    uint32_t first, nkeys; /* all its keys */
};
enum { TSM_LIVE_SERIES = 32 };
/* A hint that these series, at most TSM_LIVE_SERIES, are read next. Copies the first one, and as
 * many others as take little time. Their waits for the lock and for memory are shared. */
void tsm_live_copy(const struct tsm_shard *s, const struct tsm_live_series *series, size_t n);
const struct tsm_key_view *tsm_live_copy_key(const struct tsm_shard *s, size_t key);
/* Copies n keys at one moment, for the caller alone: tsm_free() of the result ends the views. Other
 * reads may see another moment. Memory must have some of the shard (s->nhomes). */
const struct tsm_key_view **tsm_live_peek(const struct tsm_shard *s, const uint32_t *keys,
                                          size_t n);

/* SIZE_MAX: the key has none. */
static inline size_t tsm_live_slot(const struct tsm_live_views *v, size_t key)
{
    if (!v->wanted)
        return key;
    uint64_t bits = v->wanted[key / 64].bits << (63 - key % 64);
    return bits >> 63 ? v->wanted[key / 64].slot + (size_t)__builtin_popcountll(bits) - 1
                      : SIZE_MAX;
}

/* NULL: the key has not been copied yet. */
static inline const struct tsm_key_view *tsm_live_copied(const struct tsm_shard *s, size_t key)
{
    size_t slot = tsm_live_slot(s->views, key);
    struct tsm_view_page *page = slot == SIZE_MAX
                                     ? NULL
                                     : atomic_load_explicit(&s->views->pages[slot / TSM_VIEW_PAGE],
                                                            memory_order_acquire);
    return page ? atomic_load_explicit(&page->views[slot % TSM_VIEW_PAGE], memory_order_acquire)
                : NULL;
}

static inline const struct tsm_key_view *tsm_live_view(const struct tsm_shard *s, size_t key)
{
    const struct tsm_key_view *v = tsm_live_copied(s, key);
    return v ? v : tsm_live_copy_key(s, key);
}

/* As tsm_shard_places(), but a key that only memory has gets none. */
static inline const struct tsm_place *tsm_stored_places(const struct tsm_shard *s, size_t key,
                                                        struct tsm_place *single, size_t *n)
{
    *n = 0;
    return s->nhomes && !s->homes[key * s->nhomes].stored ? single
                                                          : tsm_shard_places(s, key, single, n);
}

#endif
