/* proxy/groups.c: lanes by the map. */
#include "proxy/groups.h"

#include <inttypes.h>
#include <pthread.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "base/wait.h"
#include "influxql/parser.h"
#include "proxy/placer.h"
#include "proxy/router.h"
#include "proxy/scope.h"
#include "proxy/writing.h"
#include "query/change/change.h"
#include "base/banned.h"

enum { MOMENT_MS = 50 };
#define PATIENCE (30 * TSM_SEC) /* of a delete, while something moves */

struct group {
    uint64_t number;
    atomic_ullong epoch, version; /* of the map by which the lane knows its members */
    struct tsm_lane lane;
};

struct tsm_proxy_groups {
    const struct tsm_proxy_options *opt;
    const atomic_bool *stop;
    const struct tsm_lane *first;
    struct tsm_catalog *catalog;
    struct tsm_placer *placer;
    pthread_mutex_t mutex; /* for opening lanes */
    struct group *all[TSM_PROXY_GROUPS_MOST];
    atomic_size_t n; /* those below stay in place */
};

/* ---- lanes ----------------------------------------------------------------------------------- */

/* The group does not have the database, even after it has caught up. */
static int missing(void *ctx, struct tsm_target *t, struct tsm_str database, struct tsm_str rp,
                   struct tsm_err *err)
{
    (void)ctx, (void)t, (void)database, (void)rp;
    return tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
}

static void ignore(void *ctx)
{
    (void)ctx;
}

static struct group *find_lane(struct tsm_proxy_groups *g, uint64_t number)
{
    size_t n = atomic_load(&g->n);
    for (size_t i = 0; i < n; i++)
        if (g->all[i]->number == number)
            return g->all[i];
    return NULL;
}

static int open_lane(struct tsm_proxy_groups *g, const struct tsm_group_map *map,
                     const struct tsm_group_entry *entry, struct tsm_str urls, struct tsm_err *err)
{
    size_t n = atomic_load(&g->n);
    if (n == TSM_PROXY_GROUPS_MOST)
        return tsm_err_set(err, TSM_ELIMIT, "there are more than %zu groups", n);
    struct group *new = tsm_calloc(1, sizeof *new);
    struct tsm_buf dir = {0};
    if (g->opt->dir)
        tsm_buf_printf(&dir, "%s/group-%" PRIu64, g->opt->dir, entry->number);
    struct tsm_queue_options o = {.dir = dir.len ? tsm_buf_cstr(&dir) : NULL,
                                  .group = entry->number,
                                  .missing = missing,
                                  .moved = tsm_proxy_groups_moved,
                                  .falls_behind = ignore,
                                  .ctx = g};
    new->number = entry->number;
    int rc = tsm_lane_aim(&new->lane, g->opt, g->stop, urls, err);
    if (rc == TSM_OK) {
        tsm_target_expect(new->lane.target, map, entry);
        rc = tsm_lane_open(&new->lane, g->opt, &o, err);
    }
    tsm_buf_release(&dir);
    if (rc != TSM_OK) {
        tsm_lane_close(&new->lane);
        tsm_free(new);
        return rc;
    }
    g->all[n] = new;
    atomic_store(&g->n, n + 1);
    return TSM_OK;
}

/* Opens the lane to a group, or tells it the members that the group has now. */
static int follow_group(struct tsm_proxy_groups *g, const struct tsm_group_entry *entry,
                        const struct tsm_group_map *map, struct tsm_err *err)
{
    struct tsm_buf urls = {0};
    if (g->opt->node_url && tsm_group_has_url(entry, tsm_str_of(g->opt->node_url)))
        tsm_buf_printf(&urls, "%s,", g->opt->node_url);
    for (size_t i = 0; i < entry->nmembers; i++) {
        tsm_buf_str(&urls, entry->members[i].url);
        tsm_buf_byte(&urls, ',');
    }
    pthread_mutex_lock(&g->mutex);
    struct group *known = find_lane(g, entry->number);
    int rc = known ? tsm_target_aim(known->lane.target, tsm_buf_view(&urls), err)
                   : open_lane(g, map, entry, tsm_buf_view(&urls), err);
    if (rc == TSM_OK) {
        known = find_lane(g, entry->number);
        tsm_target_expect(known->lane.target, map, entry);
        atomic_store(&known->epoch, map->epoch);
        atomic_store(&known->version, map->version);
    }
    if (map->cluster)
        tsm_target_expect(g->first->target, map, NULL);
    pthread_mutex_unlock(&g->mutex);
    tsm_buf_release(&urls);
    return rc;
}

