/*
 * table/json/template.h: finds the values of a JSON line that is written like an earlier one.
 *
 * A template is a valid line without its strings, numbers and booleans. A line that has the same
 * bytes between valid values is valid too, and has the same keys, so it needs no parser.
 */
#ifndef TSM_TABLE_JSON_TEMPLATE_H
#define TSM_TABLE_JSON_TEMPLATE_H

#include "base/arena.h"
#include "base/map.h"

/* A tree, in which templates share their beginnings. A zeroed one is empty. Free `nodes`. */
struct tsm_jsonl_templates {
    struct tsm_jsonl_node *nodes;
    size_t n, cap;
    size_t most; /* values in a template */
};

struct tsm_jsonl_value {
    struct tsm_str text; /* as written; a string without its quotes */
    bool escaped;
};

/* Adds the template of a valid line under a number, unless it has one. */
void tsm_jsonl_template_add(struct tsm_jsonl_templates *t, struct tsm_str line, uint32_t number,
                            struct tsm_arena *arena);
/* If the first line of the text fits a template, returns its number, fills `values`, and sets
 * *length to that of the line without its end. Otherwise returns TSM_MAP_NONE. */
uint32_t tsm_jsonl_template_match(const struct tsm_jsonl_templates *t, struct tsm_str text,
                                  struct tsm_jsonl_value *values, size_t *length);
/* Decodes a string with escapes into the arena. False: it has \u, which is left to the parser. */
bool tsm_jsonl_unescape(struct tsm_str *text, struct tsm_arena *arena);

#endif
