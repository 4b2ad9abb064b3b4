/* proxy/servers.c: chooses by what waits for each. */
#include "proxy/servers.h"

#include "base/alloc.h"
#include "result/cell_text.h"
#include "base/banned.h"

void tsm_server_name_of(struct tsm_buf *out, const char *name)
{
    const char *user = strchr(name, '@'), *scheme = strstr(name, "://");
    name = user ? user + 1 : scheme ? scheme + 3 : name;
    size_t n = strlen(name);
    tsm_buf_add(out, name, n && name[n - 1] == '/' ? n - 1 : n);
}

void tsm_server_name(struct tsm_buf *out, const struct tsm_target *t)
{
    tsm_server_name_of(out, tsm_target_name(t));
}

size_t tsm_server_number(const struct tsm_servers *s, const struct tsm_target *t)
{
    size_t i = 0;
    while (i + 1 < s->n && s->lanes[i].target != t)
        i++;
    return i;
}

bool tsm_server_is_whole(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !s->holdings ||
           tsm_holdings_get(s->holdings, tsm_server_number(s, l->target)) == TSM_HOLDING_WHOLE;
}

static struct tsm_queue_state state_of(const struct tsm_lane *l)
{
    struct tsm_queue_state state;
    tsm_queue_state(l->queue, &state);
    return state;
}

static bool is_behind(const struct tsm_servers *s, const struct tsm_lane *l)
{
    const struct tsm_queue_state state = state_of(l);
    return state.away || state.spool_parcels > 0 || !tsm_server_is_whole(s, l);
}

/* All servers get the same parcels in the same order: who has fewer waiting has got more. */
static bool is_lagging(const struct tsm_servers *s, const struct tsm_lane *l)
{
    uint64_t waiting = state_of(l).spool_parcels;
    for (size_t i = 0; i < s->n && waiting; i++)
        if (&s->lanes[i] != l && state_of(&s->lanes[i]).spool_parcels < waiting)
            return true;
    return !tsm_server_is_whole(s, l);
}

static bool peers_have(const struct tsm_servers *s, bool lagging, const struct tsm_lane *l)
{
    struct tsm_buf name = {0};
    tsm_server_name(&name, l->target);
    bool have = tsm_peers_have(s->peers, lagging, tsm_buf_cstr(&name));
    tsm_buf_release(&name);
    return have;
}

bool tsm_server_is_behind_elsewhere(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return peers_have(s, false, l);
}

bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !is_behind(s, l) && !peers_have(s, false, l);
}

bool tsm_server_may_have_all(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !state_of(l).spool_parcels && tsm_server_is_whole(s, l) && !peers_have(s, true, l);
}

void tsm_servers_list(void *servers, bool lagging, struct tsm_buf *out)
{
    const struct tsm_servers *s = servers;
    bool first = true;
    for (size_t i = 0; i < s->n; i++) {
        struct tsm_buf name = {0};
        if (!(lagging ? is_lagging : is_behind)(s, &s->lanes[i]))
            continue;
        tsm_server_name(&name, s->lanes[i].target);
        if (!first)
            tsm_buf_byte(out, ',');
        tsm_json_string(out, tsm_buf_view(&name));
        tsm_buf_release(&name);
        first = false;
    }
}

int tsm_servers_admit(const struct tsm_servers *s, enum tsm_queue_way way, bool answering,
                      size_t bytes, bool waited, struct tsm_err *err)
{
    int rc = TSM_OK;
    size_t there = 0;
    for (size_t i = 0; i < s->n && rc == TSM_OK; i++) {
        struct tsm_queue_state state;
        tsm_queue_state(s->lanes[i].queue, &state);
        there += !state.away;
        rc = tsm_queue_admit(s->lanes[i].queue, way, bytes, waited, err);
    }
    if (rc == TSM_OK && answering && !there)
        rc = tsm_err_set(err, TSM_EBUSY, "no server answers");
    return rc;
}

/* In the order in which servers are asked. */
enum rank { HAS_ALL, NOT_LAGGING, AWAY, UNFIT };

static enum rank rank_of(const struct tsm_servers *s, const struct tsm_lane *l)
{
    if (tsm_server_has_all(s, l))
        return HAS_ALL;
    if (is_lagging(s, l) || peers_have(s, true, l))
        return UNFIT;
    return state_of(l).away ? AWAY : NOT_LAGGING;
}

/* The best one that was not tried, if it is above `worst`; else s->n. */
static size_t choose(const struct tsm_servers *s, uint64_t who, const bool *tried, enum rank worst)
{
    size_t best = s->n;
    for (size_t i = 0; i < s->n && worst != HAS_ALL; i++) {
        size_t at = (who % s->n + i) % s->n;
        enum rank rank = tried[at] ? UNFIT : rank_of(s, &s->lanes[at]);
        best = rank < worst ? at : best;
        worst = rank < worst ? rank : worst;
    }
    return best;
}

/* What a peer said may be a second old: the server may have caught up since. */
static size_t choose_by_news(const struct tsm_servers *s, uint64_t who, const bool *tried)
{
    for (size_t i = 0; i < s->n; i++) {
        if (!tried[i] && !is_lagging(s, &s->lanes[i])) {
            tsm_peers_look(s->peers);
            return choose(s, who, tried, UNFIT);
        }
    }
    return s->n;
}

static int ask_one(const struct tsm_servers *s, size_t server, tsm_ask_fn *ask, void *ctx,
                   struct tsm_err *err)
{
    const struct tsm_lane *l = &s->lanes[server];
    int rc = s->holdings ? tsm_holdings_check(s->holdings, server, err) : TSM_OK;
    if (!tsm_server_is_whole(s, l))
        return tsm_err_set(err, TSM_EBUSY, "%s lacks data", tsm_target_name(l->target));
    rc = rc == TSM_OK || rc == TSM_EACCESS ? ask(ctx, l->target, err) : (err->code = TSM_EBUSY);
    if (rc == TSM_EBUSY || rc == TSM_EUNKNOWN)
        tsm_queue_look(l->queue);
    return rc;
}

int tsm_servers_ask(const struct tsm_servers *s, uint64_t who, tsm_ask_fn *ask, void *ctx,
                    struct tsm_err *err)
{
    bool *tried = tsm_calloc(s->n, sizeof *tried);
    struct tsm_err cause;
    int rc = tsm_err_set(&cause, TSM_EBUSY, "every server lacks something that another one has");
    while (rc == TSM_EBUSY || rc == TSM_EMOVED) {
        size_t server = choose(s, who, tried, rc == TSM_EBUSY ? UNFIT : NOT_LAGGING);
        if (server == s->n && rc == TSM_EBUSY)
            server = choose_by_news(s, who, tried);
        if (server == s->n)
            break;
        tried[server] = true;
        rc = ask_one(s, server, ask, ctx, &cause);
    }
    tsm_free(tried);
    return rc == TSM_OK ? rc : tsm_err_set(err, rc, "%s", cause.msg);
}