/* Sees to it that there is a lane to each group of the map. */
static int follow_map(struct tsm_proxy_groups *g, const struct tsm_meta *m, struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    int rc = TSM_OK;
    for (size_t i = 0; i < m->map.ngroups && rc == TSM_OK; i++) {
        const struct tsm_group_entry *entry = &m->map.groups[i];
        struct group *known = find_lane(g, entry->number);
        if (entry->nmembers && !(known && atomic_load(&known->version) == m->map.version &&
                                 atomic_load(&known->epoch) == m->map.epoch))
            rc = follow_group(g, entry, &m->map, err);
    }
    tsm_account_enter(account);
    return rc;
}

static int get_map(struct tsm_proxy_groups *g, const struct tsm_meta **m, struct tsm_err *err)
{
    int rc = tsm_catalog_get(g->catalog, m, err);
    if (rc == TSM_OK)
        rc = follow_map(g, *m, err);
    if (rc != TSM_OK)
        tsm_meta_unref(*m);
    return rc;
}

bool tsm_proxy_groups_exist(struct tsm_proxy_groups *g)
{
    const struct tsm_meta *m;
    if (!g || tsm_catalog_get(g->catalog, &m, NULL) != TSM_OK)
        return false;
    bool exist = m->map.ngroups > 0;
    tsm_meta_unref(m);
    return exist;
}

/* Health and the spools must not wait for a client. A failure shows with the next request. */
static void open_lanes(struct tsm_proxy_groups *g)
{
    const struct tsm_meta *m;
    struct tsm_err err;
    if (g && !g->opt->node && get_map(g, &m, &err) == TSM_OK)
        tsm_meta_unref(m);
}

