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

/* Creates the stamp, or raises its index. Only one thread at a time may call. A failure is ignored:
 * a full disk must not stop a DROP, and an outdated stamp causes no refusal. */
void tsm_reached_advance(const struct tsm_fs *fs, const char *dir, uint64_t index);
/* Increments EDITS if the daemon has stopped cleanly and left a stamp. Any thread may call. */
void tsm_reached_count_edit(const struct tsm_fs *fs, const char *dir);
/* Returns the number of stamps, and raises *index to the highest INDEX among them. */
size_t tsm_reached_find(const struct tsm_fs *fs, const char *dir, uint64_t *index);

#endif
