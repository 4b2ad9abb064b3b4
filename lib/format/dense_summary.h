/*
 * format/dense_summary.h: the summary of a block as it is in a dense file.
 *
 * Section "SUMMARY2" has the records in pages with checksums (format/pages.h). The index says where
 * the record of a block begins. The bytes are specified in docs/format/dense.md.
 */
#ifndef TSM_FORMAT_DENSE_SUMMARY_H
#define TSM_FORMAT_DENSE_SUMMARY_H

#include "codec/summary.h"

#define TSM_DENSE_SUMMARY_SECTION "SUMMARY2"
enum { TSM_DENSE_SUMMARY_MOST = 96 }; /* bytes of a record */

/* Appends the record. s->n is 0 for a block without a summary. tmin: the block's first time. */
void tsm_dense_summary_put(struct tsm_buf *out, enum tsm_type type, int64_t tmin,
                           const struct tsm_summary *s);
/* Reads the record at the start of any bytes. n: the values of the block. False: the block has no
 * summary, or it is damaged. */
bool tsm_dense_summary_get(const uint8_t *p, size_t len, enum tsm_type type, int64_t tmin,
                           uint64_t n, struct tsm_summary *s);

#endif
