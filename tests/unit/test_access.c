/* tests/unit/test_access.c: what users may do: the texts are influxd's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "query/context/access.h"
#include "influxql/parser.h"

#include "base/banned.h"

/* reader: READ on a; writer: WRITE on a; owner: ALL on a; none: nothing, and 0 on a. */
static void make_users(struct tsm_meta *m)
{
    static const struct {
        const char *name;
        int32_t privilege;
        bool admin;
    } users[] = {{"root", 0, true},
                 {"reader", 1, false},
                 {"writer", 2, false},
                 {"owner", 3, false},
                 {"none", 0, false}};
    *m = (struct tsm_meta){0};
    assert_int_equal(tsm_meta_create_database(m, TSM_STR("a"), NULL, NULL), TSM_OK);
    assert_int_equal(tsm_meta_create_database(m, TSM_STR("b"), NULL, NULL), TSM_OK);
    for (size_t i = 0; i < sizeof users / sizeof *users; i++) {
        struct tsm_str name = tsm_str_of(users[i].name);
        assert_int_equal(tsm_meta_create_user(m, name, TSM_STR("h"), users[i].admin, NULL), TSM_OK);
        if (!users[i].admin)
            assert_int_equal(
                tsm_meta_set_privilege(m, name, TSM_STR("a"), users[i].privilege, NULL), TSM_OK);
    }
}

/* NULL: allowed; else the message. */
static const char *ask(const struct tsm_meta *m, const char *user, const char *query,
                       struct tsm_err *err)
{
    struct tsm_ast ast;
    if (tsm_parse_query(tsm_str_of(query), &ast, err) != TSM_OK)
        fail_msg("%s: %s", query, err->msg);
    int rc = tsm_access_query(m, tsm_str_of(user), &ast, TSM_STR("a"), err);
    tsm_ast_release(&ast);
    assert_true(rc == TSM_OK || rc == TSM_EACCESS);
    return rc == TSM_OK ? NULL : err->msg;
}

enum { READ = 1, WRITE = 2, OWNER = 4, NONE = 8 };

/* ---- every kind of statement -------------------------------------------------------------------
 * */

struct needs {
    const char *query, *needs; /* the query's database is a */
};

