/*
 * store/compact/file_set.h: the files of a shard for a compaction: their names, sizes and times,
 * and which of them cannot be read. Files that the compaction must look into are opened.
 */
#ifndef TSM_STORE_FILE_SET_H
#define TSM_STORE_FILE_SET_H

#include "format/tsm_file.h"
#include "format/tsm_reader.h"
#include "store/disk/damage.h"
#include "sys/fs.h"

struct tsm_set_file {
    struct tsm_file_name name;
    struct tsm_reader *reader; /* NULL: not opened, or unreadable */
    /* Damaged. Or its name has fewer digits than usual, so that no compaction can name it. */
    bool unreadable;
    bool tombstones; /* a tombstone file is beside it */
    uint64_t size;
    int64_t mtime;
};

struct tsm_file_set {
    const struct tsm_fs *fs;
    char *dir;
    struct tsm_set_file *files; /* ascending by name */
    size_t n, cap;
    size_t nordered; /* so many files are ordered; the files after them are out of order */
    /* names of TSM files, and of tombstone files that have none; ascending */
    struct tsm_file_name *taken;
    size_t ntaken, captaken;
};

/* Lists the folder. A missing one is empty. dir is copied. */
int tsm_file_set_list(const struct tsm_fs *fs, const char *dir, struct tsm_file_set *s,
                      struct tsm_err *err);
/* Opens file i, unless it is open or unreadable. A damaged file becomes unreadable and is reported
 * to damage (may be NULL), whatever its skip says; *err gets the cause, too. TSM_ENOTFOUND: the
 * file has vanished since the listing. */
int tsm_file_set_open(struct tsm_file_set *s, size_t i, const struct tsm_damage *damage,
                      struct tsm_err *err);
/* The number of a file; s->n when there is no such file. */
size_t tsm_file_set_find(const struct tsm_file_set *s, struct tsm_file_name name);
/* Whether some name has this generation. *level gets the highest level among them; level may be
 * NULL. */
bool tsm_file_set_taken(const struct tsm_file_set *s, uint32_t generation, uint32_t *level);
/* Forgets the files from number n on; their names stay taken. */
void tsm_file_set_trim(struct tsm_file_set *s, size_t n);
void tsm_file_set_release(struct tsm_file_set *s);

#endif
