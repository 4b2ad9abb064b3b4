/*
 * format/line_key.c: from the key of a line, as written, to the series key that is stored.
 *
 * Stored is what was written with the tags in order: by the bytes of their names, escapes included,
 * as InfluxDB orders them.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "format/line_exact.h"
#include "format/scan_bytes.h"
#include "base/banned.h"

enum { FEW = 32 }; /* tags */

/* A tag as written. */
struct raw_tag {
    struct tsm_str name;
    struct tsm_str text; /* name=value */
};

/* Most names differ in their first byte. None is empty. */
static inline int compare_tags(const void *a, const void *b)
{
    struct tsm_str x = ((const struct raw_tag *)a)->name, y = ((const struct raw_tag *)b)->name;
    return *x.p != *y.p ? (uint8_t)*x.p - (uint8_t)*y.p : tsm_str_cmp(x, y);
}

/* The first comma, or `other` byte, after p that has no backslash before it; or end. */
static inline const char *find_unescaped(const char *p, const char *end, char other)
{
    do
        p = tsm_find_any(p + 1, end, ',', other, other, other, other);
    while (p < end && p[-1] == '\\');
    return p;
}

/* Reads the tag behind the comma at *at, and moves that to its end. Returns its fault, or NULL. */
static inline const char *read_tag(const char **at, const char *end, struct raw_tag *t)
{
    const char *p = *at + 1;
    if (p == end || *p == ',' || *p == '=')
        return "missing tag key";
    const char *equals = find_unescaped(p, end, '=');
    if (end - equals < 2 || *equals == ',' || equals[1] == ',')
        return "missing tag value";
    *at = find_unescaped(equals + 1, end, '=');
    *t = (struct raw_tag){tsm_str(p, (size_t)(equals - p)), tsm_str(p, (size_t)(*at - p))};
    return *at < end && **at == '=' ? "invalid tag format" : NULL;
}

/* Sets *at to the end of the measurement. Returns its fault, or NULL. */
static const char *read_measurement(struct tsm_str key, const char **at)
{
    if (key.n == 0 || *key.p == ',')
        return "missing measurement";
    *at = find_unescaped(key.p, key.p + key.n, ',');
    return NULL;
}

const char *tsm_line_key_fault(struct tsm_str key)
{
    const char *p, *fault = read_measurement(key, &p);
    for (struct raw_tag t; !fault && p < key.p + key.n;)
        fault = read_tag(&p, key.p + key.n, &t);
    return fault;
}

/* Returns false if a name is there twice. For a few tags, calls of qsort() would cost the most. */
static bool sort_tags(struct raw_tag *tags, size_t n)
{
    if (n > FEW)
        tsm_sort(tags, n, sizeof *tags, compare_tags);
    for (size_t i = 1; i < n; i++) {
        struct raw_tag t = tags[i];
        size_t k = i;
        int order = 1;
        for (; k && (order = compare_tags(&tags[k - 1], &t)) > 0; k--)
            tags[k] = tags[k - 1];
        tags[k] = t;
        if (order == 0)
            return false;
    }
    return true;
}

static void add_measurement(struct tsm_buf *out, const char *p, const char *end)
{
    for (const char *escape; (escape = memchr(p, '\\', (size_t)(end - p)));) {
        tsm_buf_add(out, p, (size_t)(escape - p));
        p = escape + 1;
        if (p == end || !(*p == '=' || *p == '"'))
            tsm_buf_byte(out, '\\');
    }
    tsm_buf_add(out, p, (size_t)(end - p));
}

struct tsm_str tsm_line_measurement(struct tsm_str raw_key, struct tsm_arena *a)
{
    struct tsm_str name = tsm_series_measurement(raw_key);
    struct tsm_buf stored = {0};
    if (!name.n || !memchr(name.p, '\\', name.n))
        return name;
    add_measurement(&stored, name.p, name.p + name.n);
    name = tsm_unescape(tsm_arena_str(a, tsm_buf_view(&stored)), TSM_MEASUREMENT_SPECIALS, a);
    tsm_buf_release(&stored);
    return name;
}

static void add_tag(struct tsm_buf *out, const struct raw_tag *t)
{
    tsm_buf_byte(out, ',');
    const char *value = t->name.p + t->name.n + 1;
    if (*value != '=') {
        tsm_buf_str(out, t->text);
        return;
    }
    tsm_buf_str(out, t->name);
    tsm_buf_puts(out, "=\\");
    tsm_buf_add(out, value, t->text.n - t->name.n - 1);
}

int tsm_line_key(struct tsm_str raw_key, struct tsm_buf *out, struct tsm_err *err)
{
    const char *measurement_end, *fault = read_measurement(raw_key, &measurement_end);
    if (fault)
        return tsm_err_set(err, TSM_EPARSE, "%s", fault);

    struct raw_tag few[FEW], *tags = few, *many = NULL;
    size_t n = 0, cap = FEW;
    for (const char *p = measurement_end, *end = raw_key.p + raw_key.n; p < end && !fault;) {
        if (n == cap) {
            many = tsm_realloc_array(many, cap * 2, sizeof *many);
            if (tags == few)
                memcpy(many, few, sizeof few);
            tags = many;
            cap *= 2;
        }
        fault = read_tag(&p, end, &tags[n++]);
    }
    int rc = TSM_OK;
    if (fault || !sort_tags(tags, n)) {
        rc = tsm_err_set(err, TSM_EPARSE, "%s", fault ? fault : "duplicate tags");
    } else if (raw_key.n > TSM_KEY_MAX) {
        rc = tsm_err_set(err, TSM_EPARSE, "max key length exceeded: %zu > %d", raw_key.n,
                         TSM_KEY_MAX);
    } else {
        add_measurement(out, raw_key.p, measurement_end);
        for (size_t i = 0; i < n; i++)
            add_tag(out, &tags[i]);
    }
    tsm_free(many);
    return rc;
}
