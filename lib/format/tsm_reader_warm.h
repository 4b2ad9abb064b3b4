/* format/tsm_reader_warm.h: has the processor load what a reader will soon need of a key. */
#ifndef TSM_FORMAT_TSM_READER_WARM_H
#define TSM_FORMAT_TSM_READER_WARM_H

#include "format/tsm_reader.h"

/* The type of key i, and the entry and summary of its last block. Only a hint. */
void tsm_reader_warm_last(const struct tsm_reader *r, size_t i);

#endif
