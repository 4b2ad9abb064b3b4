/* http/listen.h: sockets that wait for connections. */
#ifndef TSM_NET_LISTEN_H
#define TSM_NET_LISTEN_H

#include "sys/fs.h"
#include "sys/sockets.h"

/* Listens on "HOST:PORT", "[::1]:PORT" or ":PORT"; port 0: any (see tsm_sockets_port()).
 * Connections wait until somebody accepts them. TSM_EUSAGE: not such an address, or no such
 * host. */
int tsm_listen_tcp(const char *address, struct tsm_sockets *s, struct tsm_err *err);
bool tsm_listening_on_loopback(const struct tsm_sockets *s); /* and nowhere else */

struct tsm_socket_file {
    char *path;      /* as it was asked for */
    char *elsewhere; /* where it is instead, or NULL */
    struct tsm_lock note;
};

/* Listens on a socket file, which user and group may open. One that nobody listens on is replaced,
 * as is an empty file. TSM_ELOCKED: somebody listens there. If the file system has no sockets, it
 * goes to a new folder that only the user may enter (sys/socket_note.h). TSM_ELIMIT: that has
 * failed, too. After an error *f is zeroed. */
int tsm_listen_unix(const char *path, struct tsm_socket_file *f, int *fd, struct tsm_err *err);
/* Removes what that call has made, and nothing else that may have its name. Accepts a zeroed f. */
void tsm_socket_file_remove(struct tsm_socket_file *f);

#endif
