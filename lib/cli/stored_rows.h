/* cli/stored_rows.h: reads the stored rows with which a CSV file is compared. */
#ifndef TSM_CLI_STORED_ROWS_H
#define TSM_CLI_STORED_ROWS_H

#include "cli/asker.h"
#include "cli/options.h"
#include "table/columns/known.h"

/* Queries the database for the requested measurement and time range, and appends the result to
 * `rows`. Returns TSM_ENOTFOUND if the database or retention policy does not exist. */
int tsm_stored_rows(struct tsm_asker *a, const struct tsm_csv_request *request,
                    struct tsm_points *rows, struct tsm_err *err);
/* Sets `out` to command-line options that select the same database, without any password. */
void tsm_stored_location(const struct tsm_asker *a, const struct tsm_common *common,
                         struct tsm_buf *out);

#endif
