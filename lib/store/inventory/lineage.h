/*
 * store/inventory/lineage.h: a lineage is a fingerprint of an inventory's history. It shows whether
 * the inventory evolved from an earlier state by recorded edits, or was recreated or rolled back
 * (docs/format/manifest.md).
 */
#ifndef TSM_STORE_LINEAGE_H
#define TSM_STORE_LINEAGE_H

#include "sys/fs.h"

/* Appends a fingerprint of the history of the shard's inventory; nothing if it has none. */
int tsm_lineage_read(const struct tsm_fs *fs, const char *folder, struct tsm_buf *out,
                     struct tsm_err *err);
/* Compares two fingerprints of the history of a shard's file list. Returns true if `now` continues
 * the history `earlier`, with no rollback or recreation, or if `earlier` is empty. */
bool tsm_lineage_descends(struct tsm_str now, struct tsm_str earlier);
/* Gives a restored shard an empty inventory with the id and version in `lineage`, if any. */
int tsm_lineage_resume(const struct tsm_fs *fs, const char *folder, struct tsm_str lineage,
                       struct tsm_err *err);

#endif
