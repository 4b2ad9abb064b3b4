/*
 * store/disk/shard_wal.h: the write-ahead log of a shard, for those who write to it. The engine
 * appends points, and removes them after a flush. A delete appends, too, and may come from another
 * process while the engine runs.
 *
 *   wal/DB/RP/SHARD/000000001.log   segments: format/wal.h
 *   wal/DB/RP/SHARD/append.lock     held during one append
 *   wal/DB/RP/SHARD/flush.lock      held during one flush, until its segments are removed
 *
 * These rules keep a delete exact while a writer runs:
 * - append.lock gives the records their order. Before a writer appends, it reads the deletes that
 *   others have appended, and applies them to its memtable. So all points in a memtable are older
 *   than a delete that has not been applied to it.
 * - A flush takes flush.lock, applies the deletes that its memtable has not seen, writes its files,
 *   and removes the segments whose points are in these files.
 * - A delete takes the shard's delete.lock (store/disk/shard_lock.h), then flush.lock, then
 *   append.lock, and holds all of them until it has ended. So during a delete all points of the
 *   shard are either in TSM files or in the log.
 * - Segments are removed in ascending order, each removal durable before the next. So a power cut
 *   leaves the newest part of the log. Reading that over the files gives the right values.
 * - Each segment belongs to one memtable. A new segment begins when the memtable is frozen. It also
 *   begins when a segment has become large, so that a reader does not need memory for the whole
 *   log.
 */
#ifndef TSM_STORE_SHARD_WAL_H
#define TSM_STORE_SHARD_WAL_H

#include "format/wal.h"
#include "sys/fs.h"

struct tsm_shard_wal;

/* Gets each delete that another process has appended. */
typedef int tsm_wal_remove_fn(void *ctx, struct tsm_str tsm_key, int64_t tmin, int64_t tmax,
                              struct tsm_err *err);

/* Opens the log in folder dir for appending. Makes the folder, durably. Old segments stay:
 * appending begins in a new segment after them, with the next sequence. */
int tsm_shard_wal_open(const struct tsm_fs *fs, const char *dir, struct tsm_shard_wal **w,
                       struct tsm_err *err);
void tsm_shard_wal_close(struct tsm_shard_wal *w); /* NULL is allowed */

/* Appends a record of points. Readers see it when this returns; it is durable after
 * tsm_shard_wal_sync(). First calls remove() for the deletes that others have appended since the
 * last call. When the disk is full (TSM_ENOSPC) nothing of the record is left, and the caller may
 * try again. */
int tsm_shard_wal_append(struct tsm_shard_wal *w, struct tsm_str payload, tsm_wal_remove_fn *remove,
                         void *ctx, struct tsm_err *err);
/* Only calls remove(), as an append would. */
int tsm_shard_wal_catch_up(struct tsm_shard_wal *w, tsm_wal_remove_fn *remove, void *ctx,
                           struct tsm_err *err);
/* fsyncs what has been appended since the last time. */
int tsm_shard_wal_sync(struct tsm_shard_wal *w, struct tsm_err *err);
/* Whether everything is synced. After a failure of sync this is always false. */
bool tsm_shard_wal_synced(struct tsm_shard_wal *w);
/* size of the last record, in bytes */
uint64_t tsm_shard_wal_last_size(const struct tsm_shard_wal *w);

/* Call this when the memtable is frozen. fsyncs and ends the segment, and calls remove() for the
 * deletes that others have appended so far. *covered is the last segment of the frozen memtable,
 * *sequence the last record that the memtable has seen. */
int tsm_shard_wal_freeze(struct tsm_shard_wal *w, uint32_t *covered, uint64_t *sequence,
                         tsm_wal_remove_fn *remove, void *ctx, struct tsm_err *err);

/* Call these before and after a flush, on the flush's thread. Another thread may append meanwhile.
 *
 * begin waits for flush.lock and calls remove() for the deletes after `sequence`. If it fails it
 * does not hold the lock. end releases the lock in any case. flushed: the files are durable, so end
 * removes the segments up to `covered`. */
int tsm_shard_wal_flush_begin(struct tsm_shard_wal *w, uint64_t sequence, tsm_wal_remove_fn *remove,
                              void *ctx, struct tsm_err *err);
int tsm_shard_wal_flush_end(struct tsm_shard_wal *w, uint32_t covered, bool flushed,
                            struct tsm_err *err);

/* The numbers of the segments in folder dir, ascending (tsm_free). TSM_ENOTFOUND when there is no
 * such folder. */
int tsm_wal_list(const struct tsm_fs *fs, const char *dir, uint32_t **numbers, size_t *n,
                 struct tsm_err *err);
/* fsyncs these segments: a killed writer may have left them visible but not durable. */
int tsm_wal_settle(const struct tsm_fs *fs, const char *dir, const uint32_t *numbers, size_t n,
                   struct tsm_err *err);
/* Removes these segments in this order, each durably before the next. */
int tsm_wal_remove(const struct tsm_fs *fs, const char *dir, const uint32_t *numbers, size_t n,
                   struct tsm_err *err);

/* ---- a delete ---- */

/* Holds flush.lock and append.lock of the log in folder dir. When there is no such folder the guard
 * is empty, and taking it succeeds. */
struct tsm_wal_guard {
    const struct tsm_fs *fs;
    char *dir;
    struct tsm_lock flush, append;
};

int tsm_wal_guard_take(const struct tsm_fs *fs, const char *dir, struct tsm_wal_guard *g,
                       struct tsm_err *err);
/* Appends deletes to the newest segment, durably. payloads: see tsm_wal_delete_begin(). */
int tsm_wal_guard_deletes(struct tsm_wal_guard *g, const struct tsm_str *payloads, size_t count,
                          struct tsm_err *err);
static inline int tsm_wal_guard_delete(struct tsm_wal_guard *g, struct tsm_str payload,
                                       struct tsm_err *err)
{
    return tsm_wal_guard_deletes(g, &payload, 1, err);
}
void tsm_wal_guard_release(struct tsm_wal_guard *g); /* accepts a zeroed guard */

#endif