size_t tsm_proxy_groups_lanes(struct tsm_proxy_groups *g, const struct tsm_lane **lanes)
{
    open_lanes(g);
    size_t n = g ? atomic_load(&g->n) : 0;
    for (size_t i = 0; i < n; i++)
        lanes[i] = &g->all[i]->lane;
    return n;
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* A write that waits for the map; it has its points. */
struct waiting {
    struct tsm_placing placing; /* first */
    struct tsm_proxy_groups *g;
    struct tsm_points points;
    struct tsm_buf text;
    struct tsm_buf names; /* database and policy */
    struct tsm_str db, rp;
    bool any;
    struct tsm_parcel_terms terms;
    struct tsm_routing routing;
    tsm_written_fn *done;
    void *ctx;
};

static void free_waiting(struct waiting *w)
{
    tsm_points_release(&w->points);
    tsm_buf_release(&w->text);
    tsm_buf_release(&w->names);
    tsm_routing_release(&w->routing);
    tsm_free(w);
}

static void finish(struct waiting *w, int code, const char *message)
{
    struct tsm_write_result r = {.code = code, .message = message};
    tsm_written_fn *done = w->done;
    void *ctx = w->ctx;
    free_waiting(w);
    done(ctx, &r);
}

static int admit(struct waiting *w, enum tsm_queue_way way, struct tsm_err *err)
{
    struct tsm_proxy_groups *g = w->g;
    int rc = TSM_OK;
    size_t known = 0; /* points whose group has a lane */
    for (size_t i = 0; i < atomic_load(&g->n) && rc == TSM_OK; i++) {
        size_t before = known;
        for (size_t k = 0; k < w->points.n; k++)
            known += w->routing.groups[k] == g->all[i]->number;
        if (known == before)
            continue;
        rc = tsm_queue_admit(g->all[i]->lane.queue, way, w->text.len, err);
        if (rc != TSM_OK) {
            struct tsm_err cause = *err;
            tsm_err_set(err, rc, "group %" PRIu64 ": %.900s", g->all[i]->number, cause.msg);
        }
    }
    if (rc == TSM_OK && (!known || known < w->points.n))
        rc = tsm_err_set(err, TSM_EBUSY, "the group of these points is not known");
    return rc;
}

static void send_parts(struct waiting *w, const struct tsm_meta *m, const struct tsm_database *db)
{
    struct tsm_proxy_groups *g = w->g;
    struct tsm_err err = {0};
    enum tsm_queue_way way = w->any ? TSM_WAY_SPOOL : TSM_WAY_DIRECT;
    int rc = admit(w, way, &err);
    if (rc != TSM_OK) {
        finish(w, rc, err.msg);
        return;
    }
    struct tsm_writing *writing = tsm_writing_new(true, w->any, w->done, w->ctx);
    struct tsm_buf name = {0};
    tsm_writing_set_terms(writing, &w->terms, &m->map);
    tsm_writing_find_rounds(writing, db, w->rp, &w->points);
    tsm_parcel_database(&name, &m->map, db->name, db->created);
    for (size_t i = 0; i < atomic_load(&g->n); i++)
        tsm_writing_cut(writing, g->all[i]->lane.queue, tsm_buf_view(&name), w->rp, &w->points,
                        w->routing.groups, g->all[i]->number);
    tsm_buf_release(&name);
    free_waiting(w);
    tsm_writing_send(writing, way);
}

static void try(struct tsm_placing *placing, int code, const char *message)
{
    struct waiting *w = (struct waiting *)placing;
    const struct tsm_meta *m;
    struct tsm_err err = {0};
    if (code != TSM_OK) {
        finish(w, code, message);
        return;
    }
    code = get_map(w->g, &m, &err);
    if (code != TSM_OK) {
        finish(w, code, err.msg);
        return;
    }
    const struct tsm_database *db = tsm_meta_database(m, w->db);
    if (db)
        tsm_route(db, &w->points, &w->routing);
    if (!db) {
        finish(w, TSM_EBUSY, "the database was dropped");
    } else if (w->routing.missing.n || w->routing.closed) {
        w->placing.missing = w->routing.missing;
        w->placing.database = w->db;
        tsm_placer_add(w->g->placer, &w->placing);
    } else {
        send_parts(w, m, db);
    }
    tsm_meta_unref(m);
}

static struct waiting *new_waiting(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                                   bool any, tsm_written_fn *done, void *ctx)
{
    struct waiting *w = tsm_calloc(1, sizeof *w);
    struct tsm_str db = to->database, rp = to->rp;
    if (g->opt->node)
        w->terms = (struct tsm_parcel_terms){to->id, to->ignore_limits, to->all};
    w->placing.again = try;
    w->g = g;
    tsm_buf_str(&w->names, db);
    tsm_buf_str(&w->names, rp);
    w->db = tsm_str((char *)w->names.data, db.n);
    w->rp = tsm_str((char *)w->names.data + db.n, rp.n);
    w->any = any;
    w->done = done;
    w->ctx = ctx;
    return w;
}

void tsm_proxy_groups_write(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                            struct tsm_points *points, struct tsm_buf *text, bool any,
                            tsm_written_fn *done, void *ctx)
{
    struct tsm_account *account = tsm_account_enter(NULL); /* it may outlive the request */
    struct waiting *w = new_waiting(g, to, any, done, ctx);
    w->points = *points;
    w->text = *text;
    *points = (struct tsm_points){0};
    *text = (struct tsm_buf){0};
    try(&w->placing, TSM_OK, NULL);
    tsm_account_enter(account);
}

/* ---- who waits for the end of a write -------------------------------------------------------- */

struct storing {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool done;
    int code;
    struct tsm_err err;
    uint64_t rejected;
    struct tsm_buf cause; /* of the first rejection */
};

static void stored(void *ctx, const struct tsm_write_result *r)
{
    struct storing *s = ctx;
    pthread_mutex_lock(&s->mutex);
    s->code = r->code;
    if (r->code != TSM_OK)
        tsm_err_set(&s->err, r->code, "%s", r->message);
    s->rejected = r->code == TSM_OK ? r->rejected : 0;
    if (s->rejected)
        tsm_buf_puts(&s->cause, r->first_cause);
    s->done = true;
    pthread_cond_signal(&s->changed);
    pthread_mutex_unlock(&s->mutex);
}

/* Writes lines, which it takes over. *rejected, and the cause: of the first one. */
static int store_lines(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                       struct tsm_buf *lines, bool any, uint64_t *rejected, struct tsm_buf *cause,
                       struct tsm_err *err)
{
    struct storing s = {0};
    struct waiting *w = new_waiting(g, to, any, stored, &s);
    pthread_mutex_init(&s.mutex, NULL);
    pthread_cond_init(&s.changed, NULL);
    w->text = *lines;
    *lines = (struct tsm_buf){0};
    tsm_parcel_parse(tsm_buf_view(&w->text), &w->points);
    try(&w->placing, TSM_OK, NULL);
    pthread_mutex_lock(&s.mutex);
    while (!s.done)
        pthread_cond_wait(&s.changed, &s.mutex);
    pthread_mutex_unlock(&s.mutex);
    pthread_cond_destroy(&s.changed);
    pthread_mutex_destroy(&s.mutex);
    *rejected = s.rejected;
    tsm_buf_str(cause, tsm_buf_view(&s.cause));
    tsm_buf_release(&s.cause);
    if (s.code != TSM_OK && err)
        *err = s.err;
    return s.code;
}

/* SELECT INTO. */
int tsm_proxy_groups_store(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                           const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                           struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(NULL);
    struct tsm_buf lines = {0}, cause = {0};
    uint64_t rejected;
    for (size_t i = 0; i < points->n; i++) {
        tsm_line_point(&lines, &points->points[i], points->fields);
        tsm_buf_byte(&lines, '\n');
    }
    int rc = store_lines(g, to, &lines, false, &rejected, &cause, err);
    for (uint64_t i = 0; i < rejected && reject; i++)
        reject(reject_ctx, 0, TSM_STR(""), tsm_buf_cstr(&cause));
    tsm_buf_release(&cause);
    tsm_account_enter(account);
    return rc;
}

/* ---- points that have come to the wrong group ------------------------------------------------ */

static uint64_t number_of(struct tsm_proxy_groups *g, const struct tsm_target *t)
{
    for (size_t i = 0; i < atomic_load(&g->n); i++)
        if (g->all[i]->lane.target == t)
            return g->all[i]->number;
    return 0; /* the first group, from before there was a map */
}

static bool knows_other_map(struct tsm_proxy_groups *g, struct tsm_str than)
{
    const struct tsm_meta *m;
    char version[TSM_MAP_VERSION_SIZE];
    if (tsm_catalog_get(g->catalog, &m, NULL) != TSM_OK)
        return false;
    tsm_map_version_print(&m->map, version);
    tsm_meta_unref(m);
    return !tsm_str_eq(than, tsm_str_of(version));
}

/* By the newest map, when none of the points is moving any more. *m is for the caller. */
static int route_anew(struct tsm_proxy_groups *g, struct tsm_str database,
                      const struct tsm_points *points, struct tsm_routing *routing,
                      const struct tsm_meta **m, struct tsm_err *err)
{
    int64_t until = tsm_monotonic() + PATIENCE;
    struct tsm_str name, created, map;
    uint64_t known;
    tsm_parcel_split(database, &name, &created, &map);
    for (;; tsm_sleep(MOMENT_MS * TSM_MSEC, NULL)) {
        int rc = tsm_catalog_refresh(g->catalog, err);
        if (rc == TSM_OK || knows_other_map(g, map))
            rc = get_map(g, m, err);
        if (rc != TSM_OK)
            return rc;
        const struct tsm_database *db = tsm_meta_database(*m, name);
        if (!db || (tsm_parse_uint(created, &known) && known != db->created))
            rc = tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
        else
            tsm_route(db, points, routing);
        if (rc == TSM_OK && !routing->closed)
            return TSM_OK;
        tsm_meta_unref(*m);
        if (rc != TSM_OK)
            return rc;
        if (atomic_load(g->stop) || tsm_monotonic() > until)
            return tsm_err_set(err, TSM_EBUSY, "a measurement is moving to another group");
    }
}

int tsm_proxy_groups_moved(void *ctx, struct tsm_target *t, const struct tsm_parcel *p,
                           struct tsm_str content, bool any, struct tsm_parcel **stay,
                           uint64_t *rejected, struct tsm_buf *cause, struct tsm_err *err)
{
    struct tsm_proxy_groups *g = ctx;
    const struct tsm_meta *m;
    struct tsm_points points = {0};
    struct tsm_routing routing = {0};
    struct tsm_str name, created, map;
    struct tsm_buf others = {0}, database = {0};
    uint64_t own = number_of(g, t);
    tsm_parcel_split(p->database, &name, &created, &map);
    tsm_parcel_parse(content, &points);
    int rc = route_anew(g, p->database, &points, &routing, &m, err);
    if (rc == TSM_OK) {
        for (size_t i = 0; i < points.n; i++)
            if (!own || routing.groups[i] != own) {
                tsm_buf_str(&others, points.points[i].text);
                tsm_buf_byte(&others, '\n');
            }
        tsm_parcel_database(&database, &m->map, name, tsm_meta_database(m, name)->created);
        *stay = tsm_writing_pack(tsm_buf_view(&database), p->rp, &points, routing.groups, own);
        (*stay)->terms = p->terms;
        const struct tsm_write_to to = {.database = name,
                                        .rp = p->rp,
                                        .ignore_limits = p->terms.ignore_limits,
                                        .all = p->terms.all};
        if (others.len)
            rc = store_lines(g, &to, &others, any, rejected, cause, err);
        if (rc != TSM_OK || !own || !(*stay)->points) {
            tsm_parcel_unref(*stay);
            *stay = NULL;
        }
        tsm_buf_release(&database);
        tsm_meta_unref(m);
    }
    tsm_routing_release(&routing);
    tsm_points_release(&points);
    return rc;
}

/* ---- queries and changes --------------------------------------------------------------------- */

static size_t list_groups(struct tsm_proxy_groups *g, const struct tsm_meta *m,
                          struct tsm_scope_group *out)
{
    size_t n = 0;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        const struct group *known = find_lane(g, m->map.groups[i].number);
        if (known)
            out[n++] = (struct tsm_scope_group){known->number, known->lane.target};
    }
    return n;
}

