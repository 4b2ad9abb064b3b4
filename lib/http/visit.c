/*
 * http/visit.c: the open connections of a listener.
 *
 * The limit on open files is divided before anybody connects: the data files have their share, the
 * Unix socket has its own, and TCP has the rest. A client above the limit is let in, and another
 * connection is closed for it: the one that has been without a request for the longest time, or
 * else the one that has been sending its request for the longest. A connection that is being served
 * is never closed.
 */
#include "http/visit.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/alloc.h"
#include "base/time.h"

#include "base/banned.h"

enum {
    FILES_MOST = 4096, /* descriptors for data files: half of all, but not more than these */
    LOCAL_SHARE = 8,   /* the Unix socket has an eighth of all, */
    LOCAL_MOST = 1000, /* but not more than these */
    UNKNOWN = 1024,    /* descriptors, when the system does not say */
    LOST_PACKETS = 3,
    LOST_MS = 5000, /* from the last acknowledgement to the last repetition */
};

unsigned tsm_visits_most(bool local, uint64_t wanted)
{
    struct rlimit limit;
    uint64_t all = getrlimit(RLIMIT_NOFILE, &limit) == 0 ? (uint64_t)limit.rlim_cur : UNKNOWN;
    uint64_t files = all / 2 < FILES_MOST ? all / 2 : FILES_MOST;
    uint64_t ours = all / LOCAL_SHARE < LOCAL_MOST ? all / LOCAL_SHARE : LOCAL_MOST;
    uint64_t most = local ? ours : all - files - ours;
    most = most < wanted ? most : wanted;
    return most ? (unsigned)most : 1;
}

/* ---- with the mutex held --------------------------------------------------------------------- */

static void append(struct tsm_visits *all, struct tsm_visit *v)
{
    v->older = all->newest;
    v->newer = NULL;
    *(all->newest ? &all->newest->newer : &all->oldest) = v;
    all->newest = v;
}

static void take_out(struct tsm_visits *all, struct tsm_visit *v)
{
    *(v->older ? &v->older->newer : &all->oldest) = v->newer;
    *(v->newer ? &v->newer->older : &all->newest) = v->older;
}

/* Shuts a socket down. The loop closes its descriptor later, after tsm_visit_end(). */
static void close_one(struct tsm_visits *all)
{
    struct tsm_visit *chosen = NULL;
    for (struct tsm_visit *v = all->oldest; v && !(chosen && chosen->state == TSM_VISIT_IDLE);
         v = v->newer)
        if (v->state == TSM_VISIT_IDLE || (v->state == TSM_VISIT_SENDS && !chosen))
            chosen = v;
    if (!chosen)
        return;
    chosen->state = TSM_VISIT_CLOSED;
    all->n--;
    (void)shutdown(chosen->fd, SHUT_RDWR);
}

/* ---- a connection's life --------------------------------------------------------------------- */

void tsm_visits_init(struct tsm_visits *all, unsigned most)
{
    *all = (struct tsm_visits){.most = most, .sweep_at = INT64_MAX};
    pthread_mutex_init(&all->mutex, NULL);
}

void tsm_visits_release(struct tsm_visits *all)
{
    pthread_mutex_destroy(&all->mutex);
}

struct tsm_visit *tsm_visit_begin(struct tsm_visits *all, int fd)
{
    struct tsm_visit *v = tsm_calloc(1, sizeof *v);
    v->all = all;
    v->fd = fd;
    pthread_mutex_lock(&all->mutex);
    if (all->n >= all->most)
        close_one(all);
    append(all, v);
    all->n++;
    pthread_mutex_unlock(&all->mutex);
    return v;
}

void tsm_visit_is(struct tsm_visit *v, enum tsm_visit_state state)
{
    struct tsm_visits *all = v->all;
    pthread_mutex_lock(&all->mutex);
    if (v->state != TSM_VISIT_CLOSED)
        v->state = state;
    if (state == TSM_VISIT_IDLE) {
        take_out(all, v);
        append(all, v);
    }
    pthread_mutex_unlock(&all->mutex);
}

bool tsm_visit_was_closed(struct tsm_visit *v)
{
    pthread_mutex_lock(&v->all->mutex);
    bool closed = v->state == TSM_VISIT_CLOSED;
    pthread_mutex_unlock(&v->all->mutex);
    return closed;
}

void tsm_visit_end(struct tsm_visit *v)
{
    struct tsm_visits *all = v->all;
    pthread_mutex_lock(&all->mutex);
    take_out(all, v);
    if (v->state != TSM_VISIT_CLOSED)
        all->n--;
    pthread_mutex_unlock(&all->mutex);
    tsm_free(v);
}

/* ---- lost responses -------------------------------------------------------------------------- */

void tsm_visit_watch(struct tsm_visit *v)
{
    if (v->watched)
        return;
    pthread_mutex_lock(&v->all->mutex);
    v->watched = true;
    if (atomic_load(&v->all->sweep_at) == INT64_MAX)
        atomic_store(&v->all->sweep_at, 0);
    pthread_mutex_unlock(&v->all->mutex);
}

/* A client that is slow to read may drop packets, but answers each of them. */
static bool loses_packets(int fd)
{
    struct tcp_info t = {0};
    socklen_t size = sizeof t;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &t, &size) == 0 && t.tcpi_unacked &&
           t.tcpi_retransmits >= LOST_PACKETS && t.tcpi_last_data_sent >= 1000 &&
           t.tcpi_last_ack_recv >= (uint64_t)t.tcpi_last_data_sent + LOST_MS;
}

void tsm_visit_reset(const struct tsm_visit *v)
{
    /* Connecting to no address sends a reset. The FIN of a shutdown would wait behind the data. */
    const struct sockaddr nobody = {.sa_family = AF_UNSPEC};
    (void)connect(v->fd, &nobody, sizeof nobody);
}

void tsm_visit_resets_on_close(const struct tsm_visit *v, bool resets)
{
    const struct linger linger = {.l_onoff = resets};
    (void)setsockopt(v->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

int64_t tsm_visits_sweep(struct tsm_visits *all, int64_t now)
{
    int64_t next = atomic_load(&all->sweep_at);
    if (now < next)
        return next;
    next = INT64_MAX;
    pthread_mutex_lock(&all->mutex);
    for (const struct tsm_visit *v = all->oldest; v; v = v->newer) {
        next = v->watched ? now + TSM_SEC : next;
        if (v->watched && loses_packets(v->fd))
            tsm_visit_reset(v); /* or with the next sweep */
    }
    atomic_store(&all->sweep_at, next);
    pthread_mutex_unlock(&all->mutex);
    return next;
}
