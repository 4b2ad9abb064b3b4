/* store/compact/compaction_all.c: all compactions of a shard. */
#include "store/compact/compaction_all.h"

#include "base/alloc.h"
#include "format/file_verify.h"
#include "store/inventory/listing.h"
#include "base/banned.h"

/* Files that a plan is made around: those that turned out to be damaged, or in whose compaction
 * something failed. */
struct avoided {
    struct tsm_file_name *names;
    size_t n, cap;
};

static void avoid(struct avoided *a, struct tsm_file_name name)
{
    TSM_GROW(a->names, a->n + 1, a->cap);
    a->names[a->n++] = name;
}

static bool is_damaged(struct tsm_shard_listing *l, const struct tsm_data_file *f,
                       struct tsm_err *err)
{
    struct tsm_listed_file *listed = tsm_inventory_find(&l->inventory, f->text);
    int rc = tsm_file_first_fault(l->fs, f->path, TSM_VERIFY_VALUES, err);
    if (rc == TSM_OK && listed && listed->digest)
        rc = tsm_inventory_read_file(&l->inventory, listed, err);
    return rc == TSM_ECORRUPT;
}

/* Reports a failed compaction, and avoids its damaged inputs, or all inputs if none is damaged. */
static void avoid_inputs(const struct tsm_compaction_all *a, struct avoided *avoided,
                         const struct tsm_compaction *item, int code, const struct tsm_err *cause)
{
    struct tsm_shard_listing l = {0};
    struct tsm_err *faults = tsm_calloc(item->ninputs + 1, sizeof *faults);
    size_t n = 0;
    if (code == TSM_ECORRUPT &&
        tsm_inventory_list(a->fs, a->dir, TSM_LIST_CHECKED, &l, NULL) == TSM_OK)
        for (size_t i = 0; i < item->ninputs && !a->stop(a->ctx); i++) {
            const struct tsm_data_file *f = tsm_shard_listing_find(&l, item->inputs[i]);
            if (f && is_damaged(&l, f, &faults[n])) {
                avoid(avoided, f->name);
                n++;
            }
        }
    for (size_t i = 0; i < item->ninputs && !n; i++)
        avoid(avoided, item->inputs[i]);
    for (size_t i = 0; a->failed && (i == 0 || i < n); i++)
        a->failed(a->ctx, code, n > 1 ? &faults[i] : cause); /* The cause names only one file. */
    tsm_free(faults);
    tsm_shard_listing_release(&l);
}

/* *any: whether something has been done. The error is one that ends everything. */
static int run_plan(struct tsm_compaction_all *a, const struct tsm_compactions *plan,
                    struct avoided *avoided, bool *any, struct tsm_err *err)
{
    for (size_t i = 0; i < plan->n && !a->stop(a->ctx); i++) {
        struct tsm_err cause = {0};
        int rc = a->execute(a->ctx, &plan->items[i], &cause);
        if (rc == TSM_OK) {
            *any = true;
            continue;
        }
        if (rc == TSM_ESTOP)
            return tsm_err_set(err, rc, "%s", cause.msg);
        avoid_inputs(a, avoided, &plan->items[i], rc, &cause);
    }
    return TSM_OK;
}

int tsm_compaction_run_all(struct tsm_compaction_all *a, struct tsm_err *err)
{
    struct avoided avoided = {0};
    struct tsm_plan_options opt = a->plan;
    int rc = TSM_OK;
    bool any = true;
    for (bool first = true; any && rc == TSM_OK && !a->stop(a->ctx); first = false) {
        struct tsm_compactions plan;
        size_t before = avoided.n;
        opt.avoid = avoided.names;
        opt.navoid = avoided.n;
        rc = tsm_compaction_plan(a->fs, a->dir, a->db, a->rp, a->shard, &opt,
                                 first ? a->damage : NULL, &plan, err);
        any = false;
        if (rc == TSM_OK) {
            if (plan.cold)
                opt.cold = 0; /* what is written now makes it no warmer */
            rc = run_plan(a, &plan, &avoided, &any, err);
            any |= avoided.n > before; /* once more, around those */
        }
        tsm_compactions_release(&plan);
    }
    tsm_free(avoided.names);
    return rc;
}
