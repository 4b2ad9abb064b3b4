/* tsm-query/text_files.h: operands in the formats of tsm-ingest, which are loaded for a query. */
#ifndef TSM_CMD_QUERY_TEXT_FILES_H
#define TSM_CMD_QUERY_TEXT_FILES_H

#include "cli/csv_input.h"
#include "cli/rejects.h"
#include "tsm-query/scratch.h"

struct tsm_text_files {
    const struct tsm_program *program;
    struct tsm_csv_arguments *arguments;
    bool names_database; /* --database is meant for this run, unlike TSM_DB */
    /* The caller zeroes the rest, and closes `scratch` in the end. */
    struct tsm_temp_engine scratch;
    struct tsm_rejects rejects;
    bool rejected_line_protocol;
    bool lost_rows; /* a wrong guess about a table has lost rows */
};

/* Returns true if there are operands, and none is a TSM file by its name or its first bytes. */
bool tsm_text_files_given(char *const *operands);

/* Loads query->files, and changes `query` so that it reads their points. Rejected lines are
 * reported and counted. Nothing is read if `text` cannot be parsed, which running it will report,
 * or if it would change data (TSM_EQUERY). Wrong options end the program. */
int tsm_text_files_load(struct tsm_text_files *t, struct tsm_str text,
                        struct tsm_query_options *query, struct tsm_err *err);

/* Prints the first names in the answer to a SHOW statement, quoted as a query needs them. */
void tsm_text_files_list(const struct tsm_text_files *t, struct tsm_asker *a, const char *title,
                         const char *show);

#endif
