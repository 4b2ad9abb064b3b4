/*
 * sys/socket_note.h: the file PATH.path names a Unix socket that could not be made at PATH.
 *
 * The note counts only while the server has it locked. So one that is left by a kill, or is in a
 * copy of the folder, leads nobody to a wrong server.
 */
#ifndef TSM_SYS_SOCKET_NOTE_H
#define TSM_SYS_SOCKET_NOTE_H

#include "sys/fs.h"

/* Tells clients that the Unix socket expected at `path` is at `actual`, by writing and locking the
 * file PATH.path. `actual` must be an absolute path, in a folder of its own. */
int tsm_socket_note_post(const char *path, const char *actual, struct tsm_lock *lock,
                         struct tsm_err *err);
void tsm_socket_note_remove(const char *path, struct tsm_lock *lock); /* accepts a zeroed lock */
/* Returns where the Unix socket expected at `path` really is: the path in the file PATH.path, if
 * that is trusted and locked by a server, or else `path`. Free the result with tsm_free(). */
char *tsm_socket_note_follow(const char *path);

#endif
