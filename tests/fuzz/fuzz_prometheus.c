/*
 * tests/fuzz/fuzz_prometheus.c: any bytes as remote write of both versions, as their Content-Type
 * and as remote read. Points are well-formed and come back from their lines, and the parser takes
 * or refuses what is asked.
 */
#include <math.h>
#include <stdlib.h>

#include "base/map.h"
#include "base/time.h"
#include "api/prometheus.h"
#include "influxql/parser.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void check_points(const struct tsm_points *points)
{
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *point = &points->points[i];
        if (point->nfields != 1 || point->first_field >= points->nfields || point->raw_key.n == 0 ||
            point->hash != tsm_hash(point->raw_key) || point->time < TSM_TIME_MIN ||
            point->time > TSM_TIME_MAX)
            abort();
        const struct tsm_field *f = &points->fields[point->first_field];
        if (tsm_str_eq(f->name, TSM_STR("value")) ? f->type != TSM_FLOAT || !isfinite(f->value.f)
                                                  : f->type != TSM_STRING)
            abort();
    }
}

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
    abort();
}

static void check_lines(const struct tsm_points *points)
{
    struct tsm_buf text = {0};
    struct tsm_points back = {0};
    for (size_t i = 0; i < points->n; i++) {
        tsm_line_point(&text, &points->points[i], points->fields);
        tsm_buf_byte(&text, '\n');
    }
    if (text.len)
        tsm_line_parse(tsm_buf_view(&text), &(struct tsm_line_options){.unit = 1}, &back, on_reject,
                       NULL);
    if (back.n != points->n)
        abort();
    for (size_t i = 0; i < back.n; i++)
        if (!tsm_str_eq(back.points[i].raw_key, points->points[i].raw_key) ||
            back.points[i].time != points->points[i].time ||
            back.fields[i].type != points->fields[i].type ||
            (back.fields[i].type == TSM_FLOAT
                 ? back.fields[i].value.f != points->fields[i].value.f
                 : !tsm_str_eq(back.fields[i].value.s, points->fields[i].value.s)))
            abort();
    tsm_points_release(&back);
    tsm_buf_release(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct tsm_points points = {0};
    struct tsm_prometheus_dropped dropped;
    struct tsm_buf text = {0};
    struct tsm_err err = {0};
    struct tsm_ast ast;
    struct tsm_str bytes = tsm_str((const char *)p, n);
    (void)tsm_prometheus_version_of(bytes);
    (void)tsm_prometheus_write(TSM_PROMETHEUS_1, bytes, &points, &dropped, &err);
    (void)tsm_prometheus_write(TSM_PROMETHEUS_2, bytes, &points, &dropped, &err);
    check_points(&points);
    check_lines(&points);
    if (tsm_prometheus_read(p, n, &text, &err) == TSM_OK) {
        (void)tsm_parse_query(tsm_buf_view(&text), &ast,
                              &err); /* names may be empty, expressions none */
        tsm_ast_release(&ast);
    }
    tsm_buf_reset(&text);
    (void)tsm_prometheus_unpack(p, n, 1 << 20, &text, &err);
    tsm_buf_release(&text);
    tsm_points_release(&points);
    return 0;
}
