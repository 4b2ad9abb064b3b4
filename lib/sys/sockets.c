/* sys/sockets.c: listens on all addresses of a host name. */
#include "sys/sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/banned.h"

enum {
    BACKLOG = 1024,
    PORT_TRIES = 16, /* a port that is free on the first address may be in use on another */
};

union address {
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
};

static in_port_t *port_of(union address *a)
{
    return a->any.sa_family == AF_INET6 ? &a->v6.sin6_port : &a->v4.sin_port;
}

static union address address_of(const struct addrinfo *a)
{
    union address at = {0};
    memcpy(&at, a->ai_addr, a->ai_addrlen < sizeof at ? a->ai_addrlen : sizeof at);
    return at;
}

struct addrinfo *tsm_sockets_resolve(const char *address, const struct addrinfo *hints,
                                     struct tsm_err *err)
{
    struct addrinfo *found = NULL;
    const char *colon = strrchr(address, ':');
    if (!colon) {
        tsm_err_set(err, TSM_EUSAGE, "%s: not HOST:PORT", address);
        return NULL;
    }
    size_t n = (size_t)(colon - address);
    bool bracket = n > 1 && address[0] == '[' && address[n - 1] == ']';
    char *host = tsm_strndup(address + bracket, bracket ? n - 2 : n);
    int code = getaddrinfo(*host ? host : NULL, colon + 1, hints, &found);
    if (code)
        tsm_err_set(err, TSM_EUSAGE, "%s: %s", address, gai_strerror(code));
    tsm_free(host);
    return code ? NULL : found;
}

/* ---- listening; the helpers return 0 or an errno --------------------------------------------- */

static int add_socket(struct tsm_sockets *s, const struct addrinfo *a)
{
    const int on = 1, off = 0;
    bool stream = a->ai_socktype == SOCK_STREAM;
    union address at = address_of(a);
    if (s->n)
        *port_of(&at) = htons((uint16_t)tsm_sockets_port(s));
    int fd = socket(a->ai_family, a->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    if (stream) /* with UDP it would let two daemons share a port */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->ai_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    int cause = s->n < TSM_SOCKETS_MAX ? 0 : EMFILE;
    if (bind(fd, &at.any, a->ai_addrlen) != 0 || (stream && listen(fd, BACKLOG) != 0))
        cause = errno;
    if (cause)
        close(fd);
    else
        s->fd[s->n++] = fd;
    return cause;
}

/* Whether the failure says that this machine lacks the address or its family. EINVAL is for a
 * link-local address without an interface. */
static bool is_absent(int cause)
{
    return cause == EAFNOSUPPORT || cause == EPROTONOSUPPORT || cause == EADDRNOTAVAIL ||
           cause == EINVAL;
}

static bool is_repeated(const struct addrinfo *list, const struct addrinfo *a)
{
    for (; list != a; list = list->ai_next)
        if (list->ai_addrlen == a->ai_addrlen && !memcmp(list->ai_addr, a->ai_addr, a->ai_addrlen))
            return true;
    return false;
}

static int add_family(struct tsm_sockets *s, const struct addrinfo *list, int family)
{
    int cause = EAFNOSUPPORT;
    for (const struct addrinfo *a = list; a; a = a->ai_next) {
        if ((family != AF_UNSPEC && a->ai_family != family) || is_repeated(list, a))
            continue;
        cause = add_socket(s, a);
        if (cause && !is_absent(cause)) {
            tsm_sockets_close(s);
            s->n = 0;
            break;
        }
    }
    return s->n ? 0 : cause;
}

static bool is_wildcard(const union address *a)
{
    return a->any.sa_family == AF_INET6 ? IN6_IS_ADDR_UNSPECIFIED(&a->v6.sin6_addr)
                                        : a->v4.sin_addr.s_addr == INADDR_ANY;
}

static int add_all(struct tsm_sockets *s, const struct addrinfo *list, int any)
{
    union address first = address_of(list);
    int cause = EADDRINUSE;
    if (list->ai_next && is_wildcard(&first)) { /* those of the two families overlap */
        cause = add_family(s, list, any);
        return cause && cause != EADDRINUSE ? add_family(s, list, AF_INET) : cause;
    }
    for (int tries = *port_of(&first) ? 1 : PORT_TRIES; tries && cause == EADDRINUSE; tries--)
        cause = add_family(s, list, AF_UNSPEC);
    return cause;
}

int tsm_sockets_listen(const char *address, int type, int any, struct tsm_sockets *s,
                       struct tsm_err *err)
{
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = type};
    struct addrinfo *list = tsm_sockets_resolve(address, &hints, err);
    *s = (struct tsm_sockets){0};
    if (!list)
        return TSM_EUSAGE;
    int cause = add_all(s, list, any);
    freeaddrinfo(list);
    if (cause)
        return tsm_err_sys(err, cause, "%s %s", type == SOCK_DGRAM ? "udp" : "listen on", address);
    return TSM_OK;
}

void tsm_sockets_close(const struct tsm_sockets *s)
{
    for (unsigned i = 0; i < s->n; i++)
        close(s->fd[i]);
}

/* ---- serving --------------------------------------------------------------------------------- */

unsigned tsm_sockets_port(const struct tsm_sockets *s)
{
    union address at = {0};
    socklen_t size = sizeof at;
    return s->n && getsockname(s->fd[0], &at.any, &size) == 0 ? ntohs(*port_of(&at)) : 0;
}

void tsm_sockets_watch(const struct tsm_sockets *s, struct pollfd *entries)
{
    for (unsigned i = 0; i < s->n; i++)
        entries[i] = (struct pollfd){.fd = s->fd[i], .events = POLLIN};
}

int tsm_sockets_accept(struct tsm_sockets *s)
{
    struct pollfd ready[TSM_SOCKETS_MAX] = {0};
    tsm_sockets_watch(s, ready);
    if (poll(ready, s->n, -1) < 0)
        return -1;
    for (unsigned i = 0; i < s->n; i++) {
        s->turn = (s->turn + 1) % s->n;
        if (ready[s->turn].revents)
            break;
    }
    /* cppcheck-suppress nullPointer; nobody asks who it is */
    return accept4(s->fd[s->turn], NULL, NULL, SOCK_CLOEXEC);
}

void tsm_sockets_shut(const struct tsm_sockets *s)
{
    for (unsigned i = 0; i < s->n; i++)
        (void)shutdown(s->fd[i], SHUT_RDWR);
}
