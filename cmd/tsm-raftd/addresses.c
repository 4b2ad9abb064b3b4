/* tsm-raftd/addresses.c: the addresses that a node advertises. */
#include "addresses.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/utsname.h>

#include "base/address.h"
#include "base/alloc.h"
#include "raft/replica.h"
#include "base/banned.h"

/* In any spelling: "", "0.0.0.0", "0", "[::]". */
static bool is_wildcard(struct tsm_str host)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST};
    struct addrinfo *a;
    size_t bracket = host.n > 1 && host.p[0] == '[';
    char *name = tsm_strndup(host.p + bracket, host.n - 2 * bracket);
    bool is = !*name || strcmp(name, "*") == 0;
    if (!is && getaddrinfo(name, NULL, &hints, &a) == 0) {
        is = a->ai_family == AF_INET
                 ? ((const struct sockaddr_in *)a->ai_addr)->sin_addr.s_addr == INADDR_ANY
                 : IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)a->ai_addr)->sin6_addr);
        freeaddrinfo(a);
    }
    tsm_free(name);
    return is;
}

/* Of an address or a URL, with its brackets. */
static struct tsm_str host_of(const char *text)
{
    const char *scheme = strstr(text, "://"), *host = scheme ? scheme + 3 : text;
    const char *user = memrchr(host, '@', strcspn(host, "/"));
    host = user ? user + 1 : host;
    const char *bracket = *host == '[' ? strchr(host, ']') : NULL;
    return tsm_str(host, bracket ? (size_t)(bracket + 1 - host) : strcspn(host, ":/"));
}

static const char *callable(const char *text, struct tsm_arena *texts)
{
    struct tsm_str host = host_of(text);
    struct utsname machine = {0};
    if (!is_wildcard(host))
        return text;
    (void)uname(&machine); /* fails only for a wrong pointer */
    return tsm_arena_printf(texts, "%.*s%s%s", (int)(host.p - text), text, machine.nodename,
                            host.p + host.n);
}

/* Without a raft address and a host to bind to, the cluster is on one machine. */
static const char *default_url(const struct addresses *a, struct tsm_arena *texts)
{
    const char *port = a->bind ? strrchr(a->bind, ':') : NULL;
    struct tsm_str host = TSM_STR("127.0.0.1");
    if (a->raft)
        host = host_of(a->raft);
    else if (port && !is_wildcard(host_of(a->bind)) &&
             !tsm_str_eq(host_of(a->bind), TSM_STR("localhost")))
        host = host_of(a->bind);
    return tsm_arena_printf(texts, "%s://%.*s%s", a->https ? "https" : "http", (int)host.n, host.p,
                            port ? port : ":8086");
}

void addresses_complete(struct addresses *a, struct tsm_arena *texts)
{
    if (!a->raft_bind)
        a->raft_bind = a->raft;
    if (a->raft_bind)
        a->raft = callable(a->raft ? a->raft : a->raft_bind, texts);
    a->url = a->url ? callable(a->url, texts) : default_url(a, texts);
}

const char *addresses_fault_of_join(const char *join, uint64_t expect)
{
    char *list = tsm_strdup(join ? join : ""), *rest = NULL;
    struct tsm_address address;
    bool sound = true;
    uint64_t n = 0;
    for (char *p = strtok_r(list, ", ", &rest); p; p = strtok_r(NULL, ", ", &rest), n++)
        sound &= tsm_address_parse(p, &address);
    tsm_free(list);
    if (!sound || (join && !n))
        return "option --join: not a list of addresses such as a:8090,b:8090";
    if (n > TSM_RAFT_MEMBERS_MOST)
        return "option --join: a group has at most 16 members";
    return n < expect ? "the option --bootstrap-expect N needs N addresses in --join" : NULL;
}
