/* meta/meta_new.h: a data directory that has no meta.db yet. */
#ifndef TSM_META_NEW_H
#define TSM_META_NEW_H

#include "sys/fs.h"

/* The directory has this folder until its restore is complete. While it has that and no meta.db,
 * tsm_meta_load() fails. */
#define TSM_RESTORING "restore.new"
bool tsm_meta_is_being_restored(const struct tsm_fs *fs, const char *dir);

/* Stands in place of the meta.db of a nested backup (backup/nested.h). No protobuf begins so. */
#define TSM_META_NESTED "only a backup: use 'tsm-cluster restore', or read its folder 'content'"

uint64_t tsm_meta_new_cluster_id(void); /* at random */

#endif
