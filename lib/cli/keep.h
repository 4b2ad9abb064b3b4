/* cli/keep.h: the --keep options of the commands that make backups. */
#ifndef TSM_CLI_KEEP_H
#define TSM_CLI_KEEP_H

#include "backup/keep.h"
#include "cli/options.h"

#define TSM_OPT_KEEP_RULE(k, rule, help)                                               \
    {                                                                                  \
        0, "keep-" #rule, TSM_OPT_COUNT, "N", "backup: " help, "1..", NULL, &(k)->rule \
    }
#define TSM_OPT_KEEP(k)                                                          \
    TSM_OPT_KEEP_RULE(k, last, "make a dated generation, and keep the last N"),  \
        TSM_OPT_KEEP_RULE(k, daily, "keep one generation for each of N days"),   \
        TSM_OPT_KEEP_RULE(k, weekly, "keep one generation for each of N weeks"), \
        TSM_OPT_KEEP_RULE(k, monthly, "keep one generation for each of N months")

/* If keep has a rule, sets keep->zone to the local time zone, which is never freed. Exits with
 * status 2 if the command line has a --keep option and is_backup is false. */
void tsm_keep_prepare(const struct tsm_program *p, struct tsm_keep *keep, bool is_backup);

#endif
