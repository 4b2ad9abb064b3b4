/* format/dense_kept.h: the memory of the texts that the index of a dense file keeps. */
#ifndef TSM_FORMAT_DENSE_KEPT_H
#define TSM_FORMAT_DENSE_KEPT_H

#include "format/dense_index.h"

size_t tsm_dense_kept_bytes(const struct tsm_dense_index *x); /* any thread */
/* Frees all results of tsm_dense_series(). Nobody else may be using the index. */
void tsm_dense_forget_series(struct tsm_dense_index *x);

#endif
