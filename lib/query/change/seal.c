/* query/change/seal.c: sets, checks and removes the files that seal.h describes. */
#include "query/change/seal.h"

#include <inttypes.h>

#include "influxql/parser.h"
#include "meta/portion.h"
#include "base/banned.h"

enum { SEAL_BYTES_MOST = 1 << 20 };

int tsm_seal_apply(const struct tsm_fs *fs, const char *dir, struct tsm_edit_claim claim,
                   struct tsm_str database, struct tsm_str measurement, struct tsm_err *err)
{
    struct tsm_arena a = {0};
    struct tsm_buf names = {0};
    const char *folder = tsm_arena_printf(&a, "%s/seals", dir);
    const char *path = tsm_arena_printf(&a, "%s/%" PRIu64, folder, claim.edit);
    int rc = TSM_OK;
    if (claim.seal == TSM_SEAL_SET) {
        tsm_pack_text(&names, database);
        tsm_pack_text(&names, measurement);
        if ((rc = tsm_fs_make_dirs(fs, folder, err)) == TSM_OK)
            rc = tsm_fs_write_file(fs, path, tsm_buf_view(&names), err);
    } else if (claim.seal == TSM_SEAL_REMOVE) {
        rc = tsm_fs_remove(fs, path, err);
    } else if (claim.seal == TSM_SEAL_CHECK) {
        rc = tsm_fs_read_file(fs, path, SEAL_BYTES_MOST, &names, err);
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

static bool breaks(const struct tsm_change *c, struct tsm_str seal)
{
    struct tsm_unpacker u = tsm_portion_bytes(seal);
    struct tsm_str database, measurement;
    struct tsm_ast ast = {0};
    if (!c || !tsm_unpack_text(&u, &database) || !tsm_unpack_text(&u, &measurement))
        return true;
    bool one = c->text.n && tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1;
    bool reaches = tsm_change_may_remove(c, one ? ast.statements : NULL, database, measurement);
    tsm_ast_release(&ast);
    return reaches;
}

int tsm_seals_break(const struct tsm_fs *fs, const char *dir, const struct tsm_change *c,
                    int (*allow)(void *ctx, struct tsm_err *err), void *ctx, struct tsm_err *err)
{
    /* Spans are the removals of an edit, and an edit writes no expired values. */
    if (c && !c->portion.n && (!c->text.n || c->spans.n || c->expiry))
        return TSM_OK;
    struct tsm_arena a = {0};
    struct tsm_names list = {0};
    struct tsm_fs_stat st;
    bool there;
    const char *folder = tsm_arena_printf(&a, "%s/seals", dir);
    int rc = tsm_fs_look(fs, folder, &st, &there, err);
    if (rc == TSM_OK && there)
        rc = tsm_fs_list(fs, folder, &list, err);
    for (size_t i = 0; i < list.n && rc == TSM_OK; i++) {
        struct tsm_buf seal = {0};
        const char *path = tsm_arena_printf(&a, "%s/%s", folder, list.names[i]);
        bool goes = !tsm_fs_is_foreign(list.names[i]) &&
                    (tsm_fs_read_file(fs, path, SEAL_BYTES_MOST, &seal, NULL) != TSM_OK ||
                     breaks(c, tsm_buf_view(&seal)));
        if (goes && (!allow || (rc = allow(ctx, err)) == TSM_OK) &&
            (rc = tsm_fs_remove(fs, path, err)) == TSM_OK)
            rc = tsm_fs_sync_dir(fs, folder, err);
        tsm_buf_release(&seal);
    }
    tsm_names_release(&list);
    tsm_arena_release(&a);
    return rc;
}
