/* format/series_key.c: taking series keys apart, making them, and line protocol's escapes. */
#include "format/series_key.h"

#include <string.h>

#include "format/scan_bytes.h"
#include "base/banned.h"

static bool is_special(char c, const char *specials)
{
    return c && strchr(specials, c) != NULL;
}

bool tsm_key_split(struct tsm_str key, struct tsm_str *series, struct tsm_str *field)
{
    struct tsm_str mark = TSM_FIELD_SEPARATOR;
    const char *at = key.p, *end = key.n ? at + key.n : at;
    for (;; at++) { /* faster than memmem() in texts as short as these */
        at = at < end ? memchr(at, mark.p[0], (size_t)(end - at)) : NULL;
        if (!at || (size_t)(end - at) < mark.n)
            return false;
        if (memcmp(at, mark.p, mark.n) == 0)
            break;
    }
    size_t n = (size_t)(at - key.p);
    *series = tsm_str(key.p, n);
    *field = tsm_str(at + mark.n, key.n - n - mark.n);
    return true;
}

/* Position of the first `stop` at or after from that is not escaped; s.n when there is none. */
static size_t find_stop(struct tsm_str s, size_t from, char stop)
{
    for (size_t i = from; i < s.n; i++) {
        const char *at = memchr(s.p + i, stop, s.n - i);
        if (!at)
            break;
        i = (size_t)(at - s.p);
        if (i == 0 || s.p[i - 1] != '\\')
            return i;
    }
    return s.n;
}

struct tsm_str tsm_unescape(struct tsm_str s, const char *specials, struct tsm_arena *a)
{
    if (s.n == 0 || !memchr(s.p, '\\', s.n))
        return s;
    char *out = tsm_arena_bytes(a, s.n);
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n && is_special(s.p[i + 1], specials))
            i++;
        out[n++] = s.p[i];
    }
    return tsm_str(out, n);
}

/* An upper bound: escaped commas are counted too. */
static size_t count_tags(struct tsm_str tags)
{
    size_t n = 0;
    for (size_t i = 0; i < tags.n; i++)
        n += tags.p[i] == ',';
    return n;
}

static int no_measurement(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "series key without a measurement");
}

int tsm_series_check(struct tsm_str key, struct tsm_err *err)
{
    size_t at = find_stop(key, 0, ',');
    if (at == 0)
        return no_measurement(err);
    while (at < key.n) {
        size_t start = at + 1, equals = find_stop(key, start, '=');
        at = find_stop(key, start, ',');
        if (equals >= at)
            return tsm_err_set(err, TSM_ECORRUPT,
                               "series key with a tag without a value at byte %zu", start);
        if (equals == start)
            return tsm_err_set(err, TSM_ECORRUPT,
                               "series key with a tag without a name at byte %zu", start);
    }
    return TSM_OK;
}

struct tsm_str tsm_series_measurement(struct tsm_str key)
{
    return tsm_str(key.p, find_stop(key, 0, ','));
}

int tsm_series_parse(struct tsm_str key, struct tsm_arena *a, struct tsm_series *s,
                     struct tsm_err *err)
{
    *s = (struct tsm_series){0};
    size_t at = find_stop(key, 0, ',');
    if (at == 0)
        return no_measurement(err);
    s->measurement = tsm_unescape(tsm_str(key.p, at), TSM_MEASUREMENT_SPECIALS, a);
    if (at == key.n)
        return TSM_OK;

    size_t most = count_tags(tsm_str(key.p + at, key.n - at));
    s->tags = tsm_arena_alloc(a, most * sizeof *s->tags);
    while (at < key.n) {
        size_t start = at + 1, equals = find_stop(key, start, '=');
        at = find_stop(key, equals + 1, ',');
        if (at <= equals + 1)
            continue; /* an empty value is as good as no tag */
        struct tsm_tag *tag = &s->tags[s->ntags++];
        tag->key = tsm_unescape(tsm_str(key.p + start, equals - start), TSM_TAG_SPECIALS, a);
        tag->value = tsm_unescape(tsm_str(key.p + equals + 1, at - equals - 1), TSM_TAG_SPECIALS,
                                  a);
    }
    return TSM_OK;
}

/* specials is a literal of two to four bytes. */
static inline __attribute__((always_inline)) void escape(struct tsm_buf *out, struct tsm_str s,
                                                         const char *specials)
{
    if (!s.n)
        return;
    const size_t n = strlen(specials);
    const char third = specials[n > 2 ? 2 : 1], last = specials[n - 1];
    const char *from = s.p, *end = s.p + s.n;
    for (const char *p = from;
         (p = tsm_find_any(p, end, specials[0], specials[1], third, last, last)) < end; p++) {
        tsm_buf_add(out, from, (size_t)(p - from));
        tsm_buf_byte(out, '\\');
        from = p;
    }
    tsm_buf_add(out, from, (size_t)(end - from));
}

void tsm_escape_measurement(struct tsm_buf *out, struct tsm_str s)
{
    escape(out, s, TSM_MEASUREMENT_SPECIALS);
}

void tsm_escape_tag(struct tsm_buf *out, struct tsm_str s)
{
    escape(out, s, TSM_TAG_SPECIALS);
}

void tsm_escape_field(struct tsm_buf *out, struct tsm_str s)
{
    escape(out, s, TSM_FIELD_SPECIALS);
}

void tsm_escape_string(struct tsm_buf *out, struct tsm_str s)
{
    escape(out, s, TSM_STRING_SPECIALS);
}

void tsm_series_make(struct tsm_buf *out, const struct tsm_series *s)
{
    tsm_escape_measurement(out, s->measurement);
    for (size_t i = 0; i < s->ntags; i++) {
        if (s->tags[i].value.n == 0)
            continue;
        tsm_buf_byte(out, ',');
        tsm_escape_tag(out, s->tags[i].key);
        tsm_buf_byte(out, '=');
        tsm_escape_tag(out, s->tags[i].value);
    }
}

struct tsm_str tsm_series_tag(const struct tsm_series *s, struct tsm_str key)
{
    /* The keys of a damaged or foreign file may be out of order, so this does not bisect; tags are
     * few. */
    for (size_t i = 0; i < s->ntags; i++) {
        if (tsm_str_eq(s->tags[i].key, key))
            return s->tags[i].value;
    }
    return tsm_str(NULL, 0);
}
