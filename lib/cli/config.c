/*
 * cli/config.c: reading the YAML configuration file.
 *
 * Whatever is not understood is an error with its line: a key that is misspelt, given twice or
 * without a value would otherwise leave its option as it is by default, and nobody would know.
 * Who writes null or ~ asks for just that.
 */
#include "cli/config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "base/num.h"
#include "cli/option_hint.h"
#include "cli/option_value.h"
#include "base/banned.h"

struct reader {
    const struct tsm_program *p;
    const char *path;
    yaml_document_t doc;
    bool any; /* an option was named */
};

/* Options that one file may set for all programs although not every program has them. */
static const char shared[] =
    "data database rp host format jobs memory dry-run summary quiet verbose";

/* Programs, which may have sections of their own. */
static const char programs[] = "tsm-compact tsm-ingest tsm-inspect tsm-query tsm-raftd tsm-cluster "
                               "tsm-ship tsm-proxy tsm-edit";

__attribute__((format(printf, 4, 5))) static int
fault(const struct reader *r, const yaml_node_t *at, struct tsm_err *err, const char *fmt, ...)
{
    char text[256];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    return tsm_err_set(err, TSM_EUSAGE, "%s:%zu: %s", r->path, at->start_mark.line + 1, text);
}

static const char *text_of(const yaml_node_t *node)
{
    return (const char *)node->data.scalar.value;
}

/* What YAML takes for no value at all: nothing, ~ or null, without quotes. */
static bool is_null(const yaml_node_t *value)
{
    return value->type == YAML_SCALAR_NODE && value->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           (!*text_of(value) || tsm_is_word("~ null Null NULL", text_of(value)));
}

/* 0x1f, 0o17 or 0b11. */
static bool parse_radix(const char *text, uint64_t *v)
{
    int base = text[0] != '0'   ? 0
               : text[1] == 'x' ? 16
               : text[1] == 'o' ? 8
               : text[1] == 'b' ? 2
                                : 0;
    if (!base || !text[2] || strspn(text + 2, "0123456789abcdefABCDEF") != strlen(text + 2))
        return false;
    char *end;
    errno = 0;
    *v = strtoull(text + 2, &end, base);
    return !errno && !*end;
}

/* YAML's other forms of a whole number, as digits: +4, 1_000, 0x10, 4.0, 1e6. Any other text stays,
 * and so does every text of an option that takes no number. */
static const char *in_digits(const struct tsm_option *o, const char *text, struct tsm_arena *texts)
{
    if (o->kind != TSM_OPT_COUNT && o->kind != TSM_OPT_SIZE && o->kind != TSM_OPT_DURATION &&
        o->kind != TSM_OPT_RESERVE)
        return text;
    const char *from = text + (*text == '+');
    if (*from < '0' || *from > '9')
        return text;
    struct tsm_buf bare = {0};
    for (; *from; from++)
        if (*from != '_')
            tsm_buf_byte(&bare, (uint8_t)*from);
    uint64_t v = 0;
    double real;
    bool whole = tsm_parse_uint(tsm_buf_view(&bare), &v) || parse_radix(tsm_buf_cstr(&bare), &v);
    if (!whole && tsm_parse_float(tsm_buf_view(&bare), &real) && real < 0x1p53) {
        v = (uint64_t)real;
        whole = (double)v == real;
    }
    tsm_buf_release(&bare);
    return whole ? tsm_arena_printf(texts, "%" PRIu64, v) : text;
}

