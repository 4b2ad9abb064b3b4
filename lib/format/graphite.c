/* format/graphite.c: a tree of filters chooses the template, which names the parts of a path. */
#include "format/graphite.h"

#include <math.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "base/banned.h"

enum { WORDS_MOST = 3 };

#define FIRST_SECOND (-2147558400LL) /* 1901-12-13 */
#define LAST_SECOND 2147472000LL     /* 2038-01-19 */

/* A list, newest first. Of two with one name the newer counts. */
struct fixed_tag {
    struct tsm_tag tag;
    const struct fixed_tag *next;
};

struct rule {
    struct tsm_str pattern;
    const struct fixed_tag *tags;
    bool two_rests; /* influxd starts with such a template, and rejects its lines */
};

/* A part of a filter. The root stands for no filter. */
struct node {
    struct tsm_str part;
    struct node *child, *sibling;
    const struct rule *rule;
    bool ends; /* a filter ends here; else a rule is inherited */
};

struct tsm_graphite {
    struct tsm_arena *arena;
    struct tsm_str separator;
    const struct fixed_tag *tags;
    struct node root;
};

/* ---- words and parts ------------------------------------------------------------------------- */

/* Counts all words, and gives the first ones. */
static size_t split_words(struct tsm_str s, struct tsm_str words[WORDS_MOST])
{
    size_t n = 0;
    for (struct tsm_str word; tsm_next_word(&s, &word); n++)
        if (n < WORDS_MOST)
            words[n] = word;
    return n;
}

static bool is(struct tsm_str s, const char *word)
{
    return tsm_str_eq(s, tsm_str_of(word));
}

static bool has_byte(struct tsm_str s, char c)
{
    return s.n && memchr(s.p, c, s.n);
}

static bool has_part(struct tsm_str pattern, const char *word)
{
    for (struct tsm_str part; tsm_next_part(&pattern, '.', &part);)
        if (is(part, word))
            return true;
    return false;
}

/* ---- templates; a function that returns a text returns what is wrong, or NULL ---------------- */

static struct node *child_of(const struct node *parent, struct tsm_str part)
{
    struct node *n = parent->child;
    while (n && !tsm_str_eq(n->part, part))
        n = n->sibling;
    return n;
}

static const char *add_filter(struct tsm_graphite *g, struct tsm_str filter, const struct rule *r)
{
    struct node *at = &g->root;
    for (struct tsm_str rest = filter, part; tsm_next_part(&rest, '.', &part);)
        if (!part.n || (part.n > 1 && has_byte(part, '*')))
            return "each part of a filter is a name or *";
    for (struct tsm_str part; tsm_next_part(&filter, '.', &part); at = child_of(at, part)) {
        if (child_of(at, part))
            continue;
        struct node *n = tsm_arena_alloc(g->arena, sizeof *n);
        *n = (struct node){part, .sibling = at->child, .rule = is(part, "*") ? at->rule : NULL};
        at->child = n;
    }
    if (at->ends)
        return at == &g->root ? "only one template may lack a filter"
                              : "another template has this filter";
    at->rule = r;
    at->ends = true;
    return NULL;
}

/* Like influxd's, the search never turns back. NULL: there is no template for the path. */
static const struct rule *find_rule(const struct tsm_graphite *g, struct tsm_str path)
{
    const struct node *at = &g->root;
    for (struct tsm_str part; tsm_next_part(&path, '.', &part);) {
        const struct node *n = child_of(at, part);
        n = n ? n : child_of(at, TSM_STR("*"));
        if (!n)
            break;
        at = n;
    }
    return at->rule ? at->rule : g->root.rule;
}

static const char *push_tag(const struct fixed_tag **list, struct tsm_str text, struct tsm_arena *a)
{
    struct tsm_str key;
    if (!tsm_next_part(&text, '=', &key) || !key.n || !text.n || has_byte(text, '='))
        return "a tag is NAME=VALUE";
    struct fixed_tag *t = tsm_arena_alloc(a, sizeof *t);
    *t = (struct fixed_tag){{key, text}, *list};
    *list = t;
    return NULL;
}

static const char *add_rule(struct tsm_graphite *g, struct tsm_str text)
{
    struct tsm_str words[WORDS_MOST] = {0};
    size_t n = split_words(text, words);
    bool filtered = n > 1 && !has_byte(words[1], '=');
    if (!n || n > WORDS_MOST)
        return "a template is [FILTER] PATTERN [TAGS]";
    struct rule *r = tsm_arena_calloc(g->arena, sizeof *r);
    r->pattern = words[filtered];
    if (!has_part(r->pattern, "measurement") && !has_part(r->pattern, "measurement*"))
        return "the pattern has no measurement";
    r->two_rests = has_part(r->pattern, "measurement*") && has_part(r->pattern, "field*");
    struct tsm_str tags = words[filtered || n == WORDS_MOST ? 2 : 1];
    const char *fault = NULL;
    for (struct tsm_str tag; !fault && tsm_next_part(&tags, ',', &tag);)
        fault = push_tag(&r->tags, tag, g->arena);
    return fault ? fault : add_filter(g, filtered ? words[0] : tsm_str(NULL, 0), r);
}

struct tsm_graphite *tsm_graphite_new(struct tsm_str separator, struct tsm_arena *a)
{
    struct tsm_graphite *g = tsm_arena_alloc(a, sizeof *g);
    *g = (struct tsm_graphite){.arena = a, .separator = tsm_arena_str(a, separator)};
    return g;
}