/* A new kind of statement has to say here what it needs. */
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
static struct needs of_kind(enum tsm_statement_kind kind)
{
    switch (kind) {
    case TSM_STATEMENT_SELECT:
        return (struct needs){"SELECT v INTO b..y FROM c..m, n", "READ c, READ a, WRITE b"};
    case TSM_STATEMENT_EXPLAIN:
        return (struct needs){"EXPLAIN ANALYZE SELECT v FROM b..m", "READ b"};
    case TSM_STATEMENT_DELETE:
        return (struct needs){"DELETE FROM m", "ALL PRIVILEGES a, ALL PRIVILEGES a"};
    case TSM_STATEMENT_DROP_SERIES:
        return (struct needs){"DROP SERIES WHERE h = 'x'", "ALL PRIVILEGES a"};
    case TSM_STATEMENT_DROP_FIELD:
        return (struct needs){"DROP FIELD v FROM m", "ALL PRIVILEGES a, ALL PRIVILEGES a"};
    case TSM_STATEMENT_DROP_MEASUREMENT:
        return (struct needs){"DROP MEASUREMENT m", "admin"};
    case TSM_STATEMENT_DROP_SHARD:
        return (struct needs){"DROP SHARD 1", "admin"};
    case TSM_STATEMENT_SHOW_DATABASES: /* those that the user may see */
        return (struct needs){"SHOW DATABASES", ""};
    case TSM_STATEMENT_SHOW_RETENTION_POLICIES:
        return (struct needs){"SHOW RETENTION POLICIES ON b", "READ b"};
    case TSM_STATEMENT_SHOW_MEASUREMENTS:
        return (struct needs){"SHOW MEASUREMENTS ON b WITH MEASUREMENT = c..m", "READ b, READ c"};
    case TSM_STATEMENT_SHOW_SERIES:
        return (struct needs){"SHOW SERIES FROM b..m", "READ a, READ b"};
    case TSM_STATEMENT_SHOW_TAG_KEYS:
        return (struct needs){"SHOW TAG KEYS ON b FROM c..m, n", "READ b, READ c, READ b"};
    case TSM_STATEMENT_SHOW_TAG_VALUES:
        return (struct needs){"SHOW TAG VALUES FROM b..m WITH KEY = k", "READ a, READ b"};
    case TSM_STATEMENT_SHOW_FIELD_KEYS:
        return (struct needs){"SHOW FIELD KEYS ON b FROM c../x/", "READ b, READ c"};
    case TSM_STATEMENT_SHOW_CARDINALITY:
        return (struct needs){"SHOW SERIES EXACT CARDINALITY ON b", "READ b"};
    case TSM_STATEMENT_SHOW_CONTINUOUS_QUERIES: /* those that the user may see */
        return (struct needs){"SHOW CONTINUOUS QUERIES", "READ a"};
    case TSM_STATEMENT_SHOW_DIAGNOSTICS:
        return (struct needs){"SHOW DIAGNOSTICS", "admin"};
    case TSM_STATEMENT_SHOW_GRANTS:
        return (struct needs){"SHOW GRANTS FOR reader", "admin"};
    case TSM_STATEMENT_SHOW_QUERIES: /* the user's own */
        return (struct needs){"SHOW QUERIES", "READ a"};
    case TSM_STATEMENT_SHOW_SHARD_GROUPS:
        return (struct needs){"SHOW SHARD GROUPS", "admin"};
    case TSM_STATEMENT_SHOW_SHARDS:
        return (struct needs){"SHOW SHARDS", "admin"};
    case TSM_STATEMENT_SHOW_STATS:
        return (struct needs){"SHOW STATS FOR 'indexes'", "admin"};
    case TSM_STATEMENT_SHOW_SUBSCRIPTIONS:
        return (struct needs){"SHOW SUBSCRIPTIONS", "admin"};
    case TSM_STATEMENT_SHOW_USERS:
        return (struct needs){"SHOW USERS", "admin"};
    case TSM_STATEMENT_KILL_QUERY:
        return (struct needs){"KILL QUERY 1", "admin"};
    case TSM_STATEMENT_CREATE_DATABASE:
        return (struct needs){"CREATE DATABASE c", "admin"};
    case TSM_STATEMENT_DROP_DATABASE:
        return (struct needs){"DROP DATABASE a", "admin"};
    case TSM_STATEMENT_CREATE_RETENTION_POLICY:
        return (struct needs){"CREATE RETENTION POLICY p ON a DURATION 1d REPLICATION 1", "admin"};
    case TSM_STATEMENT_ALTER_RETENTION_POLICY:
        return (struct needs){"ALTER RETENTION POLICY p ON a DEFAULT", "admin"};
    case TSM_STATEMENT_DROP_RETENTION_POLICY:
        return (struct needs){"DROP RETENTION POLICY p ON b", "ALL PRIVILEGES b"};
    case TSM_STATEMENT_CREATE_USER:
        return (struct needs){"CREATE USER x WITH PASSWORD 'y'", "admin"};
    case TSM_STATEMENT_DROP_USER:
        return (struct needs){"DROP USER reader", "admin"};
    case TSM_STATEMENT_SET_PASSWORD:
        return (struct needs){"SET PASSWORD FOR reader = 'x'", "admin"};
    case TSM_STATEMENT_GRANT:
        return (struct needs){"GRANT READ ON a TO reader", "admin"};
    case TSM_STATEMENT_REVOKE:
        return (struct needs){"REVOKE ALL FROM reader", "admin"};
    case TSM_STATEMENT_CREATE_CONTINUOUS_QUERY:
        return (struct needs){"CREATE CONTINUOUS QUERY q ON b BEGIN SELECT max(v) INTO y FROM c..m "
                              "GROUP BY time(1m) END",
                              "READ b, READ c, WRITE a"};
    case TSM_STATEMENT_DROP_CONTINUOUS_QUERY:
        return (struct needs){"DROP CONTINUOUS QUERY q ON b", "ALL PRIVILEGES b"};
    case TSM_STATEMENT_CREATE_SUBSCRIPTION:
        return (struct needs){"CREATE SUBSCRIPTION s ON a.p DESTINATIONS ALL 'udp://h:9'", "admin"};
    case TSM_STATEMENT_DROP_SUBSCRIPTION:
        return (struct needs){"DROP SUBSCRIPTION s ON a.p", "admin"};
    }
    return (struct needs){0}; /* behind the last kind */
}
#pragma GCC diagnostic pop

static int add_need(void *text, const struct tsm_need *n)
{
    struct tsm_buf *b = text;
    tsm_buf_puts(b, b->len ? ", " : "");
    if (n->admin)
        tsm_buf_puts(b, "admin");
    else
        tsm_buf_printf(b, "%s %.*s", tsm_privilege_name(n->privilege), (int)n->database.n,
                       n->database.p);
    return TSM_OK;
}

