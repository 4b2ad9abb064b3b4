/* tsm-cluster/cluster_scrub.c: tsm-cluster scrub: one member after the other checks its files. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/time.h"
#include "base/wait.h"
#include "cli/server.h"
#include "client/target.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

struct scrub {
    const struct tsm_cluster *c;
    struct tsm_target *group; /* NULL: that of the node on the command line */
    int64_t began;
    int status;
};

/* member NULL: the request is a GET. */
static int ask(const struct scrub *s, const char *path, const char *member, json_t **answer,
               struct tsm_err *err)
{
    struct tsm_buf out = {0};
    struct tsm_client_parameter p = {member ? "member" : NULL, tsm_str_of(member)};
    struct tsm_client_request r = {.path = path,
                                   .parameters = &p,
                                   .nparameters = !!member,
                                   .get = !member,
                                   .expected = {TSM_EACCESS},
                                   .otherwise = TSM_EBUSY,
                                   .timeout = s->c->timeout};
    int rc = s->group ? tsm_target_call(s->group, &r, &out, err)
                      : tsm_cluster_ask(s->c, path, p.name, member, r.timeout, &out, err);
    json_decref(*answer);
    *answer = rc == TSM_OK ? json_loadb((char *)out.data, out.len, 0, NULL) : NULL;
    tsm_buf_release(&out);
    if (rc == TSM_ENOTFOUND || (rc == TSM_OK && !*answer))
        return tsm_err_set(err, TSM_EIO, "name a node, and not a proxy");
    return rc;
}

static long long number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* Damage decides the exit status, even if other members are not checked. */
static void fail(struct scrub *s, const char *name, int rc, const char *cause)
{
    tsm_complain(s->c->program, "%s: %s%s", name, rc == TSM_ECORRUPT ? "" : "not checked: ", cause);
    if (s->status != TSM_EXIT_CORRUPT)
        s->status = tsm_exit_status(rc, NULL);
}

static int await_round(const struct scrub *s, const char *member, json_t **state,
                       struct tsm_err *err)
{
    struct tsm_backoff backoff = {.pause = 10 * TSM_MSEC, .longest = TSM_SEC};
    while (!s->c->timeout || tsm_monotonic() - s->began < s->c->timeout) {
        char path[64];
        snprintf(path, sizeof path, "/cluster/scrub?round=%lld", number(*state, "round"));
        int rc = ask(s, path, member, state, err);
        if (rc != TSM_OK || json_object_get(*state, "files"))
            return rc;
        (void)tsm_backoff_wait(&backoff, 0);
    }
    return tsm_err_set(err, TSM_EBUSY, "the time of --timeout has passed");
}

static void scrub_member(struct scrub *s, const char *member)
{
    const char *name = *member ? member : s->group ? tsm_target_name(s->group) : "the daemon";
    json_t *state = NULL;
    struct tsm_err err;
    int rc = s->c->dry_run ? TSM_OK : await_round(s, member, &state, &err);
    long long found = number(state, "found"), left = number(state, "damaged");
    if (rc != TSM_OK)
        fail(s, name, rc, err.msg);
    else if (s->c->dry_run)
        tsm_cluster_say(s->c, "%s: would be checked", name);
    else
        tsm_cluster_say(s->c, "%s: files checked: %lld, damaged: %lld, repaired: %lld", name,
                        number(state, "files"), found, found - left);
    if (json_object_get(state, "trouble"))
        fail(s, name, left ? TSM_ECORRUPT : TSM_EBUSY, tsm_cluster_text(state, "trouble"));
    json_decref(state);
}

static int scrub_group(struct scrub *s, uint64_t *id, struct tsm_err *err)
{
    json_t *status = NULL;
    int rc = ask(s, "/cluster/status", NULL, &status, err);
    const json_t *members = json_object_get(status, "members");
    *id = strtoull(tsm_cluster_text(status, "group"), NULL, 16);
    if (rc == TSM_OK && !json_array_size(members)) /* a single node lists no members */
        scrub_member(s, "");
    for (size_t i = 0; i < json_array_size(members); i++)
        scrub_member(s, tsm_cluster_text(json_array_get(members, i), "address"));
    json_decref(status);
    return rc;
}

static void scrub_other_groups(struct scrub *s, uint64_t own)
{
    struct tsm_client_options client = tsm_server_options(&s->c->common);
    client.total_timeout = s->c->timeout;
    struct tsm_meta m;
    struct tsm_err err;
    int rc = tsm_cluster_get_map(s->c, &m, &err);
    if (rc != TSM_OK && rc != TSM_ENOTFOUND)
        fail(s, "any other groups", rc, err.msg);
    for (size_t i = 0; i < m.map.ngroups; i++) {
        char name[32];
        uint64_t id = m.map.groups[i].id;
        if (id == own)
            continue;
        snprintf(name, sizeof name, "group %" PRIu64, m.map.groups[i].number);
        rc = tsm_target_of_group(&m.map, &m.map.groups[i], &client, NULL, &s->group, &err);
        if (rc != TSM_OK || (rc = scrub_group(s, &id, &err)) != TSM_OK)
            fail(s, name, rc, err.msg);
        tsm_target_free(s->group);
        s->group = NULL;
    }
    tsm_meta_release(&m);
}

int tsm_cluster_scrub(struct tsm_cluster *c, struct tsm_err *err)
{
    struct scrub s = {.c = c, .began = tsm_monotonic()};
    uint64_t own;
    int rc = scrub_group(&s, &own, err);
    if (rc == TSM_OK && c->common.host)
        scrub_other_groups(&s, own);
    c->status = s.status;
    return rc;
}
