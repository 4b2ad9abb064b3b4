/*
 * sys/fs.h: every system call for files, in a table that tests replace.
 *
 * The members do what the system calls of the same names do, except that a failure is returned as a
 * negative errno value (-ENOSPC). The table does not handle short reads, short writes and EINTR:
 * the tsm_file_* functions below do. Code in lib/ takes a `const struct tsm_fs *`. Programs pass
 * &tsm_fs_posix.
 */
#ifndef TSM_SYS_FS_H
#define TSM_SYS_FS_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

enum { TSM_LOCK_WAIT_MS = 60000 };

struct tsm_fs_stat {
    uint64_t size;
    uint64_t used; /* bytes on the disk: less than size when the file has holes; 0: unknown */
    int64_t mtime; /* of the last change of the content, nanoseconds since 1970 */
    uint64_t node; /* its number on the disk: a file that takes its name has another one */
    bool is_dir;
    bool is_special; /* neither a file nor a directory: a FIFO, a device */
};

struct tsm_fs {
    void *ctx; /* given to every call */
    /* Returns a descriptor. O_CLOEXEC is added. A file that root makes with O_CREAT and O_NOFOLLOW
     * gets the owner and the group of its folder; so does a folder that root makes with mkdir. */
    int (*open)(void *ctx, const char *path, int flags, mode_t mode);
    int (*close)(void *ctx, int fd);
    ssize_t (*pread)(void *ctx, int fd, void *p, size_t n, off_t offset);
    ssize_t (*write)(void *ctx, int fd, const void *p, size_t n);
    ssize_t (*pwrite)(void *ctx, int fd, const void *p, size_t n, off_t offset);
    int (*fsync)(void *ctx, int fd);
    int (*fdatasync)(void *ctx, int fd);
    /* Reserves room on the disk for the first `size` bytes of a file, so that writing them later
     * cannot fail for lack of room. Bytes that were never written read as zeros. */
    int (*allocate)(void *ctx, int fd, off_t size);
    int (*ftruncate)(void *ctx, int fd, off_t size);
    int (*fstat)(void *ctx, int fd, struct tsm_fs_stat *st);
    int (*stat)(void *ctx, const char *path, struct tsm_fs_stat *st);
    int (*rename)(void *ctx, const char *from, const char *to);
    int (*unlink)(void *ctx, const char *path);
    /* a hard link; NULL: there are none */
    int (*link)(void *ctx, const char *from, const char *to);
    int (*rmdir)(void *ctx, const char *path);
    int (*mkdir)(void *ctx, const char *path, mode_t mode);
    /* Calls each(arg, name) for every entry but . and .., in no order. A non-zero result ends the
     * listing and is returned. */
    int (*list)(void *ctx, const char *path, int (*each)(void *arg, const char *name), void *arg);
    /* shared, read-only; size > 0 */
    int (*mmap)(void *ctx, int fd, size_t size, const uint8_t **p);
    int (*munmap)(void *ctx, const uint8_t *p, size_t size);
    /* The pages of a mapping that will hardly be read again. They no longer count as memory of this
     * process, and are loaded again when they are read. NULL where this has no meaning. */
    void (*forget)(void *ctx, const uint8_t *p, size_t size);
    struct tsm_map_budget *map_budget; /* sys/map_budget.h; NULL: mappings have no limit */
    /* An exclusive lock of the open file description. -EAGAIN when another process has it; with
     * wait, only after TSM_LOCK_WAIT_MS. Closing the file unlocks it. */
    int (*lock)(void *ctx, int fd, bool wait);
    int (*unlock)(void *ctx, int fd);
    /* Whether another process has that lock: 1 or 0. Also works for a descriptor that can only
     * read. NULL: no other process can have it. */
    int (*is_locked)(void *ctx, int fd);
    /* Room on the disk that holds path: what an unprivileged user may still use, and the total. */
    int (*space)(void *ctx, const char *path, uint64_t *free_bytes, uint64_t *total_bytes);
    /* Whether another process has the file open for writing: 1 or 0. With 1, `who` names it
     * ("influxd, process 4711"). Sometimes the system does not tell: the file belongs to another
     * user, or the file system has no leases. Then a process named `suspect` counts as a writer
     * when its open files cannot be seen. NULL: no other process can reach these files. */
    int (*writer)(void *ctx, const char *path, const char *suspect, char *who, size_t size);
    /* Reads the blocks of files that were evicted to a pool (pool/remote.h). NULL: nobody does. */
    struct tsm_remote *remote;
    /* Makes a symbolic link. NULL: there are none, and no other program can reach these files. */
    int (*symlink)(void *ctx, const char *target, const char *path);
    /* A number for the file system of fd, if syncfs is as good there as an fsync of each file and
     * folder; else 0. NULL: it is so nowhere. */
    uint64_t (*disk)(void *ctx, int fd);
    /* Reports the failed writes since fd was opened, also those of other programs. */
    int (*syncfs)(void *ctx, int fd);
};

