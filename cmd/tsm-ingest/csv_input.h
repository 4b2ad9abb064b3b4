/* tsm-ingest/csv_input.h: what a load of CSV is told: by the options, and by the database. */
#ifndef TSM_INGEST_CSV_INPUT_H
#define TSM_INGEST_CSV_INPUT_H

#include "cli/asker.h"
#include "cli/options.h"
#include "store/engine/load.h"

/* As they were given; NULL: not at all. */
struct tsm_csv_arguments {
    const char *measurement, *measurement_column, *tags, *duplicates, *fields, *types, *time,
        *time_format, *date_order, *first_year, *time_zone, *time_zone_column, *decimal, *null,
        *separator, *trim, *skip, *columns, *encoding, *line_end, *units, *short_rows, *long_rows,
        *skip_rows, *negative;
};

/* Completes load->csv_options, or ends the program. The rest of `load` says what is read. */
void tsm_csv_arguments_check(const struct tsm_program *p, const struct tsm_csv_arguments *a,
                             struct tsm_load_options *load);

/* Adds the fields of a measurement to `known`, and its tags if they are wanted. Empty: of all
 * measurements. TSM_ENOTFOUND: there is no such database or policy yet. */
int tsm_csv_describe(struct tsm_asker *a, struct tsm_str measurement, bool tags,
                     struct tsm_csv_known *known, struct tsm_err *err);

#endif
