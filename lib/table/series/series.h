/*
 * table/series/series.h: decides what the series of a table are, and settles its finished points.
 *
 * Columns that tell the sample's rows of one time apart become tags. A wrong choice costs no data,
 * as a row that clashes (table/series/clash.h) refuses its file if it is in the sample, and is
 * rejected if it comes later.
 */
#ifndef TSM_TABLE_SERIES_SERIES_H
#define TSM_TABLE_SERIES_SERIES_H

#include "table/table.h"

/* ---- keys.c ---- */

/* Makes tags of the text fields that tell rows of one time apart. If only other fields do so, it
 * marks those as `proposed`. All columns must have a role already. */
void tsm_csv_find_tags(const struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows);

/* ---- series.c ---- */

/* Gives the part's points the tag of --file-tag, and takes out those that clash. `line` is the
 * number of lines before the part. TSM_EUSAGE: the file is refused. */
int tsm_csv_settle_series(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                          struct tsm_err *err);
/* Tells of the first row that was rejected for a clash, unless that is done. */
void tsm_csv_tell_clash(struct tsm_csv *csv);

/* ---- clash_message.c ---- */

/* Appends what the row shares with which earlier one, as a sentence about "this row". */
void tsm_csv_add_clash_cause(const struct tsm_csv *csv, const struct tsm_points *points,
                             const struct tsm_csv_clash *clash, struct tsm_buf *out);
/* Appends both rows and the choices (table/choice.h). `line` is as above. */
void tsm_csv_add_clash_choices(struct tsm_csv *csv, const struct tsm_points *points,
                               const struct tsm_csv_clash *clash, uint64_t line,
                               struct tsm_buf *out);

#endif
