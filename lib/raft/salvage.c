/* raft/salvage.c: reading a log that may be damaged. */
#include "raft/salvage.h"

#include "base/banned.h"

static int open_old(const struct tsm_raft_log_options *opt, struct tsm_raft_salvage *s,
                    struct tsm_err *err)
{
    int rc = tsm_legacy_log_open(opt, &s->old, err);
    s->segments = s->old.nparts;
    s->lossy = s->old.lossy;
    s->checkpoint = tsm_buf_view(&s->old.snapshot);
    return rc;
}

int tsm_raft_salvage_open(const struct tsm_raft_log_options *opt, struct tsm_raft_salvage *s,
                          struct tsm_err *err)
{
    struct tsm_raft_checkpoint c;
    struct tsm_raft_log_state st;
    *s = (struct tsm_raft_salvage){0};
    if (tsm_legacy_log_exists(opt->fs, opt->dir))
        return open_old(opt, s, err);
    int rc = tsm_raft_log_open(opt, &s->log, err);
    if (rc != TSM_OK)
        return rc;
    tsm_raft_log_state(s->log, &st);
    s->segments = st.segments;
    s->lossy = tsm_raft_log_is_lossy(s->log);
    rc = tsm_raft_log_load_checkpoint(s->log, &s->bytes, &c, err);
    s->checkpoint = c.bytes;
    if (rc == TSM_ECORRUPT) /* it has been reported */
        rc = TSM_OK;
    if (rc != TSM_OK)
        tsm_raft_salvage_close(s);
    return rc;
}

struct giving {
    tsm_raft_entry_fn *each;
    void *ctx;
};

static void on_old(void *ctx, uint64_t index, const uint8_t *p, size_t len)
{
    struct giving *g = ctx;
    if (len && *p) /* else it was there to make libraft take a snapshot */
        g->each(g->ctx, &(struct tsm_raft_log_entry){index, 1, TSM_RAFT_COMMAND, p, len});
}

static void on_entry(void *ctx, const struct tsm_raft_log_entry *e)
{
    struct giving *g = ctx;
    struct tsm_raft_log_entry command = *e;
    if (tsm_raft_to_command(&command))
        g->each(g->ctx, &command);
}

int tsm_raft_salvage_entries(struct tsm_raft_salvage *s, tsm_raft_entry_fn *each, void *ctx,
                             struct tsm_err *err)
{
    struct giving g = {each, ctx};
    if (s->log)
        return tsm_raft_log_salvage(s->log, on_entry, &g, err);
    tsm_legacy_log_replay(&s->old, on_old, &g);
    return TSM_OK;
}

void tsm_raft_salvage_close(struct tsm_raft_salvage *s)
{
    tsm_raft_log_close(s->log);
    tsm_legacy_log_close(&s->old);
    tsm_buf_release(&s->bytes);
    *s = (struct tsm_raft_salvage){0};
}
