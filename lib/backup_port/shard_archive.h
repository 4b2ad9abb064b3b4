/* backup_port/shard_archive.h: the files of a shard as a tar archive, as influxd makes it. Their
 * names are db/rp/shard/FILE. */
#ifndef TSM_NET_SHARD_ARCHIVE_H
#define TSM_NET_SHARD_ARCHIVE_H

#include "format/archive_library.h"
#include "store/disk/room.h"
#include "sys/output.h"
#include "sys/fs.h"

struct tsm_archive_wish {
    int64_t since;      /* only files that were written after that; INT64_MIN: all */
    int64_t tmin, tmax; /* only blocks with a point in this range; INT64_MIN, INT64_MAX: all */
    struct tsm_reserve reserve; /* that temporary copies leave free */
};

/* Gives put() an archive with the TSM files and tombstones of a shard; evicted files are read from
 * their pool. Compactions may run meanwhile: the archive has the files of one moment. After an
 * error it has no end mark. */
int tsm_shard_archive_write(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                            struct tsm_str rp, uint64_t shard, const struct tsm_archive_wish *wish,
                            tsm_put_fn *put, void *ctx, struct tsm_err *err);

struct tsm_unpacked {
    uint64_t files, bytes;
    struct tsm_buf shard; /* db/rp/shard of the last file; the caller releases it */
    const char *policy;   /* "db/rp" that takes the place of the archive's own; may be NULL */
    /* Gets the name of a file that does not belong into a shard. May be NULL. */
    void (*left_out)(void *ctx, const char *name);
    /* Gets each file when it is in its place; may be NULL. An error ends the unpacking. */
    int (*unpacked)(void *ctx, struct archive_entry *entry, struct tsm_err *err);
    void *ctx;
};

/* Unpacks what an open archive has into DIR/data, and adds to *u. */
int tsm_shard_archive_read(const struct tsm_fs *fs, const struct tsm_archive *api,
                           struct archive *archive, const char *dir, struct tsm_unpacked *u,
                           struct tsm_err *err);

#endif
