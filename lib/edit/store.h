/*
 * edit/store.h: one database as an edit sees it, in a directory or on a server.
 *
 * An edit starts a watch, reads, and then writes and removes. These fail if somebody else has
 * changed the same series and times in between. So a removal hits only the values that were read.
 * One thread at a time uses a store, and a sink does not call it.
 */
#ifndef TSM_EDIT_STORE_H
#define TSM_EDIT_STORE_H

#include "format/line.h"
#include "client/copier.h"
#include "query/change/claim.h"
#include "query/change/edit_plan.h"
#include "query/change/removal.h"
#include "query/context/options.h"
#include "store/read/period.h"

/* This error means that another client may have changed the edited points since watch(), or that
 * the tracking of such changes was lost. The request may be partly executed. Watch and read
 * again. */
enum { TSM_EDIT_DISTURBED = TSM_ELAST - 1 };

struct tsm_edit_store {
    void *ctx;
    /* Runs read-only statements, which see all acknowledged writes with their exact types. A failed
     * statement or an incomplete shard is an error. */
    int (*ask)(void *ctx, struct tsm_str text, struct tsm_sink *sink, struct tsm_err *err);
    /* Starts detecting other clients' changes to these measurements (unescaped) in all policies,
     * replacing the previous watch. write() and remove() require it. A directory stays locked until
     * close(). Returns TSM_EQUERY if another edit has one of them locked, or had since the last
     * call, or if `claim` asks to check for deletes and one may have happened. */
    int (*watch)(void *ctx, const struct tsm_str *measurements, size_t n,
                 struct tsm_edit_claim claim, struct tsm_err *err);
    /* Stores whole lines with times in nanoseconds durably. Subscribers do not get them. A rejected
     * point is an error, after which the others may be stored. */
    int (*write)(void *ctx, struct tsm_str rp, struct tsm_str lines, struct tsm_err *err);
    /* Durably deletes the values in the series and time ranges that r lists; after an error, maybe
     * only some. A field that has no value left in a shard may get another type there. */
    int (*remove)(void *ctx, const struct tsm_removal *r, struct tsm_err *err);
    /* Frees the store. */
    void (*close)(void *ctx);
    /* Lists a policy's shards faster than tsm_copier_shards(). This callback may be NULL. */
    int (*shards)(void *ctx, struct tsm_str rp, struct tsm_copier_shards *out, struct tsm_err *err);
    /* Checks an edit before it starts. In a cluster, assigns a new target measurement to the groups
     * that hold the source. It needs no watch(), and may append a warning. */
    int (*prepare)(void *ctx, const struct tsm_edit_plan *plan, struct tsm_buf *warning,
                   struct tsm_err *err);
    /* Sweeps the continuous queries over these times, and ends the watch. NULL: a daemon does. */
    int (*sweep)(void *ctx, struct tsm_period times, struct tsm_err *err);
};

/* Opens opt->database in opt->dir, also using opt's fs, jobs, memory and now. What opt points to
 * must outlive the store. Writes ignore a policy's write limits, but not its duration. Each write
 * creates files, so writes should be large. */
int tsm_edit_store_directory(const struct tsm_query_options *opt, struct tsm_edit_store *s,
                             struct tsm_err *err);

#endif
