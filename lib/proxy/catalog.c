/* proxy/catalog.c: asks for it, and keeps the answer. */
#include "proxy/catalog.h"

#include <stdlib.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/alloc.h"
#include "base/time.h"
#include "meta/meta_growth.h"
#include "meta/succession.h"
#include "client/credential.h"
#include "store/disk/expiry_clock.h"
#include "base/banned.h"

enum {
    GROUP_SECONDS = 1,
    UNSAVED_SECONDS = 30, /* of new placements in a large map */
    PLAIN_SECONDS = 5,
    OTHERS_SECONDS = 4, /* for an answer of another group than the first */
};

/* Whether the given members belong to the cluster of the file. */
enum trust { TRUSTED, UNHEARD, REFUSED };

struct tsm_catalog {
    struct tsm_catalog_options opt;
    bool told; /* that no server answers */
    pthread_mutex_t mutex;
    const struct tsm_meta *meta; /* NULL: nobody has answered yet */
    struct tsm_freshness copy;
    struct tsm_protection protection;
    bool has_login;            /* the proxy has a password or a credential for its servers */
    atomic_llong time;         /* the last that was given */
    atomic_llong saved_offset; /* the servers' time less tsm_uptime(), as in the file; or 0 */
    char why[256];
    int64_t save_at;      /* monotonic; 0: the file has all placements */
    struct tsm_buf saved; /* the content of the file; by who asks */
    /* The given members alone, until one has confirmed the map of the file; or NULL. */
    struct tsm_target *given;
    bool told_given; /* that none of them answers */
    _Atomic enum trust trust;
    enum trust told_trust;
    struct tsm_buf list; /* the given members, without logins */
    char *list_path;     /* has the list with which the file was last used */
};

/* ---- a group --------------------------------------------------------------------------------- */

/* old: what is known; or NULL. *same: nothing has changed, and *m stays empty.
 * grow: NULL, or the catalog whose newest copy is old. *m may share with that, and replaces it. */
static int ask_group(struct tsm_target *t, const struct tsm_meta *old, struct tsm_catalog *grow,
                     struct tsm_meta *m, bool *same, struct tsm_err *err)
{
    char known[TSM_MAP_VERSION_SIZE] = "0.0";
    if (old && old->map.version)
        tsm_map_version_print(&old->map, known);
    struct tsm_client_parameter parameters[] = {{"consistency", TSM_STR("strong")},
                                                {"known", tsm_str_of(known)},
                                                {"growth", TSM_STR("true")}};
    struct tsm_response head = {0};
    struct tsm_client_request r = {.path = "/cluster/meta",
                                   .otherwise = TSM_EBUSY,
                                   .named = true,
                                   .response = &head,
                                   .parameters = parameters,
                                   .nparameters = grow ? 3 : 2,
                                   .get = true,
                                   .hurry = TSM_FRESHNESS_HURRY};
    struct tsm_buf body = {0};
    int rc = tsm_target_call(t, &r, &body, err);
    if (grow && (rc == TSM_OK || head.guarded))
        grow->copy.logins = head.guarded ? TSM_LOGINS_DEMANDED : TSM_LOGINS_NONE;
    if (head.client_error && head.reason != TSM_REASON_OTHER_GROUP)
        rc = err->code = TSM_EACCESS; /* it refuses this proxy */
    if (grow && !grow->has_login && head.code == TSM_EACCESS)
        tsm_err_wrap(err, rc, "tsm-proxy needs an administrator's login (-u, --password-file)");
    if (grow && grow->trust == UNHEARD &&
        (rc == TSM_EACCESS || head.reason == TSM_REASON_OTHER_GROUP))
        grow->trust = REFUSED;
    *same = rc == TSM_OK && old && !body.len;
    if (rc == TSM_OK && old && grow && tsm_meta_is_growth(tsm_buf_view(&body)))
        rc = tsm_meta_copy_grown(old, tsm_buf_view(&body), m, err);
    else if (rc == TSM_OK && !*same)
        rc = tsm_meta_decode(body.data, body.len, m, err);
    tsm_buf_release(&body);
    return rc;
}

