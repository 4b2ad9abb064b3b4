/*
 * format/line_fit.c: ordinary names fit at a glance. Any other point is written and parsed again,
 * as the parser's passes have too many corners to list.
 */
#include "format/line_fit.h"

#include "base/utf8.h"
#include "format/line_exact.h"
#include "format/scan_bytes.h"
#include "base/banned.h"

enum { SHOWN_MOST = 200 }; /* bytes of a key in a message */

/* tsm_line_key() takes away a backslash before these in a measurement. */
static bool loses_backslash(char c)
{
    return c == '=' || c == '"';
}

static bool is_plain_key(struct tsm_str key)
{
    if (key.n == 0 || (unsigned char)*key.p <= ' ' || *key.p == '#' ||
        tsm_str_starts(key, TSM_UTF8_MARK))
        return false;
    const char *end = key.p + key.n;
    for (const char *p = key.p; (p = tsm_find_any(p, end, '\\', ' ', '\n', '\n', '\n')) < end;
         p += 2) {
        if (*p != '\\' || end - p < 2 || p[1] == '\\' || p[1] == '\n')
            return false;
        if (loses_backslash(p[1]) && (size_t)(p - key.p) < tsm_series_measurement(key).n)
            return false;
    }
    return true;
}

/* The limit of a key's length counts escapes, which may double a name. */
static bool is_plain_field(size_t key_length, struct tsm_str name)
{
    return name.n && (unsigned char)*name.p >= ' ' &&
           tsm_find_any(name.p, name.p + name.n, '\\', '\n', '\n', '\n', '\n') == name.p + name.n &&
           key_length + TSM_FIELD_SEPARATOR.n + 2 * name.n <= TSM_KEY_MAX;
}

/* Older releases stored keys that are split inside a tag, before its value. Returns where the comma
 * of that tag is; else series.n. */
static size_t find_cut_tag(struct tsm_str series, struct tsm_str field)
{
    struct tsm_str head, tail;
    if (!tsm_key_split(field, &head, &tail) && !tsm_str_starts(field, TSM_STR("!~#")))
        return series.n;
    for (size_t i = series.n; i-- > 1;) {
        if (series.p[i - 1] == '\\')
            continue;
        if (series.p[i] == ',')
            return i;
        if (series.p[i] == '=' && i + 1 < series.n)
            break;
    }
    return series.n;
}

bool tsm_line_is_plain(struct tsm_str key, struct tsm_str field)
{
    return is_plain_key(key) && is_plain_field(key.n, field) && find_cut_tag(key, field) == key.n;
}

/* Numbers and booleans always come back as they were. */
static bool same_field(const struct tsm_field *a, const struct tsm_field *b)
{
    return tsm_str_eq(a->name, b->name) && a->type == b->type &&
           (a->type != TSM_STRING || tsm_str_eq(a->value.s, b->value.s));
}

static bool is_read_back(const struct tsm_point *p, const struct tsm_field *fields)
{
    struct tsm_point timed = *p;
    struct tsm_buf text = {0}, cause = {0};
    struct tsm_points back = {0};
    timed.time = 0; /* it may be open */
    tsm_line_point(&text, &timed, fields);
    struct tsm_str line = tsm_buf_view(&text);
    const char *end = line.p + line.n, *start = tsm_line_skip_blanks(line.p, end);
    bool same = tsm_line_stands_alone(line) &&
                tsm_line_exact(tsm_str(start, (size_t)(end - start)), 1,
                               &(struct tsm_line_options){.unit = 1}, &back, &cause) &&
                tsm_str_eq(back.points->raw_key, p->raw_key) && back.nfields == p->nfields;
    for (uint32_t i = 0; same && i < p->nfields; i++)
        same = same_field(&back.fields[i], &fields[p->first_field + i]);
    tsm_points_release(&back);
    tsm_buf_release(&text);
    tsm_buf_release(&cause);
    return same;
}

bool tsm_line_fits(const struct tsm_point *p, const struct tsm_field *fields)
{
    bool plain = is_plain_key(p->raw_key);
    for (uint32_t i = 0; plain && i < p->nfields; i++)
        plain = is_plain_field(p->raw_key.n, fields[p->first_field + i].name);
    return plain || is_read_back(p, fields);
}

void tsm_line_guard_measurement(struct tsm_buf *out, size_t from)
{
    size_t more = 0, i = out->len;
    for (size_t j = from + 1; j < i; j++)
        more += out->data[j - 1] == '\\' && loses_backslash((char)out->data[j]);
    if (more)
        tsm_buf_room(out, more);
    for (out->len += more; more;) {
        i--;
        out->data[i + more] = out->data[i];
        if (out->data[i - 1] == '\\' && loses_backslash((char)out->data[i]))
            out->data[i + --more] = '\\';
    }
}

/* A backslash at the end would escape what follows. */
static bool can_be_name(struct tsm_str s)
{
    return s.n && s.p[s.n - 1] != '\\';
}

bool tsm_line_has_separator(struct tsm_str raw_key)
{
    if (!raw_key.n || !memchr(raw_key.p, '~', raw_key.n))
        return false;
    struct tsm_buf key = {0};
    struct tsm_str series, field;
    /* The separator ends as it begins, so it matters which tag is sorted to the end. */
    bool valid = tsm_line_key(raw_key, &key, NULL) == TSM_OK;
    tsm_buf_str(&key, TSM_FIELD_SEPARATOR);
    bool has = valid && tsm_key_split(tsm_buf_view(&key), &series, &field) && field.n;
    tsm_buf_release(&key);
    return has;
}

