/* ship/suspect.c: the client of /cluster/scrub for single shards. */
#include "ship/suspect.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "client/daemon.h"
#include "ship/impl.h"
#include "base/banned.h"

bool tsm_suspect_shard(struct tsm_suspect *s, uint64_t shard)
{
    struct tsm_buf url = {0}, answer = {0};
    struct tsm_arena a = {0};
    struct tsm_client *daemon = NULL;
    struct tsm_response head = {0};
    struct tsm_err err;
    bool lives = true;
    if (s->unreachable)
        return false;
    struct tsm_client_request r = {
        .path = tsm_arena_printf(&a, "/cluster/scrub?shard=%" PRIu64, shard), .response = &head};
    int rc = s->member ? s->call(s->member, &r, &answer, &err)
                       : tsm_daemon_find(s->dir, &lives, &url, &err);
    struct tsm_client_options opt = {.url = tsm_buf_cstr(&url), .stop = s->stop};
    if (url.len && (rc = tsm_client_new(&opt, &daemon, &err)) == TSM_OK)
        rc = tsm_client_call(daemon, &r, &answer, &err);
    bool checked = rc == TSM_OK || head.code == TSM_EMOVED; /* 409: damage remains */
    if (lives || rc != TSM_OK)
        s->say(s->ctx, tsm_arena_printf(&a, "%s %s shard %" PRIu64 ": %s",
                                        s->member ? s->name : "the daemon",
                                        checked ? "has checked" : "has not checked", shard,
                                        rc == TSM_OK ? tsm_buf_cstr(&answer) : err.msg));
    s->unreachable = !head.status;
    tsm_client_free(daemon);
    tsm_buf_release(&answer);
    tsm_buf_release(&url);
    tsm_arena_release(&a);
    return lives && rc == TSM_OK;
}

bool tsm_ship_is_damaged(const struct tsm_manifest *m, uint64_t shard)
{
    for (size_t i = 0; m->damaged && i < m->n + m->ngaps; i++) {
        const struct tsm_backup_file *f = i < m->n ? &m->files[i] : &m->gaps[i - m->n];
        if (f->shard == shard && f->fault)
            return true;
    }
    return false;
}

bool tsm_suspect_manifest(struct tsm_suspect *s, const struct tsm_manifest *m)
{
    size_t n;
    bool repaired = false;
    struct tsm_backup_file *shards = tsm_backup_shards(&m->meta, &n);
    for (size_t i = 0; i < n; i++)
        if (tsm_ship_is_damaged(m, shards[i].shard))
            repaired |= tsm_suspect_shard(s, shards[i].shard);
    tsm_free(shards);
    return repaired;
}
