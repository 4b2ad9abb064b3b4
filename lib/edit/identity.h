/* edit/identity.h: compares commands by their meaning, however they are spelt. */
#ifndef TSM_EDIT_IDENTITY_H
#define TSM_EDIT_IDENTITY_H

#include "edit/command.h"

/* The same for all spellings of a request, at any time. 0: it is not valid. */
uint64_t tsm_edit_identity(const struct tsm_edit_arguments *r);
/* Whether two set-field commands apply the same formula, each to its own field. */
bool tsm_edit_assign_alike(const struct tsm_edit_command *a, const struct tsm_edit_command *b);

#endif
