/* store/read/measurement_impl.h: the per-measurement cache of measurement.c and choice.c. */
#ifndef TSM_STORE_MEASUREMENT_IMPL_H
#define TSM_STORE_MEASUREMENT_IMPL_H

#include <pthread.h>

#include "store/read/series_list.h"

/* A daemon caches these data about a measurement, building each part when a query needs it. */
struct tsm_derived {
    struct tsm_account *account;   /* the memory account that is charged for this cache */
    struct tsm_postings *postings; /* the tag index of the measurement's `series`, if it has any */
    atomic_bool asked;             /* True once a query has requested many of the series. */
    pthread_mutex_t mutex;         /* guards the series lists and the tag values */
    /* the lists of all series and of the series in queried time ranges; NULL until built */
    struct tsm_series_list *all, *bounded;
    struct tsm_derived_tag {
        uint32_t most;                /* the tag's largest number of values in any one file */
        const struct tsm_str *values; /* the sorted values from all files; NULL until built */
        size_t nvalues;
        struct tsm_arena arena;
    } tags[];
};

#endif
