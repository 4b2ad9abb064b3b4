/*
 * test_answers.c: queries and what InfluxDB 1.8.10 answers, above all where 1.6.7 answered
 * otherwise (docs/compatibility.md).
 *
 * The files of tests/unit/cases/1.8 are blocks of lines with an empty line between them:
 *
 *     # of a comment                       all lines begin so
 *
 *     max-select-buckets 5                 a limit for the queries that follow,
 *     CREATE DATABASE db0                  a statement that makes or drops something,
 *     w m,h=a v=1 1\nm,h=b v=2 2           points for the database db0, with \n between them
 *
 *     SELECT v FROM m                      a query
 *     {"results":…}                        and its answer
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/time.h"
#include "query_cases.h"
#include "temp_dir.h"

#define DATABASE "db0"
#define BUCKETS "max-select-buckets "

static uint64_t max_buckets;

static char *ask(const char *query, unsigned jobs, size_t memory)
{
    struct tsm_query_control control = {.max_buckets = max_buckets};
    struct tsm_query_options o = {
        .fs = &tsm_fs_posix, .dir = temp_dir, .database = TSM_STR(DATABASE)};
    o.now = 1700000300 * TSM_SEC;
    o.jobs = jobs;
    o.memory = memory;
    o.control = &control;
    return query_answer(&o, tsm_str_of(query));
}

static void write_points(char *lines)
{
    for (char *end; (end = strstr(lines, "\\n")); lines = end + 2) {
        query_cases_write(temp_dir, DATABASE, "", tsm_str(lines, (size_t)(end - lines)));
    }
    query_cases_write(temp_dir, DATABASE, "", tsm_str_of(lines));
}

static void prepare(char *line)
{
    if (strncmp(line, BUCKETS, strlen(BUCKETS)) == 0) {
        max_buckets = strtoull(line + strlen(BUCKETS), NULL, 10);
    } else if (strncmp(line, "w ", 2) == 0) {
        write_points(line + 2);
    } else {
        char *answer = ask(line, 1, 64 << 20);
        assert_string_equal(answer, "{\"results\":[{\"statement_id\":0}]}");
        tsm_free(answer);
    }
}

/* With one thread, with several, and with memory for a few rows at a time. */
static void check(const char *query, const char *want)
{
    static const struct {
        unsigned jobs;
        size_t memory;
    } runs[] = {{1, 64 << 20}, {3, 64 << 20}, {2, 300 << 10}};
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        char *got = ask(query, runs[i].jobs, runs[i].memory);
        assert_answer(got, want);
        tsm_free(got);
    }
}

static char *read_file(const char *path)
{
    struct tsm_buf text = {0};
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    for (size_t n = 1; n; text.len += n)
        n = fread(tsm_buf_room(&text, 65536), 1, 65536, f);
    fclose(f);
    tsm_buf_byte(&text, 0);
    return (char *)text.data;
}

static void test_file(void **state)
{
    char *text = read_file(*state), *next = text;
    size_t queries = 0;
    max_buckets = 0;
    while (next) {
        char *line = next, *end = strstr(line, "\n\n");
        next = end ? end + 2 : NULL;
        if (end)
            *end = 0;
        char *second = strchr(line, '\n');
        if (*line == '#')
            continue;
        if (second && second[1] == '{') {
            *second = 0;
            second[1 + strcspn(second + 1, "\n")] = 0;
            check(line, second + 1);
            queries++;
            continue;
        }
        for (line = strtok(line, "\n"); line; line = strtok(NULL, "\n"))
            prepare(line);
    }
    assert_true(queries > 0);
    free(text);
}

int main(void)
{
    glob_t files;
    if (glob("tests/unit/cases/1.8/*.txt", 0, NULL, &files) != 0) {
        perror("tests/unit/cases/1.8");
        return 1;
    }
    struct CMUnitTest *tests = tsm_calloc(files.gl_pathc, sizeof *tests);
    for (size_t i = 0; i < files.gl_pathc; i++)
        tests[i] = (struct CMUnitTest){strrchr(files.gl_pathv[i], '/') + 1, test_file, make_temp,
                                       remove_temp, files.gl_pathv[i]};
    int failed = _cmocka_run_group_tests("answers", tests, files.gl_pathc, NULL, NULL);
    tsm_free(tests);
    globfree(&files);
    return failed;
}
