/*
 * tests/growth/growth.c: the work for a request grows in line with its size. Speaks TAP.
 *
 * Each case is a request with a list of N members, and one of 8 N. The longer one may take about
 * eight times the steps; with the square of N it would be 64 times. What a list of one member takes
 * is not counted. Steps are comparisons, and bytes that the C library copies or searches: never
 * time. The objects are those of the fuzzers, in which clang calls a function for every comparison.
 *
 * A new kind of statement without a case fails.
 */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/time.h"
#include "influxql/parser.h"
#include "query/change/directory.h"
#include "query/query.h"
#include "result/writer.h"
#include "store/engine/engine.h"

enum {
    SMALL = 100, /* members of the shorter list */
    FACTOR = 8,
    MOST = 12,      /* times the steps: in line, with a logarithm */
    NEXT_TO = 9999, /* steps that say nothing, where there is next to no growth */
};

/* ---- counting -------------------------------------------------------------------------------- */

static unsigned long long steps;

#define UNCOUNTED __attribute__((no_sanitize("coverage")))

#define COMPARISON(name, type)                                  \
    void __sanitizer_cov_trace_##name(type a, type b);          \
    UNCOUNTED void __sanitizer_cov_trace_##name(type a, type b) \
    {                                                           \
        (void)a, (void)b, steps++;                              \
    }
COMPARISON(cmp1, uint8_t)
COMPARISON(cmp2, uint16_t)
COMPARISON(cmp4, uint32_t)
COMPARISON(cmp8, uint64_t)
COMPARISON(const_cmp1, uint8_t)
COMPARISON(const_cmp2, uint16_t)
COMPARISON(const_cmp4, uint32_t)
COMPARISON(const_cmp8, uint64_t)

/* The linker leads calls of f to __wrap_f (see the Makefile). */
#define BYTES(result, name, parameters, arguments) \
    result __real_##name parameters;               \
    result __wrap_##name parameters;               \
    UNCOUNTED result __wrap_##name parameters      \
    {                                              \
        steps += n / 16 + 1;                       \
        return __real_##name arguments;            \
    }
BYTES(void *, __asan_memcpy, (void *to, const void *from, size_t n), (to, from, n))
BYTES(void *, __asan_memmove, (void *to, const void *from, size_t n), (to, from, n))
BYTES(void *, __asan_memset, (void *to, int c, size_t n), (to, c, n))
BYTES(int, memcmp, (const void *a, const void *b, size_t n), (a, b, n))
BYTES(void *, memchr, (const void *p, int c, size_t n), (p, c, n))

/* Passwords are hashed as quickly as bcrypt allows: there are hundreds. */
char *__real_crypt_gensalt_rn(const char *prefix, unsigned long cost, const char *random, int n,
                              char *out, int size);
char *__wrap_crypt_gensalt_rn(const char *prefix, unsigned long cost, const char *random, int n,
                              char *out, int size);
char *__wrap_crypt_gensalt_rn(const char *prefix, unsigned long cost, const char *random, int n,
                              char *out, int size)
{
    (void)cost;
    return __real_crypt_gensalt_rn(prefix, 4, random, n, out, size);
}

/* ---- what is asked --------------------------------------------------------------------------- */

/* head; `each` so many times, with its number for every %, and `between` between; tail. */
struct request {
    const char *head, *each, *between, *tail;
};