/* A node names the first group itself. */
static int refresh(struct tsm_proxy_groups *g, struct tsm_err *err)
{
    int rc = tsm_catalog_refresh(g->catalog, err);
    return rc == TSM_OK || g->opt->node ? rc
                                        : tsm_err_wrap(err, rc, "the first group does not answer");
}

static int renew(void *ctx, bool strong, const struct tsm_meta **m, struct tsm_err *err)
{
    struct tsm_proxy_groups *g = ctx;
    int rc = strong ? refresh(g, err) : TSM_OK;
    return rc == TSM_OK ? tsm_catalog_get(g->catalog, m, err) : rc;
}

struct tsm_query_scope *tsm_proxy_groups_query(struct tsm_proxy_groups *g, struct tsm_str database,
                                               struct tsm_query_control *control)
{
    const struct tsm_meta *m;
    struct tsm_scope_group groups[TSM_PROXY_GROUPS_MOST];
    if (!tsm_proxy_groups_exist(g) || tsm_catalog_get(g->catalog, &m, NULL) != TSM_OK)
        return NULL;
    /* Another proxy may have made the database a moment ago. */
    if (database.n && !tsm_meta_database(m, database) &&
        tsm_catalog_refresh(g->catalog, NULL) == TSM_OK) {
        tsm_meta_unref(m);
        if (tsm_catalog_get(g->catalog, &m, NULL) != TSM_OK)
            return NULL;
    }
    (void)follow_map(g, m, NULL); /* the scope tells which group is missing */
    struct tsm_query_scope *s = tsm_scope_new(renew, g, groups, list_groups(g, m, groups), database,
                                              control);
    tsm_meta_unref(m);
    return s;
}

