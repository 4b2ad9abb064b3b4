/* query/change/canary.c: sets, checks and removes the files that canary.h describes. */
#include "query/change/canary.h"

#include <inttypes.h>

#include "base/num.h"
#include "influxql/parser.h"
#include "meta/meta_db.h"
#include "meta/portion.h"
#include "base/banned.h"

enum { CANARY_BYTES_MOST = 1 << 20 };

int tsm_canary_apply(const struct tsm_fs *fs, const char *dir, struct tsm_edit_claim claim,
                     struct tsm_str database, struct tsm_str measurement, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_buf names = {0};
    const char *folder = tsm_arena_printf(&a, "%s/canaries", dir);
    const char *path = tsm_arena_printf(&a, "%s/%" PRIu64, folder, claim.edit);
    int rc = TSM_OK;
    if (claim.canary == TSM_CANARY_SET) {
        tsm_pack_text(&names, database);
        tsm_pack_text(&names, measurement);
        if ((rc = tsm_fs_make_dirs(fs, folder, err)) == TSM_OK)
            rc = tsm_fs_write_file(fs, path, tsm_buf_view(&names), err);
    } else if (claim.canary == TSM_CANARY_REMOVE) {
        rc = tsm_fs_remove(fs, path, err);
    } else if (claim.canary == TSM_CANARY_CHECK) {
        rc = tsm_fs_read_file(fs, path, CANARY_BYTES_MOST, &names, err);
        if (rc == TSM_ENOTFOUND)
            rc = tsm_err_set(err, TSM_EQUERY,
                             "values may have been deleted since this convert began, and it would "
                             "write them again: add --ignore-deletes to finish it, and then repeat "
                             "those deletes");
    }
    tsm_buf_release(&names);
    tsm_arena_release(&a);
    return rc;
}

bool tsm_change_may_remove(const struct tsm_change *c, const struct tsm_statement *st,
                           struct tsm_str database, struct tsm_str measurement)
{
    struct tsm_unpacker u = tsm_portion_bytes(c->portion);
    struct tsm_portion p;
    if (c->portion.n && tsm_portion_unpack(&u, &p))
        return tsm_str_eq(p.database, database) && tsm_str_eq(p.measurement, measurement);
    if (!st)
        return false;
    if (st->kind == TSM_STATEMENT_DROP_SHARD)
        return !c->shard_db.n || tsm_str_eq(c->shard_db, database);
    if (st->kind == TSM_STATEMENT_DROP_DATABASE || st->kind == TSM_STATEMENT_DROP_RETENTION_POLICY)
        return tsm_str_eq(st->u.ddl.database, database);
    return tsm_statement_deletes(st) && tsm_str_eq(c->database, database) &&
           tsm_statement_may_delete(st, measurement);
}

/* Returns true if a map edit may drop the database or one of its policies. Groups other than the
 * metadata group learn of drops in this way. */
static bool may_drop(const struct tsm_fs *fs, const char *dir, struct tsm_str map_edit,
                     struct tsm_str database)
{
    struct tsm_arena a = {0};
    struct tsm_map_edit e;
    struct tsm_meta own = {0}, next = {0};
    struct tsm_texts dropped = {0};
    bool drops = false;
    if (tsm_map_edit_decode(map_edit, &a, &e, NULL) == TSM_OK && e.kind == TSM_MAP_FOLLOW &&
        e.meta.n && tsm_meta_decode((const uint8_t *)e.meta.p, e.meta.n, &next, NULL) == TSM_OK) {
        drops = tsm_meta_load(fs, dir, &own, NULL) != TSM_OK;
        if (!drops)
            tsm_meta_follow_drops(&own, &next, &a, &dropped);
    }
    for (size_t i = 0; i < dropped.n; i += 2)
        drops |= tsm_str_eq(dropped.items[i], database);
    tsm_meta_release(&own);
    tsm_meta_release(&next);
    tsm_arena_release(&a);
    return drops;
}

static bool invalidates(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                        struct tsm_str canary)
{
    struct tsm_unpacker u = tsm_portion_bytes(canary);
    struct tsm_str database, measurement;
    struct tsm_ast ast = {0};
    if (!c || !tsm_unpack_text(&u, &database) || !tsm_unpack_text(&u, &measurement))
        return true;
    if (c->map.n)
        return may_drop(fs, dir, c->map, database);
    bool one = c->text.n && tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1;
    bool reaches = tsm_change_may_remove(c, one ? ast.statements : NULL, database, measurement);
    tsm_ast_release(&ast);
    return reaches;
}

int tsm_canaries_remove(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                        int (*allow)(void *ctx, struct tsm_err *err), void *ctx,
                        struct tsm_err *err)
{
    /* Spans are the removals of an edit, and an edit writes no expired values. */
    if (c && !c->portion.n && !c->map.n && (!c->text.n || c->spans.n || c->expiry))
        return TSM_OK;
    struct tsm_arena a = {0};
    struct tsm_names list = {0};
    struct tsm_fs_stat st;
    bool there;
    const char *folder = tsm_arena_printf(&a, "%s/canaries", dir);
    int rc = tsm_fs_look(fs, folder, &st, &there, err);
    if (rc == TSM_OK && there)
        rc = tsm_fs_list(fs, folder, &list, err);
    for (size_t i = 0; i < list.n && rc == TSM_OK; i++) {
        struct tsm_buf canary = {0};
        const char *path = tsm_arena_printf(&a, "%s/%s", folder, list.names[i]);
        bool goes = tsm_parse_uint(tsm_str_of(list.names[i]), &(uint64_t){0}) &&
                    (tsm_fs_read_file(fs, path, CANARY_BYTES_MOST, &canary, NULL) != TSM_OK ||
                     invalidates(fs, dir, c, tsm_buf_view(&canary)));
        if (goes && (!allow || (rc = allow(ctx, err)) == TSM_OK) &&
            (rc = tsm_fs_remove(fs, path, err)) == TSM_OK)
            rc = tsm_fs_sync_dir(fs, folder, err);
        tsm_buf_release(&canary);
    }
    tsm_names_release(&list);
    tsm_arena_release(&a);
    return rc;
}
