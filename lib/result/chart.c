/*
 * result/chart.c: numbers over time as a picture of text: a panel for each column, a colour for
 * each series.
 *
 * A character of Braille has 2 x 4 dots, so a panel of 70 x 12 characters has 140 x 48 dots. A
 * curve keeps at most BUCKETS ranges of values, whatever the number of points: when there are more,
 * two neighbours become one.
 *
 * A curve has a gap at a row without values, and where two points are more than GAP times as far
 * apart as is usual on both sides. The page has the same rule (page/chart.js).
 */
#include <math.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "result/impl.h"
#include "sys/ruler.h"

#include "base/banned.h"

enum {
    BUCKETS = 4096,
    CURVES_MAX = 100,
    PANELS_MAX = 20,
    ROWS = 12,
    LABEL = 10,
    WIDTH_MIN = 40,
    WIDTH_MAX = 400,
    NEIGHBOURS = 8 /* distances on each side that say what is usual */
};
#define GAP 2.5

struct bucket {
    int64_t t; /* of its first point */
    double first, last, min, max;
    bool after_gap;
};

struct curve {
    char *name;     /* its tags; empty: none */
    unsigned shift; /* times with the same t >> shift are in one bucket */
    bool in_gap;    /* the last row had no values */
    bool unordered; /* its times have gone both ways, as with ORDER BY a column */
    struct bucket *buckets;
    size_t n, cap;
};

struct panel {
    char *name; /* measurement and column */
    struct curve *curves;
    size_t n, cap;
    size_t more; /* curves that are not kept */
};

struct chart {
    struct tsm_result_writer w;
    struct panel *panels;
    size_t n, cap;
    struct column {
        size_t panel, curve; /* curve SIZE_MAX: not drawn */
    } * columns;             /* of the present series */
    size_t capcolumns;
    bool series;  /* the statement has one */
    bool written; /* a panel */
};

/* What a panel is drawn on. */
struct canvas {
    size_t width; /* characters */
    uint8_t *dots;
    uint8_t *colours; /* from 1; 0: nothing */
    int64_t tmin, tmax;
    double low, high;
};

/* ---- collecting ------------------------------------------------------------------------------ */

static int compare_buckets(const void *a, const void *b)
{
    const struct bucket *x = a, *y = b;
    return (x->t > y->t) - (x->t < y->t);
}

static void put_in_order(struct curve *c)
{
    if (!c->unordered)
        return;
    tsm_sort(c->buckets, c->n, sizeof *c->buckets, compare_buckets);
    for (size_t i = 0; i < c->n; i++)
        c->buckets[i].after_gap = false; /* the row before was no neighbour */
}

static void halve(struct curve *c)
{
    size_t n = 0;
    put_in_order(c);
    c->shift++;
    for (size_t i = 0; i < c->n; i++) {
        struct bucket *b = &c->buckets[i], *last = n ? &c->buckets[n - 1] : NULL;
        if (!last || last->t >> c->shift != b->t >> c->shift) {
            c->buckets[n++] = *b;
            continue;
        }
        last->last = b->last;
        last->min = fmin(last->min, b->min);
        last->max = fmax(last->max, b->max);
    }
    c->n = n;
}

static void add_point(struct curve *c, int64_t t, double v)
{
    struct bucket *last = c->n ? &c->buckets[c->n - 1] : NULL;
    if (!isfinite(v))
        return;
    bool after_gap = c->in_gap;
    c->in_gap = false;
    if (last && last->t >> c->shift == t >> c->shift) {
        last->last = v;
        last->min = fmin(last->min, v);
        last->max = fmax(last->max, v);
        return;
    }
    if (c->n > 1 && (t < last->t) != (last->t < last[-1].t))
        c->unordered = true;
    while (c->n == BUCKETS)
        halve(c);
    TSM_GROW(c->buckets, c->n + 1, c->cap);
    c->buckets[c->n++] = (struct bucket){t, v, v, v, v, after_gap};
}

static struct panel *find_panel(struct chart *c, const char *name)
{
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->panels[i].name, name) == 0)
            return &c->panels[i];
    if (c->n == PANELS_MAX)
        return NULL;
    TSM_GROW(c->panels, c->n + 1, c->cap);
    c->panels[c->n] = (struct panel){.name = tsm_strdup(name)};
    return &c->panels[c->n++];
}

/* The number of a curve; SIZE_MAX: there are too many. */
static size_t add_curve(struct panel *p, const char *name)
{
    if (p->n == CURVES_MAX) {
        p->more++;
        return SIZE_MAX;
    }
    TSM_GROW(p->curves, p->n + 1, p->cap);
    p->curves[p->n] = (struct curve){.name = tsm_strdup(name)};
    return p->n++;
}

