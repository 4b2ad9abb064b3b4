/* Parses influxdb.conf and the INFLUXDB_* variables by influxd's rules. */
#include "influx_conf.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/similar.h"
#include "base/time.h"
#include "cli/option_value.h"
#include "format/recode.h"
#include "format/toml.h"
#include "base/banned.h"

enum { FILE_MAX = 1 << 20, REPEATS_MAX = 1000 };

struct reader {
    struct tsm_influx_conf *c;
    struct tsm_arena *a;
    struct tsm_influx_table **tables; /* the ends of the lists */
    struct tsm_influx_text **unknown, **variables;
    struct tsm_err *err;
};

/* Returns the new end of the list. */
static struct tsm_influx_text **append(struct reader *r, struct tsm_influx_text **end,
                                       const char *text)
{
    *end = tsm_arena_calloc(r->a, sizeof **end);
    (*end)->text = text;
    return &(*end)->next;
}

/* ---- values, as Go reads them ---- */

static bool parse_integer(const char *text, int64_t *v)
{
    char digits[80], *end;
    size_t n = 0;
    bool negative = *text == '-';
    text += negative || *text == '+';
    int base = !strncasecmp(text, "0b", 2) ? 2 : !strncasecmp(text, "0o", 2) ? 8 : 0;
    for (text += base ? 2 : 0; *text && n < sizeof digits - 1; text++)
        if (*text != '_' || !(n || base) || !text[1] || text[1] == '_')
            digits[n++] = *text;
    digits[n] = '\0';
    if (*text || *digits < '0' || *digits > '9')
        return false;
    errno = 0;
    *v = strtoll(digits, &end, base) * (negative ? -1 : 1);
    return !errno && !*end;
}

/* Adds one term, as "1.5h". */
static bool add_term(const char **text, int64_t *sum)
{
    const char *p = *text;
    size_t whole = strspn(p, "0123456789");
    const char *fraction = p + whole + (p[whole] == '.');
    size_t places = strspn(fraction, "0123456789");
    struct tsm_str name = tsm_str(fraction + places, strcspn(fraction + places, "0123456789."));
    bool micro = tsm_str_eq(name, TSM_STR("\u00b5s")) || tsm_str_eq(name, TSM_STR("\u03bcs"));
    int64_t unit = micro ? TSM_USEC : tsm_precision_unit(name), v, part = 0;
    if (whole + places == 0 || !name.n || !unit || !strchr("smh", name.p[name.n - 1]))
        return false;
    *text = name.p + name.n;
    while (places)
        part = (part + (fraction[--places] - '0') * unit) / 10;
    errno = 0;
    return !ckd_mul(&v, strtoll(p, NULL, 10), unit) && !errno && !ckd_add(&v, v, part) &&
           !ckd_add(sum, *sum, v);
}

static bool parse_duration(const char *text, int64_t *v)
{
    bool negative = *text == '-';
    text += negative || *text == '+';
    *v = 0;
    if (strcmp(text, "0") == 0)
        return true;
    do {
        if (!add_term(&text, v))
            return false;
    } while (*text);
    *v *= negative ? -1 : 1;
    return true;
}

static bool parse(struct tsm_influx_setting *s, const char *text)
{
    switch (s->key->type) {
    case TSM_INFLUX_BOOL:
        s->number = tsm_is_word("1 t T true True TRUE", text);
        s->text = s->number ? "true" : "false";
        return s->number || tsm_is_word("0 f F false False FALSE", text);
    case TSM_INFLUX_INT:
        return parse_integer(text, &s->number);
    case TSM_INFLUX_DURATION:
        return !*text || parse_duration(text, &s->number);
    case TSM_INFLUX_TEXT:
        s->text = text;
        return true;
    default:
        return true;
    }
}

static struct tsm_influx_setting default_of(const struct tsm_influx_key *key)
{
    struct tsm_influx_setting s = {.key = key, .text = ""};
    (void)parse(&s, key->initial);
    return s;
}

bool tsm_influx_is_default(const struct tsm_influx_setting *s)
{
    struct tsm_influx_setting d = default_of(s->key);
    return s->number == d.number && strcmp(s->text, d.text) == 0 && !s->items;
}

static int wrong_value(const struct reader *r, const struct tsm_influx_setting *s)
{
    static const char *const wanted[] = {
        [TSM_INFLUX_BOOL] = "true or false, without quotes",
        [TSM_INFLUX_INT] = "a whole number, without quotes",
        [TSM_INFLUX_DURATION] = "a duration such as 1m30s, in ns, us, ms, s, m or h",
        [TSM_INFLUX_TEXT] = "a string in quotes, without zero bytes",
        [TSM_INFLUX_LIST] = "a list of strings",
        [TSM_INFLUX_TABLE] = "a table of strings",
    };
    return tsm_err_set(r->err, TSM_EUSAGE, "%s: expected %s", s->origin, wanted[s->key->type]);
}

struct tsm_influx_setting *tsm_influx_setting(const struct tsm_influx_table *t, const char *key)
{
    for (size_t i = 0; i < t->section->nkeys; i++)
        if (strcasecmp(t->section->keys[i].name, key) == 0)
            return &t->settings[i];
    return NULL;
}

