/*
 * format/tombstone.h: InfluxDB's tombstone files. tsmkit reads versions 1 to 4 and writes version
 * 4.
 *
 * A tombstone file belongs to the TSM file beside it. Each tombstone says that the values of a key
 * with tmin <= t <= tmax in that file are deleted.
 *
 *   version 1   text: a TSM key per line, all times
 *   version 2   4 bytes 0x1502, then entries
 *   version 3   4 bytes 0x1503, then one gzip member with entries
 *   version 4   4 bytes 0x1504, then any number of gzip members with entries: one per delete
 *   entry       4 bytes key length, key, 8 bytes smallest time, 8 bytes largest time, all
 *               big-endian
 *
 * Source: influxdb v1.8 tsdb/engine/tsm1/tombstone.go.
 */
#ifndef TSM_FORMAT_TOMBSTONE_H
#define TSM_FORMAT_TOMBSTONE_H

#include "base/arena.h"
#include "sys/fs.h"

struct tsm_tombstone {
    struct tsm_str key; /* a TSM key */
    int64_t tmin, tmax; /* inclusive */
};

/* Sorted by key, then tmin; overlapping ranges of one key are joined. A zeroed struct is empty. */
struct tsm_tombstones {
    struct tsm_tombstone *items;
    size_t n, cap;
    size_t entries; /* entries that were added, also those that have been joined */
    struct tsm_arena arena;
};

/* Finds keys that are in memory already, so that a list of tombstones does not copy them. find()
 * returns the lasting key with the same bytes, or an empty one (p NULL) when tombstones of this key
 * are not needed. It is called in the order of the file, which mostly ascends. */
struct tsm_tombstone_keys {
    struct tsm_str (*find)(void *ctx, struct tsm_str key);
    void *ctx;
};

/* "DIR/NAME.tombstone" for "DIR/NAME.tsm"; allocated. */
char *tsm_tombstone_path(const char *tsm_path);
/* Reads and sorts. A missing file is an empty list. TSM_ECORRUPT names file, offset and cause. */
int tsm_tombstones_read(const struct tsm_fs *fs, const char *path, struct tsm_tombstones *t,
                        struct tsm_err *err);
/* The same in two steps. First the bytes of a file; TSM_ENOTFOUND when there is none. */
int tsm_tombstones_bytes(const struct tsm_fs *fs, const char *path, struct tsm_buf *file,
                         struct tsm_err *err);
/* Then the tombstones in these bytes. path is for messages, keys may be NULL. */
int tsm_tombstones_decode(const char *path, const uint8_t *p, size_t len,
                          const struct tsm_tombstone_keys *keys, struct tsm_tombstones *t,
                          struct tsm_err *err);
/* Writes version 4 under a temporary name and installs it. */
int tsm_tombstones_write(const struct tsm_fs *fs, const char *path, const struct tsm_tombstones *t,
                         struct tsm_err *err);
/* copies key */
void tsm_tombstones_add(struct tsm_tombstones *t, struct tsm_str key, int64_t tmin, int64_t tmax);
void tsm_tombstones_sort(struct tsm_tombstones *t);
/* The ranges of one key: [*from, *to) in items. */
void tsm_tombstones_find(const struct tsm_tombstones *t, struct tsm_str key, size_t *from,
                         size_t *to);
/* Of such ranges the first that ends at `time` or later; `to`: none. A key may have millions. */
size_t tsm_tombstones_reaching(const struct tsm_tombstones *t, size_t from, size_t to,
                               int64_t time);
void tsm_tombstones_release(struct tsm_tombstones *t);

#endif
