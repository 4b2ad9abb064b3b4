/* raft/link.c: connections between two machines. */
#include "raft/link.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sys/sockets.h"
#include "base/banned.h"

enum {
    CONNECT_MS = 900,
    LOST_MS = 2000,     /* nothing was confirmed: no power there, or the network is cut */
    PIECE = 1 << 20,    /* for one call of OpenSSL */
    UNSENT = 128 << 10, /* in the kernel; with more, a writer would not see the link's progress */
};

/* ---- bytes ---- */

bool tsm_link_timed_out(const SSL *ssl)
{
    return BIO_should_retry(SSL_get_rbio(ssl));
}

bool tsm_link_read(SSL *ssl, uint8_t *p, size_t n)
{
    while (n) {
        int got = SSL_read(ssl, p, n > PIECE ? PIECE : (int)n);
        if (got <= 0)
            return false;
        p += got;
        n -= (size_t)got;
    }
    return true;
}

static void cork(SSL *ssl, int on)
{
    setsockopt(SSL_get_fd(ssl), IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

bool tsm_link_write(SSL *ssl, const uint8_t *p, size_t n)
{
    bool records = n > SSL3_RT_MAX_PLAIN_LENGTH; /* each would wake the receiver */
    if (records)
        cork(ssl, 1);
    while (n) {
        int sent = SSL_write(ssl, p, n > PIECE ? PIECE : (int)n);
        if (sent <= 0)
            return false;
        p += sent;
        n -= (size_t)sent;
    }
    if (records)
        cork(ssl, 0);
    return true;
}

/* ---- sockets ---- */

void tsm_link_set_patience(int fd, unsigned ms)
{
    const struct timeval timeout = {.tv_sec = ms / 1000};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

void tsm_link_set_lost(int fd, unsigned ms)
{
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

void tsm_link_set_options(int fd)
{
    const int on = 1, unsent = UNSENT;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    tsm_link_set_lost(fd, LOST_MS);
    tsm_link_set_patience(fd, TSM_LINK_SILENCE_MS);
}

void tsm_link_keep_alive(int fd)
{
    const int on = 1, seconds = 1;
    /* With LOST_MS, one lost probe would end the connection. */
    tsm_link_set_lost(fd, TSM_LINK_SILENCE_MS);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
}

/* The time limit for sending is one for connecting, too. */
int tsm_link_connect(const char *address, struct tsm_link_place *last)
{
    const struct timeval limit = {.tv_usec = CONNECT_MS * 1000};
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all = tsm_sockets_resolve(address, &hints, NULL);
    struct addrinfo known = {.ai_family = last->address.ss_family,
                             .ai_addr = (struct sockaddr *)&last->address,
                             .ai_addrlen = last->len};
    int fd = -1;
    for (struct addrinfo *a = !all && last->len ? &known : all; a && fd < 0; a = a->ai_next) {
        fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0)
            continue;
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
        if (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
            close(fd);
            fd = -1;
        } else {
            memmove(&last->address, a->ai_addr, a->ai_addrlen);
            last->len = a->ai_addrlen;
        }
    }
    if (all)
        freeaddrinfo(all);
    if (fd >= 0)
        tsm_link_set_options(fd);
    return fd;
}
