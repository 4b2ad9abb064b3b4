/*
 * cli/import.h: runs the statements in an input file of tsm-ingest, between "# DDL" and "#
 * DML" (format/import_line.h).
 */
#ifndef TSM_CLI_IMPORT_H
#define TSM_CLI_IMPORT_H

#include "client/remote_writer.h"
#include "store/engine/engine.h"

/*
 * Runs CREATE DATABASE and CREATE RETENTION POLICY, on the engine, or when that is NULL on the
 * writer's server. Refuses all other statements, as anybody may have made the file. When the
 * database exists, it gets the policy of the statement, because "influx_inspect export" writes one
 * CREATE DATABASE for each policy. dry_run: only parses the statement. TSM_EPARSE, TSM_EQUERY.
 */
int tsm_import_statement(struct tsm_engine *e, struct tsm_remote_writer *w, bool dry_run,
                         struct tsm_str text, struct tsm_err *err);

#endif