static void check_needs(struct needs n, const char *database, int kind)
{
    struct tsm_ast ast;
    struct tsm_err err;
    struct tsm_buf text = {0};
    if (tsm_parse_query(tsm_str_of(n.query), &ast, &err) != TSM_OK)
        fail_msg("%s: %s", n.query, err.msg);
    if (kind >= 0)
        assert_int_equal(ast.statements[0].kind, kind);
    assert_int_equal(tsm_access_needs(&ast.statements[0], tsm_str_of(database), add_need, &text),
                     TSM_OK);
    assert_string_equal(tsm_buf_cstr(&text), n.needs);
    tsm_buf_release(&text);
    tsm_ast_release(&ast);
}

static void every_kind(void **state)
{
    (void)state;
    int kind = 0;
    for (; of_kind(kind).query; kind++)
        check_needs(of_kind(kind), "a", kind);
    assert_true(kind > TSM_STATEMENT_SHOW_USERS);
}

/* Wherever a database may stand in a statement. */
static void every_place(void **state)
{
    (void)state;
    static const struct needs cases[] = {
        {"SELECT v FROM (SELECT v FROM m), (SELECT v FROM (SELECT v FROM b..m), c..n), /x/",
         "READ a, READ b, READ c, READ a"},
        {"SELECT v INTO b.p.:MEASUREMENT FROM /.*/", "READ a, WRITE b"},
        {"SELECT v INTO b..:MEASUREMENT FROM (SELECT v FROM c../x/)", "READ c, WRITE b"},
        {"EXPLAIN SELECT v INTO y FROM b..m", "READ b, WRITE a"},
        {"DELETE WHERE time < 5", "ALL PRIVILEGES a"},
        {"SHOW SERIES CARDINALITY", "READ a"},
        {"SHOW SERIES CARDINALITY ON b FROM c..m", "READ b, READ c"},
        {"SHOW SERIES EXACT CARDINALITY", "READ a"},
        {"SHOW SERIES EXACT CARDINALITY FROM b..m", "READ b"},
        {"SHOW SERIES EXACT CARDINALITY FROM b..m, n", "READ b, READ a"},
        {"SHOW SERIES EXACT CARDINALITY ON b WHERE h =~ /x/", "READ b"},
        {"SHOW MEASUREMENT CARDINALITY ON b", "READ b"},
        {"SHOW MEASUREMENT EXACT CARDINALITY ON b FROM c..m", "READ b, READ c"},
        {"SHOW TAG KEY CARDINALITY", "READ a"},
        {"SHOW TAG VALUES CARDINALITY ON b WITH KEY = k", "READ b"},
        {"SHOW FIELD KEY CARDINALITY FROM b..m", "READ b"},
        {"CREATE CONTINUOUS QUERY q ON a BEGIN SELECT max(v) INTO b..y FROM (SELECT v FROM c..m) "
         "GROUP BY "
         "time(1m) END",
         "READ a, READ c, WRITE b"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        check_needs(cases[i], "a", -1);
    /* Without a database of the query's. */
    check_needs((struct needs){"SELECT v FROM m", "READ "}, "", -1);
    check_needs((struct needs){"CREATE CONTINUOUS QUERY q ON b BEGIN SELECT max(v) INTO y FROM m "
                               "GROUP BY time(1m) END",
                               "READ b, READ b, WRITE b"},
                "", -1);
}

/* ---- users -------------------------------------------------------------------------------------
 * */

/* Who may, of the four users that are no admins; the query's database is a. */
static void who_may(void **state)
{
    (void)state;
    static const char *const users[] = {"reader", "writer", "owner", "none"};
    static const struct {
        const char *query;
        int may;
    } cases[] = {
        {"SELECT v FROM m", READ | OWNER},
        {"SELECT v FROM a..m, /x/", READ | OWNER},
        {"SELECT v FROM b..m", 0},
        {"SELECT v INTO y FROM m", OWNER},
        {"SELECT v INTO b..y FROM m", 0},
        {"DELETE FROM m", OWNER},
        {"DELETE FROM m WHERE v > 5", OWNER},
        {"DROP SERIES FROM /./", OWNER},
        {"DROP FIELD v FROM m", OWNER},
        {"DROP RETENTION POLICY autogen ON a", OWNER},
        {"DROP CONTINUOUS QUERY c ON a", OWNER},
        {"DROP MEASUREMENT m", 0},
        {"SHOW DATABASES", READ | WRITE | OWNER | NONE},
        {"SHOW SERIES EXACT CARDINALITY", READ | OWNER},
        {"SHOW SERIES FROM b..m", 0},
        {"CREATE CONTINUOUS QUERY c ON a BEGIN SELECT mean(v) INTO y FROM m GROUP BY time(1m) END",
         OWNER},
        {"SELECT v FROM m; SELECT v FROM b..m", 0},
        {"SELECT v FROM m; DROP SHARD 1", 0},
    };
    struct tsm_meta m;
    struct tsm_err err;
    make_users(&m);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_null(ask(&m, "root", cases[i].query, &err));
        for (int k = 0; k < 4; k++)
            if (!ask(&m, users[k], cases[i].query, &err) != !!(cases[i].may & 1 << k))
                fail_msg("%s: %s", users[k], cases[i].query);
    }
    tsm_meta_release(&m);
}

/* Any kind of statement, also a new one. */
static void writer_runs_nothing(void **state)
{
    (void)state;
    struct tsm_meta m;
    struct tsm_err err;
    make_users(&m);
    for (const char *db = "abc"; *db; db++) {
        (void)tsm_meta_create_database(&m, tsm_str(db, 1), nullptr, nullptr);
        assert_int_equal(tsm_meta_set_privilege(&m, TSM_STR("writer"), tsm_str(db, 1),
                                                TSM_PRIVILEGE_WRITE, nullptr),
                         TSM_OK);
    }
    for (int kind = 0; of_kind(kind).query; kind++)
        if (kind != TSM_STATEMENT_SHOW_DATABASES && !ask(&m, "writer", of_kind(kind).query, &err))
            fail_msg("WRITE suffices for %s", of_kind(kind).query);
    tsm_meta_release(&m);
}

static void texts(void **state)
{
    (void)state;
    struct tsm_meta m;
    struct tsm_err err;
    make_users(&m);
    assert_string_equal(
        ask(&m, "reader", "show users", &err),
        "reader not authorized to execute statement 'SHOW USERS', requires admin privilege");
    assert_string_equal(
        ask(&m, "reader", "select v into b..y from m", &err),
        "reader not authorized to execute statement 'SELECT v INTO b..y FROM m', requires "
        "WRITE on b");
    /* GRANT WRITE would take READ away. */
    assert_string_equal(
        ask(&m, "reader", "select v into y from m", &err),
        "reader not authorized to execute statement 'SELECT v INTO y FROM m', requires "
        "ALL PRIVILEGES on a");
    assert_string_equal(
        ask(&m, "writer", "delete from m", &err),
        "writer not authorized to execute statement 'DELETE FROM m', requires ALL PRIVILEGES on a");
    assert_string_equal(
        ask(&m, "none", "select v from m", &err),
        "none not authorized to execute statement 'SELECT v FROM m', requires READ on a");
    assert_string_equal(
        ask(&m, "none", "create user x with password 'secret'", &err),
        "none not authorized to execute statement 'CREATE USER x WITH PASSWORD [REDACTED]', "
        "requires admin privilege");
    assert_string_equal(ask(&m, "", "show databases", &err), "no user provided");
    assert_string_equal(ask(&m, "nobody", "show databases", &err), "no user provided");
    assert_int_equal(tsm_access_write(&m, TSM_STR("reader"), TSM_STR("a"), &err), TSM_EACCESS);
    assert_string_equal(err.msg, "\"reader\" user is not authorized to write to database \"a\"");
    assert_int_equal(tsm_access_write(&m, TSM_STR("writer"), TSM_STR("a"), &err), TSM_OK);
    assert_int_equal(tsm_access_write(&m, TSM_STR("writer"), TSM_STR("b"), &err), TSM_EACCESS);
    assert_int_equal(tsm_access_write(&m, TSM_STR("root"), TSM_STR("b"), &err), TSM_OK);
    assert_true(tsm_access_has_admin(&m));
    tsm_meta_release(&m);
}

static void first_admin(void **state)
{
    (void)state;
    struct tsm_meta m = {0};
    struct tsm_err err;
    const char *refusal = "create admin user first or disable authentication";
    assert_string_equal(ask(&m, "", "SHOW DATABASES", &err), refusal);
    assert_string_equal(ask(&m, "", "CREATE USER x WITH PASSWORD 'y'", &err), refusal);
    assert_null(
        ask(&m, "", "CREATE USER x WITH PASSWORD 'y' WITH ALL PRIVILEGES; SHOW DATABASES", &err));
    assert_false(tsm_access_has_admin(&m));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind),  cmocka_unit_test(every_place),
        cmocka_unit_test(who_may),     cmocka_unit_test(texts),
        cmocka_unit_test(first_admin), cmocka_unit_test(writer_runs_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
