/* store/compact/size_as.h: estimates the size of a file in the other format. */
#ifndef TSM_STORE_SIZE_AS_H
#define TSM_STORE_SIZE_AS_H

#include "format/tsm_reader.h"

/* The bytes that the file would have as a dense file or as TSM. Converts a few hundred of its
 * blocks. Its keys have been checked. Damaged and evicted blocks count with their present size. */
uint64_t tsm_size_as(const struct tsm_reader *r, bool dense);

#endif
