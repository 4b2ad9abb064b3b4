/* format/tsm_reader_end.h: several facts about a key, with one lookup of the key. */
#ifndef TSM_FORMAT_TSM_READER_END_H
#define TSM_FORMAT_TSM_READER_END_H

#include "format/tsm_reader.h"

/* Sets *t to the first or last time of key i, and *value as in a summary. Returns the type of the
 * value, or TSM_NONE if no summary has it. */
enum tsm_type tsm_reader_end(const struct tsm_reader *r, size_t i, bool last, int64_t *t,
                             uint64_t *value);

struct tsm_outline { /* of a block */
    int64_t tmin, tmax;
    bool is_last;    /* of its key */
    bool summarized; /* as tsm_reader_summary() */
    struct tsm_summary summary;
};
void tsm_reader_outline(const struct tsm_reader *r, size_t i, size_t entry, struct tsm_outline *o);

/* As tsm_reader_entry_at() from the first entry on, but it reads nothing before the file begins. */
static inline size_t tsm_reader_first_at(const struct tsm_reader *r, size_t i, int64_t t)
{
    return t <= r->tmin ? 0 : tsm_reader_entry_at(r, i, 0, t);
}

#endif
