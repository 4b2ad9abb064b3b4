/* store/inspect/mend_dense.h: reads a dense file whose frame or index is damaged. */
#ifndef TSM_STORE_MEND_DENSE_H
#define TSM_STORE_MEND_DENSE_H

#include "format/tsm_reader.h"

/* By its header, or by its index if the header is damaged. */
bool tsm_is_dense_file(const struct tsm_map_file *map);
/* A reader for keys and blocks, over a mended copy of the index in *index. Its keys have to be
 * checked. map and index must outlive it. NULL: no index is left. */
struct tsm_reader *tsm_mend_dense_file(const struct tsm_map_file *map, const char *path,
                                       struct tsm_buf *index);
void tsm_mended_close(struct tsm_reader *r); /* NULL is allowed */

#endif