int tsm_catalog_ask(struct tsm_target *t, struct tsm_meta *m, struct tsm_err *err)
{
    *m = (struct tsm_meta){0};
    struct tsm_response head = {0};
    struct tsm_buf body = {0};
    const struct tsm_client_request r = {
        .path = "/proxy/databases", .get = true, .named = true, .response = &head};
    int rc = tsm_target_call(t, &r, &body, err);
    if (rc == TSM_OK)
        rc = tsm_meta_decode(body.data, body.len, m, err);
    else if (head.reason == TSM_REASON_NO_ROUTE)
        rc = ask_group(t, NULL, NULL, m, &(bool){false}, err);
    tsm_buf_release(&body);
    return rc;
}

/* ---- what is known --------------------------------------------------------------------------- */

int tsm_catalog_check(struct tsm_catalog *c, struct tsm_err *err)
{
    enum trust trust = c->trust;
    if (trust == TRUSTED)
        return TSM_OK;
    return tsm_err_set(
        err, TSM_EBUSY, "--cluster has changed%s",
        trust == UNHEARD ? ": the map's addresses are not used while those of --cluster fail"
                         : ", and is another cluster or refuses this proxy: for another cluster "
                           "use a new directory (-d); the former --cluster gets this one's spool");
}

int tsm_catalog_get(struct tsm_catalog *c, const struct tsm_meta **m, struct tsm_err *err)
{
    if (c->opt.node)
        return c->opt.node->backend->meta(c->opt.node->backend->ctx, m, err);
    int rc = TSM_OK;
    pthread_mutex_lock(&c->mutex);
    if (c->trust == REFUSED)
        rc = tsm_catalog_check(c, err);
    else if (!c->meta)
        rc = tsm_err_set(err, TSM_EBUSY, "%s", c->why);
    *m = rc == TSM_OK ? tsm_meta_ref(c->meta) : NULL;
    pthread_mutex_unlock(&c->mutex);
    return rc;
}

uint64_t tsm_catalog_cluster(const struct tsm_meta *m)
{
    return m->map.cluster || !m->ndatabases ? m->map.cluster : m->cluster_id;
}

static bool is_given(const char *urls, struct tsm_str url)
{
    struct tsm_arena texts = {0};
    struct tsm_str name = tsm_server_name_of(tsm_arena_str(&texts, url).p);
    bool is = false;
    for (size_t n; *urls && !is; urls += n + (urls[n] == ',')) {
        n = strcspn(urls, ",");
        is = tsm_str_eq(name, tsm_server_name_of(tsm_arena_str(&texts, tsm_str(urls, n)).p));
    }
    tsm_arena_release(&texts);
    return is;
}

int tsm_catalog_aim(struct tsm_target *t, const char *given, const struct tsm_group_entry *g,
                    struct tsm_err *err)
{
    struct tsm_buf urls = {0};
    tsm_buf_puts(&urls, given);
    for (size_t i = 0; g && i < g->nmembers; i++)
        if (!is_given(given, g->members[i].url))
            tsm_buf_printf(&urls, ",%.*s", (int)g->members[i].url.n, g->members[i].url.p);
    int rc = tsm_target_aim(t, tsm_buf_view(&urls), err);
    tsm_buf_release(&urls);
    return rc;
}

static void expect(const struct tsm_catalog *c, const struct tsm_meta *m)
{
    struct tsm_group_map ids = m->map;
    ids.cluster = tsm_catalog_cluster(m);
    if (c->opt.ask)
        return;
    struct tsm_target *t = c->opt.servers->lanes[0].target;
    struct tsm_err err = {0};
    tsm_target_expect(t, &ids, NULL);
    if (tsm_catalog_aim(t, c->opt.first, tsm_group_by_id(&m->map, m->map.keeper), &err) != TSM_OK)
        c->opt.log(c->opt.log_ctx, err.msg);
}

static void save_list(struct tsm_catalog *c, struct tsm_str list)
{
    struct tsm_err err;
    if (tsm_fs_write_file(c->opt.fs, c->list_path, list, &err) != TSM_OK)
        c->opt.log(c->opt.log_ctx, err.msg);
}

