/*
 * store/read/live.h: what memory has of a shard, for those who read the shard while others write to
 * it.
 *
 * tsm_engine_read_shard() opens a shard together with its memtables. The first time somebody reads
 * a key of a series, the columns of all its keys are copied, without their values. So a row is
 * visible as a whole or not at all. A query first drops the keys of the fields that it does not
 * read, with tsm_choice_project().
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
    const struct tsm_column *columns[];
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

enum { TSM_LIVE_GUESSES = 32 };

/* What has been copied for the keys of a shard, by their numbers. */
struct tsm_live_views {
    pthread_mutex_t mutex; /* for the members below */
    struct tsm_arena arena;
    /* The views by key, in pages that are made when they are needed: most queries read few keys. */
    _Atomic(struct tsm_view_page *) *pages;
    uint32_t guesses[TSM_LIVE_GUESSES]; /* the columns that the last series' first keys had */
    /* Hints, which need no mutex: */
    atomic_size_t next;  /* the key after the last one that was copied */
    atomic_size_t ahead; /* number of series to copy together with the next one */
    bool eager;          /* all keys are likely to be read, so many series are copied at a time */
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

/* Any thread. The result is valid as long as the shard. */
const struct tsm_key_view *tsm_live_view(const struct tsm_shard *s, size_t key);
/* Tells that a key is being scanned, so that the values of the next keys may be prefetched. */
void tsm_live_warm(const struct tsm_shard *s, size_t key);

#endif
