/* cli/policy_lines.c: shard by shard. */
#include "cli/policy_lines.h"

#include "store/inspect/export.h"
#include "store/read/sources.h"
#include "base/banned.h"

int tsm_policy_lines(const struct tsm_fs *fs, const char *dir, struct tsm_str db, struct tsm_str rp,
                     int (*write)(void *ctx, struct tsm_str text, struct tsm_err *err), void *ctx,
                     struct tsm_err *err)
{
    struct tsm_sources sources = {0};
    struct tsm_export e = {
        .jobs = 1, .tmin = INT64_MIN, .tmax = INT64_MAX, .write = write, .ctx = ctx};
    int rc = tsm_sources_add(fs, dir, db, rp, &sources, err);
    bool empty = rc == TSM_ENOTFOUND;
    for (size_t i = 0; i < sources.n && rc == TSM_OK; i++) {
        struct tsm_shard *shard;
        rc = tsm_source_open(fs, &sources.items[i], NULL, &shard, err);
        if (rc == TSM_OK) {
            rc = tsm_export_shard(&e, shard, err);
            tsm_shard_close(shard);
        }
    }
    tsm_sources_release(&sources);
    return empty ? TSM_OK : rc;
}