static int series_begin(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    struct chart *c = (struct chart *)s;
    struct tsm_buf tags = {0}, name = {0};
    (void)err;
    c->w.head = head;
    c->series = true;
    tsm_time_text_zone(&c->w.time, head->zone);
    c->w.out->escapes = false; /* the colours are meant, and the names are printable */
    for (size_t i = 0; i < head->ntags; i++) {
        tsm_buf_puts(&tags, i ? " " : "");
        tsm_printable(&tags, head->tags[i].key);
        tsm_buf_byte(&tags, '=');
        tsm_printable(&tags, head->tags[i].value);
    }
    TSM_GROW(c->columns, head->ncolumns, c->capcolumns);
    for (size_t i = 0; i < head->ncolumns; i++) {
        c->columns[i].curve = SIZE_MAX;
        if (i == 0 || head->columns[0].role != TSM_ROLE_TIME ||
            head->columns[i].role == TSM_ROLE_TAG)
            continue;
        tsm_buf_reset(&name);
        tsm_printable(&name, head->name);
        tsm_buf_puts(&name, ": ");
        tsm_printable(&name, head->columns[i].name);
        struct panel *p = find_panel(c, tsm_buf_cstr(&name));
        if (p)
            c->columns[i] = (struct column){(size_t)(p - c->panels),
                                            add_curve(p, tsm_buf_cstr(&tags))};
    }
    tsm_buf_release(&tags);
    tsm_buf_release(&name);
    return TSM_OK;
}

/* As of fill(null). A single null may only mean that another field has a point at that time. */
static bool is_empty(const struct chart *c, const struct tsm_rows *rows, size_t row)
{
    for (size_t i = 1; i < c->w.head->ncolumns; i++)
        if (!tsm_cell_is_null(&rows->columns[i], row))
            return false;
    return true;
}

static int take_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct chart *c = (struct chart *)s;
    (void)err;
    for (size_t i = 1; i < c->w.head->ncolumns; i++) {
        const struct tsm_cells *cells = &rows->columns[i];
        const struct column *to = &c->columns[i];
        struct curve *curve = to->curve != SIZE_MAX ? &c->panels[to->panel].curves[to->curve]
                                                    : NULL;
        for (size_t row = 0; row < rows->n && curve; row++) {
            int64_t t = rows->columns[0].v.i[row];
            if (tsm_cell_is_null(cells, row))
                curve->in_gap = curve->in_gap || is_empty(c, rows, row);
            else if (cells->type == TSM_FLOAT)
                add_point(curve, t, cells->v.f[row]);
            else if (cells->type == TSM_INTEGER)
                add_point(curve, t, (double)cells->v.i[row]);
            else if (cells->type == TSM_UNSIGNED)
                add_point(curve, t, (double)cells->v.u[row]);
            else if (cells->type == TSM_BOOLEAN)
                add_point(curve, t, cells->v.b[row] ? 1 : 0);
        }
    }
    return TSM_OK;
}

/* ---- drawing --------------------------------------------------------------------------------- */

static void set_dot(struct canvas *c, long x, long y, uint8_t colour)
{
    static const uint8_t bits[4][2] = {{0x01, 0x08}, {0x02, 0x10}, {0x04, 0x20}, {0x40, 0x80}};
    if (x < 0 || y < 0 || x >= (long)c->width * 2 || y >= ROWS * 4)
        return;
    size_t at = (size_t)(y / 4) * c->width + (size_t)(x / 2);
    c->dots[at] |= bits[y % 4][x % 2];
    c->colours[at] = colour;
}

static void draw_line(struct canvas *c, long x0, long y0, long x1, long y1, uint8_t colour)
{
    long dx = labs(x1 - x0), dy = labs(y1 - y0), steps = dx > dy ? dx : dy;
    for (long i = 0; i <= steps; i++)
        set_dot(c, steps ? x0 + (x1 - x0) * i / steps : x0, steps ? y0 + (y1 - y0) * i / steps : y0,
                colour);
}

static long x_of(const struct canvas *c, int64_t t)
{
    double span = (double)c->tmax - (double)c->tmin;
    return span > 0 ? lround(((double)t - (double)c->tmin) / span * (double)(c->width * 2 - 1))
                    : (long)c->width;
}

static long y_of(const struct canvas *c, double v)
{
    return lround((c->high - v) / (c->high - c->low) * (ROWS * 4 - 1));
}

static double distance_before(const struct curve *k, size_t i)
{
    uint64_t a = (uint64_t)k->buckets[i - 1].t, b = (uint64_t)k->buckets[i].t;
    return (double)(k->buckets[i].t > k->buckets[i - 1].t ? b - a : a - b);
}

