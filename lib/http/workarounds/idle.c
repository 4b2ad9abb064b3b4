/*
 * http/workarounds/idle.c: libmicrohttpd fills a connection's whole buffer with zeros after
 * each request, which makes all of it resident. Pages of zeros can be dropped unnoticed: they come
 * back as zeros.
 *
 * The library tells neither where the buffer is nor when it is freed. Both are derived from what
 * holds in the tested versions:
 * - The buffer is one private block of TSM_CONNECTION_MEMORY bytes. It never moves, and is filled
 *   from its start.
 * - It is freed when the library closes the connection, which may be reported later. But at that
 *   moment the library sends a TLS alert or shuts the socket down (not so with MHD_USE_TURBO).
 */
#include "http/workarounds/idle.h"

#include <gnutls/gnutls.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/map.h"
#include "base/time.h"
#include "http/impl.h"
#include "http/workarounds/versions.h"

#include "base/banned.h"

enum {
    BUSY_MS = 1000,  /* a connection with shorter pauses keeps its pages */
    ESTABLISHED = 1, /* a tcpi_state; the header that names it conflicts with linux/tcp.h */
};

/* What the system does not tell is 0, as for a Unix socket. */
static struct tcp_info tcp_of(struct MHD_Connection *c)
{
    struct tcp_info tcp = {0};
    socklen_t size = sizeof tcp;
    int fd = MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &tcp, &size);
    return tcp;
}

/* Gets a number that changes with each TLS record that is sent. New keys restart the count. */
static bool count_records(struct MHD_Connection *c, uint64_t *n)
{
    const union MHD_ConnectionInfo *tls = MHD_get_connection_info(
        c, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    gnutls_datum_t iv;
    *n = 0;
    if (!tls)
        return true;
    if (gnutls_record_get_state(tls->tls_session, 0, NULL, &iv, NULL, (unsigned char *)n) != 0)
        return false;
    *n ^= tsm_hash(tsm_str((const char *)iv.data, iv.size));
    return true;
}

static bool has_buffer(const struct tsm_idle *i)
{
    uint64_t records;
    return tcp_of(i->connection).tcpi_state == ESTABLISHED &&
           count_records(i->connection, &records) && records == i->records;
}

static size_t page_size(void)
{
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* Empty lines may precede the first request in the buffer. They cannot be more than the bytes that
 * were received and belong to no request. (0.9.75 may overstate a head with folded lines, but such
 * a request is the last of its connection: head.c.) */
static void find_size(struct tsm_idle *i)
{
    uint64_t received = tcp_of(i->connection).tcpi_bytes_received;
    if (received < i->parsed || received - i->parsed >= TSM_CONNECTION_MEMORY - i->size)
        return;
    /* The kernel would fill the holes again to make huge pages. This advice changes no contents. */
    if (!i->size)
        (void)madvise((char *)i->start - (uintptr_t)i->start % page_size(), TSM_CONNECTION_MEMORY,
                      MADV_NOHUGEPAGE);
    i->size = TSM_CONNECTION_MEMORY - (size_t)(received - i->parsed);
}

/* The buffer may hold a part of the next request, at both ends. */
static void drop_zero_pages(const struct tsm_idle *i)
{
    size_t page = page_size();
    for (size_t at = -(uintptr_t)i->start % page; at + page <= i->size; at += page) {
        size_t from = at;
        while (at + page <= i->size && !i->start[at] &&
               memcmp(i->start + at, i->start + at + 1, page - 1) == 0)
            at += page;
        if (at > from) /* after a failure the pages just stay */
            (void)madvise((char *)i->start + from, at - from, MADV_DONTNEED);
    }
}

void tsm_idle_note(struct tsm_idle *i, const char *method, size_t taken)
{
    if (!i->start && tsm_mhd_is_tested())
        i->start = method;
    i->parsed += taken;
}

void tsm_idle_begin(struct tsm_idle_queue *q, struct tsm_idle *i, struct MHD_Connection *c)
{
    const union MHD_ConnectionInfo *head = MHD_get_connection_info(
        c, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    int64_t now = tsm_monotonic();
    bool busy = i->answered && now - i->answered < BUSY_MS * TSM_MSEC;
    tsm_idle_end(q, i);
    (void)tsm_idle_trim(q, now); /* one turn of the loop may answer a whole fleet */
    if (!head || !i->start)
        return;
    i->connection = c;
    i->answered = now;
    i->parsed += head->header_size;
    if (i->size + page_size() < TSM_CONNECTION_MEMORY)
        find_size(i);
    if (!i->size || !count_records(c, &i->records))
        return;
    i->due = busy ? now + BUSY_MS * TSM_MSEC : now;
    if (busy)
        TAILQ_INSERT_TAIL(q, i, link);
    else
        TAILQ_INSERT_HEAD(q, i, link);
}

void tsm_idle_end(struct tsm_idle_queue *q, struct tsm_idle *i)
{
    if (i->due)
        TAILQ_REMOVE(q, i, link);
    i->due = 0;
}

int64_t tsm_idle_trim(struct tsm_idle_queue *q, int64_t now)
{
    struct tsm_idle *i;
    while ((i = TAILQ_FIRST(q)) && i->due <= now) {
        tsm_idle_end(q, i);
        if (has_buffer(i))
            drop_zero_pages(i);
    }
    return i ? i->due : INT64_MAX;
}
