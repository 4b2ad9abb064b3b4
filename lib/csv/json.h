/*
 * csv/json.h: reads JSON lines, for a struct tsm_csv whose layout says so.
 *
 * A sample of the objects is rewritten as a table, in which the CSV reader finds the time and the
 * tags. Keys may change from line to line, so all else is decided per value. As a field's first
 * value decides its type, the thread that settles also does the parsing.
 */
#ifndef TSM_CSV_JSON_H
#define TSM_CSV_JSON_H

#include "csv/json_object.h"
#include "csv/table.h"

/* ---- json_sample.c ---- */

/* Returns the member that names the measurement in an object of Telegraf, of InfluxDB's client
 * libraries or of tsm-query. Returns NULL for other objects. */
const struct tsm_jsonl_member *tsm_jsonl_own_name(struct tsm_csv *csv,
                                                  const struct tsm_jsonl_object *o);
/* Returns the object's measurement, or an empty string. *from is its member, or NULL. */
struct tsm_str tsm_jsonl_measurement(struct tsm_csv *csv, const struct tsm_jsonl_object *o,
                                     const struct tsm_jsonl_member **from);
/* Looks for the time in some lines, and sets csv->table if they have one. Returns TSM_EUSAGE if the
 * times are ambiguous. */
int tsm_jsonl_detect(struct tsm_csv *csv, struct tsm_str lines, struct tsm_err *err);

/* ---- json_points.c ---- */

struct tsm_jsonl *tsm_jsonl_new(struct tsm_csv *csv);
/* Works as tsm_csv_settle(), and always takes the whole text. */
int tsm_jsonl_settle(struct tsm_jsonl *j, struct tsm_csv_part *part, uint64_t line,
                     struct tsm_err *err);
/* Reports what concerns the whole input, and frees the reader. */
void tsm_jsonl_close(struct tsm_jsonl *j);

#endif
