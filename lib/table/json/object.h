/* table/json/object.h: parses a line of JSON, and flattens its objects into named values. */
#ifndef TSM_TABLE_JSON_OBJECT_H
#define TSM_TABLE_JSON_OBJECT_H

#include <yajl/yajl_parse.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/map.h"
#include "codec/values.h"

enum { TSM_JSONL_DEPTH = 32 }; /* the deepest nesting of objects and arrays */

/* The top-level objects "tags" and "fields" are sections: their keys get no prefix. */
enum tsm_jsonl_section { TSM_JSONL_TOP, TSM_JSONL_TAGS, TSM_JSONL_FIELDS, TSM_JSONL_SECTIONS };

/* A member is one string, number or boolean of a flattened JSON object. Nulls are left out. */
struct tsm_jsonl_member {
    struct tsm_str name; /* the keys and array indexes that lead to the value, joined by '_' */
    struct tsm_str text; /* a decoded string, or a number or boolean as it was written */
    enum tsm_type type;  /* TSM_STRING, TSM_BOOLEAN, or TSM_FLOAT for any number */
    enum tsm_jsonl_section section;
    size_t depth; /* the number of objects and arrays around the value */
};

/* An object holds the values of one point. */
struct tsm_jsonl_object {
    struct tsm_jsonl_member *members;
    size_t n, cap;
    struct tsm_map names[TSM_JSONL_SECTIONS];
};

/* A line has one object, several if it is a batch of Telegraf, or none if it is blank. */
struct tsm_jsonl_line {
    struct tsm_jsonl_object *objects;
    size_t n, cap;
    /* The outline encodes the keys, nesting and types. Lines with equal outlines have equal
     * members, except for their texts. These are in `values`, in the same order. */
    struct tsm_buf outline;
    struct tsm_str *values;
    size_t nvalues, capvalues;
    struct tsm_buf texts;
    void *tree; /* what tsm_jsonl_outline() keeps for the next line */
    struct tsm_arena arena;
};

/* Removes the first line from the text, and returns it without its line ending. */
struct tsm_str tsm_jsonl_take_line(struct tsm_str *text);
/* Parses one line of JSON into *line, which is zeroed or has an earlier result to replace. `most`
 * limits the number of values, unless it is 0. After TSM_EPARSE the line has no objects. */
int tsm_jsonl_parse(struct tsm_jsonl_line *line, struct tsm_str text, size_t most,
                    struct tsm_err *err);
/* Sets only the outline and the values, which is faster. Returns false for an invalid line. */
bool tsm_jsonl_outline(struct tsm_jsonl_line *line, struct tsm_str text, size_t most);
void tsm_jsonl_line_release(struct tsm_jsonl_line *line);

/* These functions look up a JSON value by name, or return NULL. tsm_jsonl_get() searches one
 * section; tsm_jsonl_find() tries the top level, then "tags", then "fields". */
const struct tsm_jsonl_member *tsm_jsonl_get(const struct tsm_jsonl_object *o,
                                             enum tsm_jsonl_section section, struct tsm_str name);
const struct tsm_jsonl_member *tsm_jsonl_find(const struct tsm_jsonl_object *o,
                                              struct tsm_str name);

/* Returns a parser that does not check UTF-8, as yajl's check would pass overlong forms. */
yajl_handle tsm_json_parser_new(const yajl_callbacks *callbacks, void *ctx);

#endif
