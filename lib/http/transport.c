/* http/transport.c: reads and writes a connection's socket, directly or for OpenSSL. */
#include "http/transport.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/banned.h"

enum { WRITE_MAX = 256 << 10 }; /* bytes of one call, which fit into OpenSSL's int */

/* ---- the socket ------------------------------------------------------------------------------ */

static ssize_t read_socket(const struct tsm_transport *t, void *p, size_t n)
{
    ssize_t got = recv(t->fd, p, n, MSG_DONTWAIT);
    return got >= 0 ? got : errno == EAGAIN ? TSM_TRANSPORT_WAITS : 0;
}

static ssize_t write_socket(struct tsm_transport *t, const void *p, size_t n)
{
    ssize_t sent = send(t->fd, p, n, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent >= 0 || errno == EAGAIN)
        return sent >= 0 ? sent : TSM_TRANSPORT_WAITS;
    (void)shutdown(t->fd, SHUT_WR); /* whatever the error was, no bytes may follow the gap */
    t->discarded += n;
    return (ssize_t)n;
}

/* ---- TLS ------------------------------------------------------------------------------------- */

static int read_for_tls(BIO *bio, char *p, int n)
{
    ssize_t got = read_socket(BIO_get_data(bio), p, (size_t)n);
    BIO_clear_retry_flags(bio);
    if (got == TSM_TRANSPORT_WAITS)
        BIO_set_retry_read(bio);
    return (int)got;
}

static int write_for_tls(BIO *bio, const char *p, int n)
{
    ssize_t sent = write_socket(BIO_get_data(bio), p, (size_t)n);
    BIO_clear_retry_flags(bio);
    if (sent == TSM_TRANSPORT_WAITS)
        BIO_set_retry_write(bio);
    return (int)sent;
}

static long control_for_tls(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH; /* nothing is buffered, and no other command is supported */
}

BIO_METHOD *tsm_transport_method(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "transport");
    if (method) {
        BIO_meth_set_read(method, read_for_tls);
        BIO_meth_set_write(method, write_for_tls);
        BIO_meth_set_ctrl(method, control_for_tls);
    }
    return method;
}

bool tsm_transport_secure(struct tsm_transport *t, SSL *tls, const BIO_METHOD *method)
{
    BIO *bio = BIO_new(method);
    t->tls = tls;
    if (!bio)
        return false;
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls, bio, bio);
    SSL_set_accept_state(tls);
    SSL_set_read_ahead(tls, 1); /* one system call for a record, instead of two */
    SSL_set_mode(tls, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                          SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return true;
}

void tsm_transport_move(struct tsm_transport *to, struct tsm_transport *from)
{
    *to = *from;
    *from = (struct tsm_transport){.fd = -1};
    if (to->tls)
        BIO_set_data(SSL_get_rbio(to->tls), to);
}

bool tsm_transport_failed_handshake(const struct tsm_transport *t)
{
    return t->tls_failed && BIO_number_read(SSL_get_rbio(t->tls)) &&
           !SSL_get_peer_finished(t->tls, &(char){0}, 1);
}

/* Turns the result of a call of OpenSSL into ours. The thread's errors were cleared before it. */
static ssize_t tls_result(struct tsm_transport *t, int result)
{
    if (result > 0)
        return result;
    int error = SSL_get_error(t->tls, result);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        return TSM_TRANSPORT_WAITS;
    t->tls_failed = error != SSL_ERROR_ZERO_RETURN;
    ERR_clear_error();
    return 0;
}

/* ---- both ------------------------------------------------------------------------------------ */

ssize_t tsm_transport_read(struct tsm_transport *t, void *p, size_t n)
{
    if (!t->tls || t->tls_failed)
        return t->tls ? 0 : read_socket(t, p, n);
    ERR_clear_error();
    return tls_result(t, SSL_read(t->tls, p, (int)n));
}

ssize_t tsm_transport_write(struct tsm_transport *t, const void *p, size_t n)
{
    if (!t->tls)
        return write_socket(t, p, n);
    ERR_clear_error();
    return tls_result(t, SSL_write(t->tls, p, n < WRITE_MAX ? (int)n : WRITE_MAX));
}

ssize_t tsm_transport_send_file(struct tsm_transport *t, int fd, uint64_t offset, uint64_t n)
{
    char record[SSL3_RT_MAX_PLAIN_LENGTH];
    if (!t->tls) {
        ssize_t sent = sendfile(t->fd, fd, &(off_t){(off_t)offset}, n < WRITE_MAX ? n : WRITE_MAX);
        if (sent >= 0 || errno == EAGAIN)
            return sent >= 0 ? sent : TSM_TRANSPORT_WAITS;
        /* The error does not tell whether the file or the socket has failed. Two calls do. */
    }
    ssize_t got = pread(fd, record, n < sizeof record ? n : sizeof record, (off_t)offset);
    return got > 0 ? tsm_transport_write(t, record, (size_t)got) : 0;
}

bool tsm_transport_finish(struct tsm_transport *t)
{
    if (t->tls && !t->tls_failed && SSL_is_init_finished(t->tls)) {
        ERR_clear_error();
        int result = SSL_shutdown(t->tls);
        if (result < 0 && tls_result(t, result) == TSM_TRANSPORT_WAITS)
            return false;
    }
    (void)shutdown(t->fd, SHUT_WR);
    return true;
}

void tsm_transport_close(struct tsm_transport *t)
{
    SSL_free(t->tls);
    close(t->fd);
}
