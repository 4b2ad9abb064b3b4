/*
 * codec/repeats.h: compares the strings of a column. Most columns repeat a few words, so whatever
 * is computed from a string need only be computed for its first occurrence.
 */
#ifndef TSM_CODEC_REPEATS_H
#define TSM_CODEC_REPEATS_H

#include <stdint.h>

#include "base/str.h"

/* Sets first[i] to the index of an equal string before s[i], or else to i. Each such index refers
 * to itself. Repeats may be missed, above all among many different strings. A string whose byte in
 * `nulls` is set is not read, and equals no other. nulls may be NULL. n is at most UINT32_MAX. */
void tsm_find_repeats(const struct tsm_str *s, const uint8_t *nulls, size_t n, uint32_t *first);

/* Sets out[i] to 1 if s[i] equals the word, and otherwise to 0. */
void tsm_find_word(const struct tsm_str *s, size_t n, struct tsm_str word, uint8_t *out);

#endif
