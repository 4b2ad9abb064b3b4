/* edit/rule.h: applies an edit command to a chunk (a batch of points) in memory. It does not read
 * the database, so a chunk that is reloaded from the saved file always gives the same result. */
#ifndef TSM_EDIT_RULE_H
#define TSM_EDIT_RULE_H

#include "edit/chunk.h"
#include "edit/command.h"

struct tsm_edit_fault {
    uint64_t count;
    struct tsm_err first; /* the message for the first fault */
};

struct tsm_edit_rule {
    const struct tsm_edit_command *command;
    const struct tsm_name_set *types; /* the (field name, type) pairs at the edit's destination */
    /* These count the edit's values so far that collide with others or get no valid result. */
    struct tsm_edit_fault conflicts, invalid;
    uint64_t misfits; /* the number of computed values so far that do not fit their field's type */
    uint64_t values;  /* the running total of changed values */
};

/* Computes the chunk's new values from its old ones. Values already stored at the target need not
 * be loaded yet. field-to-tag removes the values that it does not change from the chunk. */
int tsm_edit_derive(struct tsm_edit_rule *r, struct tsm_edit_chunk *c, struct tsm_err *err);
/* Resolves conflicts between the derived values and the target's existing values. */
void tsm_edit_resolve(struct tsm_edit_rule *r, struct tsm_edit_chunk *c);

/* Looks up a field in a set of (name, type) pairs. Returns its type, or TSM_NONE if absent. */
enum tsm_type tsm_edit_type_in(const struct tsm_name_set *types, struct tsm_str field);

#endif
