/*
 * store/read/postings.h: an index of tags in memory, for a list of series that only grows.
 *
 * A tag is indexed when it is first asked for, and later for the series that came since. That takes
 * 4 bytes for each series, and about 40 and the text for each value. A caller sees only the series
 * that it names, also when another one has indexed more. Any thread.
 */
#ifndef TSM_STORE_POSTINGS_H
#define TSM_STORE_POSTINGS_H

#include "base/account.h"
#include "store/read/tag_select.h"

struct tsm_postings;

/* The account counts their memory, and must outlive them. */
struct tsm_postings *tsm_postings_new(struct tsm_account *account);
struct tsm_postings *tsm_postings_share(struct tsm_postings *p);
void tsm_postings_free(struct tsm_postings *p); /* NULL is allowed */

/* The first n series of the list. */
struct tsm_posted {
    struct tsm_postings *postings;
    uint32_t n;
    struct tsm_str (*key)(const void *ctx, size_t series); /* valid until the next call */
    const void *ctx;
    const struct tsm_str *tags; /* ascending; no series has another tag */
    size_t ntags;
};

typedef void tsm_text_fn(void *ctx, struct tsm_str text);

/* As tsm_tag_select(). */
int tsm_postings_select(const struct tsm_posted *l, const struct tsm_wanted *w,
                        struct tsm_series_numbers *found, struct tsm_err *err);
/* Returns how many values a tag has, and gives them to each(), which may be NULL, in no order. They
 * live as long as the postings. */
size_t tsm_postings_values(const struct tsm_posted *l, struct tsm_str tag, tsm_text_fn *each,
                           void *ctx);

#endif
