/* format/tag_index_make.h: making the index of series from keys that are in a mapped file. */
#ifndef TSM_FORMAT_TAG_INDEX_MAKE_H
#define TSM_FORMAT_TAG_INDEX_MAKE_H

#include "format/tag_index.h"

/* Adds everything up to the checksums to `to`. memory: for sorting, in bytes; besides it takes 4
 * bytes for each series and tag. The result does not depend on it. The keys are in the mapping: its
 * pages are given back now and then, so they do not count as memory. */
void tsm_tag_index_make_mapped(const struct tsm_key_texts *keys, const struct tsm_map_file *mapping,
                               size_t memory, struct tsm_page_writer *to);

#endif