/* A changed list may name another cluster, or a copy. Until it has answered, all groups are sought
 * at its addresses, where ids are checked: points can be spooled, but reach no former cluster. */
static void doubt(struct tsm_catalog *c, struct tsm_group_map *map)
{
    const struct tsm_group_entry *first = tsm_group_by_id(map, map->keeper);
    for (size_t i = 0; first && i < first->nmembers; i++)
        if (is_given(c->opt.first, first->members[i].url))
            return;
    c->trust = UNHEARD;
    for (size_t i = 0; i < map->ngroups; i++) {
        struct tsm_group_entry *g = &map->groups[i];
        for (size_t k = 0; k < g->nmembers; k++)
            g->members[k] = (struct tsm_group_member){.url = tsm_buf_view(&c->list)};
    }
}

static void load(struct tsm_catalog *c, bool changed)
{
    struct tsm_meta m;
    struct tsm_err err;
    int rc = tsm_fs_read_file(c->opt.fs, c->opt.path, SIZE_MAX, &c->saved, &err);
    if (rc == TSM_OK)
        rc = tsm_meta_decode(c->saved.data, c->saved.len, &m, &err);
    if (rc == TSM_OK && changed)
        doubt(c, &m.map);
    if (rc == TSM_OK)
        expect(c, &m);
    if (rc == TSM_OK)
        c->meta = tsm_meta_share(&m);
    else if (rc != TSM_ENOTFOUND)
        c->opt.log(c->opt.log_ctx, err.msg);
}

static void save(struct tsm_catalog *c, const struct tsm_meta *m)
{
    struct tsm_buf bytes = {0};
    struct tsm_err err;
    tsm_meta_encode_sealed(m, &bytes);
    if (!tsm_str_eq(tsm_buf_view(&bytes), tsm_buf_view(&c->saved)) &&
        tsm_fs_write_file(c->opt.fs, c->opt.path, tsm_buf_view(&bytes), &err) != TSM_OK)
        c->opt.log(c->opt.log_ctx, err.msg);
    tsm_buf_release(&c->saved);
    c->saved = bytes;
    c->save_at = 0;
}

/* What a server has; same: as in ask_group(). */
struct asked {
    struct tsm_catalog *c;
    struct tsm_meta m;
    bool same;
};

static int ask_server(void *asked, struct tsm_target *t, struct tsm_err *err)
{
    struct asked *a = asked;
    struct tsm_catalog *c = a->c;
    if (c->opt.ask) {
        int rc = c->opt.ask(t, &a->m, err);
        if (rc == TSM_OK || rc == TSM_EACCESS)
            c->copy.logins = rc == TSM_OK ? TSM_LOGINS_NONE : TSM_LOGINS_DEMANDED;
        return rc;
    }
    return ask_group(t, c->trust == TRUSTED ? c->meta : NULL, c, &a->m, &a->same, err);
}

static int ask_round(void *catalog, bool insists, struct tsm_err *err)
{
    struct tsm_catalog *c = catalog;
    struct asked a = {.c = c};
    (void)insists;
    int rc = tsm_servers_ask(c->opt.servers, 0, ask_server, &a, err);
    bool news = rc == TSM_OK && !a.same, confirms = news && c->trust != TRUSTED;
    if (confirms) /* after a crash the former list must not vouch for the new file */
        save_list(c, TSM_STR(""));
    if (c->save_at && tsm_monotonic() > c->save_at)
        save(c, c->meta);
    if (news) {
        if (!a.m.shared)
            save(c, &a.m);
        else if (!c->save_at)
            c->save_at = tsm_monotonic() + UNSAVED_SECONDS * TSM_SEC;
        expect(c, &a.m);
    }
    pthread_mutex_lock(&c->mutex);
    if (news) {
        tsm_meta_unref(c->meta);
        c->meta = tsm_meta_share(&a.m);
        c->trust = TRUSTED;
    } else if (rc != TSM_OK) {
        memcpy(c->why, err->msg, sizeof c->why - 1);
    }
    pthread_mutex_unlock(&c->mutex);
    if (confirms)
        save_list(c, tsm_buf_view(&c->list));
    tsm_freshness_hear(&c->copy, rc == TSM_OK        ? TSM_REPLY_SAME
                                 : rc == TSM_EACCESS ? TSM_REPLY_REFUSAL
                                                     : TSM_REPLY_NOTHING);
    return rc;
}

