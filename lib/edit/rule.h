/* edit/rule.h: makes the new values of a chunk from its old ones. It looks at nothing else, so a
 * saved chunk always gives the same result. */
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
    const struct tsm_name_set *types; /* the target's fields in the shard; the kind is the type */
    struct tsm_edit_fault conflicts, invalid; /* running totals over all chunks */
    uint64_t misfits; /* the running total of invalid results that another type could hold */
    uint64_t values;  /* the running total of changed values */
};

/* Computes the chunk's new values from its old ones. Values already stored at the target need not
 * be loaded yet. field-to-tag removes the values that it does not change from the chunk. */
int tsm_edit_derive(struct tsm_edit_rule *r, struct tsm_edit_chunk *c, struct tsm_err *err);
/* Resolves conflicts between the derived values and the target's existing values. */
void tsm_edit_resolve(struct tsm_edit_rule *r, struct tsm_edit_chunk *c);

/* Returns a field's type, which `types` stores as the kind of its name, or TSM_NONE if absent. */
enum tsm_type tsm_edit_type_in(const struct tsm_name_set *types, struct tsm_str field);

#endif
