/*
 * format/tail.h: what an evicted TSM file leaves here, as NAME.tsm.tail.
 *
 * When a file has gone to a pool, its blocks are read from there. Everything behind the blocks
 * stays: sections, origins, seal, index and footer. So the tail has the answers to all questions
 * that need no values. A tail has a head, then the file's bytes from `from` to its end:
 *
 *   8 bytes "TSMTAIL1"
 *   8 bytes size of the whole file, 8 bytes XXH3-64 of the whole file, 8 bytes `from`
 *   2 bytes length, URL of the pool (pool/pool.h); 2 bytes length, name of the object there
 *   8 bytes XXH3-64 of the head before
 *
 * All integers are big-endian.
 *
 * A tail counts as the file: tsm_tail_list() lists it under the file's name, and tsm_reader_open()
 * opens it by this name. When both are there, it opens the whole file. That is right after a killed
 * eviction or fetch, but not when influxd has taken the name: see store/disk/evict.h.
 */
#ifndef TSM_FORMAT_TAIL_H
#define TSM_FORMAT_TAIL_H

#include "pool/remote.h"
#include "sys/fs.h"

#define TSM_TAIL_SUFFIX ".tail" /* behind the name of the file */
#define TSM_TAIL_MAGIC "TSMTAIL1"
/* For messages. Works also when the head is damaged. */
#define TSM_TAIL_CURE "\"tsm-ship -d DIR --to URL\" makes the tail again from the pool"

struct tsm_tail {
    struct tsm_remote_object object; /* the whole file */
    uint64_t from;
    size_t head; /* bytes before the file's own */
};

/* Appends the head. */
void tsm_tail_put(struct tsm_buf *out, const struct tsm_tail *t);
/* Texts borrow from p. False: it is no tail, or a damaged one. */
bool tsm_tail_get(const uint8_t *p, size_t len, struct tsm_tail *t);
/* The same, but only the head has to be sound: the tail may be cut short or too long. Size and
 * digest are also set when the checksum of the head is wrong. */
bool tsm_tail_get_head(const uint8_t *p, size_t len, struct tsm_tail *t);

/* Where the tail of a file begins, from its index alone. False: the index is damaged. */
bool tsm_tail_find(const uint8_t *index, size_t len, uint64_t *from);

/* "X.tsm.tail" for "X.tsm"; tsm_free. */
char *tsm_tail_path(const char *tsm_path);

/* As tsm_fs_list(), but "X.tsm.tail" is listed as "X.tsm", once. */
int tsm_tail_list(const struct tsm_fs *fs, const char *dir, struct tsm_names *out,
                  struct tsm_err *err);
/* As fs->stat() for a TSM file, or for the tail of one. */
int tsm_tail_stat(const struct tsm_fs *fs, const char *tsm_path, struct tsm_fs_stat *st);
/* As tsm_map_open(); *is_tail: the whole file is not here. */
int tsm_tail_map(const struct tsm_fs *fs, const char *tsm_path, struct tsm_map_file *m,
                 bool *is_tail, struct tsm_err *err);

#endif
