/* store/read/measurement_impl.h: shared by measurement.c and choice.c alone. */
#ifndef TSM_STORE_MEASUREMENT_IMPL_H
#define TSM_STORE_MEASUREMENT_IMPL_H

#include <pthread.h>

#include "store/read/series_list.h"

/* What a daemon keeps of a measurement, as queries ask for it. */
struct tsm_derived {
    struct tsm_account *account;   /* counts all of it */
    struct tsm_postings *postings; /* of the measurement's `series`, if it has them */
    atomic_bool asked;             /* for many of its series */
    pthread_mutex_t mutex;         /* for the lists, and for the values of tags */
    /* All series, and those of the periods that queries have asked for. NULL: not made yet. */
    struct tsm_series_list *all, *bounded;
    struct tsm_derived_tag {
        uint32_t most;                /* values in one file */
        const struct tsm_str *values; /* of all files, ascending; NULL: not made yet */
        size_t nvalues;
        struct tsm_arena arena;
    } tags[];
};

#endif
