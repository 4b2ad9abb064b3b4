/*
 * backup/content.h: the bytes of a file of a manifest, from the disk or from a pool. They are
 * always compared with the file's size, and with its digest if that is known.
 */
#ifndef TSM_BACKUP_CONTENT_H
#define TSM_BACKUP_CONTENT_H

#include "backup/manifest.h"
#include "pool/pool.h"

/* Used by one thread at a time. */
struct tsm_content {
    /* For the pools that tails name; fs is needed, url is ignored. */
    struct tsm_pool_options opt;
    const char *other_profile; /* is tried when the keys of `opt` do not serve; may be NULL */
    struct tsm_pool *first;    /* the caller's; asked before the pool that a file names; or NULL */
    bool keep_damaged;         /* tsm_content_save() leaves wrong bytes, for a repair */
    uint64_t reserve;          /* bytes that tsm_content_save() leaves free (backup/reserve.h) */

    int64_t due;           /* opt.io_limit also paces the saving of local files */
    struct tsm_pool *pool; /* the last one that was needed */
    char *url;
};

/* Gives all bytes to take(), which may be NULL. TSM_ECORRUPT: they are missing or wrong, which may
 * show only after the last one. */
int tsm_content_read(struct tsm_content *c, const struct tsm_backup_file *f, tsm_pool_take_fn *take,
                     void *ctx, struct tsm_err *err);
/* Writes them to a new file, and fsyncs that. After a failure there is no such file. */
int tsm_content_save(struct tsm_content *c, const struct tsm_backup_file *f, const char *path,
                     struct tsm_err *err);
/* Writes them to an empty file of the operating system, without fsync. path is for messages. */
int tsm_content_write(struct tsm_content *c, const struct tsm_backup_file *f, int fd,
                      const char *path, struct tsm_err *err);
/* Reads the file's object in this pool alone. Errors as above. */
int tsm_content_verify(struct tsm_pool *pool, const struct tsm_backup_file *f, struct tsm_err *err);
/* Whether the file at this path has the size and the digest of f. */
bool tsm_content_is_at(const struct tsm_fs *fs, const struct tsm_backup_file *f, const char *path);
void tsm_content_release(struct tsm_content *c);

/* The name of a file's object, DB/RP/SHARD/000000007-000000002-DIGEST.tsm. Clears `name` first. */
char *tsm_object_name(struct tsm_buf *name, const struct tsm_backup_file *f);
/* Adds the file that an object stands for. False: the name is not that of a file. */
bool tsm_object_add_file(struct tsm_manifest *m, const struct tsm_pool_entry *object);

#endif
