/* table/json/tree.c: encodes yajl's events as nodes: a head, the key, and the text or children. */
#include "table/json/tree.h"

#include <errno.h>
#include <unistd.h>
#include <yajl/yajl_parse.h>

#include "base/alloc.h"
#include "sys/paged.h"
#include "table/json/json.h"
#include "base/banned.h"

enum { IN_MEMORY = 2 << 20, LONGEST_TOKEN = 8 << 20 };

struct __attribute__((packed)) head {
    size_t size; /* of the whole node */
    uint32_t key;
    char kind;
};

struct tsm_json_tree {
    yajl_handle parser;
    struct tsm_json_spill nodes;
    size_t open[TSM_JSONL_DEPTH], depth;
    struct tsm_buf key, text, word;
    bool quoted, escaped;
    size_t token;   /* bytes of input since the last node */
    size_t touched; /* bytes of the mapping that may have been loaded */
};

static void write_at(struct tsm_json_spill *s, const void *p, size_t n, size_t at)
{
    s->error = s->error ? s->error : tsm_temp_file_write(s->fd, p, n, at);
}

static void flush(struct tsm_json_spill *s)
{
    if (!s->filed && (s->fd = tsm_temp_file_open()) < 0)
        s->error = errno;
    write_at(s, s->tail.data, s->tail.len, s->filed);
    s->filed += s->tail.len;
    s->tail.len = 0;
}

void tsm_json_spill_trim(struct tsm_json_spill *s)
{
    if (s->tail.len > IN_MEMORY)
        flush(s);
}

int tsm_json_spill_view(struct tsm_json_spill *s, struct tsm_str *all, struct tsm_err *err)
{
    static const char name[] = TSM_TEMP_FILE;
    *all = tsm_buf_view(&s->tail);
    if (!s->filed)
        return TSM_OK;
    flush(s);
    int rc = s->error ? tsm_err_sys(err, s->error, name)
                      : tsm_map_fd(&tsm_fs_posix, s->fd, s->filed, name, &s->map, err);
    *all = tsm_str((const char *)s->map.data, s->map.size);
    return rc;
}

void tsm_json_spill_release(struct tsm_json_spill *s)
{
    tsm_map_close(&s->map);
    if (s->filed && s->fd >= 0)
        close(s->fd);
    tsm_buf_release(&s->tail);
    *s = (struct tsm_json_spill){0};
}

/* ---- yajl's callbacks, which return 0 to stop the parser ---- */

static int add(struct tsm_json_tree *t, char kind, const void *text, size_t n)
{
    const struct head head = {sizeof head + t->key.len + n, (uint32_t)t->key.len, kind};
    if (kind == '{' || kind == '[') {
        if (t->depth == TSM_JSONL_DEPTH)
            return 0;
        t->open[t->depth++] = t->nodes.filed + t->nodes.tail.len;
    }
    tsm_buf_add(&t->nodes.tail, &head, sizeof head);
    tsm_buf_add(&t->nodes.tail, t->key.data, t->key.len);
    tsm_buf_add(&t->nodes.tail, text, n);
    tsm_json_spill_trim(&t->nodes);
    t->key.len = t->token = 0;
    return 1;
}

static int on_null(void *t)
{
    return add(t, 'n', "null", 4);
}

static int on_boolean(void *t, int value)
{
    return add(t, '0', value ? "true" : "false", value ? 4 : 5);
}

static int on_number(void *t, const char *text, size_t n)
{
    return add(t, '0', text, n);
}

static int on_string(void *t, const unsigned char *text, size_t n)
{
    return add(t, '"', text, n);
}

static int on_key(void *t, const unsigned char *text, size_t n)
{
    tsm_buf_add(&((struct tsm_json_tree *)t)->key, text, n);
    return 1;
}

static int on_object(void *t)
{
    return add(t, '{', "", 0);
}

static int on_array(void *t)
{
    return add(t, '[', "", 0);
}

static int on_end(void *tree)
{
    struct tsm_json_tree *t = tree;
    struct tsm_json_spill *s = &t->nodes;
    const size_t at = t->open[--t->depth], size = s->filed + s->tail.len - at;
    if (at < s->filed)
        write_at(s, &size, sizeof size, at);
    else
        memcpy(s->tail.data + (at - s->filed), &size, sizeof size);
    return 1;
}

struct tsm_json_tree *tsm_json_tree_new(void)
{
    static const yajl_callbacks callbacks = {on_null,   on_boolean, NULL,      NULL,
                                             on_number, on_string,  on_object, on_key,
                                             on_end,    on_array,   on_end};
    struct tsm_json_tree *t = tsm_calloc(1, sizeof *t);
    t->parser = tsm_json_parser_new(&callbacks, t);
    return t;
}

