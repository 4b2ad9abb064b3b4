/* cli/dense.c: choosing dense files through a daemon, an engine, or meta.db itself. */
#include "cli/dense.h"

#include "base/alloc.h"
#include "raft/recover.h"
#include "store/disk/data_dir.h"
#include "store/disk/dir_state.h"
#include "base/banned.h"

enum tsm_dense tsm_dense_option(const char *value)
{
    enum tsm_dense choice = TSM_DENSE_OFF;
    return value && tsm_dense_parse(tsm_str_of(value), &choice) ? choice : TSM_DENSE_OFF;
}

int tsm_dense_ask(struct tsm_client *server, enum tsm_dense choice, struct tsm_err *err)
{
    struct tsm_response head = {0};
    struct tsm_client_parameter files = {"files", tsm_str_of(tsm_dense_name(choice))};
    struct tsm_client_request r = {
        .path = "/cluster/dense", .parameters = &files, .nparameters = 1, .response = &head};
    int rc = tsm_client_call(server, &r, NULL, err);
    if (head.reason == TSM_REASON_NO_ROUTE)
        rc = tsm_err_set(err, TSM_EQUERY, "--dense: %s is no tsm-raftd", tsm_client_name(server));
    else if (head.code != TSM_OK)
        rc = tsm_err_wrap(err, rc == TSM_EBUSY ? TSM_ELOCKED : TSM_EQUERY, "--dense");
    return rc;
}

struct choosing {
    const char *dir;
    enum tsm_dense choice;
};

/* A stopped member may go back to TSM, until its log undoes that. With dense files of its own it
 * might give them to members that cannot read them. */
static int change(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    const struct choosing *c = ctx;
    enum tsm_dense after = tsm_dense_after(m->dense, c->choice);
    char *raft = tsm_path_raft(c->dir);
    bool member = tsm_raft_has_peers(&tsm_fs_posix, raft);
    tsm_free(raft);
    if (member && after != m->dense && after > TSM_DENSE_NONE)
        return tsm_err_set(
            err, TSM_ELOCKED,
            "--dense: %s belongs to a group, which chooses together: start its daemon", c->dir);
    m->dense = after;
    return TSM_OK;
}

int tsm_dense_choose_in(struct tsm_engine *e, const char *dir, enum tsm_dense choice,
                        struct tsm_err *err)
{
    return tsm_engine_change_meta(e, change, &(struct choosing){dir, choice}, err);
}

static int choose_alone(const char *dir, const char *holder, enum tsm_dense choice,
                        struct tsm_err *err)
{
    const struct tsm_fs *fs = &tsm_fs_posix;
    struct tsm_lock lock = {0};
    struct tsm_meta m = {0};
    int rc = tsm_data_lock(fs, dir, TSM_FOR_COMPACT, holder, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_meta_load(fs, dir, &m, err);
    if (rc == TSM_OK)
        rc = change(&(struct choosing){dir, choice}, &m, err);
    if (rc == TSM_OK)
        rc = tsm_meta_save(fs, dir, &m, err);
    tsm_meta_release(&m);
    tsm_lock_release(&lock);
    return rc;
}

int tsm_dense_choose(const struct tsm_common *common, const char *holder, const atomic_bool *stop,
                     enum tsm_dense choice, struct tsm_err *err)
{
    struct tsm_client *daemon = NULL;
    int rc = tsm_server_client(common, &(struct tsm_client_options){.stop = stop}, &daemon, err);
    if (rc == TSM_OK)
        rc = daemon ? tsm_dense_ask(daemon, choice, err)
                    : choose_alone(common->data, holder, choice, err);
    tsm_client_free(daemon);
    return rc;
}
