/* store/inspect/verify_tsm.h: the part of store/inspect/verify.h that checks TSM files. */
#ifndef TSM_STORE_VERIFY_TSM_H
#define TSM_STORE_VERIFY_TSM_H

#include "format/file_verify.h"
#include "store/inspect/verify.h"

/* Counts a finding and reports it. The text is made printable. */
int tsm_verify_report(struct tsm_verify *v, enum tsm_finding kind, struct tsm_err *err,
                      const char *fmt, ...) __attribute__((format(printf, 4, 5)));

/* Reports a failed library call: damage as a fault, anything else as unreadable. */
int tsm_verify_failure(struct tsm_verify *v, const struct tsm_err *failure, struct tsm_err *err);

/* Checks every block of every file against its index. */
int tsm_verify_blocks(struct tsm_verify *v, struct tsm_reader *const *files, size_t n,
                      struct tsm_err *err);

/* Finds blocks of a key that overlap in different ordered files. Looks only at those of the n files
 * that tsmkit wrote (sealed), with a generation below TSM_FIRST_LATE_GENERATION. The files must be
 * those of one shard. */
int tsm_verify_overlap(struct tsm_verify *v, struct tsm_reader *const *files, size_t n,
                       struct tsm_err *err);

#endif
