/*
 * format/tsm_writer.h: writes a TSM file or a dense one.
 *
 * Give the keys in ascending order, and the blocks of each key in ascending order of time. The file
 * has a temporary name until tsm_writer_install() has called fsync. The index is kept in memory
 * until then, with the summaries of the blocks and the list of keys; when they grow over a limit,
 * the rest goes to other temporary files. At the end the index of series is made
 * (format/tag_index.h).
 */
#ifndef TSM_FORMAT_TSM_WRITER_H
#define TSM_FORMAT_TSM_WRITER_H

#include "codec/summary.h"
#include "format/tsm_file.h"
#include "sys/fs.h"

struct tsm_writer;

/* path: the final name; the temporary one is path + ".tmp". */
int tsm_writer_open(const struct tsm_fs *fs, const char *path, struct tsm_writer **w,
                    struct tsm_err *err);
/* The same for one of the two formats. */
int tsm_writer_open_as(bool dense, const struct tsm_fs *fs, const char *path, struct tsm_writer **w,
                       struct tsm_err *err);
/* Appends an encoded block without its CRC, which is computed here. A block of the other format is
 * converted, so tsm_writer_fits() is only right for blocks of the file's own. */
int tsm_writer_block(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                     int64_t tmax, const uint8_t *block, size_t len, struct tsm_err *err);
/* The same for a block that is copied from another file: the `len` bytes start with its CRC. */
int tsm_writer_copy(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                    int64_t tmax, const uint8_t *crc_and_block, size_t len, struct tsm_err *err);
/* The summary of the block that was appended last. A block may be without one. */
void tsm_writer_summary(struct tsm_writer *w, const struct tsm_summary *s);
/* What waits for its place behind the blocks may use so many bytes of memory. The rest goes to
 * temporary files beside the path. SIZE_MAX, the default: all of it stays in memory. */
void tsm_writer_limit_memory(struct tsm_writer *w, size_t bytes);
/* The largest size of the file. The default, and the largest value, is TSM_MAX_FILE_SIZE. */
void tsm_writer_limit_size(struct tsm_writer *w, uint64_t bytes);
/* Whether a block still fits into this file: `len` is its size with the CRC. Two limits count: the
 * size of the file and the number of blocks of a key. When it does not fit, the caller starts
 * another file. The first block always fits. */
bool tsm_writer_fits(const struct tsm_writer *w, struct tsm_str key, size_t len);
/* The files that this one is made from, which are copied, and which of the outputs this one is. May
 * be called again until the file is finished. */
void tsm_writer_origins(struct tsm_writer *w, const struct tsm_origin *origins, size_t n,
                        struct tsm_part part);
/* Of the file if it were finished now. Before it is, the size of the index of series is a guess. */
uint64_t tsm_writer_size(const struct tsm_writer *w);
size_t tsm_writer_memory(const struct tsm_writer *w); /* held */
bool tsm_writer_empty(const struct tsm_writer *w);
/* Writes sections, seal, index and footer, calls fsync, and frees their memory. The file keeps its
 * temporary name, *tmp (valid until w is freed), so that the caller can look at it before
 * installing it. Only tsm_writer_install() or tsm_writer_abandon() may follow. */
int tsm_writer_finish(struct tsm_writer *w, const char **tmp, struct tsm_err *err);
/* Finishes the file, unless that is done, and gives it its name; both are durable then. Frees w,
 * also on failure. An empty writer installs nothing: use tsm_writer_abandon(). */
int tsm_writer_install(struct tsm_writer *w, struct tsm_err *err);
/* removes the temporary file and frees w; NULL is allowed */
void tsm_writer_abandon(struct tsm_writer *w);

#endif
