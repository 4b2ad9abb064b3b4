/* tsm-cluster/cluster_wait.c: tsm-cluster wait: asks a node or a proxy until it is ready. */
#include <inttypes.h>
#include <string.h>

#include "base/time.h"
#include "base/wait.h"
#include "format/reason.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

#define WAIT_TIMEOUT (20 * TSM_SEC)
#define REQUEST_TIMEOUT (5 * TSM_SEC)

static int get(const struct tsm_cluster *c, const char *path, struct tsm_err *err)
{
    return tsm_cluster_ask(c, path, NULL, "", REQUEST_TIMEOUT, NULL, err);
}

static int check_groups(const struct tsm_cluster *c, const struct tsm_group_map *map,
                        struct tsm_err *err)
{
    if (map->ngroups < c->groups)
        return tsm_err_set(err, TSM_EBUSY, "the map has %zu of %" PRIu64 " groups", map->ngroups,
                           c->groups);
    for (size_t i = 0; i < map->ngroups; i++) {
        const struct tsm_group_entry *g = &map->groups[i];
        if (c->groups && g->nmembers < c->voters)
            return tsm_err_set(err, TSM_EBUSY,
                               "the map has %zu of %" PRIu64 " members of group %" PRIu64,
                               g->nmembers, c->voters, g->number);
        if (!g->told)
            return tsm_err_set(err, TSM_EBUSY,
                               "group %" PRIu64 " has not reported its measurements", g->number);
    }
    return TSM_OK;
}

/* The path asks for strong consistency, so a response also shows that the server has caught up. */
static int check_map(const struct tsm_cluster *c, const char *path, struct tsm_err *err)
{
    struct tsm_meta m;
    int rc = tsm_cluster_get_catalog(c, path, REQUEST_TIMEOUT, &m, err);
    if (rc == TSM_OK)
        rc = check_groups(c, &m.map, err);
    tsm_meta_release(&m);
    return rc;
}

static bool is_ready(const json_t *member)
{
    return json_is_true(json_object_get(member, "ready"));
}

static int not_ready(const json_t *member, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EBUSY, "member %s: %s", tsm_cluster_text(member, "address"),
                       tsm_cluster_text(member, "trouble"));
}

static int check_node(const struct tsm_cluster *c, const json_t *status, struct tsm_err *err)
{
    const json_t *members = json_object_get(status, "members"), *self = NULL, *unready = NULL;
    size_t voters = json_array_size(members) == 0; /* a single node lists no members */
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *m = json_array_get(members, i);
        voters += strcmp(tsm_cluster_text(m, "role"), "voter") == 0 && is_ready(m);
        self = json_is_true(json_object_get(m, "self")) ? m : self;
        unready = is_ready(m) ? unready : m;
    }
    if (strcmp(tsm_cluster_text(status, "state"), "no majority") == 0)
        return tsm_err_set(err, TSM_EBUSY, "the group has no leader with a majority");
    if (voters < c->voters && unready)
        return tsm_err_wrap(err, not_ready(unready, err), "%zu of %" PRIu64 " voters are ready",
                            voters, c->voters);
    if (voters < c->voters)
        return tsm_err_set(err, TSM_EBUSY, "%zu of %" PRIu64 " voters answer", voters, c->voters);
    if (json_object_get(status, "pending"))
        return tsm_err_set(err, TSM_EBUSY, "%s", tsm_cluster_text(status, "pending"));
    int rc = get(c, "/cluster/status?ready=true", err);
    if (rc == TSM_OK && self && !is_ready(self))
        rc = not_ready(self, err);
    if (rc != TSM_OK)
        return rc;
    rc = check_map(c, TSM_CLUSTER_CATALOG, err);
    /* It is ready for the one request that it allows: to create the first administrator. */
    return rc != TSM_OK && err->reason == TSM_REASON_NO_ADMIN && !c->groups ? TSM_OK : rc;
}

static int check_proxy(const struct tsm_cluster *c, struct tsm_err *err)
{
    if (c->voters && !c->groups)
        return tsm_err_set(err, TSM_EUSAGE, "for a proxy, --voters needs --groups");
    int rc = get(c, "/health", err);
    if (rc != TSM_OK || (rc = check_map(c, "/proxy/map?consistency=strong", err)) != TSM_ENOTFOUND)
        return rc;
    rc = get(c, "/query?q=SHOW+DATABASES&consistency=strong", err); /* renews its map */
    if (rc == TSM_OK && c->groups)
        tsm_cluster_say(c, "the groups were not counted: this proxy has no map");
    return rc;
}

static int check(const struct tsm_cluster *c, struct tsm_err *err)
{
    json_t *status;
    struct tsm_err no_proxy;
    int rc = tsm_cluster_look(c, &status, err);
    if (rc == TSM_OK)
        rc = check_node(c, status, err);
    else if (rc == TSM_ENOTFOUND && get(c, "/proxy/status", &no_proxy) != TSM_ENOTFOUND)
        rc = check_proxy(c, err);
    json_decref(status);
    return rc;
}

/* Any server of a list may be the first to come up. */
static int check_any(const struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_cluster one = *c;
    one.common.texts = (struct tsm_arena){0};
    one.timeout = 0;
    one.program = NULL; /* no warnings in each round */
    int rc = tsm_cluster_choose_server(&one, TSM_NEEDS_ANY, err);
    if (rc == TSM_OK)
        rc = check(&one, err);
    tsm_arena_release(&one.common.texts);
    return rc;
}

/* A refused login is tried again, too: a new node gets the users with the map. */
int tsm_cluster_wait(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_backoff backoff = {.pause = 10 * TSM_MSEC, .longest = 100 * TSM_MSEC};
    int64_t began = tsm_monotonic(), timeout = c->timeout ? c->timeout : WAIT_TIMEOUT;
    int rc;
    while ((rc = check_any(c, err)) != TSM_OK && rc != TSM_EUSAGE)
        if (tsm_monotonic() - began >= timeout || !tsm_backoff_wait(&backoff, 0))
            return tsm_err_wrap(err, TSM_EBUSY, "not ready in time");
    return rc;
}
