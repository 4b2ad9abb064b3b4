/* proxy/servers.c: chooses by what waits for each. */
#include "proxy/servers.h"

#include "base/alloc.h"
#include "result/cell_text.h"
#include "base/banned.h"

struct tsm_str tsm_server_name_of(const char *name)
{
    const char *user = strchr(name, '@'), *scheme = strstr(name, "://");
    name = user ? user + 1 : scheme ? scheme + 3 : name;
    size_t n = strlen(name);
    return tsm_str(name, n && name[n - 1] == '/' ? n - 1 : n);
}

struct tsm_str tsm_server_name(const struct tsm_target *t)
{
    return tsm_server_name_of(tsm_target_name(t));
}

size_t tsm_server_number(const struct tsm_servers *s, const struct tsm_target *t)
{
    size_t i = 0;
    while (i + 1 < s->n && s->lanes[i].target != t)
        i++;
    return i;
}

static bool is_marked(const struct tsm_servers *s, const struct tsm_lane *l, enum tsm_server_mark m)
{
    return s->is_marked && s->is_marked(s->ctx, l, m);
}

bool tsm_server_is_whole(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !is_marked(s, l, TSM_SERVER_LACKS_DATA);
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

bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !is_behind(s, l) && !is_marked(s, l, TSM_SERVER_BEHIND_AT_PEER);
}

bool tsm_server_may_have_all(const struct tsm_servers *s, const struct tsm_lane *l)
{
    return !state_of(l).spool_parcels && tsm_server_is_whole(s, l) &&
           !is_marked(s, l, TSM_SERVER_LAGS_AT_PEER);
}

void tsm_servers_list(const struct tsm_servers *s, bool lagging, struct tsm_buf *out)
{
    bool first = true;
    for (size_t i = 0; i < s->n; i++) {
        if (!(lagging ? is_lagging : is_behind)(s, &s->lanes[i]))
            continue;
        if (!first)
            tsm_buf_byte(out, ',');
        tsm_json_string(out, tsm_server_name(s->lanes[i].target));
        first = false;
    }
}

int tsm_servers_admit(const struct tsm_servers *s, enum tsm_queue_way way, bool answering,
                      size_t bytes, bool waited, struct tsm_err *err)
{
    int rc = TSM_OK;
    size_t there = 0;
    for (size_t i = 0; i < s->n && rc == TSM_OK; i++) {
        there += !state_of(&s->lanes[i]).away;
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
    if (is_lagging(s, l) || is_marked(s, l, TSM_SERVER_LAGS_AT_PEER))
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
        if (s->ask_peers && !tried[i] && !is_lagging(s, &s->lanes[i])) {
            s->ask_peers(s->ctx);
            return choose(s, who, tried, UNFIT);
        }
    }
    return s->n;
}

static int ask_one(const struct tsm_servers *s, size_t server, tsm_ask_fn *ask, void *ctx,
                   struct tsm_err *err)
{
    const struct tsm_lane *l = &s->lanes[server];
    int rc = s->check ? s->check(s->ctx, server, err) : TSM_OK;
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