/* Another proxy may have placed a measurement a moment ago. */
static int get_map_for(struct tsm_proxy_groups *g, const struct tsm_statement *st,
                       struct tsm_str database, const struct tsm_meta **m, struct tsm_err *err)
{
    int rc = get_map(g, m, err);
    if (rc != TSM_OK || tsm_scope_knows(*m, st, database))
        return rc;
    tsm_meta_unref(*m);
    rc = refresh(g, err);
    return rc == TSM_OK ? get_map(g, m, err) : rc;
}

static int delete_points(struct tsm_proxy_groups *g, const struct tsm_statement *st,
                         const struct tsm_change *c, struct tsm_err *err)
{
    const struct tsm_meta *m;
    struct tsm_scope_group groups[TSM_PROXY_GROUPS_MOST];
    int64_t until = tsm_monotonic() + PATIENCE;
    int rc = get_map_for(g, st, c->database, &m, err);
    while (rc == TSM_OK) {
        rc = tsm_scope_delete(m, groups, list_groups(g, m, groups), st, c, err);
        tsm_meta_unref(m);
        if (rc != TSM_EMOVED || tsm_monotonic() > until)
            break;
        tsm_sleep(MOMENT_MS * TSM_MSEC, NULL);
        rc = tsm_catalog_refresh(g->catalog, err);
        if (rc == TSM_OK)
            rc = get_map(g, &m, err);
    }
    return rc;
}

