/* cli/env_filters.h: warns when environment variables limit a command to a part of the data. */
#ifndef TSM_CLI_ENV_FILTERS_H
#define TSM_CLI_ENV_FILTERS_H

#include "cli/options.h"

/* Warns on stderr of each environment variable that has set the database, policy, shard or time.
 * $TSM_DB is reported only if an operand is a URL, or a data directory with other databases. */
void tsm_warn_env_filters(const struct tsm_program *p, const char *const *operands, size_t n);

#endif
