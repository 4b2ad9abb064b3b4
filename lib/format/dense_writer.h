/*
 * format/dense_writer.h: the blocks, index and summaries of a dense file, for format/tsm_writer.c.
 *
 * The caller has checked the order of keys and blocks. The bytes depend on nothing but them.
 */
#ifndef TSM_FORMAT_DENSE_WRITER_H
#define TSM_FORMAT_DENSE_WRITER_H

#include "codec/dense.h"
#include "codec/summary.h"
#include "format/spool.h"

struct tsm_dense_writer;

/* The spools get the index and the content of the section of summaries. beside: the path for their
 * temporary files. All must outlive the writer. */
struct tsm_dense_writer *tsm_dense_writer_new(struct tsm_spool *index, struct tsm_spool *summaries,
                                              const char *beside);
void tsm_dense_writer_free(struct tsm_dense_writer *w); /* NULL is allowed */
/* What a spool may keep in memory. */
void tsm_dense_writer_limit(struct tsm_dense_writer *w, size_t bytes);

void tsm_dense_writer_key(struct tsm_dense_writer *w, struct tsm_str key, enum tsm_type type);
struct tsm_str tsm_dense_writer_last_key(const struct tsm_dense_writer *w);
/* Appends a block of the last key to the file. */
int tsm_dense_writer_block(struct tsm_dense_writer *w, struct tsm_file *file,
                           const struct tsm_block_parts *b, struct tsm_err *err);
/* Of the last block. */
void tsm_dense_writer_summary(struct tsm_dense_writer *w, const struct tsm_summary *s);

/* The most that index and summaries would take if they ended now. */
uint64_t tsm_dense_writer_size(const struct tsm_dense_writer *w);
size_t tsm_dense_writer_memory(const struct tsm_dense_writer *w); /* without the spools */
/* Completes both spools. */
int tsm_dense_writer_end(struct tsm_dense_writer *w, uint64_t blocks_end, struct tsm_err *err);

#endif
