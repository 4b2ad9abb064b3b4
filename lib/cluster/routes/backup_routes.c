/* cluster/routes/backup_routes.c: gives a copy of this node's files to a backup elsewhere. */
#include "backup/reserve.h"
#include "base/num.h"
#include "base/pack.h"
#include "cluster/data_node_impl.h"
#include "cluster/routes/cluster_routes.h"
#include "api/call.h"
#include "base/banned.h"

static bool has_number(const struct tsm_request *r, const char *name, uint64_t *v)
{
    return tsm_parse_uint(tsm_parameter(&r->url, tsm_str_of(name)), v);
}

/* The map in the copy tells what the group owns, so it must be the newest one. */
static int take_copy(struct tsm_data_node *n, struct tsm_buf *out, struct tsm_err *err)
{
    int rc = tsm_follower_catch_up(n->sharding.follower, err);
    if (rc == TSM_OK)
        rc = tsm_node_check_current(&n->sharding, err);
    return rc == TSM_OK ? tsm_node_take_copy(n, out, err) : rc;
}

static int check_mounted(const struct tsm_request *r, uint64_t copy, struct tsm_err *err)
{
    const struct tsm_data_node *n = r->ctx;
    uint64_t shard;
    return has_number(r, "shard", &shard)
               ? tsm_copies_check_shard(n->copies, copy, shard, err)
               : tsm_err_set(err, TSM_EUSAGE, "'copy' needs 'shard', or 'file' and 'time'");
}

static int answer(struct tsm_request *r, struct tsm_err *err)
{
    struct tsm_data_node *n = r->ctx;
    struct tsm_copy_piece piece = {0};
    uint64_t room, total;
    if (has_number(r, "free", &room) && has_number(r, "total", &total)) {
        bool shares = tsm_backup_shares_disk(n->fs, n->dir, room, total);
        tsm_pack_be64(&r->text, shares ? n->room.reserve : UINT64_MAX);
        return TSM_OK;
    }
    if (!has_number(r, "copy", &piece.copy))
        return take_copy(n, &r->text, err);
    if (!has_number(r, "file", &piece.file) || !has_number(r, "time", &piece.mtime))
        return check_mounted(r, piece.copy, err);
    piece.digest = !has_number(r, "offset", &piece.offset);
    (void)has_number(r, "size", &piece.size);
    return tsm_copies_read(n->copies, &piece, &r->text, err);
}

static void serve(struct tsm_request *r)
{
    struct tsm_err err = {0};
    if (tsm_request_may_change(r) && tsm_call_need_admin(r)) {
        tsm_request_status(r, TSM_HTTP_OK);
        int rc = answer(r, &err);
        if (rc == TSM_OK)
            r->type = "application/octet-stream";
        else if (rc == TSM_EUSAGE)
            tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
        else
            tsm_request_failed(r, rc, err.msg);
    }
    tsm_request_done(r);
}

void tsm_cluster_post_backup(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, serve);
}
