/*
 * pool/transfer.h: one HTTP request to a store of any kind, by libcurl: it sends a file, or hands
 * on what comes. One thread at a time.
 */
#ifndef TSM_POOL_TRANSFER_H
#define TSM_POOL_TRANSFER_H

#include "pool/pool.h"
#include "sys/liveness.h"

/* What is still wanted of an object. Moves on with each byte, so that another request, or another
 * store, can go on. */
struct tsm_store_range {
    uint64_t offset, size; /* as in tsm_pool.get() */
    tsm_pool_take_fn *take;
    void *ctx;
    bool refused; /* take() has returned the error */
};

struct tsm_transfer {
    const struct tsm_curl *curl;
    CURL *handle;
    struct tsm_traffic *progress;         /* of the handle */
    const struct tsm_pool_options *opt;   /* io_limit, insecure, stop */
    long connect_seconds, silent_seconds; /* silent: without a byte; 0: for ever */
    bool bucket;                          /* as in struct tsm_curl_request */
    bool *needs_bundle;                   /* for tsm_curl_perform(); may be NULL */
    struct tsm_liveness *liveness;        /* NULL: the store cannot be pinged */
    /* Called after n bytes have moved; not TSM_OK: the request ends. */
    int (*pace)(void *ctx, size_t n, struct tsm_err *err);
    /* Gets each header line of the answer. */
    void (*header)(void *ctx, const char *line, size_t n);
    void *ctx;

    const char *method, *url;
    const struct tsm_map_file *body; /* NULL: none */
    struct tsm_store_range *range;   /* NULL: the whole answer goes to `text` */
    size_t text_max;                 /* bytes; more is thrown away */

    /* the answer */
    long status;
    bool timed_out;
    struct tsm_buf text; /* the body, if it is an error or there is no range; tsm_buf_release() */

    /* for transfer.c */
    size_t sent;
    uint64_t from; /* where the range began */
    int code;      /* of a callback */
    struct tsm_err *err;
};

/* Forgets the options of the handle, and sets those for this request. The caller may add others, as
 * CURLOPT_HTTPHEADER. why: for tsm_transfer_run(). */
void tsm_transfer_begin(struct tsm_transfer *t, char why[CURL_ERROR_SIZE]);
/* Does the request once. TSM_OK: there is an answer, perhaps a refusal: see t->status. TSM_EBUSY:
 * the store cannot be reached, or the connection broke. TSM_ESTOP, or the code of a callback. */
int tsm_transfer_run(struct tsm_transfer *t, char *why, struct tsm_err *err);

#endif
