/* net/inlet/udp.c: one thread receives, parses and hands over. */
#include "net/inlet/udp.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "influxql/ast.h"
#include "net/inlet/inlet.h"
#include "base/banned.h"

enum {
    DATAGRAM_MAX = 65536,
    BATCH_BYTES = 1 << 20,
    BATCH_MS = 1000,
    BUFFER = 8 << 20, /* of the system, if it allows that */
    COMPLAIN_SECONDS = 60,
};

struct tsm_udp {
    struct tsm_udp_options opt;
    struct tsm_inlet inlet;
    struct tsm_buf create; /* its statement */
    int fd;
    struct tsm_job thread;
    struct tsm_buf text;     /* collected */
    int64_t first;           /* when its first datagram came, monotonic */
    atomic_ullong lost;      /* points */
    atomic_llong complained; /* monotonic; 0: never */
};

static void lose(void *ctx, uint64_t n, const char *why)
{
    struct tsm_udp *u = ctx;
    uint64_t lost = atomic_fetch_add(&u->lost, n) + n;
    int64_t now = tsm_monotonic(), last = atomic_load(&u->complained);
    if (last && now - last < COMPLAIN_SECONDS * TSM_SEC)
        return;
    atomic_store(&u->complained, now);
    struct tsm_buf text = {0};
    tsm_buf_printf(&text, "udp: %s; %llu point%s lost so far", why, (unsigned long long)lost,
                   lost == 1 ? "" : "s");
    u->opt.log(u->opt.log_ctx, tsm_buf_cstr(&text));
    tsm_buf_release(&text);
}

static void *run(void *arg)
{
    struct tsm_udp *u = arg;
    struct pollfd p = {.fd = u->fd, .events = POLLIN};
    while (!atomic_load(&u->thread.stop)) {
        int64_t age = u->text.len ? (tsm_monotonic() - u->first) / 1000000 : 0;
        if (age >= BATCH_MS || u->text.len >= BATCH_BYTES) {
            tsm_inlet_write(&u->inlet, &u->text);
            continue;
        }
        if (poll(&p, 1, u->text.len ? (int)(BATCH_MS - age) : BATCH_MS / 4) <= 0)
            continue;
        ssize_t n = recv(u->fd, tsm_buf_room(&u->text, DATAGRAM_MAX + 1), DATAGRAM_MAX, 0);
        if (n <= 0)
            continue;
        if (u->text.len == 0)
            u->first = tsm_monotonic();
        u->text.len += (size_t)n;
        if (u->text.data[u->text.len - 1] != '\n')
            tsm_buf_byte(&u->text, '\n');
    }
    if (u->text.len)
        tsm_inlet_write(&u->inlet, &u->text);
    return NULL;
}

static int listen_udp(const char *address, int *fd, struct tsm_err *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_PASSIVE}, *found;
    const char *colon = strrchr(address, ':');
    struct tsm_buf host = {0};
    int size = BUFFER;
    if (!colon)
        return tsm_err_set(err, TSM_EUSAGE, "'%s' is not HOST:PORT", address);
    bool brackets = address[0] == '[' && colon[-1] == ']';
    tsm_buf_add(&host, address + brackets, (size_t)(colon - address) - 2 * brackets);
    int rc = getaddrinfo(host.len ? tsm_buf_cstr(&host) : NULL, colon + 1, &hints, &found);
    tsm_buf_release(&host);
    if (rc != 0)
        return tsm_err_set(err, TSM_EUSAGE, "%s: %s", address, gai_strerror(rc));
    *fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    rc = TSM_OK;
    if (*fd < 0 || bind(*fd, found->ai_addr, found->ai_addrlen) != 0)
        rc = tsm_err_sys(err, errno, "udp %s", address);
    else
        setsockopt(*fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    if (rc != TSM_OK && *fd >= 0)
        close(*fd);
    freeaddrinfo(found);
    return rc;
}

int tsm_udp_start(const struct tsm_udp_options *opt, struct tsm_udp **out, struct tsm_err *err)
{
    struct tsm_udp *u = tsm_calloc(1, sizeof *u);
    u->opt = *opt;
    tsm_buf_puts(&u->create, "CREATE DATABASE ");
    tsm_quote_ident(&u->create, tsm_str_of(opt->database));
    u->inlet = (struct tsm_inlet){opt->service, opt->database, tsm_buf_cstr(&u->create), lose, u};
    int rc = listen_udp(opt->bind, &u->fd, err);
    if (rc == TSM_OK && tsm_job_start(&u->thread, run, u, NULL) != TSM_OK) {
        close(u->fd);
        rc = tsm_err_set(err, TSM_EIO, "no thread for udp");
    }
    if (rc != TSM_OK) {
        tsm_buf_release(&u->create);
        tsm_free(u);
        u = NULL;
    }
    *out = u;
    return rc;
}

void tsm_udp_stop(struct tsm_udp *u)
{
    if (!u)
        return;
    tsm_job_stop(&u->thread);
    close(u->fd);
    tsm_buf_release(&u->text);
    tsm_buf_release(&u->create);
    tsm_free(u);
}