int tsm_proxy_groups_change(struct tsm_proxy_groups *g, const struct tsm_change *c,
                            struct tsm_err *err)
{
    struct tsm_ast ast;
    bool deletes = tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1 &&
                   tsm_statement_deletes(&ast.statements[0]);
    int rc = deletes ? delete_points(g, &ast.statements[0], c, err) : TSM_OK;
    tsm_ast_release(&ast);
    if (deletes)
        return rc;
    int changed = tsm_scope_change(g->first->target, NULL, c, err);
    int known = tsm_catalog_refresh(g->catalog, changed == TSM_OK ? err : NULL);
    return changed == TSM_OK ? known : changed;
}

/* ---- opening and closing --------------------------------------------------------------------- */

int tsm_proxy_groups_open(const struct tsm_proxy_options *opt, const atomic_bool *stop,
                          const struct tsm_lane *first, struct tsm_catalog *catalog,
                          struct tsm_proxy_groups **out, struct tsm_err *err)
{
    struct tsm_proxy_groups *g = *out = tsm_calloc(1, sizeof *g);
    g->opt = opt;
    g->stop = stop;
    g->first = first;
    g->catalog = catalog;
    pthread_mutex_init(&g->mutex, NULL);
    int rc = tsm_placer_open(first->target, catalog, &g->placer, err);
    if (rc == TSM_OK)
        open_lanes(g);
    return rc;
}

void tsm_proxy_groups_close(struct tsm_proxy_groups *g)
{
    if (!g)
        return;
    tsm_placer_close(g->placer);
    for (size_t i = 0; i < atomic_load(&g->n); i++) {
        tsm_lane_close(&g->all[i]->lane);
        tsm_free(g->all[i]);
    }
    pthread_mutex_destroy(&g->mutex);
    tsm_free(g);
}
