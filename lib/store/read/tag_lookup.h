/*
 * store/read/tag_lookup.h: finds series of a file by their tags, in the index that the file has of
 * them (format/tag_index.h).
 */
#ifndef TSM_STORE_TAG_LOOKUP_H
#define TSM_STORE_TAG_LOOKUP_H

#include "format/tsm_reader.h"
#include "store/read/tag_select.h"

/* As tsm_tag_select(). TSM_ECORRUPT: the index is damaged, or the keys are. */
int tsm_tag_lookup(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                   const struct tsm_wanted *w, struct tsm_series_numbers *found,
                   struct tsm_err *err);

/* Value number v of a tag. The text is in the file or in the arena. */
int tsm_tag_lookup_value(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                         const struct tsm_index_tag *t, uint32_t v, struct tsm_arena *a,
                         struct tsm_str *text, struct tsm_err *err);

#endif
