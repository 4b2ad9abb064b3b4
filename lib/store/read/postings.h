/*
 * store/read/postings.h: a thread-safe inverted index of tags for an append-only list of series.
 *
 * A tag is indexed on first use, and updated on later uses. This takes 4 bytes of memory per
 * series, and about 40 bytes plus the text per value. A caller sees only the series that it passes
 * in, even if another caller has indexed more.
 */
#ifndef TSM_STORE_POSTINGS_H
#define TSM_STORE_POSTINGS_H

#include "base/account.h"
#include "store/read/tag_select.h"

struct tsm_postings;

/* Creates an empty index. Its memory is charged to `account`, which must outlive the index. */
struct tsm_postings *tsm_postings_new(struct tsm_account *account);
struct tsm_postings *tsm_postings_share(struct tsm_postings *p);
void tsm_postings_free(struct tsm_postings *p); /* Drops a reference; p may be NULL. */

/* This struct is a caller's view of the index: the first n series of the indexed list. */
struct tsm_posted {
    struct tsm_postings *postings;
    uint32_t n;
    /* Returns the key of a series. The string is valid until the next call. */
    struct tsm_str (*key)(const void *ctx, size_t series);
    const void *ctx;
    const struct tsm_str *tags; /* all tag keys of the series, sorted */
    size_t ntags;
};

typedef void tsm_text_fn(void *ctx, struct tsm_str text);

/* Finds the series of l that may match the tag condition w, like tsm_tag_select(). */
int tsm_postings_select(const struct tsm_posted *l, const struct tsm_wanted *w,
                        struct tsm_series_numbers *found, struct tsm_err *err);
/* Returns the number of a tag's values, and passes them unsorted to each(), which may be NULL. The
 * strings are valid as long as the index. */
size_t tsm_postings_values(const struct tsm_posted *l, struct tsm_str tag, tsm_text_fn *each,
                           void *ctx);

#endif
