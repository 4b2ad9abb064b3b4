/* cli/csv_input.h: configures a CSV load from the command line and the database's schema. */
#ifndef TSM_CLI_CSV_INPUT_H
#define TSM_CLI_CSV_INPUT_H

#include "cli/asker.h"
#include "cli/options.h"
#include "store/engine/load.h"

/* The unparsed values of the command-line options for input files; NULL if not given. */
struct tsm_csv_arguments {
    const char *format, *precision, *file_tag;
    const char *measurement, *measurement_column, *tags, *duplicates, *fields, *types, *time,
        *time_format, *date_order, *first_year, *time_zone, *time_zone_column, *decimal, *null,
        *separator, *trim, *skip, *columns, *encoding, *line_end, *units, *short_rows, *long_rows,
        *skip_rows, *negative, *rows;
    char unless_json[100];
    struct tsm_csv_zones *zones; /* owns the rules of time_zone until the program ends */
};

/* Expands to the option table's entries for input files, which store their values in *a. Each
 * program chooses the names of the options for the format and for the timestamp precision. */
/* clang-format off */
#define TSM_OPT_INPUT(a, letter, format_name, precision_name) \
    {letter, format_name, TSM_OPT_CHOICE, "NAME", \
     "input format (default: csv for *.csv, jsonl for any JSON, else line)", \
     "line csv jsonl", NULL, &(a)->format}, \
    {0, precision_name, TSM_OPT_CHOICE, "UNIT", \
     "unit of integer timestamps (default: ns; detected in CSV and JSON)", \
     "ns us ms s m h", NULL, &(a)->precision}, \
    {0, "encoding", TSM_OPT_STRING, "NAME", \
     "encoding of the input, e.g. WINDOWS-1252 or UTF-16 (default UTF-8)", NULL, NULL, \
     &(a)->encoding}, \
    {0, "rows", TSM_OPT_STRING, "PATH", \
     "jsonl: keys that lead to the rows of a document, e.g. data.items", \
     NULL, NULL, &(a)->rows}, \
    {0, "measurement", TSM_OPT_STRING, "NAME", \
     "csv, jsonl: measurement of all rows (default: the name of the file)", \
     NULL, NULL, &(a)->measurement}, \
    {0, "measurement-column", TSM_OPT_STRING, "NAME", \
     "csv, jsonl: column that holds the measurement", \
     NULL, NULL, &(a)->measurement_column}, \
    {0, "tags", TSM_OPT_NAMES, "NAMES", \
     "csv, jsonl: columns that are tags, separated by commas", \
     NULL, NULL, &(a)->tags}, \
    {0, "file-tag", TSM_OPT_STRING, "NAME", \
     "csv, jsonl: add a tag that holds the name of the file", NULL, NULL, &(a)->file_tag}, \
    {0, "duplicates", TSM_OPT_CHOICE, "HOW", \
     "csv, jsonl: of rows with the same series and time, keep all (numbered by a tag) or the " \
     "last", \
     "keep last", NULL, &(a)->duplicates}, \
    {0, "fields", TSM_OPT_NAMES, "NAMES", \
     "csv, jsonl: columns that are fields, each as NAME or NAME:TYPE (default: all others)", \
     NULL, NULL, &(a)->fields}, \
    {0, "types", TSM_OPT_NAMES, "NAMES", \
     "csv, jsonl: types of some fields, each as NAME:TYPE", \
     NULL, NULL, &(a)->types}, \
    {0, "time", TSM_OPT_NAMES, "NAME", \
     "csv, jsonl: column of the times, or several, as DATE,CLOCK; now: the time at which a row" \
     " is read", \
     NULL, NULL, &(a)->time}, \
    {0, "time-format", TSM_OPT_STRING, "FORMAT", \
     "csv, jsonl: how times are written, e.g. '%d/%m/%Y %H:%M' (default: numbers and usual " \
     "forms are recognised)", \
     NULL, NULL, &(a)->time_format}, \
    {0, "date-order", TSM_OPT_CHOICE, "ORDER", \
     "csv, jsonl: order of day, month and year in dates like 03/04/24", \
     "dmy mdy ymd", NULL, &(a)->date_order}, \
    {0, "first-year", TSM_OPT_STRING, "YEAR", \
     "csv, jsonl: the earliest year that two digits mean, and the year of dates without one", \
     NULL, NULL, &(a)->first_year}, \
    {0, "time-zone-column", TSM_OPT_STRING, "NAME", \
     "csv, jsonl: column that has the zone of each row", \
     NULL, NULL, &(a)->time_zone_column}, \
    {0, "time-zone", TSM_OPT_STRING, "NAME", \
     "csv, jsonl: zone of times without an offset, e.g. Europe/Berlin, -04:00 or Local " \
     "(default: as the file states, else UTC)", \
     NULL, NULL, &(a)->time_zone}, \
    {0, "decimal", TSM_OPT_STRING, "CHAR", "csv: '.' or ',' before the fraction of a number", \
     NULL, \
     NULL, &(a)->decimal}, \
    {0, "negative", TSM_OPT_CHOICE, "FORM", \
     "csv: accounting reads (30) and 30- as -30 (default minus)", "minus accounting", NULL, \
     &(a)->negative}, \
    {0, "null", TSM_OPT_NAMES, "WORDS", \
     "csv, jsonl: words for a missing value, besides NaN, N/A, NULL and the like", \
     NULL, NULL, &(a)->null}, \
    {0, "units", TSM_OPT_NAMES, "NAMES", \
     "csv, jsonl: units in the cells of some fields, each as NAME:UNIT", NULL, NULL, \
     &(a)->units}, \
    {0, "separator", TSM_OPT_STRING, "CHAR", "csv: character between cells, tab, or blanks", NULL, \
     NULL, &(a)->separator}, \
    {0, "trim", TSM_OPT_CHOICE, "WHEN", "csv: remove the blanks around text", "yes no", NULL, \
     &(a)->trim}, \
    {0, "skip", TSM_OPT_STRING, "N", "csv: lines before the header", NULL, NULL, &(a)->skip}, \
    {0, "skip-rows", TSM_OPT_CHOICE, "KIND", \
     "csv: lines below the header to pass over; each kind includes those before it", \
     "empty totals footer untimed", NULL, &(a)->skip_rows}, \
    {0, "short-rows", TSM_OPT_CHOICE, "HOW", "csv: rows with fewer cells than the header", \
     "keep reject", NULL, &(a)->short_rows}, \
    {0, "long-rows", TSM_OPT_CHOICE, "HOW", \
     "csv: rows with more cells than the header (default reject)", "keep reject", NULL, \
     &(a)->long_rows}, \
    {0, "columns", TSM_OPT_NAMES, "NAMES", "csv: names of the columns, when there is no header", \
     NULL, NULL, &(a)->columns}, \
    {0, "line-end", TSM_OPT_CHOICE, "NAME", "line ending; lf includes CR LF", "lf cr", NULL, \
     &(a)->line_end}
#define TSM_HEADINGS_INPUT \
    {"columns of CSV and JSON", \
     "rows measurement* tags file-tag duplicates fields types null units"}, \
    {"times in CSV and JSON", "time time-* date-order first-year"}, \
    {"layout of CSV", "decimal negative separator trim skip *-rows columns"}
/* clang-format on */

/* Validates the input options in a, and sets the format, timestamp unit and CSV settings of `load`,
 * which must already have its paths and database. Exits with a usage error for a bad option. */
void tsm_csv_arguments_check(const struct tsm_program *p, struct tsm_csv_arguments *a,
                             struct tsm_load_options *load);

/* Prints a message of the readers of tables, with its choices (table/choice.h) as whole commands.
 * `argv` is as tsm_options_parse() has left it, and `operands` is its result. */
void tsm_csv_complain(const struct tsm_program *p, char *const *argv, int operands,
                      const char *message);

/* Queries the field names and types and the tag keys of a measurement (of all, if it is empty),
 * and adds them to `known`. Returns TSM_ENOTFOUND for a missing database or policy. */
int tsm_csv_describe(struct tsm_asker *a, struct tsm_str measurement, struct tsm_csv_known *known,
                     struct tsm_err *err);

#endif
