/* tsm-cluster/cluster_generations.c: updates a backup in place, or adds a dated generation. */
#include "backup/generations.h"
#include "cli/server.h"
#include "net/client/remote_reserve.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

static int renew_once(struct tsm_cluster *c, struct tsm_err *err)
{
    c->saved = false;
    return c->common.host ? tsm_cluster_backup_whole(c, err) : tsm_cluster_backup_one(c, err);
}

static int renew(struct tsm_cluster *c, const char *target, const char *shown, struct tsm_err *err)
{
    c->target = target;
    c->shown = shown;
    int rc = renew_once(c, err);
    if (rc == TSM_OK || !c->repaired)
        return rc;
    tsm_complain(c->program, "renewing the backup with the repaired files");
    return renew_once(c, err);
}

static int add(struct tsm_cluster *c, struct tsm_generations *g, struct tsm_err *err)
{
    struct tsm_err cause = {0};
    int result = renew(c, g->work, g->path, &cause);
    const char *at = result == TSM_EEXISTS && g->base ? strstr(cause.msg, g->work) : NULL;
    if (at) /* A guard's message has to name the generation that it protects. */
        return tsm_err_set(err, result, "%.*s%s%s", (int)(at - cause.msg), cause.msg, g->base,
                           at + strlen(g->work));
    int rc = c->saved ? tsm_generations_commit(g, err) : TSM_OK;
    return rc == TSM_OK && result != TSM_OK ? tsm_err_set(err, result, "%s", cause.msg) : rc;
}

static int prune(struct tsm_cluster *c, struct tsm_generations *g, struct tsm_err *err)
{
    tsm_history_choose(&g->history, &c->keep);
    for (size_t i = g->history.n; i-- > 0;) {
        const struct tsm_generation *old = &g->history.items[i];
        int rc = old->kept ? TSM_OK : tsm_generations_remove(g, old->name, err);
        if (rc == TSM_ELOCKED)
            tsm_cluster_warn(c, err->msg);
        else if (rc != TSM_OK)
            return tsm_err_wrap(err, rc, "%s is complete, but a removal failed", g->path);
        else if (!old->kept)
            tsm_cluster_say(c, "%s/%s: %sremoved", g->dir, old->name,
                            c->dry_run ? "would be " : "");
    }
    return TSM_OK;
}

int tsm_cluster_backup(struct tsm_cluster *c, struct tsm_err *err)
{
    struct tsm_generations g = {.fs = &tsm_fs_posix,
                                .dir = c->operands[0],
                                .dry_run = c->dry_run,
                                .io_limit = c->io_limit,
                                .warn = tsm_cluster_warn,
                                .unpin = tsm_cluster_unpin_generation,
                                .ctx = c};
    bool plain = !tsm_keep_is_set(&c->keep);
    if (c->group)
        return tsm_err_set(err, TSM_EUSAGE, "--group is for restore: back one group up with -d");
    if (!*g.dir)
        return tsm_err_set(err, TSM_EUSAGE, "the name of the backup folder must not be empty");
    struct tsm_client_options daemon = {0};
    if (c->common.host)
        daemon = tsm_server_options(&c->common);
    daemon.url = c->common.host;
    daemon.timeout = daemon.total_timeout = c->timeout;
    g.reserve = c->reserve = tsm_backup_find_reserve(g.fs, daemon, c->common.data, g.dir);
    int rc = plain ? tsm_generations_refuse_plain(g.fs, g.dir, err)
                   : tsm_generations_begin(&g, err);
    if (rc == TSM_OK)
        rc = plain ? renew(c, g.dir, g.dir, err) : add(c, &g, err);
    if (rc == TSM_OK && !plain)
        rc = prune(c, &g, err);
    tsm_generations_end(&g);
    return rc;
}
