/*
 * sys/socket_note.h: the file PATH.path names a Unix socket that could not be made at PATH.
 *
 * The note counts only while the server has it locked. So one that is left by a kill, or is in a
 * copy of the folder, leads nobody to a wrong server.
 */
#ifndef TSM_SYS_SOCKET_NOTE_H
#define TSM_SYS_SOCKET_NOTE_H

#include "sys/fs.h"

/* Writes and locks PATH.path with `actual`, a socket's absolute path in a folder of its own. */
int tsm_socket_note_post(const char *path, const char *actual, struct tsm_lock *lock,
                         struct tsm_err *err);
void tsm_socket_note_remove(const char *path, struct tsm_lock *lock); /* accepts a zeroed lock */
/* Returns the socket named in a valid PATH.path, or else `path`. The caller calls tsm_free(). */
char *tsm_socket_note_follow(const char *path);

#endif
