/* cli/temp_dir.c: a child process waits for the end of a pipe, and then removes the directory. */
#include "cli/temp_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/banned.h"

static int start_guard(const struct tsm_fs *fs, struct tsm_temp_dir *t, struct tsm_err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return tsm_err_sys(err, errno, "pipe");
    t->pid = fork();
    if (t->pid < 0) {
        t->pid = 0;
        close(ends[0]);
        close(ends[1]);
        return tsm_err_sys(err, errno, "fork");
    }
    if (t->pid == 0) {
        char byte;
        dup2(ends[0], STDIN_FILENO);
        /* Nobody shall wait for our end of a pipe. close_range() needs Linux 5.9. The limit of
         * open files can be a billion, so the loop does not go that far. */
        if (close_range(STDIN_FILENO + 1, ~0u, 0) != 0)
            for (int fd = STDIN_FILENO + 1; fd < ends[1] + FD_SETSIZE; fd++)
                close(fd);
        while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR)
            continue;
        _exit(tsm_fs_remove_tree(fs, t->dir, NULL) == TSM_OK ? 0 : 1);
    }
    setpgid(t->pid, t->pid); /* The child survives a SIGKILL for the program's process group. */
    close(ends[0]);
    t->guard = ends[1];
    return TSM_OK;
}

static int skip_sync(void *ctx, int fd)
{
    (void)ctx, (void)fd;
    return 0;
}

int tsm_temp_dir_create(const struct tsm_fs *fs, const char *prefix, struct tsm_temp_dir *t,
                        struct tsm_err *err)
{
    const char *below = getenv("TMPDIR");
    sigset_t all, before;
    int rc;
    *t = (struct tsm_temp_dir){
        .dir = tsm_asprintf("%s/%s.XXXXXX", below && *below ? below : "/var/tmp", prefix),
        .fs = *fs};
    t->fs.fsync = t->fs.fdatasync = t->fs.syncfs = skip_sync;
    /* Signals wait until the child exists, and they stay blocked in the child. */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    if (!mkdtemp(t->dir))
        rc = tsm_err_sys(err, errno, "temporary directory (TMPDIR) %s", t->dir);
    else if ((rc = start_guard(fs, t, err)) != TSM_OK)
        rmdir(t->dir);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc;
}

void tsm_temp_dir_remove(struct tsm_temp_dir *t)
{
    if (t->pid) {
        close(t->guard);
        while (waitpid(t->pid, NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    tsm_free(t->dir);
    *t = (struct tsm_temp_dir){0};
}
