/* cli/env_filters.h: warns when environment variables limit a command to a part of the data. */
#ifndef TSM_CLI_ENV_FILTERS_H
#define TSM_CLI_ENV_FILTERS_H

#include "cli/options.h"

/* Prints a line to stderr for each variable that chooses a database, a policy, a shard or a time,
 * unless an argument overrides it. operands: paths or URLs. */
void tsm_warn_env_filters(const struct tsm_program *p, const char *const *operands, size_t n);

#endif
