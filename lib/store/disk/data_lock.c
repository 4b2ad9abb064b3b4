/* store/disk/data_lock.c: takes a data directory's lock, or reserves it for a waiting daemon. */
#include "store/disk/data_lock.h"

#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/banned.h"

#define DAEMON "tsm-raftd"

static char *path_next(const char *path)
{
    return tsm_asprintf("%s.next", path);
}

bool tsm_holder_is_daemon(const char *holder)
{
    return tsm_str_starts(tsm_str_of(holder), TSM_STR(DAEMON));
}

int tsm_data_lock_take(const struct tsm_fs *fs, const char *path, const char *holder,
                       struct tsm_lock *lock, struct tsm_err *err)
{
    char *next = path_next(path), waiter[TSM_HOLDER_MAX];
    bool reserved = !tsm_holder_is_daemon(holder) && tsm_lock_is_held(fs, next, waiter);
    tsm_free(next);
    *lock = (struct tsm_lock){0};
    return reserved ? tsm_err_set(err, TSM_ELOCKED, "%s: reserved for %s, which is starting", path,
                                  waiter)
                    : tsm_lock_take(fs, path, holder, lock, err);
}

int tsm_data_lock_reserve(const struct tsm_fs *fs, const char *path, struct tsm_lock *reservation,
                          struct tsm_err *err)
{
    char *next = path_next(path), holder[TSM_HOLDER_MAX];
    snprintf(holder, sizeof holder, DAEMON ", process %ld", (long)getpid());
    int rc = tsm_lock_take(fs, next, holder, reservation, err);
    tsm_free(next);
    return rc;
}

void tsm_data_lock_unreserve(const char *path, struct tsm_lock *reservation)
{
    const struct tsm_fs *fs = reservation->fs;
    if (!fs)
        return;
    char *next = path_next(path);
    tsm_lock_release(reservation);
    (void)fs->unlink(fs->ctx, next); /* without its lock the file means nothing */
    tsm_free(next);
}
