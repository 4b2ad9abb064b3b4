/* net/http/listen.h: sockets that wait for connections. */
#ifndef TSM_NET_LISTEN_H
#define TSM_NET_LISTEN_H

#include <stdbool.h>

#include "sys/sockets.h"

/* Listens on "HOST:PORT", "[::1]:PORT" or ":PORT"; port 0: any (see tsm_sockets_port()).
 * Connections wait until somebody accepts them. TSM_EUSAGE: not such an address, or no such
 * host. */
int tsm_listen_tcp(const char *address, struct tsm_sockets *s, struct tsm_err *err);
bool tsm_listening_on_loopback(const struct tsm_sockets *s); /* and nowhere else */

/* Listens on a socket file, which user and group may open. One that nobody listens on is replaced,
 * as is an empty file. TSM_ELOCKED: somebody listens there. TSM_ELIMIT: the file system has no
 * sockets. */
int tsm_listen_unix(const char *path, int *fd, struct tsm_err *err);
/* Removes the file of a socket, or an empty one, and nothing else that may have its name. */
void tsm_remove_socket(const char *path);

#endif