/* again: the option has got a value from this list already. */
static int set_value(struct reader *r, const struct tsm_option *o, const yaml_node_t *key,
                     const yaml_node_t *value, bool again, struct tsm_err *err)
{
    struct tsm_arena *texts = &r->p->common->texts;
    if (value->type != YAML_SCALAR_NODE)
        return fault(r, value, err, "option --%s: a list or a mapping is not a value", o->name);
    if (is_null(value))
        return fault(r, key, err, "option --%s has no value; an empty text is \"\"", o->name);
    if (strlen(text_of(value)) != value->data.scalar.length)
        return fault(r, value, err, "option --%s: there is a zero byte in the value", o->name);
    if (o->kind == TSM_OPT_CHOICE && !*text_of(value) && !*(const char **)o->value)
        return TSM_OK; /* it has no default, and is not given */
    /* Lives as long as the program, as option values do, also when the environment gives another
     * one later. */
    const char *text = tsm_arena_str(texts, tsm_str_of(text_of(value))).p;
    if (value->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
        text = in_digits(o, text, texts);
    int c = again ? tsm_option_add(o, text, texts, err) : tsm_option_set(o, text, err);
    return c ? tsm_err_wrap(err, c, "%s:%zu", r->path, value->start_mark.line + 1) : TSM_OK;
}

static int set_list(struct reader *r, const struct tsm_option *o, const yaml_node_t *key,
                    const yaml_node_t *list, struct tsm_err *err)
{
    struct tsm_option adding = *o;
    const yaml_node_item_t *first = list->data.sequence.items.start;
    int c = TSM_OK;
    if (o->kind == TSM_OPT_NAMES)
        adding.kind = TSM_OPT_LIST;
    if (adding.kind == TSM_OPT_LIST) /* also an empty list wins over one at the top */
        *(const char **)o->value = NULL;
    for (const yaml_node_item_t *i = first; i < list->data.sequence.items.top && !c; i++) {
        const yaml_node_t *item = yaml_document_get_node(&r->doc, *i);
        c = set_value(r, &adding, key, item, i > first, err);
        if (!c && o->kind == TSM_OPT_NAMES && strchr(text_of(item), ','))
            c = fault(r, item, err, "option --%s: an item of the list has a comma", o->name);
    }
    return c;
}

static int set_pair(struct reader *r, const yaml_node_t *key, const yaml_node_t *value, bool top,
                    struct tsm_err *err)
{
    const char *name = text_of(key);
    const struct tsm_option *o = strcmp(name, "config") ? tsm_option_find(r->p, name) : NULL;
    if (!o && top && tsm_is_word(shared, name))
        return TSM_OK;
    if (!o) {
        struct tsm_buf hint = {0};
        tsm_option_hint(r->p, name, &hint);
        int c = fault(r, key, err, "no option is named '%.80s'%s", name, tsm_buf_cstr(&hint));
        tsm_buf_release(&hint);
        return c;
    }
    r->any = true;
    if (is_null(value) && *text_of(value))
        return TSM_OK;
    tsm_option_note_given(r->p, o);
    bool takes_list = o->kind == TSM_OPT_LIST || o->kind == TSM_OPT_SEVERAL ||
                      o->kind == TSM_OPT_NAMES;
    return takes_list && value->type == YAML_SEQUENCE_NODE
               ? set_list(r, o, key, value, err)
               : set_value(r, o, key, value, false, err);
}

/* Every key is a text, and there once. */
static int check_keys(struct reader *r, const yaml_node_t *map, struct tsm_err *err)
{
    const yaml_node_pair_t *start = map->data.mapping.pairs.start,
                           *end = map->data.mapping.pairs.top;
    for (const yaml_node_pair_t *i = start; i < end; i++) {
        const yaml_node_t *key = yaml_document_get_node(&r->doc, i->key);
        if (key->type != YAML_SCALAR_NODE)
            return fault(r, key, err, "the key is not a scalar");
        for (const yaml_node_pair_t *j = start; j < i; j++) {
            const yaml_node_t *before = yaml_document_get_node(&r->doc, j->key);
            if (strcmp(text_of(before), text_of(key)) == 0)
                return fault(r, key, err, "'%.80s' is there twice, in line %zu too", text_of(key),
                             before->start_mark.line + 1);
        }
    }
    return TSM_OK;
}

/* Sets the options of a mapping: that of the file (top), or that of the program. */
static int read_mapping(struct reader *r, const yaml_node_t *map, bool top, struct tsm_err *err)
{
    const yaml_node_t *own = NULL;
    int c = check_keys(r, map, err);
    for (const yaml_node_pair_t *i = map->data.mapping.pairs.start;
         i < map->data.mapping.pairs.top && !c; i++) {
        const yaml_node_t *key = yaml_document_get_node(&r->doc, i->key);
        const yaml_node_t *value = yaml_document_get_node(&r->doc, i->value);
        if (!top || !tsm_is_word(programs, text_of(key)))
            c = set_pair(r, key, value, top, err);
        else if (is_null(value)) /* as when its options are comments */
            continue;
        else if (value->type != YAML_MAPPING_NODE)
            c = fault(r, key, err, "'%.80s' has no options below it", text_of(key));
        else if (strcmp(text_of(key), r->p->name) == 0)
            own = value;
    }
    return c == TSM_OK && own ? read_mapping(r, own, false, err) : c; /* last, as it wins */
}

/* InfluxDB's configuration is TOML: "[http]" is a list in YAML, and "a = 1" a text. */
static int refuse_root(struct reader *r, const yaml_node_t *root, struct tsm_err *err)
{
    bool toml = root->type == YAML_SEQUENCE_NODE || strstr(text_of(root), " = ");
    return fault(r, root, err, "not a mapping of options%s",
                 toml ? "; is it InfluxDB's configuration? tsm-raftd --influxdb-config reads it"
                      : "");
}

/* Reads one document of the file. *there: there was one. */
static int read_document(struct reader *r, yaml_parser_t *parser, bool first, bool *there,
                         struct tsm_err *err)
{
    if (!yaml_parser_load(parser, &r->doc)) {
        bool tab = parser->error == YAML_SCANNER_ERROR && *parser->buffer.pointer == '\t';
        return tsm_err_set(err, TSM_EUSAGE, "%s:%zu: %s%s", r->path, parser->problem_mark.line + 1,
                           parser->problem ? parser->problem : "not YAML",
                           tab ? "; YAML is indented with blanks, not tabs" : "");
    }
    const yaml_node_t *root = yaml_document_get_root_node(&r->doc);
    int c = !root || is_null(root)            ? TSM_OK
            : !first                          ? fault(r, root, err, "a second document")
            : root->type != YAML_MAPPING_NODE ? refuse_root(r, root, err)
                                              : read_mapping(r, root, true, err);
    *there = root != NULL;
    yaml_document_delete(&r->doc);
    return c;
}

int tsm_config_read(const struct tsm_program *p, const char *path, bool *any, struct tsm_err *err)
{
    FILE *f = fopen(path, "re");
    if (!f)
        return tsm_err_sys(err, errno, "configuration file %s", path);
    struct reader r = {.p = p, .path = path};
    yaml_parser_t parser;
    int c;
    if (yaml_parser_initialize(&parser)) {
        yaml_parser_set_input_file(&parser, f);
        bool there = false;
        c = read_document(&r, &parser, true, &there, err);
        while (c == TSM_OK && there)
            c = read_document(&r, &parser, false, &there, err);
        yaml_parser_delete(&parser);
    } else {
        c = tsm_err_set(err, TSM_EIO, "configuration file %s: cannot start the YAML parser", path);
    }
    fclose(f);
    *any = r.any;
    return c;
}