int tsm_graphite_add_template(struct tsm_graphite *g, struct tsm_str text, struct tsm_err *err)
{
    const char *fault = add_rule(g, tsm_arena_str(g->arena, text));
    return fault ? tsm_decoded_refuse(text, fault, TSM_EUSAGE, err) : TSM_OK;
}

int tsm_graphite_add_tag(struct tsm_graphite *g, struct tsm_str text, struct tsm_err *err)
{
    const char *fault = push_tag(&g->tags, tsm_arena_str(g->arena, text), g->arena);
    return fault ? tsm_decoded_refuse(text, fault, TSM_EUSAGE, err) : TSM_OK;
}

/* ---- names ----------------------------------------------------------------------------------- */

/* A name with p NULL has no part yet, not even an empty one. */
struct names {
    struct tsm_series series;
    size_t captags;
    struct tsm_str field, separator;
    struct tsm_arena arena;
};

static struct tsm_str *tag_value(struct names *n, struct tsm_str key)
{
    struct tsm_series *s = &n->series;
    for (size_t i = 0; i < s->ntags; i++)
        if (tsm_str_eq(s->tags[i].key, key))
            return &s->tags[i].value;
    TSM_GROW(s->tags, s->ntags + 1, n->captags);
    s->tags[s->ntags] = (struct tsm_tag){.key = key};
    return &s->tags[s->ntags++].value;
}

static void add_missing_tags(struct names *n, const struct fixed_tag *t)
{
    for (; t; t = t->next) {
        struct tsm_str *value = tag_value(n, t->tag.key);
        *value = value->p ? *value : t->tag.value;
    }
}

/* Appends one or more parts of a path to a name. */
static void join(struct names *n, struct tsm_str *name, struct tsm_str parts)
{
    if (!name->p)
        tsm_next_part(&parts, '.', name);
    if (!parts.p)
        return;
    struct tsm_buf text = {0};
    tsm_buf_str(&text, *name);
    for (struct tsm_str part; tsm_next_part(&parts, '.', &part);) {
        tsm_buf_str(&text, n->separator);
        tsm_buf_str(&text, part);
    }
    *name = tsm_arena_str(&n->arena, tsm_buf_view(&text));
    tsm_buf_release(&text);
}

static const char *apply(const struct rule *r, struct tsm_str path, struct names *n)
{
    struct tsm_str pattern = r->pattern, rest = path, role, part;
    if (r->two_rests)
        return "its template has both measurement* and field*";
    add_missing_tags(n, r->tags);
    for (; tsm_next_part(&pattern, '.', &role) && tsm_next_part(&path, '.', &part); rest = path) {
        if (is(role, "measurement")) {
            join(n, &n->series.measurement, part);
        } else if (is(role, "measurement*")) {
            join(n, &n->series.measurement, rest);
            break;
        } else if (is(role, "field")) {
            if (n->field.n)
                return "its template has field twice";
            n->field = part;
        } else if (is(role, "field*")) {
            n->field = tsm_str(NULL, 0);
            join(n, &n->field, rest);
            break;
        } else if (role.n) {
            join(n, tag_value(n, role), part);
        }
    }
    return NULL;
}

/* ---- lines ----------------------------------------------------------------------------------- */

static const char *put_point(const struct tsm_graphite *g, struct tsm_str path, double value,
                             int64_t time, struct tsm_decoded *out)
{
    struct names n = {.separator = g->separator};
    struct tsm_str *name = &n.series.measurement;
    const struct rule *r = find_rule(g, path);
    const char *fault = r ? apply(r, path, &n) : NULL;
    if (!fault) {
        struct tsm_field field = {n.field.n ? n.field : TSM_STR("value"), TSM_FLOAT, {.f = value}};
        *name = name->n ? *name : path;
        add_missing_tags(&n, g->tags);
        fault = tsm_decoded_add(out, n.series, &field, 1, time);
    }
    tsm_free(n.series.tags);
    tsm_arena_release(&n.arena);
    return fault;
}

/* -1 leaves *time as it is. The rounding is influxd's, so that a line that is sent again replaces
 * the point that influxd has stored. */
static bool read_time(struct tsm_str word, int64_t *time)
{
    double s;
    if (!tsm_parse_float(word, &s) || s <= FIRST_SECOND - 1 || s > LAST_SECOND)
        return false;
    if (s != -1)
        *time = (int64_t)s * TSM_SEC + (int64_t)((s - floor(s)) * TSM_SEC);
    return true;
}

void tsm_graphite_decode(const struct tsm_graphite *g, struct tsm_str line, int64_t now,
                         struct tsm_decoded *out)
{
    struct tsm_str words[WORDS_MOST] = {0};
    size_t n = split_words(line, words);
    const char *fault = NULL;
    double value;
    if (line.n > TSM_DECODED_LINE_MAX)
        fault = TSM_DECODED_TOO_LONG;
    else if (!n)
        return;
    else if (n == 1 || n > WORDS_MOST)
        fault = "a line is PATH VALUE [SECONDS]";
    else if (tsm_is_nan_word(words[1]))
        out->nans++;
    else if (!tsm_parse_float(words[1], &value))
        fault = "the value is not a finite decimal number";
    else if (n == WORDS_MOST && !read_time(words[2], &now))
        fault = "the time is not in seconds between 1901 and 2038";
    else
        fault = put_point(g, words[0], value, now, out);
    if (fault)
        tsm_decoded_reject(out, line, fault);
}
