/* cli/stored_rows.h: reads the stored rows that a table must not replace. */
#ifndef TSM_CLI_STORED_ROWS_H
#define TSM_CLI_STORED_ROWS_H

#include "cli/asker.h"
#include "cli/options.h"
#include "table/columns/known.h"

/* Answers a request by a query. A database or retention policy that does not exist has no rows. */
int tsm_stored_rows(struct tsm_asker *a, const struct tsm_csv_request *request,
                    struct tsm_err *err);
/* Sets `out` to command-line options that select the same database, without any password. */
void tsm_stored_location(const struct tsm_asker *a, const struct tsm_common *common,
                         struct tsm_buf *out);

#endif
