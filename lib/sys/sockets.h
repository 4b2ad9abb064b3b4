/* sys/sockets.h: the sockets of a service, one for each address of its host name. */
#ifndef TSM_SYS_SOCKETS_H
#define TSM_SYS_SOCKETS_H

#include "base/err.h"

struct addrinfo;
struct pollfd;

enum { TSM_SOCKETS_MAX = 32 };

struct tsm_sockets {
    int fd[TSM_SOCKETS_MAX]; /* the non-blocking listening sockets */
    unsigned n;
    unsigned turn; /* the round-robin position of tsm_sockets_accept() */
};

/* Resolves "HOST:PORT", "[HOST]:PORT" or ":PORT". The caller frees the result with freeaddrinfo().
 * On failure it returns NULL, and sets err to TSM_EUSAGE. */
struct addrinfo *tsm_sockets_resolve(const char *address, const struct addrinfo *hints,
                                     struct tsm_err *err);

/* Listens on each address of the host that this machine has, all with one port, also for port 0.
 * Fails if there is none, or if one of them is in use; *s is empty then. type is SOCK_STREAM or
 * SOCK_DGRAM. `any` is the family for an empty host: AF_INET, or AF_INET6 for both. */
int tsm_sockets_listen(const char *address, int type, int any, struct tsm_sockets *s,
                       struct tsm_err *err);
void tsm_sockets_close(const struct tsm_sockets *s); /* accepts a zeroed struct */

unsigned tsm_sockets_port(const struct tsm_sockets *s);
/* Fills s->n entries for poll(), one with POLLIN for each socket. */
void tsm_sockets_watch(const struct tsm_sockets *s, struct pollfd *entries);
/* Waits for a client, and returns its blocking socket, or -1 with errno. For one thread. */
int tsm_sockets_accept(struct tsm_sockets *s);
/* Makes tsm_sockets_accept() fail from now on. Any thread may call. */
void tsm_sockets_shut(const struct tsm_sockets *s);

#endif
