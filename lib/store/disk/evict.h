/*
 * store/disk/evict.h: replaces a TSM file by its tail, when a pool has the file, and back.
 *
 * Both are two durable steps: first the new one is put into place, then the old one is removed. Who
 * is killed in between leaves both. A whole file counts as the tail's file only if size and digest
 * agree: influxd does not see tails, and gives their names to files of its own. So whoever changes
 * the files of a shard calls tsm_evict_settle() first, and readers use tsm_evict_list().
 *
 * Deletes stay beside the file, in its tombstones. Neither a delete nor a compaction removes an
 * evicted file.
 */
#ifndef TSM_STORE_EVICT_H
#define TSM_STORE_EVICT_H

#include "format/tail.h"
#include "store/inventory/listing.h"

/* Evicts the file `path` in folder `dir`, which the pool has as `object`. The caller has the locks
 * of the shard (store/disk/shard_lock.h). *freed: bytes. When the tail would be half as large as
 * the file or larger, nothing is done, and that is 0. TSM_ENOTFOUND: there is no such file here.
 * TSM_ECORRUPT: it is not the same as the object. */
int tsm_evict(const struct tsm_fs *fs, const char *path, const struct tsm_remote_object *object,
              uint64_t *freed, struct tsm_err *err);
/* Writes the tail of a file beside `path`. bytes: the file from offset `from` on. */
int tsm_evict_write_tail(const struct tsm_fs *fs, const char *path, const struct tsm_tail *tail,
                         struct tsm_str bytes, struct tsm_err *err);
/* Removes it, durably. reason: for the inventory. */
int tsm_evict_remove_tail(const struct tsm_fs *fs, const char *reason, const char *path,
                          struct tsm_err *err);

struct tsm_pool;
/* Writes or replaces the tail of `path` from the end of its object, with the same bytes as
 * tsm_evict(). *made is false, and nothing is written, when tsm_evict() would leave the file whole.
 * TSM_ECORRUPT: the end of the object is damaged; an earlier tail stays. */
int tsm_evict_make_tail(const struct tsm_fs *fs, struct tsm_pool *pool, const char *path,
                        const struct tsm_remote_object *object, bool *made, struct tsm_err *err);
/* Whether any checksum in the tail of `path` is wrong. False when there is no tail. */
bool tsm_evict_is_damaged(const struct tsm_fs *fs, const char *path);
struct tsm_reader;
/* The tail of a file that influxd wrote has no checksum but that of its head. This compares such a
 * tail with its object, and does nothing for other files. TSM_ECORRUPT: they differ. TSM_EAWAY: the
 * object cannot be read. */
int tsm_evict_compare(const struct tsm_reader *r, struct tsm_err *err);

/* Puts a shard in order after a killed eviction or fetch, and after influxd has run on it.
 * Afterwards no name has both a tail and a whole file. Takes the locks of the shard, but only if
 * there is something to do. A missing folder is success. TSM_ELOCKED: influxd still runs.
 * TSM_ECORRUPT: there is no note, and the message says what the operator has to do. */
int tsm_evict_settle(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                     struct tsm_err *err);
/* The same for a caller that has the locks; delete.lock is enough if the shard was settled before.
 * Also call it after a change of files or tombstones: it renews the notes (evict_impl.h). */
int tsm_evict_settle_locked(const struct tsm_fs *fs, const char *shard_dir, struct tsm_err *err);
/* As tsm_evict_settle(), but also where that may undo deletes that influxd ran. Then it sets
 * *undone, and the caller tells the user. */
int tsm_evict_repair(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                     bool *undone, struct tsm_err *err);
/* Only renews the notes, for a caller that has replaced all files of a shard. */
int tsm_evict_note(const struct tsm_fs *fs, const char *shard_dir, struct tsm_err *err);
/* As tsm_inventory_list(). TSM_ECORRUPT: answers would be wrong until the shard is settled; `out`
 * has the files all the same. Release `out` also after an error. */
int tsm_evict_list(const struct tsm_fs *fs, const char *shard_dir, enum tsm_list_mode mode,
                   struct tsm_shard_listing *out, struct tsm_err *err);
/* Returns what tsm_evict_list() would, for a caller that needs no listing. */
int tsm_evict_check(const struct tsm_fs *fs, const char *shard_dir, struct tsm_err *err);

#endif
