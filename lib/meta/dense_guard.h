/*
 * meta/dense_guard.h: keeps influxd out of a directory with dense files.
 *
 * It would set them aside as damaged, and serve the rest. So meta.db has a mark that no protobuf
 * parser accepts (meta/meta_db.h). tsm_meta_save() lifts this guard only when there is no dense
 * file. Whoever writes a dense file calls tsm_guard_check() when it is complete under its temporary
 * name. Whoever lifts the guard looks for such files again afterwards. So one of the two sees the
 * other.
 */
#ifndef TSM_META_DENSE_GUARD_H
#define TSM_META_DENSE_GUARD_H

#include "sys/fs.h"

/* Its first byte is the tag of field 0, which protobuf forbids. The choice follows as a digit. */
#define TSM_DENSE_MARK TSM_STR("\0tsmkit dense files ")

/* Which files a directory makes dense. The numbers are stored. */
enum tsm_dense {
    TSM_DENSE_OFF,  /* none, and there are none: there is no guard */
    TSM_DENSE_NONE, /* none, but there may still be some */
    TSM_DENSE_COLD, /* those of cold shards */
    TSM_DENSE_ALL,
    TSM_DENSE_CHOICES
};

/* "off", "none", "cold", "all". */
const char *tsm_dense_name(enum tsm_dense choice);
bool tsm_dense_parse(struct tsm_str name, enum tsm_dense *choice);
/* The choice of a directory after `asked`. OFF only follows NONE, and NONE leaves OFF as it is. */
enum tsm_dense tsm_dense_after(enum tsm_dense now, enum tsm_dense asked);

/* Whether the file meta.db has the mark. */
bool tsm_guard_is_set(const struct tsm_fs *fs, const char *dir);
/* Removes the link TSM_GUARD_NAME if it is there. A link that stays is skipped by all readers. */
void tsm_guard_remove_link(const struct tsm_fs *fs, const char *dir);
/* TSM_EEXISTS names a dense file, which may be evicted, unfinished or damaged. After any other
 * error there may be one, too. */
int tsm_guard_is_needless(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* The same. With TSM_EEXISTS the path of the file is appended to `found`. */
int tsm_guard_find_dense(const struct tsm_fs *fs, const char *dir, struct tsm_buf *found,
                         struct tsm_err *err);
/* Whether a path that was found still has such a file. It is cheap to ask often. */
bool tsm_guard_is_needed_by(const struct tsm_fs *fs, const char *path);
/* TSM_ENOTFOUND: no dense file may get its name here. */
int tsm_guard_check(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* The same if the file at `path`, which is to get this name in a shard, is dense. */
int tsm_guard_admit(const struct tsm_fs *fs, const char *dir, const char *path, struct tsm_str name,
                    struct tsm_err *err);

#endif
