/*
 * store/inventory/reached.h: the empty file DIR/raft/reached-INDEX[.EDITS]. INDEX is the last log
 * entry that may have added or removed files. EDITS counts the changes that tools made since.
 *
 * A copy that is unpacked over the directory replaces the content of every file that it has. The
 * stamp survives that, as its numbers are in its name.
 */
#ifndef TSM_STORE_REACHED_H
#define TSM_STORE_REACHED_H

#include "sys/fs.h"

/* Creates the marker file DIR/raft/reached-INDEX, or raises the index in its name. One thread at a
 * time may call. Errors are ignored, as a full disk must not stop a DROP. */
void tsm_reached_advance(const struct tsm_fs *fs, const char *dir, uint64_t index);
/* Counts a tool's change in the name of the marker file DIR/raft/reached-INDEX.EDITS, if the daemon
 * has stopped cleanly and left one. Any thread may call. */
void tsm_reached_count_edit(const struct tsm_fs *fs, const char *dir);
/* Counts the distinct files DIR/raft/reached-INDEX, and raises *index to their highest INDEX. */
size_t tsm_reached_find(const struct tsm_fs *fs, const char *dir, uint64_t *index);

#endif
