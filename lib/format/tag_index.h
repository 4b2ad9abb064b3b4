/*
 * format/tag_index.h: the series of a TSM file, by measurement and tag.
 *
 * Section "SERIES_1" has, in pages with checksums (format/pages.h):
 *
 *   for each measurement:
 *   4 bytes   for each series, ascending: the number of its first key
 *   for each tag:
 *   4 bytes   for each series that has it: the number of the series. They are in the order of their
 *             values, then of their numbers
 *   4 bytes   for each value, ascending: how many of these series have it or a smaller one
 *
 *   for each measurement, its names:
 *   2 bytes and text   the measurement, as in the keys
 *   1 byte    1: its series have tags; 0: it is the one series without
 *   4 bytes   number of fields, then for each, by name and type:
 *             1 byte type, 2 bytes and text: name
 *   4 bytes   number of tags, then for each, by name:
 *             2 bytes and text: name; 4 bytes number of values; 4 bytes number of series that have
 *             it; 4 bytes where the list of these series is
 *
 *   for each measurement:
 *   4 bytes   number of its first key
 *   4 bytes   number of the key behind its last one
 *   4 bytes   number of series
 *   4 bytes   where the list of its series is
 *   4 bytes   where its names are
 *
 *   4 bytes   number of measurements
 *
 * The values themselves are only in the keys. A measurement that has series with and without tags
 * is there twice, as the keys of others may stand between them.
 */
#ifndef TSM_FORMAT_TAG_INDEX_H
#define TSM_FORMAT_TAG_INDEX_H

#include "base/arena.h"
#include "codec/values.h"
#include "format/key_list.h"
#include "format/pages.h"

#define TSM_TAG_INDEX_SECTION "SERIES_1"

/* ---- reading ---- */

struct tsm_tag_index {
    struct tsm_pages pages;
    uint32_t nmeasurements, nkeys;
    uint64_t directory; /* offset */
};

struct tsm_index_tag {
    struct tsm_str name; /* unescaped */
    uint32_t nvalues, nseries;
    uint32_t order; /* offset of the list of its series */
};

struct tsm_index_field {
    struct tsm_str name;
    enum tsm_type type;
};

struct tsm_index_measurement {
    struct tsm_str name;      /* as in the keys */
    uint32_t first_key, end;  /* its keys are [first_key, end) */
    uint32_t nseries, series; /* offset of the list of its series */
    uint32_t names;           /* offset */
    bool tagged;
};

/* The functions below return false when the index is damaged. Then the keys know better. */

/* Any bytes may be given. x must be released in any case. */
bool tsm_tag_index_open(struct tsm_tag_index *x, const uint8_t *content, uint64_t size,
                        size_t nkeys);
void tsm_tag_index_release(struct tsm_tag_index *x);

/* Measurement i; they are in the order of their keys. Texts point into the file. */
bool tsm_tag_index_measurement(const struct tsm_tag_index *x, uint32_t i,
                               struct tsm_index_measurement *m);
/* The measurement with this name (as in the keys), with or without tags. m->nseries is 0 when there
 * is none. */
bool tsm_tag_index_find(const struct tsm_tag_index *x, struct tsm_str name, bool tagged,
                        struct tsm_index_measurement *m);
/* Its fields and tags; the arrays are in the arena. */
bool tsm_tag_index_names(const struct tsm_tag_index *x, const struct tsm_index_measurement *m,
                         struct tsm_arena *a, struct tsm_index_field **fields, size_t *nfields,
                         struct tsm_index_tag **tags, size_t *ntags);
/* The keys [*from, *to) of a series. */
bool tsm_tag_index_keys(const struct tsm_tag_index *x, const struct tsm_index_measurement *m,
                        uint32_t series, uint32_t *from, uint32_t *to);
/* Where the series with value number `value` of a tag are in its order: [*from, *to), not empty. */
bool tsm_tag_index_value(const struct tsm_tag_index *x, const struct tsm_index_tag *t,
                         uint32_t value, uint32_t *from, uint32_t *to);
/* The numbers [from, to) of a tag's order: 4 bytes each, big-endian. NULL: damaged. */
const uint8_t *tsm_tag_index_order(const struct tsm_tag_index *x, const struct tsm_index_tag *t,
                                   uint32_t from, uint32_t to);

#endif