/* Statements of every kind, many in one query, to a database with one point. */
static const struct request statements[] = {
    {"", "SELECT v FROM m", ";", ""},
    {"", "EXPLAIN SELECT v FROM m", ";", ""},
    {"", "DELETE FROM m%", ";", ""},
    {"", "DROP SERIES FROM m%", ";", ""},
    {"", "DROP FIELD v% FROM m", ";", ""},
    {"", "DROP MEASUREMENT m%", ";", ""},
    {"", "DROP SHARD %", ";", ""},
    {"", "SHOW DATABASES", ";", ""},
    {"", "SHOW RETENTION POLICIES", ";", ""},
    {"", "SHOW MEASUREMENTS", ";", ""},
    {"", "SHOW SERIES FROM m", ";", ""},
    {"", "SHOW TAG KEYS FROM m", ";", ""},
    {"", "SHOW TAG VALUES FROM m WITH KEY = k", ";", ""},
    {"", "SHOW FIELD KEYS FROM m", ";", ""},
    {"", "SHOW SERIES EXACT CARDINALITY FROM m", ";", ""},
    {"", "SHOW CONTINUOUS QUERIES", ";", ""},
    {"", "SHOW DIAGNOSTICS", ";", ""},
    {"", "SHOW GRANTS FOR u", ";", ""},
    {"", "SHOW QUERIES", ";", ""},
    {"", "SHOW SHARD GROUPS", ";", ""},
    {"", "SHOW SHARDS", ";", ""},
    {"", "SHOW STATS", ";", ""},
    {"", "SHOW SUBSCRIPTIONS", ";", ""},
    {"", "SHOW USERS", ";", ""},
    {"", "KILL QUERY %", ";", ""},
    {"", "CREATE DATABASE d%", ";", ""},
    {"", "DROP DATABASE d%", ";", ""},
    {"", "CREATE RETENTION POLICY p% ON db DURATION 1d REPLICATION 1", ";", ""},
    {"", "ALTER RETENTION POLICY p% ON db DURATION 1d", ";", ""},
    {"", "DROP RETENTION POLICY p% ON db", ";", ""},
    {"", "CREATE USER u% WITH PASSWORD 'x'", ";", ""},
    {"", "DROP USER u%", ";", ""},
    {"", "SET PASSWORD FOR u% = 'x'", ";", ""},
    {"", "GRANT READ ON db TO u%", ";", ""},
    {"", "REVOKE READ ON db FROM u%", ";", ""},
    {"", "CREATE CONTINUOUS QUERY c% ON db BEGIN SELECT max(v) INTO y FROM m GROUP BY time(1m) END",
     ";", ""},
    {"", "DROP CONTINUOUS QUERY c% ON db", ";", ""},
    {"", "CREATE SUBSCRIPTION s% ON db.autogen DESTINATIONS ALL 'udp://h:9'", ";", ""},
    {"", "DROP SUBSCRIPTION s% ON db.autogen", ";", ""},
};

/* Clauses, to a database that has what they name. */
static const struct request clauses[] = {
    {"SELECT ", "f%", ", ", " FROM m"},
    {"SELECT v, ", "f%", ", ", " FROM m"},
    {"SELECT ", "v AS a%", ", ", " FROM m"},
    {"SELECT ", "mean(v)", ", ", " FROM m"},
    {"SELECT ", "difference(v)", ", ", " FROM m"},
    {"SELECT ", "difference(max(v))", ", ", " FROM m WHERE time < 9s GROUP BY time(1s)"},
    {"SELECT ", "v", " + ", " FROM m"},
    {"SELECT ", "mean(v)", " * ", " FROM m"},
    {"SELECT top(v, ", "k%", ", ", ", 3) FROM m"},
    {"SELECT v FROM ", "m%", ", ", ""},
    {"SELECT v FROM ", "m", ", ", ""},
    {"SELECT v FROM ", "/m%/", ", ", ""},
    {"SELECT mean(v) FROM ", "(SELECT v FROM m)", ", ", ""},
    {"SELECT v FROM m WHERE ", "k = 'x%'", " OR ", ""},
    {"SELECT v FROM m WHERE ", "k != 'x%'", " AND ", ""},
    {"SELECT v FROM m WHERE ", "k% = ''", " AND ", ""},
    {"SELECT v FROM m WHERE ", "v > %", " OR ", ""},
    {"SELECT v FROM m WHERE ", "time > %", " AND ", ""},
    {"SELECT v FROM m WHERE k =~ /^(", "x%", "|", ")$/"},
    {"SELECT v FROM m GROUP BY ", "k%", ", ", ""},
    {"SELECT mean(v) FROM m GROUP BY ", "k%", ", ", ""},
    {"SELECT v FROM m GROUP BY ", "/k%/", ", ", ""},
    {"SELECT * FROM m", " ", "", " ORDER BY time DESC LIMIT 1"},
    {"SELECT v INTO \"", "x", "", "\" FROM m"},
    {"SELECT v FROM m -- ", "x", "", ""},
    {"SHOW SERIES FROM ", "m%", ", ", ""},
    {"SHOW SERIES WHERE ", "k = 'x%'", " OR ", ""},
    {"SHOW TAG KEYS FROM ", "m%", ", ", ""},
    {"SHOW TAG VALUES WITH KEY IN (", "k%", ", ", ")"},
    {"SHOW TAG VALUES WITH KEY = k WHERE ", "k = 'x%'", " OR ", ""},
    {"SHOW FIELD KEYS FROM ", "m%", ", ", ""},
    {"SHOW MEASUREMENTS WHERE ", "k = 'x%'", " OR ", ""},
    {"SHOW SERIES EXACT CARDINALITY FROM ", "m%", ", ", ""},
    {"SHOW TAG VALUES EXACT CARDINALITY WITH KEY IN (", "k%", ", ", ")"},
    {"DELETE FROM m WHERE ", "k = 'x%'", " OR ", ""},
    {"DROP SERIES FROM ", "m%", ", ", ""},
    {"CREATE CONTINUOUS QUERY c ON db BEGIN SELECT ", "max(v) AS a%", ", ",
     " INTO y FROM m GROUP BY time(1m) END"},
    {"CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL ", "'udp://h:%'", ", ", ""},
};

