/* cli/temp_dir.h: a temporary directory that is removed even if the program is killed. */
#ifndef TSM_CLI_TEMP_DIR_H
#define TSM_CLI_TEMP_DIR_H

#include "sys/fs.h"

/* A zeroed struct means that there is no directory. */
struct tsm_temp_dir {
    char *dir;
    struct tsm_fs fs; /* for its files, which need not survive a crash: it never syncs */
    int guard;        /* closing this pipe makes a child process remove the directory */
    pid_t pid;        /* the child process that removes the directory, or 0 */
};

/* Creates a private directory below TMPDIR, or else /var/tmp, whose name begins with `prefix`.
 * Call this before starting any thread, and call tsm_temp_dir_remove() also after an error. */
int tsm_temp_dir_create(const struct tsm_fs *fs, const char *prefix, struct tsm_temp_dir *t,
                        struct tsm_err *err);
void tsm_temp_dir_remove(struct tsm_temp_dir *t);

#endif
