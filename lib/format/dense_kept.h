/* format/dense_kept.h: measures and frees the strings that a dense file's index has cached. */
#ifndef TSM_FORMAT_DENSE_KEPT_H
#define TSM_FORMAT_DENSE_KEPT_H

#include "format/dense_index.h"

size_t tsm_dense_kept_bytes(const struct tsm_dense_index *x); /* This call is thread-safe. */
/* Frees the series keys that tsm_dense_series() has cached. Nobody else may be using the index. */
void tsm_dense_forget_series(struct tsm_dense_index *x);

#endif