int tsm_catalog_refresh(struct tsm_catalog *c, struct tsm_err *err)
{
    const struct tsm_service *node = c->opt.node;
    int rc = tsm_freshness_refresh(node ? node->freshness : &c->copy, err);
    return rc == TSM_OK && node && node->enter ? node->enter(node->ctx, TSM_STR(""), true, err)
                                               : rc;
}

/* Finds the proxy's time less tsm_uptime(). Its own clock stands unless all servers are on one side
 * of it. Then it takes the nearest, and is never ahead of that. False: none has told its time. */
static bool find_offset(struct tsm_catalog *c, int64_t *offset)
{
    int64_t earliest = INT64_MAX, latest = 0, last_end = INT64_MIN;
    *offset = tsm_now() - tsm_uptime();
    for (size_t i = 0; i < c->opt.servers->n; i++) {
        struct tsm_clock_range r = tsm_target_clock(c->opt.servers->lanes[i].target);
        if (r.known && r.least < earliest)
            earliest = r.least;
        if (r.known && r.most > last_end)
            last_end = r.most, latest = r.least;
    }
    if (last_end == INT64_MIN)
        earliest = latest = last_end = atomic_load(&c->saved_offset);
    if (last_end)
        *offset = *offset < earliest ? earliest : *offset > last_end ? latest : *offset;
    return last_end != 0;
}

struct tsm_clock_reading tsm_catalog_time(struct tsm_catalog *c)
{
    int64_t offset;
    bool known = find_offset(c, &offset);
    int64_t now = tsm_clock_advance(&c->time, tsm_uptime() + offset);
    return (struct tsm_clock_reading){now, known ? now : 0, now, false};
}

static void keep_time(struct tsm_catalog *c)
{
    int64_t offset;
    if (c->opt.dir && find_offset(c, &offset) &&
        llabs(offset - atomic_load(&c->saved_offset)) > TSM_SEC / 10) {
        tsm_clock_save(c->opt.fs, c->opt.dir, offset);
        atomic_store(&c->saved_offset, offset);
    }
}

int64_t tsm_catalog_cut_off(struct tsm_catalog *c)
{
    bool cut_off = atomic_load(&c->copy.silent) || atomic_load(&c->copy.unusable) ||
                   tsm_monotonic() - atomic_load(&c->copy.confirmed) > TSM_FRESHNESS_HURRY;
    return cut_off ? tsm_catalog_time(c).now : 0;
}

struct tsm_freshness *tsm_catalog_freshness(struct tsm_catalog *c)
{
    return &c->copy;
}

/* An influxd does not tell a client with a login whether it needed one. */
static void listen_to_servers(void *catalog, struct tsm_hearsay *h)
{
    const struct tsm_catalog *c = catalog;
    h->demanded = c->opt.ask && c->has_login;
    tsm_freshness_listen(&c->copy, c->has_login, h);
}

static void open_protection(struct tsm_catalog *c)
{
    struct tsm_credential *credential = c->opt.client.credential;
    struct tsm_buf login = {0};
    c->has_login = credential && tsm_credential_secret(credential, &(bool){false}).n;
    for (size_t i = 0; i < c->opt.servers->n; i++)
        c->has_login |= tsm_target_login(c->opt.servers->lanes[i].target, &login, &login);
    tsm_buf_release(&login);
    c->protection = (struct tsm_protection){.own = c->opt.auth,
                                            .listen = listen_to_servers,
                                            .ctx = c,
                                            .fs = c->opt.fs,
                                            .log = c->opt.log,
                                            .log_ctx = c->opt.log_ctx};
    tsm_protection_open(&c->protection, c->opt.dir);
}

struct tsm_protection *tsm_catalog_protection(struct tsm_catalog *c)
{
    return c->opt.node ? NULL : &c->protection;
}

