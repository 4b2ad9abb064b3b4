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

enum { TSM_TOML_DEPTH = 64 }; /* the maximum nesting of tables and arrays */

struct tsm_toml {
    enum tsm_toml_type type;
    size_t line;
    /* `key` and `text` are NUL-terminated, but may also contain NUL bytes. */
    struct tsm_str key;  /* the name in the parent table; empty for an array item */
    struct tsm_str text; /* a string's content; other scalars as they are written */
    int64_t integer;
    struct tsm_toml *first, *next; /* the first child and the next sibling, in document order */
};

/* Parses text into a tree in the arena. Unlike the standard, it allows non-UTF-8 comments. Fails
 * with TSM_EPARSE and "NAME:LINE: cause", never quoting the text, which may be secret. */
int tsm_toml_parse(struct tsm_str text, const char *name, struct tsm_arena *a,
                   const struct tsm_toml **root, struct tsm_err *err);

#endif
