/* edit/command.h: a request, parsed. It says which values are read, and where they go. */
#ifndef TSM_EDIT_COMMAND_H
#define TSM_EDIT_COMMAND_H

#include "edit/edit.h"
#include "query/change/delete_typos.h"

/* The numbers go into the names of saved files. */
enum tsm_edit_command_kind {
    TSM_EDIT_RENAME_MEASUREMENT,
    TSM_EDIT_RENAME_FIELD,
    TSM_EDIT_RENAME_TAG,
    TSM_EDIT_SET_TAG,
    TSM_EDIT_CONVERT,
    TSM_EDIT_SET_FIELD,
    TSM_EDIT_FIELD_TO_TAG,
    TSM_EDIT_SHIFT_TIME,
    TSM_EDIT_DELETE_VALUES,
};

enum tsm_edit_choice {
    TSM_EDIT_REFUSE,
    TSM_EDIT_SOURCE,
    TSM_EDIT_TARGET,
    TSM_EDIT_DROP,
    TSM_EDIT_KEEP
};

/* Pairs are indexed by enum tsm_edit_side. All names are terminated. */
struct tsm_edit_command {
    enum tsm_edit_command_kind verb;
    bool in_place; /* no name changes */
    enum tsm_edit_choice on_conflict, on_invalid;
    struct tsm_str measurement[2];
    struct tsm_str field[2]; /* empty: all */
    struct tsm_str tag[2], tag_value;
    int64_t by;                  /* of shift-time; else 0 */
    enum tsm_type type;          /* of convert */
    struct tsm_expr *expression; /* of set-field */
    struct tsm_expr *where;      /* as written; or NULL */
    struct tsm_expr *filter;     /* its part without the time; or NULL */
    int64_t from, to;            /* inclusive */
    /* These are set by tsm_edit_command_bind(). */
    struct tsm_str condition;
    const struct tsm_str *inputs; /* the fields to read, ascending */
    size_t ninputs;               /* 0: all */
    struct tsm_str assignment;    /* of set-field, with ::field or ::tag behind each name */
    struct tsm_ast where_tree, tree;
};

static inline bool tsm_edit_changes_measurement(const struct tsm_edit_command *c)
{
    return c->verb == TSM_EDIT_RENAME_MEASUREMENT || c->verb == TSM_EDIT_SHIFT_TIME;
}

/* c borrows from the request, and is to be released in any case. TSM_EUSAGE. */
int tsm_edit_command_parse(struct tsm_edit_command *c, const struct tsm_edit_arguments *r,
                           int64_t now, struct tsm_err *err);
/* Decides which names are tags and which are fields. TSM_EUSAGE or TSM_EQUERY for wrong ones. */
int tsm_edit_command_bind(struct tsm_edit_command *c, const struct tsm_typo_schema *schema,
                          struct tsm_err *err);
void tsm_edit_command_release(struct tsm_edit_command *c);

/* Whether the command takes values from this series, --where aside. Then key is set to the series
 * that gets them, or to nothing if no line can name it. A series that gets values from others never
 * gives any. *clash: it has both tags of rename-tag, with different values. For field-to-tag
 * the target depends on the row, and key is that of the series itself. */
bool tsm_edit_command_target(const struct tsm_edit_command *c, const struct tsm_series *s,
                             struct tsm_buf *key, bool *clash);
/* The same for a field of such a series. */
bool tsm_edit_command_takes(const struct tsm_edit_command *c, struct tsm_str field,
                            enum tsm_type type);

#endif
