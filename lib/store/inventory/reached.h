/*
 * store/inventory/reached.h: the empty file DIR/raft/reached-INDEX[.EDITS] reveals an old copy that
 * was unpacked over a data directory: that replaces the content of files, but leaves this name.
 *
 * INDEX is the last raft log entry that may have added or removed files. EDITS counts the changes
 * that offline tools made since.
 */
#ifndef TSM_STORE_REACHED_H
#define TSM_STORE_REACHED_H

#include "sys/fs.h"

/* Notes in the name of the file DIR/raft/reached-INDEX that raft entries up to `index` may have
 * changed files. Not thread-safe. Errors are ignored, as a full disk must not stop a DROP. */
void tsm_reached_advance(const struct tsm_fs *fs, const char *dir, uint64_t index);
/* Notes that an offline tool has changed data files, by incrementing EDITS in the file name
 * DIR/raft/reached-INDEX.EDITS, if the daemon stopped cleanly and left one. Thread-safe. */
void tsm_reached_count_edit(const struct tsm_fs *fs, const char *dir);
/* Counts the distinct files DIR/raft/reached-INDEX, and raises *index to their highest INDEX. */
size_t tsm_reached_find(const struct tsm_fs *fs, const char *dir, uint64_t *index);

#endif
