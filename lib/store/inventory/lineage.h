/*
 * store/inventory/lineage.h: a few bytes that tell whether an inventory has come from an earlier state by
 * recorded edits, or was started anew or set back (docs/format/manifest.md).
 */
#ifndef TSM_STORE_LINEAGE_H
#define TSM_STORE_LINEAGE_H

#include "sys/fs.h"

/* Appends the lineage of the shard in this folder; nothing if it has no inventory. */
int tsm_lineage_read(const struct tsm_fs *fs, const char *folder, struct tsm_buf *out,
                     struct tsm_err *err);
/* Everything descends from an empty lineage. */
bool tsm_lineage_descends(struct tsm_str now, struct tsm_str earlier);
/* Gives a restored shard an empty inventory that descends from this lineage, if that is not empty. */
int tsm_lineage_resume(const struct tsm_fs *fs, const char *folder, struct tsm_str lineage,
                       struct tsm_err *err);

#endif
