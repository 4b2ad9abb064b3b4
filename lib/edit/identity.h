/* edit/identity.h: compares commands by their meaning, however they are spelt. */
#ifndef TSM_EDIT_IDENTITY_H
#define TSM_EDIT_IDENTITY_H

#include "edit/command.h"

/* Hashes r's command, database, policy and condition, ignoring redundant parentheses, the notation
 * of numbers and the current time. Returns 0 if r is invalid. */
uint64_t tsm_edit_identity(const struct tsm_edit_arguments *r);
/* Returns true if two set-field commands apply the same formula, each to its own field. */
bool tsm_edit_assign_alike(const struct tsm_edit_command *a, const struct tsm_edit_command *b);

#endif
