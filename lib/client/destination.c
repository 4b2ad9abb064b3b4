/* client/destination.c: POST /write, or datagrams of whole lines. */
#include "client/destination.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/alloc.h"
#include "base/url.h"
#include "format/line.h"
#include "base/banned.h"

enum { DATAGRAM_MAX = 60000 };

static enum tsm_send_result delivery_of(const struct tsm_response *head)
{
    if (head->code == TSM_EBUSY || head->status == 408 || head->status == 502)
        return TSM_DELIVERY_AWAY;
    return head->code == TSM_OK         ? TSM_DELIVERY_TAKEN
           : head->code == TSM_EQUERY   ? TSM_DELIVERY_SPOILT /* a partial write */
           : head->code == TSM_EUNKNOWN ? TSM_DELIVERY_UNANSWERED
                                        : TSM_DELIVERY_REFUSED;
}

static enum tsm_send_result send_http(struct tsm_destination *d, struct tsm_str database,
                                      struct tsm_str rp, struct tsm_str lines, struct tsm_err *err)
{
    const struct tsm_client_options opt = {
        .url = d->url,
        .stop = d->stop,
        .timeout = d->timeout,
        .total_timeout = d->timeout == TSM_DESTINATION_TIMEOUT ? 0 : d->timeout,
        .without_ping = true};
    const struct tsm_client_parameter parameters[] = {
        {"db", database}, {"rp", rp}, {"precision", TSM_STR("ns")}};
    const struct tsm_client_request r = {.path = "/write",
                                         .parameters = parameters,
                                         .nparameters = 3,
                                         .body = lines,
                                         .of_member = true};
    struct tsm_buf text = {0};
    struct tsm_response head = {0};
    int rc = d->client ? TSM_OK : tsm_client_new(&opt, &d->client, err);
    if (rc == TSM_OK)
        rc = tsm_client_do(d->client, &r, &head, &text, err);
    /* An error page may repeat the query of the URL, which may have a token. */
    if (rc == TSM_OK && head.code != TSM_OK)
        tsm_err_set(err, TSM_EQUERY, "status %ld: %.500s", head.status,
                    strchr(d->url, '?') ? TSM_REDACTED : tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    if (rc == TSM_OK || head.status >= 200) /* the status counts, even if the body breaks off */
        return delivery_of(&head);
    return rc == TSM_EBUSY                         ? TSM_DELIVERY_AWAY
           : rc == TSM_EUNKNOWN || rc == TSM_ESTOP ? TSM_DELIVERY_UNANSWERED
                                                   : TSM_DELIVERY_REFUSED;
}

static int open_udp(struct tsm_destination *d, struct tsm_err *err)
{
    const char *rest = d->url + strlen("udp://");
    char *authority = tsm_strndup(rest, strcspn(rest, "/?#")), *at = strrchr(authority, '@');
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *found;
    struct tsm_address a;
    char port[16];
    bool valid = tsm_address_parse(at ? at + 1 : authority, &a);
    tsm_free(authority);
    if (!valid)
        return tsm_err_set(err, TSM_EUSAGE, "needs a host and a port");
    snprintf(port, sizeof port, "%u", a.port);
    int rc = getaddrinfo(*a.host ? a.host : NULL, port, &hints, &found);
    if (rc != 0)
        return tsm_err_set(err, TSM_EIO, "%s", gai_strerror(rc));
    d->socket = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    d->has_socket = d->socket >= 0;
    if (!d->has_socket || connect(d->socket, found->ai_addr, found->ai_addrlen) != 0)
        rc = tsm_err_sys(err, errno, "connect");
    freeaddrinfo(found);
    if (rc != TSM_OK)
        tsm_destination_release(d);
    return rc;
}

/* Whole lines; more than fit only if the first one is too long. */
static size_t datagram_length(struct tsm_str lines)
{
    for (size_t most = DATAGRAM_MAX; most < lines.n; most += 1024 + (most - DATAGRAM_MAX)) {
        size_t n = tsm_line_records(tsm_str(lines.p, most));
        if (n)
            return n;
    }
    return lines.n;
}

static enum tsm_send_result send_udp(struct tsm_destination *d, struct tsm_str lines,
                                     struct tsm_err *err)
{
    enum tsm_send_result delivery = TSM_DELIVERY_TAKEN;
    int rc = d->has_socket ? TSM_OK : open_udp(d, err);
    if (rc != TSM_OK)
        return rc == TSM_EUSAGE ? TSM_DELIVERY_REFUSED : TSM_DELIVERY_AWAY;
    for (size_t from = 0, n; from < lines.n && !atomic_load(d->stop); from += n) {
        n = datagram_length(tsm_str(lines.p + from, lines.n - from));
        ssize_t sent = send(d->socket, lines.p + from, n, MSG_NOSIGNAL);
        if (sent < 0 && errno == ECONNREFUSED) { /* that is about an earlier datagram */
            tsm_err_sys(err, errno, "send");
            return from ? TSM_DELIVERY_SPOILT : TSM_DELIVERY_AWAY;
        }
        if (sent < 0) {
            tsm_err_sys(err, errno, "send %zu bytes", n);
            delivery = TSM_DELIVERY_SPOILT;
        }
    }
    return delivery;
}

enum tsm_send_result tsm_destination_send(struct tsm_destination *d, struct tsm_str database,
                                          struct tsm_str rp, struct tsm_str lines,
                                          struct tsm_err *err)
{
    return strncmp(d->url, "udp://", 6) == 0 ? send_udp(d, lines, err)
                                             : send_http(d, database, rp, lines, err);
}

void tsm_destination_release(struct tsm_destination *d)
{
    tsm_client_free(d->client);
    if (d->has_socket)
        close(d->socket);
    d->client = NULL;
    d->has_socket = false;
}
