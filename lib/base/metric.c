/* base/metric.c: the text format of Prometheus. */
#include "base/metric.h"
#include "base/banned.h"

static void print_label(struct tsm_buf *out, const char *name, const char *value)
{
    tsm_buf_printf(out, "{%s=\"", name);
    for (const char *p = value; *p; p++) {
        if (strchr("\"\\\n", *p))
            tsm_buf_byte(out, '\\');
        tsm_buf_byte(out, *p == '\n' ? 'n' : (uint8_t)*p);
    }
    tsm_buf_puts(out, "\"}");
}

void tsm_metrics_print(struct tsm_buf *out, struct tsm_metrics t)
{
    for (size_t c = 0; c < t.columns && t.rows; c++) {
        const char *name = t.cells[c].name, *suffix = strrchr(name, '_');
        tsm_buf_printf(out, "# HELP %s%s %s\n# TYPE %s%s %s\n", t.prefix, name, t.cells[c].help,
                       t.prefix, name,
                       suffix && strcmp(suffix, "_total") == 0 ? "counter" : "gauge");
        for (size_t r = 0; r < t.rows; r++) {
            double value = t.cells[r * t.columns + c].value;
            tsm_buf_printf(out, "%s%s", t.prefix, name);
            if (t.label)
                print_label(out, t.label, t.instances[r]);
            tsm_buf_printf(out, value < 1e15 ? " %.15g\n" : " %.0f\n", value);
        }
    }
}