bool tsm_line_make_key(struct tsm_buf *out, const struct tsm_series *s)
{
    size_t from = out->len;
    bool good = can_be_name(s->measurement);
    tsm_escape_measurement(out, s->measurement);
    tsm_line_guard_measurement(out, from);
    tsm_series_make(out, &(struct tsm_series){TSM_STR(""), s->tags, s->ntags});
    for (size_t i = 0; good && i < s->ntags; i++)
        good = !s->tags[i].value.n ||
               (can_be_name(s->tags[i].key) && can_be_name(s->tags[i].value));
    return good &&
           !tsm_line_has_separator(tsm_str((const char *)out->data + from, out->len - from));
}

/* Commas, equals signs and blanks. */
static size_t count_delimiters(const char *p, const char *end)
{
    size_t n = 0;
    for (; end - p >= 16; p += 16) {
        uint8_t some = 0;
        for (int i = 0; i < 16; i++) /* the compiler makes this one vector */
            some = (uint8_t)(some + (p[i] == ',') + (p[i] == '=') + (p[i] == ' '));
        n += some;
    }
    for (; p < end; p++)
        n += *p == ',' || *p == '=' || *p == ' ';
    return n;
}

static bool tag_names_need_escapes(const struct tsm_series *s)
{
    for (size_t i = 0; i < s->ntags; i++)
        if (count_delimiters(s->tags[i].key.p, s->tags[i].key.p + s->tags[i].key.n))
            return true;
    return false;
}

bool tsm_line_make_usual_key(struct tsm_buf *out, const struct tsm_series *s)
{
    size_t length = s->measurement.n;
    if (!length || (uint8_t)*s->measurement.p <= '#' || (uint8_t)*s->measurement.p >= 0x80)
        return false;
    for (size_t i = 0; i < s->ntags; i++) {
        const struct tsm_tag *t = &s->tags[i];
        if (!t->key.n || !t->value.n ||
            (i && (uint8_t)*t[-1].key.p >= (uint8_t)*t->key.p &&
             tsm_str_cmp(t[-1].key, t->key) >= 0))
            return false;
        length += t->key.n + t->value.n + strlen(",=");
    }
    char *key = (char *)tsm_buf_room(out, length);
    char *end = mempcpy(key, s->measurement.p, s->measurement.n);
    for (size_t i = 0; i < s->ntags; i++) {
        *end++ = ',';
        end = mempcpy(end, s->tags[i].key.p, s->tags[i].key.n);
        *end++ = '=';
        end = mempcpy(end, s->tags[i].value.p, s->tags[i].value.n);
    }
    if (tsm_find_any(key, end, '\\', '\n', '~', '~', '~') < end)
        return false;
    if (count_delimiters(key, end) == 2 * s->ntags)
        out->len += length;
    else if (tag_names_need_escapes(s)) /* which count in the order of the tags */
        return false;
    else
        tsm_series_make(out, s);
    return true;
}

/* The whole tag becomes part of the field's name, so that no two series are merged. */
static bool put_cut(struct tsm_buf *out, struct tsm_str series, size_t comma, struct tsm_field f,
                    int64_t time)
{
    struct tsm_buf name = {0};
    tsm_buf_add(&name, series.p + comma + 1, series.n - comma - 1);
    tsm_buf_str(&name, TSM_FIELD_SEPARATOR);
    tsm_buf_str(&name, f.name);
    f.name = tsm_buf_view(&name);
    series.n = comma;
    bool fits = find_cut_tag(series, f.name) == comma && tsm_line_stored(out, series, &f, 1, time);
    tsm_buf_release(&name);
    return fits;
}

bool tsm_line_stored(struct tsm_buf *out, struct tsm_str series, const struct tsm_field *fields,
                     size_t n, int64_t time)
{
    struct tsm_buf key = {0};
    struct tsm_point p = {.raw_key = series, .time = time, .nfields = (uint32_t)n};
    size_t comma = n ? find_cut_tag(series, fields->name) : series.n;
    if (comma < series.n)
        return n == 1 && put_cut(out, series, comma, *fields, time);
    if (!is_plain_key(series)) {
        struct tsm_str name = tsm_series_measurement(series);
        tsm_buf_str(&key, name);
        tsm_line_guard_measurement(&key, 0);
        tsm_buf_add(&key, series.p + name.n, series.n - name.n);
        p.raw_key = tsm_buf_view(&key);
    }
    bool fits = tsm_line_fits(&p, fields);
    if (fits) {
        tsm_line_point(out, &p, fields);
        tsm_buf_byte(out, '\n');
    }
    tsm_buf_release(&key);
    return fits;
}

const char *tsm_line_misfit(struct tsm_str key, struct tsm_err *err)
{
    struct tsm_buf shown = {0};
    tsm_utf8_quote(&shown, tsm_str(key.p, key.n < SHOWN_MOST ? key.n : SHOWN_MOST));
    tsm_err_set(err, TSM_EPARSE, TSM_LINE_MISFIT " in series %s%s", tsm_buf_cstr(&shown),
                key.n > SHOWN_MOST ? "..." : "");
    tsm_buf_release(&shown);
    return err->msg;
}
