/* tests/unit/test_copier.c: the copier passes on no row that an engine cannot store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/time.h"
#include "client/copier.h"

struct server { /* has one value */
    int64_t time;
    enum tsm_type type;
};

static int answer(void *server, struct tsm_str text, struct tsm_sink *sink, struct tsm_err *err)
{
    const struct server *s = server;
    const struct tsm_str key[] = {TSM_STR("v"), TSM_STR("integer")};
    const struct tsm_column_head columns[] = {{.name = TSM_STR("time")}, {.name = key[0]}};
    const struct tsm_series_head head = {.name = TSM_STR("m"), .columns = columns, .ncolumns = 2};
    const struct tsm_cells keys[] = {{TSM_STRING, .v.s = key}, {TSM_STRING, .v.s = key + 1}};
    const struct tsm_cells row[] = {{TSM_TIME, .v.i = &s->time}, {s->type, .v.i = &s->time}};
    bool selects = tsm_str_starts(text, TSM_STR("SELECT"));
    if (!selects && !tsm_str_starts(text, TSM_STR("SHOW FIELD KEYS")))
        return TSM_OK;
    assert_int_equal(tsm_sink_series_begin(sink, &head, err), TSM_OK);
    return sink->rows(sink, &(struct tsm_rows){1, selects ? row : keys}, err);
}

static int store(void *server, const struct tsm_points *points, struct tsm_err *err)
{
    (void)server, (void)err;
    assert_int_equal(points->n, 1);
    assert_int_equal(points->fields->value.i, TSM_TIME_MAX);
    return TSM_OK;
}

static void check(struct server s, int code)
{
    struct tsm_copier c = {.ctx = &s, .ask = answer, .ours = true, .store = store};
    assert_int_equal(tsm_copier_run(&c, TSM_STR("d"), TSM_STR("p"), &(struct tsm_err){0}), code);
    assert_int_equal(c.points, code == TSM_OK);
}

static void test_impossible_rows(void **state)
{
    (void)state;
    check((struct server){TSM_TIME_MAX, TSM_INTEGER}, TSM_OK);
    check((struct server){TSM_TIME_MAX + 1, TSM_INTEGER}, TSM_ECORRUPT);
    check((struct server){TSM_TIME_OPEN, TSM_INTEGER}, TSM_ECORRUPT);
    check((struct server){1, TSM_TIME}, TSM_ECORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_impossible_rows)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