/* ---- variables; an empty one counts as unset ---- */

static const char *use_variable(struct reader *r, struct tsm_influx_setting *s, const char *name)
{
    const char *text = tsm_given(getenv(name));
    if (text) {
        r->variables = append(r, r->variables, name);
        s->origin = name;
        s->given = true;
    }
    return text;
}

/* NAME replaces every item that a list has, and NAME_0 the first. Only an empty list is filled
 * from a value with commas. */
static void override_list(struct reader *r, struct tsm_influx_setting *s, const char *name,
                          const char *all)
{
    size_t index = 0;
    for (struct tsm_influx_text *i = s->items; i; i = i->next) {
        const char *own = use_variable(r, s, tsm_arena_printf(r->a, "%s_%zu", name, index++));
        i->text = own ? own : all ? all : i->text;
    }
    if (s->items || !all)
        return;
    struct tsm_influx_text **end = &s->items;
    do {
        size_t n = strcspn(all, ",");
        end = append(r, end, tsm_arena_str(r->a, tsm_str(all, n)).p);
        all += n;
    } while (*all++);
}

static int override(struct reader *r, const struct tsm_influx_table *t, const char *index)
{
    for (size_t i = 0; i < t->section->nkeys; i++) {
        struct tsm_influx_setting *s = &t->settings[i];
        if (s->key->type == TSM_INFLUX_TABLE)
            continue;
        const char *name = tsm_influx_variable(t->section, index, s->key->name, r->a);
        const char *text = use_variable(r, s, name);
        if (s->key->type == TSM_INFLUX_LIST)
            override_list(r, s, name, text);
        else if (text && !parse(s, text))
            return wrong_value(r, s);
    }
    return TSM_OK;
}

/* ---- the file ---- */

static bool is_text(const struct tsm_toml *v)
{
    return v->type == TSM_TOML_STRING && strlen(v->text.p) == v->text.n;
}

static bool take_items(struct reader *r, struct tsm_influx_setting *s, const struct tsm_toml *v)
{
    struct tsm_influx_text **end = &s->items;
    const struct tsm_toml *i = v->first;
    for (; i && is_text(i); i = i->next)
        end = append(r, end, v->type == TSM_TOML_TABLE ? i->key.p : i->text.p);
    return !i;
}

static bool take(struct reader *r, struct tsm_influx_setting *s, const struct tsm_toml *v)
{
    switch (s->key->type) {
    case TSM_INFLUX_BOOL:
        return v->type == TSM_TOML_BOOLEAN && parse(s, v->text.p);
    case TSM_INFLUX_INT:
        s->number = v->integer;
        return v->type == TSM_TOML_INTEGER;
    case TSM_INFLUX_DURATION:
        return (is_text(v) || v->type == TSM_TOML_INTEGER) && parse(s, v->text.p);
    case TSM_INFLUX_TEXT:
        return is_text(v) && parse(s, v->text.p);
    case TSM_INFLUX_LIST:
        return v->type == TSM_TOML_ARRAY && take_items(r, s, v);
    case TSM_INFLUX_TABLE:
        return v->type == TSM_TOML_TABLE && take_items(r, s, v);
    default:
        return true;
    }
}

/* v: NULL for a key that the file does not have. */
static const char *origin_of(const struct reader *r, const struct tsm_influx_section *s,
                             const char *key, const struct tsm_toml *v)
{
    const char *place = v ? tsm_arena_printf(r->a, "%s:%zu", r->c->path, v->line) : r->c->path;
    if (!*s->name)
        return tsm_arena_printf(r->a, "%s: %.80s", place, key);
    return tsm_arena_printf(r->a, s->repeated ? "%s: [[%s]] %.80s" : "%s: [%s] %.80s", place,
                            s->name, key);
}

static const char *name_of(const struct tsm_toml *v)
{
    return strlen(v->key.p) == v->key.n ? v->key.p : "";
}

static const struct tsm_influx_section *section_of(const struct tsm_toml *v)
{
    const char *name = strcmp(name_of(v), "cluster") == 0 ? "coordinator" : name_of(v);
    for (const struct tsm_influx_section *s = tsm_influx_sections; s->name && *name; s++)
        if (strcasecmp(s->name, name) == 0)
            return s;
    return NULL;
}

/* A key is often in the wrong place because its section's header is still a comment. */
static const char *hint_for(const struct reader *r, const struct tsm_influx_section *in,
                            const struct tsm_toml *v)
{
    const char *home = NULL;
    size_t homes = 0;
    for (const struct tsm_influx_section *s = tsm_influx_sections; s->name; s++)
        for (size_t i = 0; i < s->nkeys; i++)
            if (strcmp(s->keys[i].name, name_of(v)) == 0 && !homes++)
                home = s->name;
    if (homes == 1)
        return *home ? tsm_arena_printf(r->a, "; it belongs in the section %s", home)
                     : "; it belongs before the first section";
    const char *similar = tsm_similar(&in->keys->name, in->nkeys, sizeof *in->keys, v->key);
    return similar ? tsm_arena_printf(r->a, "; did you mean '%s'?", similar) : "";
}

