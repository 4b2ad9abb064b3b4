/* format/tag_list.h: the tags of a series key, read in place. Faster than tsm_series_parse() where
 * keys have no escapes. */
#ifndef TSM_FORMAT_TAG_LIST_H
#define TSM_FORMAT_TAG_LIST_H

#include "base/arena.h"
#include "format/series_key.h"

struct tsm_tag_list {      /* reusable */
    struct tsm_tag *items; /* ascending by key, if the series key is a stored one */
    size_t n, cap;
};

/* Texts point into key, or into the arena where they had escapes. */
int tsm_tag_list_parse(struct tsm_tag_list *l, struct tsm_str key, struct tsm_arena *a,
                       struct tsm_err *err);
void tsm_tag_list_release(struct tsm_tag_list *l);
/* The value of a tag; empty: there is no such tag. tags has n elements, ascending by key. */
struct tsm_str tsm_tag_value(const struct tsm_tag *tags, size_t n, struct tsm_str key);
/* The same in a series key, which is read only as far as needed. */
struct tsm_str tsm_tag_value_in(struct tsm_str series, struct tsm_str key, struct tsm_arena *a);
/* True only if the series has tags of just these names. May be false if it has escapes. */
bool tsm_tag_list_fits(const struct tsm_tag_list *l, struct tsm_str series);

#endif
