/* table/text.h: the text of cells, and the lists of names in options. */
#ifndef TSM_TABLE_TEXT_H
#define TSM_TABLE_TEXT_H

#include "base/arena.h"
#include "codec/values.h"

/* Without spaces, tabs and no-break spaces around it. */
struct tsm_str tsm_csv_trim(struct tsm_str s);
/* Without a byte order mark. */
struct tsm_str tsm_csv_after_mark(struct tsm_str text);

/* Takes the next name off a list of the options. Commas separate; "\," is a comma in a name. */
bool tsm_csv_take_name(struct tsm_str *list, struct tsm_arena *a, struct tsm_str *name);
/* Takes what is before the first c off the text, and that c. Without one it takes all. */
struct tsm_str tsm_csv_take_until(struct tsm_str *text, char c);
bool tsm_csv_is_among(struct tsm_str word, struct tsm_str list, char separator);
/* Splits "temp:integer". TSM_NONE: there is no type. */
enum tsm_type tsm_csv_split_type(struct tsm_str *name);
/* Splits "power:W". Empty: there is no unit. */
struct tsm_str tsm_csv_split_unit(struct tsm_str *name);
/* Compares without regard to the case of ASCII letters. word is in lower case. */
bool tsm_csv_is_word(struct tsm_str s, const char *word);
/* Whether a list of the options has the name, with or without a type. */
bool tsm_csv_is_listed(struct tsm_str list, struct tsm_str name);

static inline bool tsm_csv_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool tsm_csv_is_letter(char c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}
/* Whether a name or tag value can stand in a key. */
bool tsm_csv_fits_key(struct tsm_str s);

#endif
