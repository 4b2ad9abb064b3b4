/*
 * query/context/access.h: what users may do. These are InfluxDB's users, privileges and error texts
 * (influxql's RequiredPrivileges, influxdb v1.8 services/meta/query_authorizer.go).
 * docs/compatibility.md lists where we ask for more than influxd does.
 */
#ifndef TSM_QUERY_ACCESS_H
#define TSM_QUERY_ACCESS_H

#include "meta/meta_db.h"
#include "influxql/ast.h"

/* What a statement needs: that the user is an admin, or has a privilege on a database. */
struct tsm_need {
    bool admin;
    int32_t privilege;       /* TSM_PRIVILEGE_READ, _WRITE or _ALL */
    struct tsm_str database; /* empty: neither the statement nor the query names one */
};

/* Calls each() for everything that a statement needs, for each database that it names or reaches.
 * database is the query's database; it stands for names without one. If each() returns anything but
 * TSM_OK, this stops and returns the same. */
int tsm_access_needs(const struct tsm_statement *st, struct tsm_str database,
                     int (*each)(void *ctx, const struct tsm_need *need), void *ctx);

/* Checks that a user may run all statements of a query. user is empty when nobody has logged in:
 * then only the creation of the first admin is allowed, as in influxd. TSM_EACCESS with influxd's
 * text, without "error authorizing query: ". */
int tsm_access_query(const struct tsm_meta *m, struct tsm_str user, const struct tsm_ast *ast,
                     struct tsm_str database, struct tsm_err *err);
bool tsm_access_is_admin(const struct tsm_meta *m, struct tsm_str user);
/* Whether the user has a privilege (ast.h) on a database. An admin has all of them. */
bool tsm_access_database(const struct tsm_meta *m, struct tsm_str user, int32_t privilege,
                         struct tsm_str database);
/* Checks that the user may write to a database. TSM_EACCESS: "\"%s\" user is not authorized to
 * write to database \"%s\"". */
int tsm_access_write(const struct tsm_meta *m, struct tsm_str user, struct tsm_str database,
                     struct tsm_err *err);
bool tsm_access_has_admin(const struct tsm_meta *m);

#endif
