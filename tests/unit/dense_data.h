/*
 * tests/unit/dense_data.h: seeded columns for tests of the dense format, and a second decoder.
 *
 * The golden files hold these columns. So a shape never changes, and new ones go to the end.
 */
#ifndef DENSE_DATA_H
#define DENSE_DATA_H

#include "codec/varints.h"
#include "format/tsm_reader.h"
#include "format/tsm_writer.h"

enum shape {
    INT_CONSTANT,
    INT_STEADY,
    INT_SQUARES,
    INT_CURVE,
    INT_WALK,
    INT_HALVING,
    INT_SKEWED,
    INT_SPARSE,
    INT_MULTIPLES,
    INT_WORDS,
    INT_EXTREMES,
    UINT_NOISE,
    UINT_WIDTHS,
    UINT_EXTREMES,
    FLOAT_CONSTANT,
    FLOAT_CENTS,
    FLOAT_EXCEPTIONS,
    FLOAT_SINGLES,
    FLOAT_NOISE,
    FLOAT_POSITIVE,
    FLOAT_WORDS,
    FLOAT_EXTREMES,
    BOOL_NOISE,
    BOOL_RARE,
    STRING_EMPTY,
    STRING_WORDS,
    STRING_SHORT,
    STRING_LINES, /* zstd */
    STRING_LONG,  /* zstd */
    SHAPES
};
enum pace { REGULAR, JITTER, GAPS, WHOLE_RANGE, PACES };

uint64_t next_random(uint64_t *state);
/* Only integers are computed. The C library makes floats of their digits. */
void make_column(struct tsm_values *c, enum shape shape, enum pace pace, size_t n, uint64_t seed);
/* got has n points, which are to the bit the first n of want. */
void assert_points(const struct tsm_values *got, const struct tsm_values *want, size_t n);

/* Writes the points [from, to) as a block with its summary. */
void put_points(struct tsm_writer *w, bool dense, struct tsm_str key, const struct tsm_values *c,
                size_t from, size_t to);
void load_file(const char *path, struct tsm_buf *out);
void save_file(const char *path, const uint8_t *p, size_t n);

/* ---- a decoder that follows docs/format/dense.md bit by bit, and notes what it meets ---- */

enum form {
    FORM_REGULAR,
    FORM_TIMES,
    FORM_ORDER_0,
    FORM_ORDER_1,
    FORM_ORDER_2,
    FORM_CONSTANT_0,
    FORM_CONSTANT_1,
    FORM_CONSTANT_2,
    FORM_FOLDED,
    FORM_DIVIDED,
    FORM_CENTERED,
    FORM_ONE_BIN,
    FORM_BINS,
    FORM_UNARY,
    FORM_SPARSE,
    FORM_DOUBLE,
    FORM_SINGLE,
    FORM_BITS,
    FORM_CORRECTED,
    FORM_NUMBER_WORDS,
    FORM_FLOAT_WORDS,
    FORM_STRING_WORDS,
    FORM_TEXT,
    FORM_ZSTD,
    FORMS
};
#define ALL_FORMS ((1u << FORMS) - 1)

/* Asserts that the block holds these points. Returns a bit for each form in it. */
unsigned check_by_specification(const uint8_t *block, size_t len, const struct tsm_values *want);

#endif
