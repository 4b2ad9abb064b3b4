/*
 * http/transport.h: the bytes of one connection, over a plain socket or TLS. No call blocks.
 *
 * A client that closes without reading its answers breaks the connection, but the kernel still has
 * the requests that came before. So writes to a broken socket succeed, and their bytes are only
 * counted. The caller goes on reading until the end.
 */
#ifndef TSM_HTTP_TRANSPORT_H
#define TSM_HTTP_TRANSPORT_H

#include <openssl/bio.h>
#include <stdint.h>
#include <sys/types.h>

/* While it has a TLS session, only tsm_transport_move() may move it. */
struct tsm_transport {
    int fd;
    SSL *tls;           /* NULL without TLS */
    bool tls_failed;    /* the session can neither read nor write any more */
    uint64_t discarded; /* bytes that were written to a broken socket; the caller may reset it */
};

/* A result of reads and writes: repeat the call, with the same bytes, when the socket is ready. */
enum { TSM_TRANSPORT_WAITS = -1 };

/* Returns the method by which OpenSSL uses a transport's socket, or NULL without memory. Free it
 * with BIO_meth_free() after the last transport. */
BIO_METHOD *tsm_transport_method(void);
/* Makes the transport the server's end of this session, and takes the session over. The first reads
 * do the handshake. Returns false without memory. */
bool tsm_transport_secure(struct tsm_transport *t, SSL *tls, const BIO_METHOD *method);
void tsm_transport_move(struct tsm_transport *to, struct tsm_transport *from); /* from->fd: -1 */
/* Whether the client has sent bytes, and they were no TLS handshake that succeeds. */
bool tsm_transport_failed_handshake(const struct tsm_transport *t);

/* Returns the number of bytes, 0 at the end of the input or after a failure, or WAITS. */
ssize_t tsm_transport_read(struct tsm_transport *t, void *p, size_t n);
/* These write a part of n > 0 bytes. They return its size, 0 after a failure, or WAITS. */
ssize_t tsm_transport_write(struct tsm_transport *t, const void *p, size_t n);
ssize_t tsm_transport_send_file(struct tsm_transport *t, int fd, uint64_t offset, uint64_t n);
/* Tells the client that all has been written. Returns false if it has to wait for the socket. */
bool tsm_transport_finish(struct tsm_transport *t);
void tsm_transport_close(struct tsm_transport *t);

#endif