/* Releases 0.4.0 to 0.7.0 put this link, which leads to itself, into a DIR/data with dense files.
 * Whoever lists that folder must not follow it: tsm_fs_is_foreign() knows it. */
#define TSM_GUARD_NAME "dense-files-need-a-newer-tsmkit"

extern const struct tsm_fs tsm_fs_posix;

/* Opens a file of a data directory for writing. flags: O_WRONLY or O_RDWR, with O_CREAT and so on.
 * Returns a descriptor or a negative errno value. Every file that is changed there is opened by
 * this function.
 *
 * A file that is a symbolic link is refused: with such a link, anybody who may write to the
 * directory could make root write to any file. Links among the folders above the file are followed.
 * Only the owner and the group can read a new file. */
int tsm_fs_open_data(const struct tsm_fs *fs, const char *path, int flags);
/* The same, but only the owner can read a new file. */
int tsm_fs_open_secret(const struct tsm_fs *fs, const char *path, int flags);

/* A file that is written from its beginning to its end. Bytes are collected and written in large
 * pieces. */
struct tsm_file {
    const struct tsm_fs *fs;
    int fd; /* -1: not open */
    /* set by the caller when the user's path is a device or a pipe: no fsync, no unlink */
    bool special;
    /* set by the caller when no other fsync on this disk is urgent: then there is one, at the end,
     * and not one for each few megabytes */
    bool sync_once;
    char *path;
    uint64_t size;      /* bytes so far, written or collected */
    size_t unsynced;    /* bytes written since the last fsync */
    struct tsm_buf buf; /* collected */
};

/* Creates or truncates a file of a data directory, as tsm_fs_open_data(). */
int tsm_file_create(const struct tsm_fs *fs, const char *path, struct tsm_file *f,
                    struct tsm_err *err);
/* Creates a file at a path that the user gave: links are followed. Truncates it, or with append
 * writes behind its content. */
int tsm_file_create_output(const struct tsm_fs *fs, const char *path, bool append,
                           struct tsm_file *f, struct tsm_err *err);
int tsm_file_write(struct tsm_file *f, const void *p, size_t n, struct tsm_err *err);
/* Writes what is collected and fsyncs. */
int tsm_file_sync(struct tsm_file *f, struct tsm_err *err);
/* Writes what is collected, fsyncs and closes. After a failure the file stays, with the bytes that
 * it got. */
int tsm_file_finish(struct tsm_file *f, struct tsm_err *err);
/* As tsm_file_finish(), then renames the file to path and fsyncs the directory: readers see the old
 * file or the complete new one. After a failure the temporary file is gone and path is unchanged.
 * One exception: when the fsync of the directory fails, path is the new file already, but may be
 * the old one after a power cut. */
int tsm_file_install(struct tsm_file *f, const char *path, struct tsm_err *err);
/* Closes the file and removes it, unless it is special. For error paths. Does nothing to a zeroed,
 * finished or installed file. */
void tsm_file_abandon(struct tsm_file *f);

/* A whole file, mapped for reading. TSM_ECORRUPT when it is not a regular file. An empty file gives
 * data NULL and size 0. A page that cannot be read turns into zeros (sys/bus_error.h). */
struct tsm_map_file {
    const struct tsm_fs *fs;
    const uint8_t *data;
    size_t size;
    struct tsm_guarded_map *watched; /* NULL: no page can fail */
    bool copied;                     /* data is a copy, to save a mapping (sys/map_budget.h) */
};

#define TSM_UNREADABLE "input/output error" /* ends the message about a bad sector */
/* rc is the result of opening a file. TSM_EIO becomes TSM_ECORRUPT if this file is at fault, and
 * neither the moment nor the whole disk. */
int tsm_fs_blame(const struct tsm_fs *fs, const char *path, int rc, struct tsm_err *err);

int tsm_map_open(const struct tsm_fs *fs, const char *path, struct tsm_map_file *m,
                 struct tsm_err *err);
/* The same for the first bytes of an open file. path is for messages. */
int tsm_map_fd(const struct tsm_fs *fs, int fd, size_t size, const char *path,
               struct tsm_map_file *m, struct tsm_err *err);
/* Call it after reading, with the result so far. TSM_ECORRUPT, which names the file: a page has
 * failed since the file was mapped, so that the result means nothing. Else rc. */
int tsm_map_check(const struct tsm_map_file *m, int rc, struct tsm_err *err);
/* Reads every page, and then checks. */
int tsm_map_probe(const struct tsm_map_file *m, struct tsm_err *err);
void tsm_map_close(struct tsm_map_file *m);
/* The bytes of [from, to) will hardly be read again: their pages no longer count as memory of this
 * process. */
