/* proxy/servers.c: chooses by what waits for each. */
#include "proxy/servers.h"

#include "result/cell_text.h"
#include "base/banned.h"

void tsm_server_name(struct tsm_buf *out, const struct tsm_target *t)
{
    const char *name = tsm_target_name(t), *user = strchr(name, '@'), *scheme = strstr(name, "://");
    name = user ? user + 1 : scheme ? scheme + 3 : name;
    size_t n = strlen(name);
    tsm_buf_add(out, name, n && name[n - 1] == '/' ? n - 1 : n);
}

static bool is_behind(const struct tsm_lane *l)
{
    struct tsm_queue_state s;
    tsm_queue_state(l->queue, &s);
    return s.away || s.spool_parcels > 0;
}

bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l)
{
    struct tsm_buf name = {0};
    tsm_server_name(&name, l->target);
    bool has = !is_behind(l) && !tsm_peers_have(s->peers, tsm_buf_cstr(&name));
    tsm_buf_release(&name);
    return has;
}

void tsm_servers_behind(void *servers, struct tsm_buf *out)
{
    const struct tsm_servers *s = servers;
    bool first = true;
    for (size_t i = 0; i < s->n; i++) {
        struct tsm_buf name = {0};
        if (!is_behind(&s->lanes[i]))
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
                      size_t bytes, struct tsm_err *err)
{
    int rc = TSM_OK;
    size_t there = 0;
    for (size_t i = 0; i < s->n && rc == TSM_OK; i++) {
        struct tsm_queue_state state;
        tsm_queue_state(s->lanes[i].queue, &state);
        there += !state.away;
        rc = tsm_queue_admit(s->lanes[i].queue, way, bytes, err);
    }
    if (rc == TSM_OK && answering && !there)
        rc = tsm_err_set(err, TSM_EBUSY, "no server answers");
    return rc;
}

static const struct tsm_lane *choose(const struct tsm_servers *s, uint64_t who)
{
    const struct tsm_lane *best = &s->lanes[who % s->n];
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < s->n; i++) {
        const struct tsm_lane *l = &s->lanes[(who + i) % s->n];
        struct tsm_queue_state state;
        if (tsm_server_has_all(s, l))
            return l;
        tsm_queue_state(l->queue, &state);
        uint64_t misses = state.spool_bytes + (state.away ? UINT64_MAX / 2 : 0);
        if (misses < least)
            best = l;
        least = misses < least ? misses : least;
    }
    return best;
}

int tsm_servers_ask(const struct tsm_servers *s, uint64_t who, tsm_ask_fn *ask, void *ctx,
                    struct tsm_err *err)
{
    int rc = TSM_EBUSY;
    for (size_t i = 0; i < s->n && rc == TSM_EBUSY; i++) {
        const struct tsm_lane *l = choose(s, who + i);
        rc = ask(ctx, l->target, err);
        if (rc == TSM_EBUSY || rc == TSM_EUNKNOWN)
            tsm_queue_look(l->queue);
    }
    return rc;
}