static const struct request writes[] = {
    {"", "m v=% %", "\n", ""},                /* points */
    {"", "m,k=% v=1 1", "\n", ""},            /* series */
    {"", "m% v=1 1", "\n", ""},               /* measurements */
    {"", "m f%=1 1", "\n", ""},               /* fields, one a point */
    {"m ", "f%=1", ",", " 1"},                /* fields of one point */
    {"m,", "k%=1", ",", " v=1 1"},            /* tags */
    {"m v=\"", "x\\\\", "", "\" 1"},          /* a long string */
    {"", "m v=1 %000000000000000", "\n", ""}, /* shards */
};

static void make(struct tsm_buf *out, const struct request *r, unsigned n)
{
    tsm_buf_reset(out);
    tsm_buf_puts(out, r->head);
    for (unsigned i = 0; i < n; i++) {
        tsm_buf_puts(out, i ? r->between : "");
        for (const char *p = r->each; *p; p++)
            if (*p == '%')
                tsm_buf_printf(out, "%u", i + 1000); /* all of the same length */
            else
                tsm_buf_byte(out, (uint8_t)*p);
    }
    tsm_buf_puts(out, r->tail);
}

/* ---- asking ---------------------------------------------------------------------------------- */

static char dir[] = "/dev/shm/tsmkit-growth-XXXXXX";
static struct tsm_directory *directory;
static struct tsm_backend backend; /* the directory's, but nothing is changed */
static bool asked[TSM_STATEMENT_DROP_FIELD + 1];

static int change_nothing(void *ctx, const struct tsm_change *c, struct tsm_err *err)
{
    (void)ctx, (void)c, (void)err;
    return TSM_OK;
}

static int write_nothing(void *ctx, struct tsm_str db, struct tsm_str rp,
                         const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                         struct tsm_err *err)
{
    (void)ctx, (void)db, (void)rp, (void)points, (void)reject, (void)reject_ctx, (void)err;
    return TSM_OK;
}

static void ask(const char *database, struct tsm_str query)
{
    const struct tsm_query_options opt = {.backend = &backend,
                                          .database = tsm_str_of(database),
                                          .now = TSM_SEC,
                                          .jobs = 1,
                                          .memory = 1 << 30};
    struct tsm_result_options format = {.format = TSM_FORMAT_JSON};
    struct tsm_output out;
    struct tsm_err err = {0};
    FILE *nowhere = fopen("/dev/null", "w");
    tsm_output_init(&out, fileno(nowhere));
    struct tsm_sink *sink = tsm_result_writer_new(&format, &out);
    int rc = tsm_query_run(&opt, query, sink, NULL, &err);
    (void)tsm_result_writer_finish(sink, NULL);
    tsm_output_release(&out);
    fclose(nowhere);
    if (getenv("VERBOSE") && rc != TSM_OK)
        printf("# %.60s: %.100s\n", query.p, err.msg);
}

static void remember_kinds(struct tsm_str query)
{
    struct tsm_ast ast;
    if (tsm_parse_query(query, &ast, NULL) == TSM_OK)
        for (size_t i = 0; i < ast.nstatements; i++)
            asked[ast.statements[i].kind] = true;
    tsm_ast_release(&ast);
}

static unsigned long long steps_of_statements(struct tsm_str query)
{
    remember_kinds(query);
    steps = 0;
    ask("db", query);
    return steps;
}

static unsigned long long steps_of_clause(struct tsm_str query)
{
    steps = 0;
    ask("names", query);
    return steps;
}

