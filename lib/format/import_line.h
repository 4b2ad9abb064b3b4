/*
 * format/import_line.h: comments with a meaning. They are in files of "influx -import",
 * "influx_inspect export" and "tsm-inspect export --header".
 *
 *   # DDL                               statements follow, one in each line, up to "# DML"
 *   # DML                               points follow
 *   # CONTEXT-DATABASE:name             the points that follow belong to this database
 *   # CONTEXT-RETENTION-POLICY:name     and to this policy
 *
 * Blanks around a name do not count. A name that has some stands between \" and \". No valid name
 * has a backslash, so this form is never taken for a plain name, here or by influx.
 *
 * Source: influxdb v1.8 importer/v8/importer.go.
 */
#ifndef TSM_FORMAT_IMPORT_LINE_H
#define TSM_FORMAT_IMPORT_LINE_H

#include "base/buf.h"

enum tsm_import_line {
    TSM_IMPORT_NONE, /* any other comment */
    TSM_IMPORT_STATEMENTS,
    TSM_IMPORT_POINTS,
    TSM_IMPORT_DATABASE,
    TSM_IMPORT_POLICY,
};

/* What a comment says. *name is the database or the policy, without blanks and quotes around
 * it. It borrows from the line. */
enum tsm_import_line tsm_import_line(struct tsm_str line, struct tsm_str *name);
/* Appends the line that names a database or a policy. gap: blanks after the colon. */
void tsm_import_line_add(struct tsm_buf *out, enum tsm_import_line kind, const char *gap,
                         struct tsm_str name);

#endif
