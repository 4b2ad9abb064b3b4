/* store/inspect/repair_impl.h: shared by the files repair*.c. */
#ifndef TSM_STORE_REPAIR_IMPL_H
#define TSM_STORE_REPAIR_IMPL_H

#include "base/buf.h"
#include "store/inspect/repair.h"

/* Writes the file's bytes to a free name beside it (*aside, tsm_free), durably. The file stays. */
int tsm_repair_keep(const struct tsm_repair *r, const char *path, struct tsm_str bytes,
                    char **aside, struct tsm_err *err);
/* Replaces the content of the file, `old`, by `bytes`. The old content is kept. */
int tsm_repair_replace(const struct tsm_repair *r, const char *path, struct tsm_str old,
                       struct tsm_str bytes, char **aside, struct tsm_err *err);

/* A message without the path at its beginning. */
const char *tsm_repair_cause(const char *path, const char *message);
/* Whether this file of the current folder has been reported. */
bool tsm_repair_has_told(const struct tsm_repair *r, const char *path);

/* Before the files of a folder are salvaged: mends its inventory, and takes files from the backup.
 * *listed: it has an inventory. */
int tsm_repair_listed_first(struct tsm_repair *r, const char *folder, bool *listed,
                            struct tsm_err *err);
/* Afterwards: reports or accepts what still differs, and applies missed deletes. */
int tsm_repair_listed_last(struct tsm_repair *r, const char *folder, struct tsm_err *err);

/* Each function checks one file, or the log of a folder. *damaged gets the result. Nothing is
 * changed or reported unless `act`. */
int tsm_repair_tsm(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                   struct tsm_err *err);
int tsm_repair_tail(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                    struct tsm_err *err);
int tsm_repair_tombstone(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                         struct tsm_err *err);
int tsm_repair_influx_segment(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                              struct tsm_err *err);
/* tsmkit's segments in a folder. They are checked together, because of the sequence of their
 * records. Counts the files. */
int tsm_repair_segments(struct tsm_repair *r, const char *dir, bool act, bool *damaged,
                        struct tsm_err *err);

#endif
