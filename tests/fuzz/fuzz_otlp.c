/*
 * tests/fuzz/fuzz_otlp.c: any bytes as OpenTelemetry's metrics, in protobuf or JSON. The points
 * borrow nothing from the message, have valid keys, and come back from their lines.
 */
#include <stdlib.h>

#include "base/map.h"
#include "api/otlp.h"
#include "api/otlp_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
    abort();
}

static void check(const struct tsm_point *p, const struct tsm_field *fields)
{
    struct tsm_buf line = {0}, key = {0};
    struct tsm_points back = {0};
    tsm_line_point(&line, p, fields);
    tsm_line_parse(tsm_buf_view(&line), &(struct tsm_line_options){.unit = 1}, &back, on_reject,
                   NULL);
    if (back.n != 1 || !tsm_str_eq(back.points->raw_key, p->raw_key) ||
        p->hash != tsm_hash(p->raw_key) || back.points->time != p->time ||
        back.nfields != p->nfields || tsm_line_key(p->raw_key, &key, NULL) != TSM_OK)
        abort();
    for (size_t i = 0; i < back.nfields; i++) {
        const struct tsm_field *a = &back.fields[i], *b = &fields[p->first_field + i];
        if (!tsm_str_eq(a->name, b->name) || a->type != b->type ||
            (a->type == TSM_FLOAT ? a->value.f != b->value.f : a->value.i != b->value.i))
            abort();
    }
    tsm_points_release(&back);
    tsm_buf_release(&line);
    tsm_buf_release(&key);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct tsm_points points = {0};
    struct tsm_otlp_dropped dropped;
    struct tsm_buf copy = {0};
    if (tsm_otlp_from_json(tsm_str((const char *)p, n), &copy, NULL) != TSM_OK) {
        tsm_buf_reset(&copy);
        tsm_buf_add(&copy, p, n);
    }
    static struct tsm_key_cache baselines;
    const struct tsm_otlp_options opt = {.baselines = &baselines, .from_sdk = n % 2};
    int rc = tsm_otlp_metrics(tsm_buf_view(&copy), &opt, &points, &dropped, NULL);
    tsm_buf_release(&copy);
    for (size_t i = 0; rc == TSM_OK && i < points.n; i++)
        check(&points.points[i], points.fields);
    tsm_points_release(&points);
    return 0;
}