void tsm_map_forget(const struct tsm_map_file *m, uint64_t from, uint64_t to);
/* The XXH3-64 of the whole content, of which no page stays in memory for it. 0: a page has failed;
 * tsm_map_check() gives the message. */
uint64_t tsm_map_digest(const struct tsm_map_file *m);

/* Reads a whole file of at most limit bytes (TSM_ELIMIT beyond) into out. TSM_ECORRUPT when it is
 * not a regular file, or has bad sectors: out then has zeros in their place. */
int tsm_fs_read_file(const struct tsm_fs *fs, const char *path, size_t limit, struct tsm_buf *out,
                     struct tsm_err *err);
/* Writes bytes to path + ".tmp", fsyncs, renames to path, fsyncs the directory. */
int tsm_fs_write_file(const struct tsm_fs *fs, const char *path, struct tsm_str bytes,
                      struct tsm_err *err);
/* The same for a file that only its owner may read. */
int tsm_fs_write_secret(const struct tsm_fs *fs, const char *path, struct tsm_str bytes,
                        struct tsm_err *err);
/* Makes `to` a hard link to `from`, or a copy where there can be no link: on another disk, or on a
 * file system without links. `to` is complete or missing. The caller fsyncs its directory. */
int tsm_fs_link_or_copy(const struct tsm_fs *fs, const char *from, const char *to,
                        struct tsm_err *err);
int tsm_fs_sync_dir(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* fsyncs the directory that holds path. */
int tsm_fs_sync_parent(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Unlinks path (absence is success); does not fsync the directory. */
int tsm_fs_remove(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Removes a directory and all below it; absence is success. */
int tsm_fs_remove_tree(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Creates path and its missing parents. fsyncs each directory that got a new entry. */
int tsm_fs_make_dirs(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Makes all directories on the way to path durable, also those that were there before: their maker
 * may have been killed before the fsync. A parent that this user may not open, or that cannot be
 * synced, is skipped: somebody else made it. */
int tsm_fs_sync_way(const struct tsm_fs *fs, const char *path, struct tsm_err *err);
/* Whether there is such a file, and what it is. An error that says neither yes nor no is returned:
 * what cannot be looked at must not count as missing. */
int tsm_fs_look(const struct tsm_fs *fs, const char *path, struct tsm_fs_stat *st, bool *there,
                struct tsm_err *err);
/* Also true when nobody can tell, as the disk fails: nothing is made anew for that. False when this
 * user may not look there. */
bool tsm_fs_exists(const struct tsm_fs *fs, const char *path);
/* The names in dir, sorted by bytes, terminated, and owned by the list. TSM_ENOTFOUND when the
 * directory is missing, or when a name is too long for one.
 *
 * The directory is listed until two listings agree. A single listing may be wrong while a file
 * is renamed, or while one file replaces several: it may show neither the old names nor the new
 * one. */
struct tsm_names {
    char **names;
    size_t n, cap;
};
int tsm_fs_list(const struct tsm_fs *fs, const char *dir, struct tsm_names *out,
                struct tsm_err *err);
void tsm_names_release(struct tsm_names *l);
/* Whether the file system itself puts this name into folders, as ext4 does with lost+found. Such an
 * entry is never read or removed, and a folder that has no others counts as empty. */
bool tsm_fs_is_foreign(const char *name);

/* A lock between processes: a file that is locked, and never removed. It contains the name of the
 * lock's holder, for others to read. */
struct tsm_lock {
    const struct tsm_fs *fs;
    int fd;
};

/* holder: "tsm-ingest, process 4711". TSM_ELOCKED names the present holder in the message. */
int tsm_lock_take(const struct tsm_fs *fs, const char *path, const char *holder,
                  struct tsm_lock *lock, struct tsm_err *err);
/* The same, but waits up to so many milliseconds for the present holder. */
int tsm_lock_wait(const struct tsm_fs *fs, const char *path, const char *holder,
                  unsigned milliseconds, struct tsm_lock *lock, struct tsm_err *err);
void tsm_lock_release(struct tsm_lock *lock); /* accepts a zeroed lock */
/* Whether another process has the lock, as far as this process can see. If so, holder gets its
 * name. Changes nothing. */
enum { TSM_HOLDER_MAX = 128 };
bool tsm_lock_is_held(const struct tsm_fs *fs, const char *path, char holder[TSM_HOLDER_MAX]);

/* A lock that is taken very often. Open it once, which creates the file in a directory that exists.
 * Then acquire it, which waits for the present holder, and drop it. It has no name of a holder.
 * tsm_lock_release() closes it. TSM_ELOCKED: somebody has held it for a minute, and has probably
 * been stopped. */
int tsm_lock_open(const struct tsm_fs *fs, const char *path, struct tsm_lock *lock,
                  struct tsm_err *err);
int tsm_lock_acquire(struct tsm_lock *lock, struct tsm_err *err);
void tsm_lock_drop(struct tsm_lock *lock);

#endif
