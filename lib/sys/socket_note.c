/* sys/socket_note.c: writes and reads the lock file that contains the path of a socket. */
#include "sys/socket_note.h"

#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/banned.h"

static char *note_of(const char *path)
{
    return tsm_asprintf("%s.path", path);
}

/* If the server has a /tmp of its own, anybody may have made a folder of that name in ours. */
static bool is_trusted(const char *note, const char *actual)
{
    struct stat written, folder, parent;
    char *copy = tsm_strdup(actual), *up = dirname(copy);
    bool there = *actual == '/' && stat(note, &written) == 0 && lstat(up, &folder) == 0 &&
                 stat(dirname(up), &parent) == 0;
    tsm_free(copy);
    return there && (!(parent.st_mode & S_IWOTH) || folder.st_uid == geteuid() ||
                     folder.st_uid == written.st_uid);
}

char *tsm_socket_note_follow(const char *path)
{
    char *note = note_of(path), actual[TSM_HOLDER_MAX];
    bool valid = tsm_lock_is_held(&tsm_fs_posix, note, actual) && is_trusted(note, actual);
    tsm_free(note);
    return tsm_strdup(valid ? actual : path);
}

void tsm_socket_note_remove(const char *path, struct tsm_lock *lock)
{
    if (!lock->fs)
        return;
    char *note = note_of(path);
    tsm_lock_release(lock);
    (void)unlink(note); /* without its lock the file means nothing */
    tsm_free(note);
}

int tsm_socket_note_post(const char *path, const char *actual, struct tsm_lock *lock,
                         struct tsm_err *err)
{
    char *note = note_of(path);
    int rc = tsm_lock_take(&tsm_fs_posix, note, actual, lock, err);
    char *found = tsm_socket_note_follow(path);
    if (rc == TSM_OK && strcmp(found, actual) != 0) {
        rc = tsm_err_set(err, TSM_EIO, "%s: the disk is full, or '%s' is too long or not absolute",
                         note, actual);
        tsm_socket_note_remove(path, lock);
    }
    tsm_free(found);
    tsm_free(note);
    return rc;
}