static int read_pair(struct reader *r, const struct tsm_influx_table *t, const struct tsm_toml *v)
{
    struct tsm_influx_setting *s = tsm_influx_setting(t, name_of(v));
    const char *origin = origin_of(r, t->section, v->key.p, v);
    if (!s) {
        if (*t->section->name || !section_of(v))
            r->unknown = append(r, r->unknown,
                                tsm_arena_printf(r->a, "%s is unknown, and ignored as by influxd%s",
                                                 origin, hint_for(r, t->section, v)));
        return TSM_OK;
    }
    if (s->given) /* in two spellings, of which influxd takes either */
        return tsm_err_set(r->err, TSM_EUSAGE, "%s is there twice", origin);
    s->given = true;
    s->origin = origin;
    return take(r, s, v) ? TSM_OK : wrong_value(r, s);
}

static int wrong_section(const struct reader *r, const struct tsm_influx_section *s,
                         const struct tsm_toml *v)
{
    return tsm_err_set(r->err, TSM_EUSAGE,
                       s->repeated ? "%s:%zu: expected [[%s]]" : "%s:%zu: expected [%s]",
                       r->c->path, v->line, s->name);
}

/* v: NULL if the file lacks the section. */
static int read_table(struct reader *r, const struct tsm_influx_section *s, size_t index,
                      const struct tsm_toml *v)
{
    if (v && v->type != TSM_TOML_TABLE)
        return wrong_section(r, s, v);
    if (index == REPEATS_MAX)
        return tsm_err_set(r->err, TSM_EUSAGE, "%s: more than %d sections [[%s]]", r->c->path,
                           REPEATS_MAX, s->name);
    struct tsm_influx_table *t = tsm_arena_calloc(r->a, sizeof *t);
    t->section = s;
    t->settings = tsm_arena_alloc(r->a, s->nkeys * sizeof *t->settings);
    *r->tables = t;
    r->tables = &t->next;
    for (size_t i = 0; i < s->nkeys; i++) {
        t->settings[i] = default_of(&s->keys[i]);
        t->settings[i].origin = origin_of(r, s, s->keys[i].name, NULL);
    }
    int rc = TSM_OK;
    for (const struct tsm_toml *i = v ? v->first : NULL; i && rc == TSM_OK; i = i->next)
        rc = read_pair(r, t, i);
    if (rc == TSM_OK)
        rc = override(r, t, "");
    return rc == TSM_OK && s->repeated ? override(r, t, tsm_arena_printf(r->a, "%zu", index)) : rc;
}

static int read_section(struct reader *r, const struct tsm_influx_section *s,
                        const struct tsm_toml *root)
{
    const struct tsm_toml *v = *s->name ? NULL : root;
    for (const struct tsm_toml *i = root->first; i; i = i->next) {
        if (section_of(i) != s)
            continue;
        if (v)
            return tsm_err_set(r->err, TSM_EUSAGE, "%s:%zu: the section %s is there twice",
                               r->c->path, i->line, s->name);
        v = i;
    }
    if (!v || !s->repeated)
        return read_table(r, s, 0, v);
    int rc = v->type == TSM_TOML_ARRAY ? TSM_OK : wrong_section(r, s, v);
    size_t index = 0;
    for (const struct tsm_toml *i = v->first; i && rc == TSM_OK; i = i->next)
        rc = read_table(r, s, index++, i);
    return rc;
}

/* By stdio, as it may be /dev/null or a pipe. */
static int read_file(const char *path, struct tsm_buf *out, struct tsm_err *err)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return tsm_err_sys(err, errno, "configuration file %s", path);
    out->len = fread(tsm_buf_room(out, FILE_MAX + 1), 1, FILE_MAX + 1, f);
    int rc = ferror(f) ? tsm_err_sys(err, errno, "configuration file %s", path) : TSM_OK;
    (void)fclose(f); /* it was only read */
    return out->len > FILE_MAX ? tsm_err_set(err, TSM_EUSAGE, "%s: larger than 1 MiB", path) : rc;
}

int tsm_influx_conf_read(const char *path, struct tsm_influx_conf *c, struct tsm_err *err)
{
    *c = (struct tsm_influx_conf){.path = path};
    struct reader r = {c, &c->arena, &c->tables, &c->unknown, &c->variables, err};
    struct tsm_buf bytes = {0}, recoded = {0};
    const struct tsm_toml *root = NULL;
    int rc = read_file(path, &bytes, err);
    if (rc == TSM_OK)
        rc = tsm_toml_parse(tsm_recode_marked(tsm_buf_view(&bytes), &recoded), path, r.a, &root,
                            err);
    c->empty = rc == TSM_OK && !root->first;
    for (const struct tsm_influx_section *s = tsm_influx_sections; s->name && rc == TSM_OK; s++)
        rc = read_section(&r, s, root);
    tsm_buf_release(&bytes);
    tsm_buf_release(&recoded);
    return rc;
}
