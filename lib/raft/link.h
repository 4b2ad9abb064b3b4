/* raft/link.h: connections between two machines, by TCP with TLS. */
#ifndef TSM_RAFT_LINK_H
#define TSM_RAFT_LINK_H

#include <openssl/ssl.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/err.h"

enum { TSM_LINK_SILENCE_MS = 5000 }; /* heartbeats come far oftener */

struct tsm_link_place {
    struct sockaddr_storage address;
    socklen_t len; /* 0: there is none */
};

/* "HOST:PORT", "[HOST]:PORT" or ":PORT". Gives a descriptor, or -1. *last is tried if the name
 * does not resolve, and is set to the address that was reached. */
int tsm_link_connect(const char *address, struct tsm_link_place *last);
void tsm_link_set_options(int fd); /* of a connection that was accepted */
/* A send or a receive that takes longer fails; at first that is TSM_LINK_SILENCE_MS. */
void tsm_link_set_patience(int fd, unsigned ms);
/* The connection fails if bytes stay unacknowledged, or the receiver takes none, for so long. */
void tsm_link_set_lost(int fd, unsigned ms);
/* Makes a connection fail if the other machine vanishes while nothing is being sent. */
void tsm_link_keep_alive(int fd);

/* After a handshake (raft/identity.h): all n bytes, or false. */
bool tsm_link_read(SSL *ssl, uint8_t *p, size_t n);
bool tsm_link_write(SSL *ssl, const uint8_t *p, size_t n);
/* Whether a read has failed for its time limit, while the connection stands. */
bool tsm_link_timed_out(const SSL *ssl);

#endif
