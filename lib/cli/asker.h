/*
 * cli/asker.h: one way to ask a directory, TSM files or a server: for tsm-query, and for what it
 * has to know beside the answer (names for the completion, and for hints).
 */
#ifndef TSM_CLI_ASKER_H
#define TSM_CLI_ASKER_H

#include "client/client.h"
#include "query/context/row_sink.h"
#include "query/query.h"

struct tsm_asker {
    struct tsm_query_options options; /* database and policy also count for a server */
    struct tsm_client *client;        /* NULL: options say what is read */
    const char *settings;             /* see client/remote_query.h */
};

/* As tsm_query_run(). needs_tags: see client/remote_query.h. */
int tsm_ask(struct tsm_asker *a, struct tsm_str text, bool needs_tags, struct tsm_sink *sink,
            uint64_t *rows, struct tsm_err *err);

/* Calls take() for each row of an answer. TSM_EQUERY with its text: a statement has failed. */
int tsm_ask_rows(struct tsm_asker *a, struct tsm_str query, tsm_row_fn *take, void *ctx,
                 struct tsm_err *err);

/* The texts in a column of an answer, in its order. *names is to be released in any case. */
int tsm_ask_names(struct tsm_asker *a, const char *query, size_t column, struct tsm_names *names,
                  struct tsm_err *err);
/* The same for `count` adjacent columns, row after row. */
int tsm_ask_columns(struct tsm_asker *a, const char *query, size_t column, size_t count,
                    struct tsm_names *names, struct tsm_err *err);

/* Whether the first column of an answer has the name. */
int tsm_ask_has(struct tsm_asker *a, const char *query, struct tsm_str name, bool *has,
                struct tsm_err *err);
/* After a failure: whether the asker's database, or this policy of it, is known not to exist. */
bool tsm_ask_is_missing(struct tsm_asker *a, struct tsm_str rp);

#endif
