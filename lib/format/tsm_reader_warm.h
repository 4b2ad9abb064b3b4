/* format/tsm_reader_warm.h: prefetches parts of a data file's index into the CPU cache. */
#ifndef TSM_FORMAT_TSM_READER_WARM_H
#define TSM_FORMAT_TSM_READER_WARM_H

#include "format/tsm_reader.h"

/* Prefetches the type of key i, and the index entry and summary of its last block, into the CPU
 * cache. Does nothing for a dense file, a file without summaries, or the last key. */
void tsm_reader_warm_last(const struct tsm_reader *r, size_t i);
/* Prefetches the offset of key i, which tsm_reader_warm_last() would otherwise wait for. */
void tsm_reader_warm_place(const struct tsm_reader *r, size_t i);

#endif
