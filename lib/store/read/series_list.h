/*
 * store/read/series_list.h: some series of a shard, with numbers for their keys.
 *
 * A list is made of files, and then gets the series of memory. Once it is shared it never changes:
 * an addition makes a new list, which compares only the new series and copies the other numbers.
 */
#ifndef TSM_STORE_SERIES_LIST_H
#define TSM_STORE_SERIES_LIST_H

#include "store/read/file_series.h"
#include "store/read/measurement.h"
#include "store/read/memory_index.h"

struct tsm_series_list {
    atomic_uint shares;
    struct tsm_account *account; /* of a list that is kept; NULL: that of the thread counts it */
    /* as in struct tsm_shard */
    size_t nkeys;
    struct tsm_place *places;
    uint32_t *first;
    struct tsm_extra_key *extras;
    size_t nextras;
    bool borrowed; /* places and first are not its own */

    struct tsm_shard_series *series; /* in the order of the keys */
    size_t nseries;
    bool unsorted;              /* tsm_shard_series_sort() would change that order */
    struct tsm_period *periods; /* per series: it has no values outside; or NULL */
    struct tsm_period covered;  /* nothing within it was left out for its times */
    /* Postings number the series as they came. `positions` has their numbers in `series`, or is
     * NULL when these are the same. */
    struct tsm_postings *postings; /* or NULL */
    uint32_t *positions;
    size_t *seen; /* as for tsm_memory_arrivals() */
    size_t nseen;
};

/* Searches the indexes of the files of s. */
int tsm_series_list_search(const struct tsm_shard *s, struct tsm_series_search search,
                           struct tsm_account *account, struct tsm_series_list **l,
                           struct tsm_err *err);
/* All keys of a shard that has numbers and no memory. The numbers must outlive the list. */
struct tsm_series_list *tsm_series_list_of(const struct tsm_shard *s, struct tsm_account *account);
/* Sets l->periods, before l is shared or gets anything of memory. */
void tsm_series_list_find_periods(struct tsm_series_list *l, const struct tsm_shard *s);

/* Replaces *l by a list with these series, too, which are sorted for it. A reader with memory needs
 * this call or the next one even when there is nothing to add. */
void tsm_series_list_add(struct tsm_series_list **l, const struct tsm_shard *s,
                         struct tsm_arrivals *fresh);
/* Adds what memory has of a measurement (name.p NULL: of all) and *l lacks. False: *l has more than
 * this reader may see. All readers of a list have the same memtables, or the first ones of them. */
bool tsm_series_list_update(struct tsm_series_list **l, const struct tsm_shard *s,
                            struct tsm_str name);

/* The shard with the keys of the list, and without views. */
struct tsm_shard tsm_series_list_shard(const struct tsm_series_list *l, const struct tsm_shard *s);
struct tsm_series_list *tsm_series_list_share(struct tsm_series_list *l);
void tsm_series_list_free(struct tsm_series_list *l); /* NULL is allowed */

#endif
