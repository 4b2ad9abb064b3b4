/*
 * query/change/canary.h: durable proof that nothing was deleted during a convert.
 *
 * A canary is the file canaries/EDIT in a data directory, with the names of a database and a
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
/* Creates, checks or removes an edit's canary file, or does nothing, as claim.canary says. The file
 * is created with the two names, and a delete from that measurement removes it. A check returns
 * TSM_EQUERY if the file is gone. */
int tsm_canary_apply(const struct tsm_fs *fs, const char *dir, struct tsm_edit_claim claim,
                     struct tsm_str database, struct tsm_str measurement, struct tsm_err *err);
/* Removes the canary files, by which edits detect deletes, of the measurements that c may delete
 * from; if c is NULL, all. Expiry and an edit's own removals remove none. allow(), unless NULL, is
 * called before each file is removed, and its error ends the call. */
int tsm_canaries_remove(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                        int (*allow)(void *ctx, struct tsm_err *err), void *ctx,
                        struct tsm_err *err);

#endif