static void reject(void *ctx, uint32_t line, struct tsm_str point, const char *cause)
{
    (void)ctx, (void)line, (void)point, (void)cause;
}

/* Parsed and put into memory; with dry_run nothing goes to disk. */
static unsigned long long write_lines(const char *database, struct tsm_str lines, bool dry_run)
{
    struct tsm_engine_options opt = {.dir = dir,
                                     .database = tsm_str_of(database),
                                     .holder = "test",
                                     .memory = 1 << 28,
                                     .jobs = 1,
                                     .dry_run = dry_run};
    struct tsm_line_options format = {.unit = 1};
    struct tsm_points points = {0};
    struct tsm_engine *e;
    if (tsm_engine_open(&tsm_fs_posix, &opt, &e, NULL) != TSM_OK)
        abort();
    steps = 0;
    tsm_line_parse(lines, &format, &points, reject, NULL);
    if (tsm_engine_write(e, &points, reject, NULL, NULL) != TSM_OK)
        abort();
    unsigned long long n = steps;
    if (tsm_engine_sync(e, NULL) != TSM_OK)
        abort();
    tsm_engine_close(e);
    tsm_points_release(&points);
    return n;
}

static unsigned long long steps_of_write(struct tsm_str lines)
{
    return write_lines("db", lines, true);
}

/* What the queries name is there: measurements, fields, tags and their values. */
static void write_data(void)
{
    static const struct request data[] = {{"", "m% v=1 1", "\n", ""},
                                          {"m,k=x1000,k1000=y ", "f%=1", ",", ",v=1 1"}};
    struct tsm_buf text = {0};
    for (size_t i = 0; i < sizeof data / sizeof *data; i++) {
        make(&text, &data[i], FACTOR * SMALL);
        (void)write_lines("names", tsm_str_of(tsm_buf_cstr(&text)), false);
    }
    (void)write_lines("db", TSM_STR("m,k=x v=1 1"), false);
    tsm_buf_release(&text);
}

/* ---- the whole ------------------------------------------------------------------------------- */

static unsigned failures, number;

static void result(bool right, const char *name)
{
    printf("%sok %u - %s\n", right ? "" : "not ", ++number, name);
    failures += !right;
}

static void check(const struct request *r, unsigned long long (*steps_of)(struct tsm_str text))
{
    struct tsm_buf text = {0}, name = {0};
    static const unsigned members[] = {1, SMALL, FACTOR * SMALL};
    long long n[3];
    for (unsigned i = 0; i < 3; i++) {
        make(&text, r, members[i]);
        n[i] = (long long)steps_of(tsm_str_of(tsm_buf_cstr(&text)));
    }
    long long few = n[1] - n[0], many = n[2] - n[0];
    tsm_buf_printf(&name, "%s%s%s…%s: %lld steps, then %lld", r->head, r->each,
                   *r->between == '\n' ? "\\n" : r->between, r->tail, few, many);
    result(many <= MOST * few + NEXT_TO, tsm_buf_cstr(&name));
    tsm_buf_release(&text);
    tsm_buf_release(&name);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

int main(void)
{
    enum {
        STATEMENTS = sizeof statements / sizeof *statements,
        CLAUSES = sizeof clauses / sizeof *clauses,
        WRITES = sizeof writes / sizeof *writes,
    };
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (!mkdtemp(dir))
        return 1;
    directory = tsm_directory_new(&(struct tsm_directory_options){
        .fs = &tsm_fs_posix, .dir = dir, .program = "growth", .memory = 1 << 28, .jobs = 1});
    backend = *tsm_directory_backend(directory);
    ask("", TSM_STR("CREATE USER u WITH PASSWORD 'x'"));
    write_data();
    backend.change = change_nothing;
    backend.write = write_nothing;
    printf("1..%d\n", STATEMENTS + CLAUSES + WRITES + 1);
    for (size_t i = 0; i < STATEMENTS; i++)
        check(&statements[i], steps_of_statements);
    for (size_t i = 0; i < CLAUSES; i++)
        check(&clauses[i], steps_of_clause);
    for (size_t i = 0; i < WRITES; i++)
        check(&writes[i], steps_of_write);
    bool all = true;
    for (size_t i = 0; i < sizeof asked / sizeof *asked; i++)
        all = all && asked[i];
    result(all, "every kind of statement has a case");
    (void)tsm_directory_close(directory, NULL);
    nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    return failures > 0;
}
