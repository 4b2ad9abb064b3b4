/* format/toml.h: reads TOML 1.0 into a tree. */
#ifndef TSM_FORMAT_TOML_H
#define TSM_FORMAT_TOML_H

#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"

enum tsm_toml_type {
    TSM_TOML_TABLE,
    TSM_TOML_ARRAY,
    TSM_TOML_STRING,
    TSM_TOML_INTEGER,
    TSM_TOML_BOOLEAN,
    TSM_TOML_FLOAT,
    TSM_TOML_TIME, /* a date, a time of day, or both */
};

enum { TSM_TOML_DEPTH = 64 }; /* no tree is deeper */

struct tsm_toml {
    enum tsm_toml_type type;
    size_t line;
    /* Both are terminated, but may also contain zero bytes. */
    struct tsm_str key;  /* empty in an array */
    struct tsm_str text; /* a string's content; other scalars as they are written */
    int64_t integer;
    struct tsm_toml *first, *next; /* members and items, in the order of the text */
};

/* The tree lives in the arena. Unlike the standard, it allows comments that are not UTF-8.
 * TSM_EPARSE with "NAME:LINE: cause", which repeats nothing of the text, as that may be secret. */
int tsm_toml_parse(struct tsm_str text, const char *name, struct tsm_arena *a,
                   const struct tsm_toml **root, struct tsm_err *err);

#endif
