/*
 * query/change/canary.h: lets tsm-edit detect deletes while it converts a field's type.
 *
 * A canary is the marker file canaries/EDIT in a data directory, with the names of a database and a
 * measurement. Whatever may delete from that measurement removes the file first. So a lost canary
 * can stop an edit, but cannot make it write deleted values.
 */
#ifndef TSM_QUERY_CANARY_H
#define TSM_QUERY_CANARY_H

#include "query/change/change.h"
#include "query/change/claim.h"
#include "sys/fs.h"

/* Returns true if c, whose statement is st or NULL, may move or remove the measurement's values. */
bool tsm_change_may_remove(const struct tsm_change *c, const struct tsm_statement *st,
                           struct tsm_str database, struct tsm_str measurement);
/* Creates, checks or removes the marker file by which tsm-edit detects deletes, or does nothing, as
 * claim.canary says. The file names the database and measurement, and a delete from that
 * measurement removes it. A check returns TSM_EQUERY if the file is gone. */
int tsm_canary_apply(const struct tsm_fs *fs, const char *dir, struct tsm_edit_claim claim,
                     struct tsm_str database, struct tsm_str measurement, struct tsm_err *err);
/* Tells unfinished edits of a delete, by removing the marker files of the measurements that c may
 * delete from (all if c is NULL). Expiry and an edit's own deletes remove none. allow(), unless
 * NULL, is called before each file is removed, and its error ends the call. */
int tsm_canaries_remove(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                        int (*allow)(void *ctx, struct tsm_err *err), void *ctx,
                        struct tsm_err *err);

#endif
