/* cli/progress.c: the progress line. */
#include "cli/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/time.h"
#include "base/utf8.h"
#include "sys/ruler.h"
#include "base/banned.h"

enum { PERIOD_MS = 200, LINE_MAX_LEN = 256 };

void tsm_progress_start(struct tsm_progress *p, const char *program)
{
    *p = (struct tsm_progress){
        .on = isatty(STDERR_FILENO), .program = program, .started = tsm_monotonic()};
}

bool tsm_progress_due(const struct tsm_progress *p)
{
    return p->on && tsm_monotonic() - (p->shown ? p->shown : p->started) >= PERIOD_MS * TSM_MSEC;
}

void tsm_progress_show(struct tsm_progress *p, const char *fmt, ...)
{
    char line[LINE_MAX_LEN];
    struct winsize size = {0};
    if (!p->on)
        return;
    int n = snprintf(line, sizeof line, "%s: ", p->program);
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(line + n, sizeof line - (size_t)n, fmt, ap);
    va_end(ap);
    struct tsm_buf shown = {0};
    struct tsm_ruler ruler = {0};
    tsm_utf8_line(&shown, tsm_str_of(line));
    /* A line that wraps could not be overwritten. */
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
        shown.len = tsm_ruler_fit(&ruler, tsm_buf_view(&shown), size.ws_col - 1u);
    fprintf(stderr, "\r%s\033[K", tsm_buf_cstr(&shown));
    tsm_ruler_release(&ruler);
    tsm_buf_release(&shown);
    fflush(stderr);
    p->shown = tsm_monotonic();
}

void tsm_progress_clear(struct tsm_progress *p)
{
    if (!p->on || !p->shown)
        return;
    fputs("\r\033[K", stderr);
    p->shown = 0;
}

double tsm_progress_seconds(const struct tsm_progress *p)
{
    return (double)(tsm_monotonic() - p->started) / 1e9;
}

void tsm_amount(char out[TSM_AMOUNT_MAX], double v)
{
    static const char units[] = {'k', 'M', 'G', 'T', 'P', 'E'};
    int unit = -1;
    while (v >= 999.95 && unit + 1 < (int)sizeof units) {
        v /= 1000;
        unit++;
    }
    if (unit < 0)
        snprintf(out, TSM_AMOUNT_MAX, "%.0f", v);
    else
        snprintf(out, TSM_AMOUNT_MAX, "%.1f%c", v, units[unit]);
}

void tsm_add_count(struct tsm_buf *out, const char *before, uint64_t n, const char *what)
{
    tsm_buf_printf(out, "%s%llu %s%s", before, (unsigned long long)n, what, n == 1 ? "" : "s");
}
