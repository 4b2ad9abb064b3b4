/*
 * store/read/series_list.h: a list of selected series of a shard, with a table of their keys.
 *
 * A list is built from the files, and then extended from the memtables. A shared list is immutable:
 * an addition creates a new list, comparing only the new series and copying the rest.
 */
#ifndef TSM_STORE_SERIES_LIST_H
#define TSM_STORE_SERIES_LIST_H

#include "store/read/file_series.h"
#include "store/read/measurement.h"
#include "store/read/memory_index.h"

/* Something that queries have derived from a cached list. It never changes. */
struct tsm_list_note {
    struct tsm_list_note *older;
    struct tsm_arena arena; /* has all of it, also this struct */
};

enum { TSM_LIST_REQUESTS = 16 };

struct tsm_series_list {
    atomic_uint shares;
    struct tsm_account *account; /* a cached list's memory account; NULL uses the thread's */
    /* The next seven members locate each selected key in the shard's files or memtables. */
    size_t nkeys;
    struct tsm_place *places;
    uint32_t *first;
    struct tsm_extra_key *extras;
    size_t nextras;
    struct tsm_key_home *homes;
    size_t nhomes;
    bool borrowed; /* True if the list does not own `places` and `first`. */

    struct tsm_shard_series *series; /* the series, in the order of their keys */
    size_t nseries;
    bool unsorted;              /* True if the series are not in the byte order of their names. */
    struct tsm_period *periods; /* for each series, a range that contains all its values; or NULL */
    struct tsm_period covered;  /* No series with values in this range was filtered out by time. */
    /* The tag index `postings`, which may be NULL, numbers series in insertion order. `positions`
     * maps these numbers to indexes in `series`, or is NULL if they are equal. */
    struct tsm_postings *postings;
    uint32_t *positions;
    size_t *seen; /* for each memtable, how many of its columns the list has already examined */
    size_t nseen;
    /* Any thread may add a note, with memory of the list's account. The list frees them. */
    _Atomic(struct tsm_list_note *) notes;
    _Atomic uint64_t
        requests[TSM_LIST_REQUESTS]; /* hashes of recent ones for notes that it lacks */
};

/* Sets *l to a new list of the series in the files of s that may match `search`. */
int tsm_series_list_search(const struct tsm_shard *s, struct tsm_series_search search,
                           struct tsm_account *account, struct tsm_series_list **l,
                           struct tsm_err *err);
/* Lists all series in the shard's files, ignoring its memtables. The shard's key table must be
 * built, and must outlive the list. */
struct tsm_series_list *tsm_series_list_of(const struct tsm_shard *s, struct tsm_account *account);
/* Computes each series' time range in the files. Call it before l is shared or extended. */
void tsm_series_list_find_periods(struct tsm_series_list *l, const struct tsm_shard *s);

/* Replaces *l with a list that also has the memtable series in `fresh`, which gets sorted. A reader
 * with memtables must call this or tsm_series_list_update(), even with nothing to add. */
void tsm_series_list_add(struct tsm_series_list **l, const struct tsm_shard *s,
                         struct tsm_arrivals *fresh);
/* Adds the memtable series that *l lacks, for one measurement or for all if name.p is NULL. Returns
 * false if *l is newer than this reader's snapshot. All readers of a list must have the same
 * sequence of memtables, or a prefix of it. */
bool tsm_series_list_update(struct tsm_series_list **l, const struct tsm_shard *s,
                            struct tsm_str name);

/* Returns a shallow copy of shard s that finds keys through the table of l, which it borrows. The
 * copy has no views of memtable values yet (`views` is NULL), and `unread` is false. */
struct tsm_shard tsm_series_list_shard(const struct tsm_series_list *l, const struct tsm_shard *s);
struct tsm_series_list *tsm_series_list_share(struct tsm_series_list *l);
void tsm_series_list_free(struct tsm_series_list *l); /* Drops a reference; l may be NULL. */

#endif
