/* tsm-cluster/cluster_move.c: the operands of tsm-cluster move. */
#include "base/num.h"
#include "cli/server.h"
#include "move/move.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

int tsm_cluster_move(struct tsm_cluster *c, int *status, struct tsm_err *err)
{
    struct tsm_meta meta;
    struct tsm_str database, measurement;
    struct tsm_move_options o = {.client = tsm_server_options(&c->common),
                                 .parts = c->parts,
                                 .dry_run = c->dry_run,
                                 .ctx = c,
                                 .get_map = tsm_cluster_get_map,
                                 .edit_map = tsm_cluster_edit_map,
                                 .say = tsm_cluster_say};
    (void)status;
    int rc = tsm_cluster_get_map(c, &meta, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_cluster_split_name(&meta, c->operands[0], &database, &measurement, err);
    const struct tsm_database *db = rc == TSM_OK ? tsm_meta_database(&meta, database) : NULL;
    const struct tsm_placement *p = db ? tsm_placement_find(db, measurement) : NULL;
    if (rc == TSM_OK &&
        (!tsm_parse_uint(tsm_str_of(c->operands[1]), &o.to) || !tsm_group_find(&meta.map, o.to)))
        rc = tsm_err_set(err, TSM_EUSAGE, "there is no group '%s'", c->operands[1]);
    else if (rc == TSM_OK && (!p || !measurement.n))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "no group has '%s'", c->operands[0]);
    else if (rc == TSM_OK && c->parts && !p->tag.n)
        rc = tsm_err_set(err, TSM_EUSAGE, "'%s' is not split: it has no parts", c->operands[0]);
    if (rc == TSM_OK)
        rc = tsm_move_run(&o, &meta, db, p, err);
    tsm_meta_release(&meta);
    return rc;
}
