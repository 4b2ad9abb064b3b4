/* tsm-query/dry_run.h: --dry-run turns deletes into queries that count. */
#ifndef TSM_QUERY_DRY_RUN_H
#define TSM_QUERY_DRY_RUN_H

#include "cli/asker.h"

/* Appends queries that count what the statements would delete. Refuses what they would be refused
 * for. TSM_EUSAGE: one of them is no delete. */
int tsm_dry_run_queries(struct tsm_asker *a, struct tsm_str text, struct tsm_buf *out,
                        struct tsm_err *err);

#endif
