/*
 * store/read/tag_select.h: selects series by a condition on their tags, in the index of a file
 * (tag_lookup.h) or in one in memory (postings.h).
 */
#ifndef TSM_STORE_TAG_SELECT_H
#define TSM_STORE_TAG_SELECT_H

#include <stdint.h>

#include "base/err.h"
#include "base/str.h"

/* Which series may be wanted. The answer may have more series than that: the caller looks at the
 * tags of each. A series that lacks a tag has the empty value there. */
struct tsm_wanted {
    enum tsm_wanted_kind {
        TSM_WANT_ALL,
        TSM_WANT_EQUAL,   /* the tag has this value */
        TSM_WANT_UNEQUAL, /* it has any other */
        TSM_WANT_MATCH,   /* it has a value that matches */
        TSM_WANT_AND,
        TSM_WANT_OR,
    } kind;
    struct tsm_str tag, value; /* the value is not empty */
    int (*match)(const void *ctx, struct tsm_str value, struct tsm_err *err); /* 1, 0 or an error */
    const void *ctx;
    /* For all values but these, match() has one answer. NULL: that is not known. */
    const struct tsm_str *words;
    size_t nwords;
    const struct tsm_wanted *lhs, *rhs;
};

/* Whether a series without tags may be wanted. Then mostly nearly all are. */
bool tsm_wanted_untagged(const struct tsm_wanted *w);

/* Numbers of series in a measurement, ascending. */
struct tsm_series_numbers {
    const uint8_t *p; /* 4 bytes each, big-endian */
    size_t n;
    bool others;  /* not these are meant, but all others */
    uint8_t *own; /* p, when it is not in the index */
};

void tsm_series_numbers_release(struct tsm_series_numbers *x);

#define TSM_TAG_UNKNOWN UINT32_MAX

struct tsm_tag_source {
    uint32_t nseries;
    /* Turns to a tag, and returns how many values it has. TSM_TAG_UNKNOWN: there is no index. */
    uint32_t (*tag)(struct tsm_tag_source *s, struct tsm_str name);
    /* Its value number v. None is empty. Valid until the next call. */
    int (*value)(struct tsm_tag_source *s, uint32_t v, struct tsm_str *text, struct tsm_err *err);
    /* Sets p and n to the series with that value. They live as long as the index. */
    int (*series)(struct tsm_tag_source *s, uint32_t v, struct tsm_series_numbers *found,
                  struct tsm_err *err);
    /* The number of a value; beyond the tag's count if there is none. NULL: the values ascend. */
    uint32_t (*number)(struct tsm_tag_source *s, struct tsm_str text);
};

/* found->others is only set when that is every series: found->n is 0 then. The caller releases
 * *found, also after an error. Errors are those of the source, of match() and of the account. */
int tsm_tag_select(struct tsm_tag_source *s, const struct tsm_wanted *w,
                   struct tsm_series_numbers *found, struct tsm_err *err);

#endif
