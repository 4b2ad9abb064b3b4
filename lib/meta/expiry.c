/* meta/expiry.c: the duration of a policy, and the days after a restore. */
#include "meta/expiry.h"

#include <stdckdint.h>

#include "base/banned.h"

int64_t tsm_rp_held_until(const struct tsm_rp *rp, int64_t t)
{
    int64_t until;
    bool held = rp->restored && rp->duration > 0 && t <= rp->restored;
    return held && !ckd_add(&until, rp->restored, TSM_GRACE) ? until : INT64_MIN;
}

bool tsm_group_has_expired(const struct tsm_rp *rp, const struct tsm_shard_group *g, int64_t now)
{
    int64_t end;
    return rp->duration > 0 && !ckd_add(&end, g->end, rp->duration) && end < now &&
           tsm_rp_held_until(rp, g->start) < now;
}

void tsm_meta_note_restore(struct tsm_meta *m, int64_t now)
{
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t k = 0; k < m->databases[i].nrps; k++)
            m->databases[i].rps[k].restored = m->databases[i].rps[k].duration ? now : 0;
}
