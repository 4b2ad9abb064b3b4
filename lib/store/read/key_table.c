/* store/read/key_table.c: the files and memory of a shard at one moment, and all their keys. */
#include <stdatomic.h>

#include "base/alloc.h"
#include "store/read/series_count.h"
#include "store/read/series_list.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

static struct tsm_table_base *new_base(void)
{
    struct tsm_table_base *b = tsm_calloc(1, sizeof *b);
    b->measurements = tsm_measurements_new(true);
    tsm_account_init(&b->account, NULL, 0);
    b->counts = tsm_series_counts_new();
    pthread_mutex_init(&b->mutex, NULL);
    return b;
}

static void free_base(struct tsm_table_base *b)
{
    if (atomic_fetch_sub(&b->shares, 1) > 1)
        return;
    tsm_series_list_free(b->keys);
    tsm_series_counts_free(b->counts);
    tsm_measurements_free(b->measurements);
    pthread_mutex_destroy(&b->mutex);
    tsm_free(b);
}

static bool has_only_grown(const struct tsm_key_table *old, const struct tsm_open_files *files,
                           const struct tsm_memory_view *memory)
{
    bool grown = old && old->files == files && old->memory.n <= memory->n;
    for (size_t i = 0; grown && i < old->memory.n; i++)
        grown = old->memory.parts[i].index == memory->parts[i].index;
    return grown;
}

struct tsm_key_table *tsm_key_table_next(struct tsm_key_table *old, struct tsm_open_files *files,
                                         const struct tsm_memory_view *memory)
{
    bool grown = has_only_grown(old, files, memory), same = grown && old->memory.n == memory->n;
    for (size_t i = 0; same && i < memory->n; i++)
        same = old->memory.parts[i].columns == memory->parts[i].columns;
    if (same)
        return tsm_key_table_share(old);
    struct tsm_key_table *t = tsm_calloc(1, sizeof *t);
    atomic_init(&t->shares, 1);
    t->files = tsm_open_files_share(files);
    t->base = grown ? old->base : new_base();
    atomic_fetch_add(&t->base->shares, 1);
    t->measurements = tsm_measurements_new(true);
    t->memory = (struct tsm_memory_view){tsm_calloc(memory->n, sizeof *memory->parts), memory->n};
    for (size_t i = 0; i < memory->n; i++) {
        t->memory.parts[i] = memory->parts[i];
        tsm_memory_index_share(memory->parts[i].index);
    }
    return t;
}

struct tsm_key_table *tsm_key_table_share(struct tsm_key_table *t)
{
    atomic_fetch_add(&t->shares, 1);
    return t;
}

void tsm_key_table_free(struct tsm_key_table *t)
{
    if (!t || atomic_fetch_sub(&t->shares, 1) > 1)
        return;
    tsm_series_list_free(t->keys);
    tsm_measurements_free(t->measurements);
    free_base(t->base);
    for (size_t i = 0; i < t->memory.n; i++)
        tsm_memory_index_free(t->memory.parts[i].index);
    tsm_free(t->memory.parts);
    tsm_open_files_close(t->files);
    tsm_free(t);
}

size_t tsm_key_table_bytes(const struct tsm_key_table *t)
{
    size_t bytes = sizeof *t + sizeof *t->base + (size_t)atomic_load(&t->base->account.held) +
                   tsm_measurements_bytes(t->base->measurements) +
                   tsm_measurements_bytes(t->measurements);
    for (size_t i = 0; i < t->memory.n; i++)
        bytes += tsm_memory_index_bytes(t->memory.parts[i].index);
    return bytes;
}

/* s has the numbers of the files. The caller holds the mutex. */
static struct tsm_series_list *add_memory(struct tsm_table_base *b, const struct tsm_shard *s)
{
    const struct tsm_str all = {0};
    if (!b->keys)
        b->keys = tsm_series_list_of(s, &b->account);
    if (tsm_series_list_update(&b->keys, s, all))
        return tsm_series_list_share(b->keys);
    struct tsm_series_list *own = tsm_series_list_of(s, &b->account);
    tsm_series_list_update(&own, s, all);
    return own;
}

int tsm_key_table_number(struct tsm_key_table *t, struct tsm_shard *s, struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(NULL); /* the table is not the asker's */
    bool damaged = tsm_open_files_number(t->files);        /* what was known before has been told */
    tsm_account_enter(account);
    s->nkeys = t->files->nkeys;
    s->places = t->files->places;
    s->first = t->files->first;
    if (t->memory.n) {
        pthread_mutex_lock(&t->base->mutex);
        if (!t->keys)
            t->keys = add_memory(t->base, s);
        pthread_mutex_unlock(&t->base->mutex);
        *s = tsm_series_list_shard(t->keys, s);
    }
    damaged |= !s->damage || !s->damage->skip; /* another reader may just have found it */
    return damaged ? tsm_open_files_pass(t->files, s->damage, err) : TSM_OK;
}
