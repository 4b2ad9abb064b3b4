/*
 * table/json/json.h: reads JSON lines, for a struct tsm_csv whose layout says so.
 *
 * A sample of the objects is rewritten as a table, in which the CSV reader finds the time and the
 * tags. Keys may change from line to line, so all else is decided per value. As a field's first
 * value decides its type, one thread makes all decisions, in the order of the file. Other threads
 * convert the lines that need none (table/json/plan.h).
 */
#ifndef TSM_TABLE_JSON_JSON_H
#define TSM_TABLE_JSON_JSON_H

#include "base/time.h"
#include "table/json/object.h"
#include "table/table.h"

/* ---- sample.c ---- */

/* Returns the member that names the measurement in an object of Telegraf, of InfluxDB's client
 * libraries or of tsm-query. Returns NULL for other objects. */
const struct tsm_jsonl_member *tsm_jsonl_own_name(struct tsm_csv *csv,
                                                  const struct tsm_jsonl_object *o);
/* Returns the measurement name for a JSON object, or an empty string. *from is set to the JSON
 * member that supplied the name, or to NULL if none did. */
struct tsm_str tsm_jsonl_measurement(struct tsm_csv *csv, const struct tsm_jsonl_object *o,
                                     const struct tsm_jsonl_member **from);
/* Detects which key holds the timestamp in a sample of JSON lines. If one does, stores the detected
 * columns in csv->table. Returns TSM_EUSAGE if the times are ambiguous. */
int tsm_jsonl_detect(struct tsm_csv *csv, struct tsm_str lines, struct tsm_err *err);

/* ---- values.c ---- */

/* Returns true if, by its name and place, `m` may hold the time as well as `chosen` does. */
bool tsm_jsonl_is_rival(const struct tsm_csv *csv, const struct tsm_jsonl_member *m,
                        const struct tsm_jsonl_member *chosen);
/* Returns true if a rival's text gives another time than `time`, which was read from `chosen`. */
bool tsm_jsonl_is_other_time(struct tsm_str name, struct tsm_str text, struct tsm_str chosen,
                             int64_t time);
bool tsm_jsonl_is_missing(const struct tsm_csv *csv, struct tsm_str text, enum tsm_type type);
/* Parses trimmed text as a number or boolean of f->type. */
bool tsm_jsonl_read_plain(struct tsm_str text, struct tsm_field *f);
/* Returns true if a number in quotes names something, so that its spelling matters. */
bool tsm_jsonl_is_code(const struct tsm_jsonl_member *m, double number);
/* Sorts the tags, and sets the point's key and hash. Returns NULL, or why the point is invalid. */
const char *tsm_jsonl_make_key(struct tsm_series *series, struct tsm_point *p,
                               const struct tsm_field *fields, struct tsm_arena *arena,
                               struct tsm_buf *scratch);

/* ---- points.c ---- */

struct tsm_jsonl *tsm_jsonl_new(struct tsm_csv *csv);
/* Does the work of tsm_csv_parse(), with the lock for reading. */
void tsm_jsonl_prepare(const struct tsm_jsonl *j, struct tsm_csv_part *part);
/* Parses all JSON lines of part->text into the part's final points and rejected lines. `line` is
 * the number of lines before the part. Returns TSM_EUSAGE for unfit options or ambiguous input. */
int tsm_jsonl_settle(struct tsm_jsonl *j, struct tsm_csv_part *part, uint64_t line,
                     struct tsm_err *err);
/* Reports the tags and fields that options name but no input line had, and frees the reader. */
void tsm_jsonl_close(struct tsm_jsonl *j);
/* Returns true if corrected options may yet store more of the lines that were read. */
bool tsm_jsonl_may_need_reload(const struct tsm_jsonl *j);

#endif
