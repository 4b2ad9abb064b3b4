/*
 * objects/object_dir.h: the objects of a store, on its disk.
 *
 *   DIR/objects/NAME/=VERSION-DIGEST   the content of the object NAME, as it came
 *   DIR/objects/NAME/=VERSION-gone     the object was removed
 *   DIR/incoming/N                     is just being received; removed at the next start
 *   DIR/damaged/…                      set aside, because the content does not fit its digest
 *
 * VERSION is a time in nanoseconds that the writer gives, DIGEST the XXH3-64 of the content, both
 * in hexadecimal. The highest version counts. So stores that have missed something can be brought
 * up to date in any order: what is older than what is there changes nothing. That is also why a
 * removed object leaves a mark: a store that was away must not bring it back.
 *
 * All functions may be called by several threads.
 */
#ifndef TSM_NET_OBJECT_DIR_H
#define TSM_NET_OBJECT_DIR_H

#include <stdatomic.h>

#include "store/disk/room.h"

struct tsm_object {
    uint64_t version, digest, size;
    bool gone; /* it was removed; there is no digest and no size */
};

struct tsm_object_dir;

/* TSM_ELOCKED: another process has the directory. */
int tsm_object_dir_open(const struct tsm_fs *fs, const char *dir, struct tsm_reserve reserve,
                        struct tsm_object_dir **d, struct tsm_err *err);
void tsm_object_dir_close(struct tsm_object_dir *d); /* NULL is allowed */
/* Bytes that the store can still take. */
int tsm_object_dir_room(const struct tsm_object_dir *d, uint64_t *room, uint64_t *total,
                        struct tsm_err *err);

/* Parts have only the characters of pool/pool.h. */
bool tsm_object_name_is_good(struct tsm_str name);

/* Describes the object. fd NULL: one that is gone is found, too. Else *fd is a descriptor for
 * reading, which the caller closes. TSM_ENOTFOUND: there is none; *o is as it was, or describes the
 * mark of one that is gone. */
int tsm_object_open(const struct tsm_object_dir *d, struct tsm_str name, struct tsm_object *o,
                    int *fd, struct tsm_err *err);

/* The file with the content of an object; tsm_free. It may be gone when it is opened, because
 * another version has replaced it. TSM_ENOTFOUND: there is no such object. */
int tsm_object_path(const struct tsm_object_dir *d, struct tsm_str name, char **path,
                    struct tsm_err *err);

/* An object that is being received. */
struct tsm_object_new;
/* Reserves room for `size` bytes. TSM_ENOSPC: there is not enough. */
int tsm_object_begin(struct tsm_object_dir *d, struct tsm_str name, uint64_t size,
                     struct tsm_object_new **n, struct tsm_err *err);
int tsm_object_add(struct tsm_object_new *n, const void *p, size_t size, struct tsm_err *err);
/* o->version 0: the time of this machine. o->digest 0: not known. Both are filled. When this
 * returns, the object is durable. TSM_ECORRUPT: other bytes have come than were sent. TSM_EEXISTS:
 * there is a newer version, which *o describes then. Frees n. */
int tsm_object_install(struct tsm_object_new *n, struct tsm_object *o, struct tsm_err *err);
void tsm_object_abandon(struct tsm_object_new *n); /* NULL is allowed */

/* Replaces the object by a mark. version as above. */
int tsm_object_remove(struct tsm_object_dir *d, struct tsm_str name, uint64_t version,
                      struct tsm_err *err);
/* Removes all versions up to this one, and leaves no mark: other stores have the object, or none
 * has it any more. */
int tsm_object_forget(struct tsm_object_dir *d, struct tsm_str name, uint64_t version,
                      struct tsm_err *err);

/* Calls each() for every object whose name begins with `prefix`, also for marks, in no order. A
 * result other than TSM_OK ends the listing and is returned. */
typedef int tsm_object_each_fn(void *ctx, struct tsm_str name, const struct tsm_object *o);
int tsm_object_list(const struct tsm_object_dir *d, struct tsm_str prefix, tsm_object_each_fn *each,
                    void *ctx, struct tsm_err *err);

/* Reads an object again. TSM_ECORRUPT: it has been damaged, and was set aside. */
int tsm_object_check(struct tsm_object_dir *d, struct tsm_str name, struct tsm_err *err);

#endif
