/* client/remote_reserve.c: uses the plain client, so that filters need not link to libjwt. */
#include "client/remote_reserve.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/reserve.h"
#include "base/bytes.h"
#include "base/time.h"
#include "client/daemon.h"
#include "store/disk/room.h"
#include "base/banned.h"

enum { NUMBER = 8, PATH_SIZE = 192, MEMBERS = 8 };

/* With "copy=0" the daemon makes no copy. A load balancer is asked often enough to come
 * to each member. A daemon that cannot be asked fails the backup itself, which tells why. */
uint64_t tsm_backup_find_reserve(const struct tsm_fs *fs, struct tsm_client_options opt,
                                 const char *dir, const char *path)
{
    struct tsm_buf url = {0}, out = {0};
    struct tsm_client *daemon = NULL;
    struct tsm_err err;
    char route[PATH_SIZE];
    struct tsm_client_request r = {.path = route, .once = true};
    uint64_t room, total, reserve = UINT64_MAX;
    bool local = !opt.url, lives = !local;
    if (!tsm_backup_disk(fs, path, &room, &total) ||
        (local && !tsm_backup_shares_disk(fs, dir, room, total)))
        return 0;
    snprintf(route, sizeof route, "/cluster/backup?copy=0&free=%" PRIu64 "&total=%" PRIu64, room,
             total);
    if (local && tsm_daemon_find(dir, &lives, &url, &err) == TSM_OK)
        opt.url = tsm_buf_cstr(&url);
    opt.timeout = opt.timeout ? opt.timeout : 20 * TSM_SEC;
    lives = lives && opt.url && tsm_client_new(&opt, &daemon, &err) == TSM_OK;
    for (int i = 0; i < MEMBERS && lives && reserve == UINT64_MAX; i++) {
        tsm_buf_reset(&out);
        lives = tsm_client_call(daemon, &r, &out, &err) == TSM_OK && out.len == NUMBER;
        reserve = lives ? tsm_get_be64(out.data) : reserve;
    }
    tsm_client_free(daemon);
    tsm_buf_release(&url);
    tsm_buf_release(&out);
    if (reserve != UINT64_MAX)
        return reserve;
    return local ? tsm_reserve_bytes(TSM_RESERVE_DEFAULT, total) : 0;
}