static void keep_credential(struct tsm_catalog *c)
{
    const struct tsm_meta *m;
    if (c->opt.ask || c->opt.node || atomic_load(&c->copy.silent) ||
        tsm_catalog_get(c, &m, NULL) != TSM_OK)
        return;
    tsm_target_keep_credential(c->opt.servers->lanes[0].target, m);
    tsm_meta_unref(m);
}

/* Only the first group can begin a new epoch. */
static void take_if_newer(struct tsm_catalog *c, struct tsm_meta *m, bool of_first)
{
    pthread_mutex_lock(&c->copy.round);
    if ((of_first || m->map.epoch == c->meta->map.epoch) &&
        tsm_map_is_before(&c->meta->map, m->map.epoch, m->map.version)) {
        save(c, m);
        expect(c, m);
        pthread_mutex_lock(&c->mutex);
        tsm_meta_unref(c->meta);
        c->meta = tsm_meta_share(m);
        pthread_mutex_unlock(&c->mutex);
    } else {
        tsm_meta_release(m);
    }
    pthread_mutex_unlock(&c->copy.round);
}

static struct tsm_client_options client_of_poller(struct tsm_catalog *c)
{
    struct tsm_client_options client = c->opt.client;
    client.stop = &c->copy.poller.stop;
    client.timeout = client.connect_timeout = OTHERS_SECONDS * TSM_SEC;
    return client;
}

/* The map may have changed while this proxy did not run. Only ids tell that a copy is of this
 * cluster. */
static void ask_other_groups(struct tsm_catalog *c)
{
    const struct tsm_meta *known;
    const struct tsm_client_options client = client_of_poller(c);
    if (c->trust != TRUSTED || tsm_catalog_get(c, &known, NULL) != TSM_OK)
        return;
    for (size_t i = 0; known->map.cluster && i < known->map.ngroups; i++) {
        const struct tsm_group_entry *g = &known->map.groups[i];
        struct tsm_target *t = NULL;
        struct tsm_meta m = {0};
        struct tsm_err err;
        bool same;
        if (g->id != known->map.keeper &&
            tsm_target_of_group(&known->map, g, &client, c->opt.jwt_secret, &t, &err) == TSM_OK &&
            ask_group(t, known, NULL, &m, &same, &err) == TSM_OK && !same)
            take_if_newer(c, &m, false);
        tsm_target_free(t);
    }
    tsm_meta_unref(known);
}

/* The given members may be those of a restored cluster, which then wins over the original, even if
 * the original answers first at the addresses in the file. */
static void ask_given(struct tsm_catalog *c)
{
    const struct tsm_meta *known;
    struct tsm_meta m = {0};
    struct tsm_err err = {0};
    bool same;
    if (!c->given || tsm_catalog_get(c, &known, NULL) != TSM_OK)
        return;
    tsm_target_expect(c->given, &known->map, NULL);
    int rc = ask_group(c->given, known, NULL, &m, &same, &err);
    tsm_meta_unref(known);
    if (rc == TSM_OK) {
        if (!same)
            take_if_newer(c, &m, true);
        tsm_target_free(c->given);
        c->given = NULL;
    } else if (!c->told_given) {
        tsm_err_wrap(&err, rc, "the map's addresses are used, as those of --cluster fail");
        c->opt.log(c->opt.log_ctx, err.msg);
        c->told_given = true;
    }
}

static int64_t tend(void *catalog, int rc, struct tsm_err *err)
{
    struct tsm_catalog *c = catalog;
    struct tsm_err why;
    enum trust trust = c->trust;
    if (trust != c->told_trust && tsm_catalog_check(c, &why) != TSM_OK)
        c->opt.log(c->opt.log_ctx, why.msg);
    if (rc != TSM_OK && (!c->told || trust != c->told_trust))
        c->opt.log(c->opt.log_ctx, err->msg);
    c->told = rc != TSM_OK;
    c->told_trust = trust;
    tsm_protection_keep(&c->protection);
    if (rc != TSM_OK)
        ask_other_groups(c);
    else
        ask_given(c);
    keep_credential(c);
    keep_time(c);
    pthread_mutex_lock(&c->mutex);
    bool slow = c->opt.ask && c->meta;
    pthread_mutex_unlock(&c->mutex);
    return (slow ? PLAIN_SECONDS : GROUP_SECONDS) * TSM_SEC;
}

