/* table/json/input.h: turns a stream of JSON documents into JSON lines. */
#ifndef TSM_TABLE_JSON_INPUT_H
#define TSM_TABLE_JSON_INPUT_H

#include "base/arena.h"
#include "table/json/document.h"

/* The caller zeroes it and sets the first group of members. */
struct tsm_json_input {
    const struct tsm_csv_options *opt;
    const char *name;
    bool lines;   /* an option or the file's name says that each line is a message */
    bool patient; /* the first document may wait until it is known whether more follow */
    void (*warn)(void *ctx, const char *message); /* of a refused later document; may be NULL */
    void *ctx;

    struct tsm_buf text; /* the caller appends the input here */
    bool ended;          /* and sets this at its end */
    bool hungry;         /* nothing more comes out without more input */
    bool converted;      /* the output differs from the input */
    bool plain;          /* the rest is JSON lines: once hungry, the stage can be left out */

    size_t start, at; /* in text: the start of the document, and the first unread byte */
    bool large;       /* the document's start is no longer in text */
    uint64_t line, breaks, documents, refused; /* breaks: line ends in the document */
    bool in_line, copying, timed, indented, partial;
    struct tsm_json_findings found;
    struct tsm_json_tree *tree;
    struct tsm_json_node root;
    struct tsm_json_spill rows;
    struct tsm_str unsent; /* of rows */
    struct tsm_err failure;
};

/* Appends about `max` bytes of lines, or fewer if it gets hungry. An error is final. */
int tsm_json_input_read(struct tsm_json_input *in, struct tsm_buf *out, size_t max,
                        struct tsm_err *err);
/* Returns what the documents have shown so far, as lines in the arena. */
struct tsm_str tsm_json_input_remarks(const struct tsm_json_input *in, struct tsm_arena *arena);
void tsm_json_input_release(struct tsm_json_input *in);

#endif
