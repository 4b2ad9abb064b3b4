/* proxy/parcel.c: is freed by its last user. */
#include "proxy/parcel.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/num.h"
#include "format/line_fit.h"
#include "influxql/parser.h"
#include "base/banned.h"

void tsm_parcel_database(struct tsm_buf *out, const struct tsm_group_map *map, struct tsm_str name,
                         uint64_t created, uint64_t rp_created)
{
    char version[TSM_MAP_VERSION_SIZE];
    tsm_buf_str(out, name);
    tsm_buf_byte(out, 0);
    if (created)
        tsm_buf_printf(out, "%" PRIu64, created);
    tsm_buf_byte(out, 0);
    tsm_map_version_print(map, version);
    tsm_buf_puts(out, version);
    if (rp_created) {
        tsm_buf_byte(out, 0);
        tsm_buf_printf(out, "%" PRIu64, rp_created);
    }
}

void tsm_parcel_date(struct tsm_buf *out, bool by_default, int64_t accepted)
{
    if (!accepted || !tsm_parcel_split(tsm_buf_view(out)).rp_created.n)
        return;
    tsm_buf_add(out, "\0\0", 2);
    tsm_buf_puts(out, by_default ? "default" : "");
    tsm_buf_byte(out, 0);
    tsm_buf_printf(out, "%" PRId64, accepted);
}

struct tsm_str tsm_parcel_undated(struct tsm_str database)
{
    if (tsm_parcel_split(database).accepted)
        while (database.p[database.n - 1])
            database.n--;
    return database;
}

void tsm_parcel_owned(struct tsm_buf *out, struct tsm_str database, struct tsm_str owner)
{
    tsm_buf_str(out, database);
    tsm_buf_add(out, "\0\0\0\0", owner.n ? 4 : 0);
    tsm_buf_str(out, owner);
}

/* Up to the next zero byte. */
static struct tsm_str next_part(struct tsm_str *all)
{
    const char *end = all->n ? memchr(all->p, 0, all->n) : NULL;
    struct tsm_str part = tsm_str(all->p, end ? (size_t)(end - all->p) : all->n);
    size_t taken = part.n + (end != NULL);
    *all = tsm_str(all->p + taken, all->n - taken);
    return part;
}

struct tsm_parcel_address tsm_parcel_split(struct tsm_str database)
{
    struct tsm_parcel_address to;
    to.name = next_part(&database);
    to.created = next_part(&database);
    to.map = next_part(&database);
    to.rp_created = next_part(&database);
    to.owner = to.map.n ? next_part(&database) : database; /* a user's name may have any byte */
    to.by_default = to.map.n && next_part(&database).n;
    if (!to.map.n || !tsm_parse_int(database, &to.accepted))
        to.accepted = 0;
    return to;
}

bool tsm_parcels_commute(const struct tsm_parcel *a, const struct tsm_parcel *b)
{
    struct tsm_str x = a->database, y = b->database;
    return a->kind == TSM_PARCEL_POINTS && b->kind == TSM_PARCEL_POINTS &&
           (!tsm_str_eq(next_part(&x), next_part(&y)) ||
            (a->rp.n && b->rp.n && !tsm_str_eq(a->rp, b->rp)));
}

static bool is_other(struct tsm_str named, uint64_t created)
{
    uint64_t number;
    return tsm_parse_uint(named, &number) && number != created;
}

int tsm_parcel_find(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                    const struct tsm_database **db, struct tsm_err *err)
{
    const struct tsm_parcel_address to = tsm_parcel_split(database);
    *db = tsm_meta_database(m, to.name);
    if (!*db || is_other(to.created, (*db)->created))
        return tsm_err_set(err, TSM_ENOTFOUND, "the database was dropped");
    const struct tsm_rp *policy = tsm_meta_rp(*db, rp);
    if (!policy || is_other(to.rp_created, policy->created))
        return tsm_err_set(err, TSM_ENOTFOUND, "the retention policy was dropped");
    return TSM_OK;
}

const struct tsm_rp *tsm_parcel_successor(const struct tsm_meta *m, const struct tsm_parcel *p)
{
    const struct tsm_parcel_address to = tsm_parcel_split(p->database);
    const struct tsm_database *db = tsm_meta_database(m, to.name);
    bool dropped = false; /* and not just missing, as after a restore */
    for (size_t i = 0; db && to.accepted && i < m->map.dropped.n; i++)
        dropped |= !is_other(to.created, m->map.dropped.items[i]) ||
                   !is_other(to.rp_created, m->map.dropped.items[i]);
    if (!dropped)
        return NULL;
    /* In the same database nothing tells since when another policy has been the default. */
    for (int named = !to.by_default || !is_other(to.created, db->created); named < 2; named++) {
        const struct tsm_rp *rp = tsm_meta_rp(db, named ? p->rp : db->default_rp);
        if (rp && rp->created <= (uint64_t)to.accepted)
            return rp;
    }
    return NULL;
}

static void ignore(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
}

void tsm_parcel_parse(struct tsm_str content, struct tsm_points *out)
{
    const struct tsm_line_options nanoseconds = {.unit = 1};
    tsm_line_parse_accepted(content, &nanoseconds, out, ignore, NULL);
}

bool tsm_may_repeat(struct tsm_str statements)
{
    struct tsm_ast ast = {0};
    struct tsm_err err;
    bool may = tsm_parse_query(statements, &ast, &err) == TSM_OK;
    for (size_t i = 0; i < ast.nstatements && may; i++)
        may = ast.statements[i].kind != TSM_STATEMENT_SELECT || !ast.statements[i].u.select->target;
    tsm_ast_release(&ast);
    return may;
}

struct tsm_parcel *tsm_parcel_new(enum tsm_parcel_kind kind, struct tsm_str database,
                                  struct tsm_str rp)
{
    struct tsm_parcel *p = tsm_calloc(1, sizeof *p);
    struct tsm_buf names = {0};
    tsm_buf_str(&names, database);
    tsm_buf_str(&names, rp);
    atomic_init(&p->users, 1);
    p->kind = kind;
    p->names = tsm_buf_detach(&names, NULL);
    p->database = tsm_str(p->names, database.n);
    p->rp = tsm_str(p->names + database.n, rp.n);
    return p;
}

struct tsm_parcel *tsm_parcel_ref(struct tsm_parcel *p)
{
    atomic_fetch_add(&p->users, 1);
    return p;
}

void tsm_parcel_unref(struct tsm_parcel *p)
{
    if (!p || atomic_fetch_sub(&p->users, 1) > 1)
        return;
    tsm_free(p->names);
    tsm_free(p->series);
    tsm_free(p->places);
    tsm_buf_release(&p->content);
    tsm_free(p);
}
