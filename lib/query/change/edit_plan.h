/* query/change/edit_plan.h: describes an edit of points to the database, before any is changed. */
#ifndef TSM_QUERY_EDIT_PLAN_H
#define TSM_QUERY_EDIT_PLAN_H

#include "meta/meta_db.h"

/* Describes an edit of stored points before it runs. Names that do not apply to it are empty. */
struct tsm_edit_plan {
    struct tsm_str rp;
    int64_t latest;                /* the latest timestamp that a forward shift produces in rp */
    struct tsm_str source, target; /* measurements; a new target is sharded like the source */
    struct tsm_str tag;            /* the tag that the edit removes from the source's points */
    bool dry_run;                  /* only check the plan, and leave the cluster map unchanged */
};

/* Fails with TSM_EQUERY if the edit shifts points beyond the retention policy's FUTURE LIMIT.
 * Points that already exist outside the write limits may be edited. */
static inline int tsm_edit_plan_check(const struct tsm_edit_plan *p, const struct tsm_database *db,
                                      int64_t now, struct tsm_err *err)
{
    const struct tsm_rp *rp = db && p->rp.n ? tsm_meta_rp(db, p->rp) : NULL;
    if (!rp || p->latest <= now || !tsm_write_limits_check(&rp->limits, now, p->latest))
        return TSM_OK;
    return tsm_err_set(err, TSM_EQUERY, "--by shifts points beyond the FUTURE LIMIT of %.*s",
                       (int)p->rp.n, p->rp.p);
}

#endif
