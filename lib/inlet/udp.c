/*
 * inlet/udp.c: each datagram is parsed by itself. When too much waits for the writer, the
 * receiver pauses, and the kernel drops and counts.
 */
#include "inlet/udp.h"

#include <limits.h>
#include <linux/sock_diag.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/time.h"
#include "base/banned.h"

enum {
    DATAGRAM_MAX = 65536,
    IN_A_ROW = 256,   /* datagrams */
    BUFFER = 8 << 20, /* of the system, if it allows that */
};

/* Finds the socket in a table of /proc, as SO_MEMINFO needs Linux 4.12. */
static bool read_drops(const char *table, int fd, uint32_t *drops)
{
    struct stat st;
    char line[256], inode[24], count[24];
    bool found = false;
    FILE *f = fstat(fd, &st) == 0 ? fopen(table, "re") : NULL;
    if (!f)
        return false;
    while (!found && fgets(line, sizeof line, f))
        found = sscanf(line, "%*s%*s%*s%*s%*s%*s%*s%*s%*s%23s%*s%*s%23s", inode, count) == 2 &&
                strtoull(inode, NULL, 10) == st.st_ino;
    (void)fclose(f);
    *drops = found ? (uint32_t)strtoul(count, NULL, 10) : 0;
    return found;
}

/* *known is the kernel's last count, which wraps. */
static void count_drops(struct tsm_collector *c, uint32_t *known)
{
    uint32_t drops = 0;
    for (unsigned i = 0; i < c->sockets.n; i++) {
        uint32_t figures[SK_MEMINFO_VARS] = {0};
        socklen_t size = sizeof figures;
        if (getsockopt(c->sockets.fd[i], SOL_SOCKET, SO_MEMINFO, figures, &size) != 0 &&
            !read_drops("/proc/self/net/udp", c->sockets.fd[i], &figures[SK_MEMINFO_DROPS]) &&
            !read_drops("/proc/self/net/udp6", c->sockets.fd[i], &figures[SK_MEMINFO_DROPS]))
            return;
        drops += figures[SK_MEMINFO_DROPS];
    }
    if (drops != *known)
        tsm_collector_count(c, TSM_TROUBLE_DROPPED, drops - *known,
                            "the kernel has no room for more (net.core.rmem_max)");
    *known = drops;
}

/* The kernel's stamp, as a datagram may have waited there. */
static int64_t arrival(struct msghdr *m)
{
    const struct cmsghdr *c = CMSG_FIRSTHDR(m);
    struct timespec stamp;
    if (!c || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_TIMESTAMPNS)
        return tsm_now();
    memcpy(&stamp, CMSG_DATA(c), sizeof stamp);
    return (int64_t)stamp.tv_sec * TSM_SEC + stamp.tv_nsec;
}

/* Takes up to `limit` datagrams that are there. False: `most` bytes wait for the writer. */
static bool receive(struct tsm_collector *c, int fd, size_t most, unsigned limit)
{
    for (unsigned i = 0; i < limit; i++) {
        union {
            struct cmsghdr head;
            char bytes[CMSG_SPACE(sizeof(struct timespec))];
        } control;
        char bytes[DATAGRAM_MAX];
        struct msghdr m = {.msg_iov = &(struct iovec){bytes, sizeof bytes},
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof control};
        if (tsm_collector_bytes(c) >= most)
            return false;
        ssize_t n = recvmsg(fd, &m, MSG_DONTWAIT);
        if (n < 0)
            break;
        tsm_collector_add(c, tsm_str(bytes, (size_t)n), arrival(&m));
        atomic_fetch_add(&c->datagrams, 1);
    }
    return true;
}

static void *run_receiver(void *arg)
{
    struct tsm_collector *c = arg;
    struct pollfd ready[TSM_SOCKETS_MAX];
    unsigned n = c->sockets.n;
    uint32_t drops = 0;
    int64_t due = 0;
    tsm_sockets_watch(&c->sockets, ready);
    while (!atomic_load(&c->closing)) {
        bool some = poll(ready, n, TSM_COLLECTOR_POLL_MS) > 0;
        for (unsigned i = 0; some && i < n; i++)
            if (ready[i].revents && !receive(c, ready[i].fd, TSM_COLLECTOR_BYTES, IN_A_ROW))
                tsm_job_wait(&c->receiver, TSM_COLLECTOR_PAUSE_MS * TSM_MSEC);
        if (tsm_monotonic() < due)
            continue;
        due = tsm_monotonic() + TSM_COLLECTOR_POLL_MS * TSM_MSEC;
        count_drops(c, &drops);
        tsm_collector_log_errors(c, false);
    }
    for (unsigned i = 0; i < n; i++) /* what the kernel has */
        receive(c, ready[i].fd, TSM_COLLECTOR_BYTES + (size_t)2 * BUFFER * (i + 1), UINT_MAX);
    count_drops(c, &drops);
    return NULL;
}

int tsm_udp_start(struct tsm_collector *c, struct tsm_err *err)
{
    struct tsm_sockets *s = &c->sockets;
    int size = BUFFER, on = 1;
    int rc = tsm_sockets_listen(c->listener.bind, SOCK_DGRAM, AF_INET6, s, err);
    for (unsigned i = 0; i < s->n; i++) { /* it works without these, too */
        setsockopt(s->fd[i], SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
        setsockopt(s->fd[i], SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof on);
    }
    return rc == TSM_OK ? tsm_job_start(&c->receiver, run_receiver, c, err) : rc;
}
