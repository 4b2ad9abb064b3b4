/* cluster/dense.c: proposing the choice, and ending the way back to TSM. */
#include "cluster/dense.h"

#include "base/time.h"
#include "cluster/group.h"
#include "base/banned.h"

int tsm_node_choose_dense(struct tsm_data_node *n, enum tsm_dense choice, struct tsm_err *err)
{
    int rc = n->grouped ? tsm_node_enter(n, TSM_STR(""), true, err) : TSM_OK;
    enum tsm_dense now = tsm_engine_dense(n->engine);
    if (rc != TSM_OK || tsm_dense_after(now, choice) == now)
        return rc;
    const struct tsm_map_edit e = {.kind = TSM_MAP_DENSE, .state = choice};
    if (choice == TSM_DENSE_OFF && tsm_guard_is_needless(n->fs, n->dir, err) != TSM_OK)
        return err->code = TSM_EQUERY;
    return tsm_node_propose_edit(n, &e, err);
}

static void follow_option(struct tsm_data_node *n, struct tsm_dense_keeping *k)
{
    struct tsm_err err = {0};
    int rc = tsm_node_choose_dense(n, n->dense_option, &err);
    k->chosen = rc == TSM_OK;
    k->due = k->chosen ? 0 : tsm_monotonic() + TSM_SEC;
    if (rc == TSM_EQUERY && strcmp(err.msg, k->told.msg) != 0) {
        tsm_node_say(n, "--dense %s waits: %s", tsm_dense_name(n->dense_option), err.msg);
        k->told = err;
    }
}

/* The search opens all files. So it is repeated at once only when the file that it found has gone,
 * in whatever way: by a compaction, a drop, or for the files of another member. */
static void end_way_back(struct tsm_data_node *n, struct tsm_dense_keeping *k)
{
    enum tsm_dense now = tsm_engine_dense(n->engine);
    if (now != k->seen)
        k->due = k->pause = 0;
    k->seen = now;
    if (now > TSM_DENSE_NONE ||
        (now == TSM_DENSE_NONE ? !tsm_node_leads(n) : !tsm_guard_is_set(n->fs, n->dir)))
        return;
    if (k->found.len && !tsm_guard_is_needed_by(n->fs, tsm_buf_cstr(&k->found)))
        k->due = k->pause = 0;
    if (tsm_monotonic() < k->due)
        return;
    /* A search or its sequel may also fail for a moment, while files are being replaced. */
    k->pause = !k->pause ? TSM_SEC : k->pause < TSM_MINUTE / 2 ? 2 * k->pause : TSM_MINUTE;
    k->due = tsm_monotonic() + k->pause;
    tsm_buf_reset(&k->found);
    if (tsm_guard_find_dense(n->fs, n->dir, &k->found, NULL) != TSM_OK)
        return;
    struct tsm_err err = {0};
    int rc = now == TSM_DENSE_NONE ? tsm_node_choose_dense(n, TSM_DENSE_OFF, &err)
                                   : tsm_engine_renew_meta(n->engine, &err);
    if (rc != TSM_OK && rc != TSM_ECLOSING)
        tsm_node_say(n, "no file is dense any more, but the directory is still marked: %s",
                     err.msg);
}

void tsm_node_keep_dense(struct tsm_data_node *n, struct tsm_dense_keeping *k)
{
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    if (!st.leader || (n->grouped && !atomic_load(&n->caught_up))) /* it would wait */
        return;
    if (k->chosen || n->dense_option == TSM_DENSE_OFF)
        end_way_back(n, k);
    else if (tsm_monotonic() >= k->due)
        follow_option(n, k);
}

void tsm_dense_keeping_release(struct tsm_dense_keeping *k)
{
    tsm_buf_release(&k->found);
}