static void load_for_group(struct tsm_catalog *c)
{
    struct tsm_buf former = {0};
    struct tsm_err err;
    for (const char *p = c->opt.first; *p; p += *p == ',') {
        char *url = tsm_strndup(p, strcspn(p, ","));
        const char *scheme = strstr(url, "://");
        tsm_buf_str(&c->list, tsm_str(url, scheme ? (size_t)(scheme - url) + strlen("://") : 0));
        tsm_buf_str(&c->list, tsm_server_name_of(url));
        tsm_buf_byte(&c->list, ',');
        p += strlen(url);
        tsm_free(url);
    }
    c->list_path = tsm_asprintf("%s/cluster", c->opt.dir);
    int rc = tsm_fs_read_file(c->opt.fs, c->list_path, SIZE_MAX, &former, &err);
    if (rc != TSM_OK && rc != TSM_ENOTFOUND)
        c->opt.log(c->opt.log_ctx, err.msg);
    bool changed = !tsm_str_eq(tsm_buf_view(&former), tsm_buf_view(&c->list));
    tsm_buf_release(&former);
    load(c, changed);
    if (c->trust == UNHEARD)
        (void)tsm_catalog_refresh(c, NULL);           /* tend() reports a failure */
    if (c->trust == UNHEARD && rc == TSM_ENOTFOUND) { /* releases up to 0.6.0 kept no list */
        c->trust = TRUSTED;
        tsm_meta_unref(c->meta);
        c->meta = NULL;
        tsm_buf_release(&c->saved);
        load(c, false);
    }
    if (changed && c->trust == TRUSTED)
        save_list(c, tsm_buf_view(&c->list));
}

int tsm_catalog_open(const struct tsm_catalog_options *opt, struct tsm_catalog **out,
                     struct tsm_err *err)
{
    struct tsm_catalog *c = tsm_calloc(1, sizeof *c);
    c->opt = *opt;
    c->opt.path = tsm_strdup(opt->path);
    memcpy(c->why, "no server has answered yet", 27);
    tsm_freshness_init(&c->copy, (struct tsm_freshness_owner){c, ask_round, tend});
    pthread_mutex_init(&c->mutex, NULL);
    *out = c;
    if (opt->node)
        return TSM_OK;
    open_protection(c);
    int64_t began = tsm_monotonic();
    c->saved_offset = opt->dir ? tsm_clock_recall(opt->fs, opt->dir) : 0;
    if (opt->ask)
        load(c, false);
    else
        load_for_group(c);
    const struct tsm_client_options client = client_of_poller(c);
    int rc = TSM_OK;
    if (!c->meta)
        (void)tsm_catalog_refresh(c, NULL);
    else if (!opt->ask && c->meta->map.version && c->meta->map.keeper && c->trust == TRUSTED)
        rc = tsm_target_new(tsm_str_of(opt->first), &client, opt->jwt_secret, &c->given, err);
    if (rc == TSM_OK)
        rc = tsm_freshness_start(&c->copy, err);
    if (rc == TSM_OK && !c->saved_offset) /* the first request needs the servers' time */
        tsm_freshness_await(&c->copy, began);
    *out = rc == TSM_OK ? c : NULL;
    if (rc != TSM_OK)
        tsm_catalog_close(c);
    return rc;
}

void tsm_catalog_close(struct tsm_catalog *c)
{
    if (!c)
        return;
    tsm_freshness_release(&c->copy);
    tsm_protection_release(&c->protection);
    tsm_target_free(c->given);
    if (c->save_at)
        save(c, c->meta);
    tsm_meta_unref(c->meta);
    tsm_buf_release(&c->saved);
    tsm_buf_release(&c->list);
    tsm_free(c->list_path);
    tsm_free((char *)c->opt.path);
    pthread_mutex_destroy(&c->mutex);
    tsm_free(c);
}
