/* table/json/tree.h: holds a parsed JSON document of any size in bounded memory. */
#ifndef TSM_TABLE_JSON_TREE_H
#define TSM_TABLE_JSON_TREE_H

#include "base/buf.h"
#include "sys/fs.h"

/* Bytes that move to an unnamed temporary file when they grow. Zeroed, it is empty. */
struct tsm_json_spill {
    struct tsm_buf tail; /* the bytes after those in the file */
    size_t filed;
    int fd, error; /* fd is valid if `filed`; error is the first errno */
    struct tsm_map_file map;
};

/* Call this after appending to s->tail. */
void tsm_json_spill_trim(struct tsm_json_spill *s);
/* Ends the writing. *all is valid until the release. */
int tsm_json_spill_view(struct tsm_json_spill *s, struct tsm_str *all, struct tsm_err *err);
void tsm_json_spill_release(struct tsm_json_spill *s);

/* Keys and strings keep their escapes, so the reader of lines checks them for each row. */
struct tsm_json_node {
    char kind; /* '{', '[', '"', '0' (a number or boolean), 'n' (null), or 0 for no node */
    struct tsm_str key, text; /* the text of an object or array is its encoded children */
    const char *end;          /* of the last sibling */
    struct tsm_json_tree *tree;
};

struct tsm_json_tree *tsm_json_tree_new(void);
/* Takes text off *text, up to the end of the document, and then sets *root. NaN counts as null.
 * Returns TSM_EPARSE for invalid JSON. */
int tsm_json_tree_parse(struct tsm_json_tree *t, struct tsm_str *text, struct tsm_json_node *root,
                        struct tsm_err *err);
/* Returns rc, or an error if the temporary file could not be read. Accepts NULL. */
int tsm_json_tree_close(struct tsm_json_tree *t, int rc, struct tsm_err *err);

struct tsm_json_node tsm_json_first(struct tsm_json_node parent);
struct tsm_json_node tsm_json_next(struct tsm_json_node n);
/* Appends a value as compact JSON, but stops once `out` is longer than a line may be. */
void tsm_json_print(struct tsm_buf *out, struct tsm_json_node n);

#define TSM_JSON_EACH(c, parent) \
    for (struct tsm_json_node c = tsm_json_first(parent); (c).kind; (c) = tsm_json_next(c))

#endif