/* The upper quartile of the distances before the buckets [from, to). */
static double usual_distance(const struct curve *k, size_t from, size_t to)
{
    double sorted[NEIGHBOURS] = {0};
    size_t n = 0;
    for (size_t i = from; i < to; i++) {
        double d = distance_before(k, i);
        size_t at = n++;
        for (; at && sorted[at - 1] > d; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = d;
    }
    return n ? sorted[3 * (n - 1) / 4] : 0;
}

static bool follows_gap(const struct curve *k, size_t i)
{
    size_t from = i > NEIGHBOURS ? i - NEIGHBOURS : 1, to = i + 1 + NEIGHBOURS;
    double usual = fmax(usual_distance(k, from, i),
                        usual_distance(k, i + 1, to < k->n ? to : k->n));
    return k->buckets[i].after_gap || (k->n > 2 && distance_before(k, i) > GAP * usual);
}

static void draw_curve(struct canvas *c, const struct curve *k, uint8_t colour)
{
    for (size_t i = 0; i < k->n; i++) {
        const struct bucket *b = &k->buckets[i];
        long x = x_of(c, b->t);
        draw_line(c, x, y_of(c, b->min), x, y_of(c, b->max), colour);
        if (i && !follows_gap(k, i))
            draw_line(c, x_of(c, b[-1].t), y_of(c, b[-1].last), x, y_of(c, b->first), colour);
    }
}

/* Makes the range of values end at round numbers; returns the distance of the labels. */
static double round_range(struct canvas *c)
{
    if (c->low == c->high) {
        double around = c->low != 0 ? fabs(c->low) / 10 : 1;
        c->low -= around;
        c->high += around;
    }
    double rough = (c->high - c->low) / 3, power = pow(10, floor(log10(rough))),
           part = rough / power;
    double step = (part <= 1 ? 1 : part <= 2 ? 2 : part <= 5 ? 5 : 10) * power;
    c->low = floor(c->low / step) * step;
    c->high = ceil(c->high / step) * step;
    return step;
}

static bool find_ranges(const struct panel *p, struct canvas *c)
{
    bool any = false;
    for (size_t i = 0; i < p->n; i++)
        for (size_t k = 0; k < p->curves[i].n; k++) {
            const struct bucket *b = &p->curves[i].buckets[k];
            c->tmin = !any || b->t < c->tmin ? b->t : c->tmin;
            c->tmax = !any || b->t > c->tmax ? b->t : c->tmax;
            c->low = any ? fmin(c->low, b->min) : b->min;
            c->high = any ? fmax(c->high, b->max) : b->max;
            any = true;
        }
    return any;
}

static void put_colour(const struct chart *c, unsigned colour)
{
    static const uint8_t palette[] = {36, 33, 35, 32, 34, 31, 96, 93, 95, 92, 94, 91};
    if (c->w.opt.colour)
        tsm_buf_printf(&c->w.out->buf, "\033[%um",
                       colour ? palette[(colour - 1) % sizeof palette] : 0u);
}

static void put_row(const struct chart *c, const struct canvas *canvas, size_t row)
{
    struct tsm_buf *out = &c->w.out->buf;
    unsigned colour = 0;
    size_t end = canvas->width;
    while (end > 0 && !canvas->dots[row * canvas->width + end - 1])
        end--;
    for (size_t x = 0; x < end; x++) {
        size_t at = row * canvas->width + x;
        unsigned dots = canvas->dots[at];
        if (dots && canvas->colours[at] != colour)
            put_colour(c, colour = canvas->colours[at]);
        if (dots) /* U+2800 and its dots, in UTF-8 */
            tsm_buf_printf(out, "\xe2%c%c", (int)(0xa0 | dots >> 6), (int)(0x80 | (dots & 0x3f)));
        else
            tsm_buf_byte(out, ' ');
    }
    if (colour)
        put_colour(c, 0);
    tsm_buf_byte(out, '\n');
}

/* "2026-12-17T08:15:00Z" without what all times share. */
static size_t put_time(struct chart *c, char out[TSM_NUM_MAX], int64_t t, int64_t span)
{
    struct tsm_cells cell = {.type = TSM_TIME, .v.i = &t};
    size_t n = tsm_plain_text(&c->w.time, out, &cell, 0);
    if (c->w.opt.epoch_unit || n < 19)
        return n;
    out[10] = ' ';
    if (span >= 3 * 86400 * INT64_C(1000000000))
        return 10;
    return span >= 600 * INT64_C(1000000000) ? 16 : 19;
}

static void put_time_axis(struct chart *c, const struct canvas *canvas)
{
    struct tsm_buf *out = &c->w.out->buf;
    char text[TSM_NUM_MAX];
    int64_t span = canvas->tmax - canvas->tmin;
    size_t n = put_time(c, text, canvas->tmin, span), labels = canvas->width / (n + 6), at = 0;
    labels = labels < 2 ? 2 : labels > 6 ? 6 : labels;
    tsm_buf_printf(out, "%*s", LABEL + 2, "");
    for (size_t i = 0; i < labels; i++) {
        int64_t t = canvas->tmin + (int64_t)((double)span * (double)i / (double)(labels - 1));
        n = put_time(c, text, i + 1 < labels ? t : canvas->tmax, span);
        size_t middle = canvas->width * i / (labels - 1),
               from = middle > n / 2 ? middle - n / 2 : 0;
        if (from + n > canvas->width)
            from = canvas->width > n ? canvas->width - n : 0;
        if (i && from < at + 2)
            continue;
        tsm_buf_printf(out, "%*s%.*s", (int)(from - at), "", (int)n, text);
        at = from + n;
        if (span == 0)
            break;
    }
    tsm_buf_byte(out, '\n');
}

static void put_names(const struct chart *c, const struct panel *p, size_t width)
{
    struct tsm_buf *out = &c->w.out->buf;
    struct tsm_ruler ruler = {0};
    size_t at = 0;
    for (size_t i = 0; i < p->n; i++) {
        size_t n = tsm_ruler_width(&ruler, tsm_str_of(p->curves[i].name)) + 4;
        if (!*p->curves[i].name || !p->curves[i].n)
            continue;
        tsm_buf_puts(out, at == 0 ? "            " : at + n > width ? "\n            " : "");
        at = at + n > width ? n : at + n;
        put_colour(c, (unsigned)i + 1);
        tsm_buf_puts(out, "\u2501 ");
        put_colour(c, 0);
        tsm_buf_printf(out, "%s  ", p->curves[i].name);
    }
    tsm_ruler_release(&ruler);
    if (p->more)
        tsm_buf_printf(out, "and %zu more", p->more);
    if (at || p->more)
        tsm_buf_byte(out, '\n');
}

static void draw_panel(struct chart *c, const struct panel *p)
{
    struct tsm_buf *out = &c->w.out->buf;
    size_t width = c->w.opt.width ? c->w.opt.width : 80;
    width = width < WIDTH_MIN ? WIDTH_MIN : width > WIDTH_MAX ? WIDTH_MAX : width;
    struct canvas canvas = {.width = width - LABEL - 3};
    if (!find_ranges(p, &canvas))
        return;
    double step = round_range(&canvas);
    canvas.dots = tsm_calloc(canvas.width, ROWS);
    canvas.colours = tsm_calloc(canvas.width, ROWS);
    for (size_t i = 0; i < p->n; i++) {
        put_in_order(&p->curves[i]);
        draw_curve(&canvas, &p->curves[i], (uint8_t)(i + 1));
    }
    tsm_buf_printf(out, "%s%s\n", c->written ? "\n" : "", p->name);
    c->written = true;
    for (size_t row = 0; row < ROWS; row++) {
        char label[32] = "";
        for (double v = canvas.low; v <= canvas.high + step / 2; v += step)
            if (y_of(&canvas, v) / 4 == (long)row)
                snprintf(label, sizeof label, "%.6g", fabs(v) < step / 1e6 ? 0 : v);
        tsm_buf_printf(out, "%*s %s", LABEL, label, *label ? "\u2524" : "\u2502");
        put_row(c, &canvas, row);
    }
    put_time_axis(c, &canvas);
    put_names(c, p, canvas.width);
    tsm_free(canvas.dots);
    tsm_free(canvas.colours);
}

static void forget(struct chart *c)
{
    for (size_t i = 0; i < c->n; i++) {
        for (size_t k = 0; k < c->panels[i].n; k++) {
            tsm_free(c->panels[i].curves[k].name);
            tsm_free(c->panels[i].curves[k].buckets);
        }
        tsm_free(c->panels[i].curves);
        tsm_free(c->panels[i].name);
    }
    c->n = 0;
}

static int statement_end(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    struct chart *c = (struct chart *)s;
    bool before = c->written;
    c->written = false;
    for (size_t i = 0; i < c->n; i++)
        draw_panel(c, &c->panels[i]);
    if (c->series && !c->written && !error)
        tsm_buf_puts(&c->w.out->buf, "no numbers over time\n");
    c->written |= before;
    c->series = false;
    forget(c);
    return tsm_output_check(c->w.out, err);
}

static void release(struct tsm_result_writer *w)
{
    struct chart *c = (struct chart *)w;
    forget(c);
    tsm_free(c->panels);
    tsm_free(c->columns);
}

struct tsm_result_writer *tsm_result_chart_new(const struct tsm_result_options *opt)
{
    struct chart *c = tsm_calloc(1, sizeof *c);
    (void)opt;
    c->w.sink.series_begin = series_begin;
    c->w.sink.rows = take_rows;
    c->w.sink.statement_end = statement_end;
    c->w.release = release;
    return &c->w;
}
