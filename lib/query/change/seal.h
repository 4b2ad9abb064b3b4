/*
 * query/change/seal.h: durable proof that nothing was deleted from a measurement during a convert.
 *
 * A seal is the file seals/EDIT in a data directory, with the names of a database and a
 * measurement. Whatever may delete from that measurement removes the file first. So a seal that is
 * lost can stop an edit, but cannot make it write deleted values.
 */
#ifndef TSM_QUERY_SEAL_H
#define TSM_QUERY_SEAL_H

#include "query/change/change.h"
#include "query/change/claim.h"
#include "sys/fs.h"

/* Whether c, whose statement is st or NULL, may move or remove values of the measurement. */
bool tsm_change_may_remove(const struct tsm_change *c, const struct tsm_statement *st,
                           struct tsm_str database, struct tsm_str measurement);
/* Carries out claim.seal. Only TSM_SEAL_SET uses the names. TSM_EQUERY: the check finds no seal. */
int tsm_seal_apply(const struct tsm_fs *fs, const char *dir, struct tsm_edit_claim claim,
                   struct tsm_str database, struct tsm_str measurement, struct tsm_err *err);
/* Removes the seals of the measurements that c may delete from; if c is NULL, all seals.
 * allow() may be NULL. It is called before each removal, and its error keeps the seal. */
int tsm_seals_break(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                    int (*allow)(void *ctx, struct tsm_err *err), void *ctx, struct tsm_err *err);

#endif