/* Passes a byte on to t->text. Escapes are escaped again, and Python's words are replaced. */
static void prepare(struct tsm_json_tree *t, char c)
{
    if (t->escaped) {
        tsm_buf_puts(&t->text, c == '/' ? "" : c == '"' || c == '\\' ? "\\\\\\" : "\\\\");
        t->escaped = false;
    } else if (t->quoted && c == '\\') {
        t->escaped = true;
        return;
    } else if (!t->quoted && (c == 'N' || c == 'I' || (t->word.len && tsm_csv_is_letter(c)))) {
        tsm_buf_byte(&t->word, (uint8_t)c);
        return;
    } else {
        t->quoted ^= c == '"';
    }
    if (t->word.len) {
        const char *word = tsm_buf_cstr(&t->word);
        tsm_buf_puts(&t->text, strcmp(word, "NaN") == 0        ? "null"
                               : strcmp(word, "Infinity") == 0 ? "1e999"
                                                               : word);
        t->word.len = 0;
    }
    tsm_buf_byte(&t->text, (uint8_t)c);
}

static struct tsm_json_node node_at(struct tsm_json_tree *t, const char *p, const char *end)
{
    enum { FAULT = 64 << 10 }; /* what the kernel may map for one access */
    struct head h = {0};
    if (p < end)
        memcpy(&h, p, sizeof h);
    if (!h.kind || h.size < sizeof h + h.key)
        return (struct tsm_json_node){0};
    t->touched += h.size < FAULT ? h.size : FAULT;
    if (t->nodes.filed && t->touched > 4 * (size_t)IN_MEMORY) {
        tsm_map_forget(&t->nodes.map, 0, t->nodes.filed);
        t->touched = 0;
    }
    p += sizeof h;
    return (struct tsm_json_node){
        h.kind, {p, h.key}, {p + h.key, h.size - sizeof h - h.key}, end, t};
}

int tsm_json_tree_parse(struct tsm_json_tree *t, struct tsm_str *text, struct tsm_json_node *root,
                        struct tsm_err *err)
{
    while (text->n) {
        const char c = *text->p++;
        text->n--;
        prepare(t, c);
        if (++t->token > LONGEST_TOKEN)
            return tsm_err_set(err, TSM_EPARSE, "a JSON value is too long");
        if (text->n && c != '\n' && (t->quoted || (c != '}' && c != ']')))
            continue;
        const yajl_status status = yajl_parse(t->parser, t->text.data, t->text.len);
        t->text.len = 0;
        if (status != yajl_status_ok)
            return tsm_err_set(err, TSM_EPARSE,
                               status == yajl_status_error ? "invalid JSON"
                                                           : "the JSON is nested too deeply");
        if (t->depth)
            continue;
        struct tsm_str all;
        int rc = tsm_json_spill_view(&t->nodes, &all, err);
        if (rc == TSM_OK)
            *root = node_at(t, all.p, all.p + all.n);
        return rc;
    }
    return TSM_OK;
}

int tsm_json_tree_close(struct tsm_json_tree *t, int rc, struct tsm_err *err)
{
    if (!t)
        return rc;
    rc = tsm_map_check(&t->nodes.map, rc, err);
    yajl_free(t->parser);
    tsm_json_spill_release(&t->nodes);
    tsm_buf_release(&t->key);
    tsm_buf_release(&t->text);
    tsm_buf_release(&t->word);
    tsm_free(t);
    return rc;
}

struct tsm_json_node tsm_json_first(struct tsm_json_node parent)
{
    if (parent.kind != '{' && parent.kind != '[')
        return (struct tsm_json_node){0};
    return node_at(parent.tree, parent.text.p, parent.text.p + parent.text.n);
}

struct tsm_json_node tsm_json_next(struct tsm_json_node n)
{
    return n.kind ? node_at(n.tree, n.text.p + n.text.n, n.end) : n;
}

void tsm_json_print(struct tsm_buf *out, struct tsm_json_node n)
{
    if (n.kind != '{' && n.kind != '[') {
        tsm_buf_add(out, "\"", n.kind == '"');
        tsm_buf_str(out, n.kind ? n.text : TSM_STR("null"));
        tsm_buf_add(out, "\"", n.kind == '"');
        return;
    }
    tsm_buf_byte(out, (uint8_t)n.kind);
    TSM_JSON_EACH (c, n) {
        if (out->len > TSM_LINE_MAX)
            return;
        if (n.kind == '{')
            tsm_buf_printf(out, "\"%.*s\":", (int)c.key.n, c.key.p);
        tsm_json_print(out, c);
        tsm_buf_byte(out, ',');
    }
    out->len -= n.text.n > 0;
    tsm_buf_byte(out, n.kind == '{' ? '}' : ']');
}
