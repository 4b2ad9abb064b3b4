/*
 * format/tag_index_make.c: making the index of series from the keys of a file.
 *
 * The series of a measurement are taken in pieces, as sorting needs memory. In each piece the
 * values of every tag are sorted; the pieces are merged at the end. Series in the order of their
 * keys have the values of a tag in a few ascending runs, mostly, so runs are what is merged.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/names.h"
#include "base/pack.h"
#include "base/sort.h"
#include "format/dense_index.h"
#include "format/series_key.h"
#include "format/tag_index_make.h"
#include "format/tag_list.h"
#include "base/banned.h"

enum {
    LEAST_PIECE = 4096,      /* series */
    KEPT = 1 << 16,          /* keys that are read before their pages are given back */
    KEPT_OF_LARGE = 1 << 12, /* from a large mapping: a key may bring 64 KiB into memory */
    LARGE = 256 << 20,
    ESCAPED = UINT16_MAX,
    CODED = 7,     /* bytes of a value that its code has */
    LONGER = 0xff, /* the code does not have all of it */
};

/* In the order of a tag: the value is another one than before. */
#define NEW_VALUE (1u << 31)

/* The value of a tag in a series. */
struct value {
    uint64_t code; /* some bytes of the value, comparable, then how many they are */
    uint32_t series;
    uint16_t at, n; /* where it is in the key; at ESCAPED: it has escapes there */
};

struct tag {
    struct tsm_str name;
    struct value *values; /* of the piece */
    size_t n, cap;
    struct tsm_buf first; /* of them */
    size_t common;        /* how many bytes all of them begin with */
    uint32_t *order;      /* series, piece by piece */
    size_t norder, caporder;
    size_t *ends; /* of the pieces, in order */
    size_t npieces, cappieces;
};

struct making {
    const struct tsm_key_texts *keys;
    const struct tsm_map_file *mapping; /* that they are in, or NULL */
    size_t *read;                       /* keys since its pages were given back */
    size_t kept;                        /* the most of them */
    struct tsm_page_writer *to;
    size_t memory;

    /* the current measurement */
    struct tsm_str name;
    bool tagged;
    uint32_t *first; /* key of each series */
    size_t nseries, capseries;
    struct tsm_name_set fields, tag_names;
    struct tag *tags; /* by number in tag_names */
    size_t captags;
    struct tsm_arena arena;
    struct tsm_tag_list parsed;

    /* A dense file does not have its keys as text. Those of the current piece are kept here. */
    struct tsm_key_room *room;
    struct tsm_arena piece_texts;
    struct tsm_str *piece; /* by series, from piece_start on */
    size_t piece_start, cappiece;

    struct tsm_buf names, directory; /* of all measurements */
};

/* Every key is read here, so that few pages of the mapping stay in memory. That of a dense file is
 * valid until the next call. */
static struct tsm_str read_key(const struct making *m, size_t key)
{
    if (m->mapping && ++*m->read == m->kept) {
        tsm_map_forget(m->mapping, 0, m->mapping->size);
        *m->read = 0;
    }
    return m->keys->dense ? tsm_dense_key_in(m->keys->dense, key, m->room)
                          : tsm_key_text(m->keys, key);
}

/* It may be in the arena. */
static struct tsm_str series_key(const struct making *m, size_t series, struct tsm_arena *a)
{
    struct tsm_str key = read_key(m, m->first[series]), out = key, field;
    tsm_key_split(key, &out, &field);
    return m->keys->dense ? tsm_arena_str(a, out) : out;
}

/* ---- comparing ------------------------------------------------------------------------------- */

/* The value of a tag, found in the key. It may be in the arena. */
static struct tsm_str find_value(const struct making *m, const struct tag *t, size_t series,
                                 struct tsm_tag_list *parsed, struct tsm_arena *a)
{
    if (tsm_tag_list_parse(parsed, series_key(m, series, a), a, NULL) != TSM_OK)
        return TSM_STR("");
    return tsm_tag_value(parsed->items, parsed->n, t->name);
}

static struct tsm_str text_of(const struct making *m, const struct tag *t, const struct value *v,
                              struct tsm_arena *a)
{
    if (v->at == ESCAPED) {
        struct tsm_tag_list parsed = {0};
        struct tsm_str value = find_value(m, t, v->series, &parsed, a);
        tsm_tag_list_release(&parsed);
        return value;
    }
    struct tsm_str key = m->keys->dense ? m->piece[v->series - m->piece_start]
                                        : read_key(m, m->first[v->series]);
    return tsm_str(key.p + v->at, v->n);
}

static int compare_values(const struct making *m, const struct tag *t, const struct value *x,
                          const struct value *y)
{
    if (x->code != y->code)
        return x->code < y->code ? -1 : 1;
    if ((x->code & 0xff) != LONGER)
        return 0;
    struct tsm_arena a = {0};
    int c = tsm_str_cmp(text_of(m, t, x, &a), text_of(m, t, y, &a));
    tsm_arena_release(&a);
    return c;
}

static void set_codes(const struct making *m, const struct tag *t)
{
    for (size_t i = 0; i < t->n; i++) {
        struct tsm_arena a = {0};
        struct tsm_str v = text_of(m, t, &t->values[i], &a);
        size_t left = v.n - t->common;
        uint64_t code = 0;
        for (size_t k = 0; k < CODED; k++)
            code = code << 8 | (k < left ? (uint8_t)v.p[t->common + k] : 0);
        t->values[i].code = code << 8 | (left > CODED ? LONGER : left);
        tsm_arena_release(&a);
    }
}

/* ---- sorting a piece ------------------------------------------------------------------------- */

static size_t run_end(const struct making *m, const struct tag *t, const struct value *v,
                      size_t from, size_t n)
{
    size_t i = from + 1;
    while (i < n && compare_values(m, t, &v[i - 1], &v[i]) <= 0)
        i++;
    return i;
}

/* Merges ascending runs two by two into `to`. Returns how many there were. */
static size_t merge_runs(const struct making *m, const struct tag *t, const struct value *v,
                         struct value *to, size_t n)
{
    size_t runs = 0;
    for (size_t from = 0, end; from < n; from = end) {
        size_t middle = run_end(m, t, v, from, n), x = from, y = middle, out = from;
        end = middle < n ? run_end(m, t, v, middle, n) : n;
        runs += 1 + (middle < n);
        while (x < middle && y < end)
            to[out++] = compare_values(m, t, &v[y], &v[x]) < 0 ? v[y++] : v[x++];
        memcpy(to + out, v + x, (middle - x) * sizeof *v);
        memcpy(to + out + (middle - x), v + y, (end - y) * sizeof *v);
    }
    return runs;
}

static void sort_piece(const struct making *m, struct tag *t)
{
    if (t->n == 0)
        return;
    set_codes(m, t);
    if (run_end(m, t, t->values, 0, t->n) < t->n) {
        struct value *other = tsm_realloc_array(NULL, t->n, sizeof *other);
        while (merge_runs(m, t, t->values, other, t->n) > 1) {
            struct value *merged = other;
            other = t->values;
            t->values = merged;
        }
        tsm_free(other);
        t->cap = t->n;
    }
    TSM_GROW(t->order, t->norder + t->n, t->caporder);
    for (size_t i = 0; i < t->n; i++) {
        bool same = i > 0 && compare_values(m, t, &t->values[i - 1], &t->values[i]) == 0;
        t->order[t->norder++] = t->values[i].series | (same ? 0 : NEW_VALUE);
    }
    TSM_GROW(t->ends, t->npieces + 1, t->cappieces);
    t->ends[t->npieces++] = t->norder;
    t->n = 0;
}

/* ---- merging the pieces ---------------------------------------------------------------------- */

/* Reads a piece in its order. */
struct reading {
    const uint32_t *at, *end;
    struct tsm_str value;
    struct tsm_tag_list parsed;
    struct tsm_arena arena;
};

static void read_value(const struct making *m, const struct tag *t, struct reading *r)
{
    if (r->at < r->end && *r->at & NEW_VALUE) {
        tsm_arena_release(&r->arena);
        r->value = find_value(m, t, *r->at & ~NEW_VALUE, &r->parsed, &r->arena);
    }
}

/* Merges two pieces of a tag into `to`. */
static void merge_two(const struct making *m, const struct tag *t, struct reading x,
                      struct reading y, uint32_t *to)
{
    int before = 1; /* 0: the last one was from x, and y has the same value */
    read_value(m, t, &x);
    read_value(m, t, &y);
    while (x.at < x.end || y.at < y.end) {
        int c = x.at == x.end ? 1 : y.at == y.end ? -1 : tsm_str_cmp(x.value, y.value);
        struct reading *least = c <= 0 ? &x : &y;
        uint32_t v = *least->at++;
        if (before == 0 && c > 0)
            v &= ~NEW_VALUE;
        before = c;
        *to++ = v;
        read_value(m, t, least);
    }
    tsm_tag_list_release(&x.parsed);
    tsm_tag_list_release(&y.parsed);
    tsm_arena_release(&x.arena);
    tsm_arena_release(&y.arena);
}

static void merge_pieces(const struct making *m, struct tag *t)
{
    while (t->npieces > 1) {
        uint32_t *to = tsm_realloc_array(NULL, t->norder, sizeof *to);
        size_t n = 0, from = 0;
        for (size_t i = 0; i < t->npieces; i += 2) {
            size_t middle = t->ends[i], end = i + 1 < t->npieces ? t->ends[i + 1] : middle;
            merge_two(m, t, (struct reading){.at = t->order + from, .end = t->order + middle},
                      (struct reading){.at = t->order + middle, .end = t->order + end}, to + from);
            t->ends[n++] = from = end;
        }
        t->npieces = n;
        tsm_free(t->order);
        t->order = to;
        t->caporder = t->norder;
    }
}

/* ---- a measurement --------------------------------------------------------------------------- */

static void add_value(struct making *m, size_t series, struct tsm_str key,
                      const struct tsm_tag *tag)
{
    size_t known = m->tag_names.n, i = tsm_name_set_add(&m->tag_names, tag->key, 0);
    if (i == known) { /* the name may be in an arena that will not last */
        m->tag_names.items[i].s = tsm_arena_str(&m->arena, tag->key);
        TSM_GROW(m->tags, known + 1, m->captags);
        m->tags[i] = (struct tag){.name = m->tag_names.items[i].s};
    }
    struct tag *t = &m->tags[i];
    size_t at = (size_t)(tag->value.p - key.p);
    bool inside = tag->value.p >= key.p && at + tag->value.n <= key.n && at < ESCAPED;
    if (t->n == 0) {
        tsm_buf_reset(&t->first);
        tsm_buf_str(&t->first, tag->value);
        t->common = tag->value.n;
    }
    size_t common = 0, most = tag->value.n < t->common ? tag->value.n : t->common;
    while (common < most && tag->value.p[common] == (char)t->first.data[common])
        common++;
    t->common = common;
    TSM_GROW(t->values, t->n + 1, t->cap);
    t->values[t->n++] = (struct value){.series = (uint32_t)series,
                                       .at = inside ? (uint16_t)at : ESCAPED,
                                       .n = inside ? (uint16_t)tag->value.n : 0};
}

/* How many series are sorted at once. */
static size_t piece_of(const struct making *m)
{
    size_t commas = 0;
    struct tsm_arena a = {0};
    struct tsm_str first = series_key(m, 0, &a);
    for (size_t i = 0; i < first.n; i++)
        commas += first.p[i] == ',';
    size_t n = m->memory / (sizeof(struct value) * (commas + 2) + (m->keys->dense ? first.n : 0));
    tsm_arena_release(&a);
    return n < LEAST_PIECE ? LEAST_PIECE : n;
}

static void sort_tags(struct making *m)
{
    size_t piece = piece_of(m), next = 0;
    struct tsm_arena a = {0};
    for (size_t s = 0; s < m->nseries; s++) {
        m->tag_names.next = 0;
        if (next % piece == 0) {
            tsm_arena_release(&m->piece_texts);
            m->piece_start = s;
        }
        struct tsm_str key = series_key(m, s, &m->piece_texts);
        if (m->keys->dense) {
            TSM_GROW(m->piece, s - m->piece_start + 1, m->cappiece);
            m->piece[s - m->piece_start] = key;
        }
        if (tsm_tag_list_parse(&m->parsed, key, &a, NULL) != TSM_OK)
            continue; /* not without a measurement */
        for (size_t i = 0; i < m->parsed.n; i++)
            if (i == 0 || !tsm_str_eq(m->parsed.items[i - 1].key, m->parsed.items[i].key))
                add_value(m, s, key, &m->parsed.items[i]);
        tsm_arena_release(&a);
        if (++next % piece == 0 || s + 1 == m->nseries)
            for (size_t i = 0; i < m->tag_names.n; i++)
                sort_piece(m, &m->tags[i]);
    }
    for (size_t i = 0; i < m->tag_names.n; i++)
        merge_pieces(m, &m->tags[i]);
}

static void add_text(struct tsm_buf *b, struct tsm_str s)
{
    tsm_put_be16(tsm_buf_room(b, 2), (uint16_t)s.n);
    b->len += 2;
    tsm_buf_str(b, s);
}

static void write_tag(struct making *m, const struct tag *t)
{
    uint32_t nvalues = 0;
    uint64_t order = m->to->size;
    for (size_t i = 0; i < t->norder; i++)
        tsm_page_writer_number(m->to, t->order[i] & ~NEW_VALUE);
    for (size_t i = 1; i <= t->norder; i++)
        if (i == t->norder || t->order[i] & NEW_VALUE) {
            tsm_page_writer_number(m->to, (uint32_t)i);
            nvalues++;
        }
    add_text(&m->names, t->name);
    tsm_pack_be32(&m->names, nvalues);
    tsm_pack_be32(&m->names, (uint32_t)t->norder);
    tsm_pack_be32(&m->names, (uint32_t)order);
}

static int by_name(const void *x, const void *y)
{
    return tsm_str_cmp(((const struct tag *)x)->name, ((const struct tag *)y)->name);
}

static int by_name_and_type(const void *x, const void *y)
{
    const struct tsm_name *a = x, *b = y;
    int c = tsm_str_cmp(a->s, b->s);
    return c ? c : (a->kind > b->kind) - (a->kind < b->kind);
}

static void end_measurement(struct making *m, size_t end)
{
    if (m->nseries == 0)
        return;
    uint32_t series = (uint32_t)m->to->size, names = (uint32_t)m->names.len;
    for (size_t s = 0; s < m->nseries; s++)
        tsm_page_writer_number(m->to, m->first[s]);
    sort_tags(m);

    add_text(&m->names, m->name);
    tsm_buf_byte(&m->names, m->tagged);
    tsm_pack_be32(&m->names, (uint32_t)m->fields.n);
    tsm_sort(m->fields.items, m->fields.n, sizeof *m->fields.items, by_name_and_type);
    for (size_t i = 0; i < m->fields.n; i++) {
        tsm_buf_byte(&m->names, (uint8_t)m->fields.items[i].kind);
        add_text(&m->names, m->fields.items[i].s);
    }
    size_t ntags = m->tag_names.n;
    tsm_pack_be32(&m->names, (uint32_t)ntags);
    tsm_sort(m->tags, ntags, sizeof *m->tags, by_name);
    for (size_t i = 0; i < ntags; i++) {
        write_tag(m, &m->tags[i]);
        tsm_free(m->tags[i].values);
        tsm_free(m->tags[i].order);
        tsm_free(m->tags[i].ends);
        tsm_buf_release(&m->tags[i].first);
    }

    tsm_pack_be32(&m->directory, m->first[0]);
    tsm_pack_be32(&m->directory, (uint32_t)end);
    tsm_pack_be32(&m->directory, (uint32_t)m->nseries);
    tsm_pack_be32(&m->directory, series);
    tsm_pack_be32(&m->directory, names);
    tsm_name_set_release(&m->fields);
    tsm_name_set_release(&m->tag_names);
    tsm_arena_release(&m->arena);
    m->nseries = 0;
}

/* ---- the keys -------------------------------------------------------------------------------- */

/* Whether a series belongs to the measurement of the one before. */
static bool continues(const struct making *m, struct tsm_str series)
{
    return m->nseries > 0 && m->tagged && tsm_str_starts(series, m->name) && series.n > m->name.n &&
           series.p[m->name.n] == ',';
}

/* at: where the field begins in the key. */
static void add_field(struct making *m, size_t i, struct tsm_str key, size_t at)
{
    const struct tsm_dense_index *x = m->keys->dense;
    const char *field = x ? tsm_dense_suffix(x, i).p + TSM_FIELD_SEPARATOR.n : key.p + at;
    uint64_t type = x ? tsm_table_cell(tsm_dense_row(x, TSM_KEYS, i), TSM_KEY_TYPE)
                      : (uint8_t)key.p[key.n];
    tsm_name_set_add(&m->fields, tsm_str(field, key.n - at), (enum tsm_type)type);
}

void tsm_tag_index_make_mapped(const struct tsm_key_texts *keys, const struct tsm_map_file *mapping,
                               size_t memory, struct tsm_page_writer *to)
{
    size_t read = 0;
    struct tsm_key_room room = {0};
    struct tsm_buf before = {0};
    struct making m = {.keys = keys,
                       .room = &room,
                       .mapping = mapping,
                       .read = &read,
                       .kept = mapping && mapping->size > LARGE ? KEPT_OF_LARGE : KEPT,
                       .to = to,
                       .memory = memory};
    struct tsm_str last = {0}; /* the series before, with the separator behind it */
    for (size_t i = 0; i < keys->n; i++) {
        struct tsm_str key = read_key(&m, i), series, field;
        if (last.n && tsm_str_starts(key, last)) {
            add_field(&m, i, key, last.n);
            continue;
        }
        if (keys->dense) { /* ending a measurement reads other keys */
            tsm_buf_reset(&before);
            tsm_buf_str(&before, key);
            key = tsm_buf_view(&before);
        }
        last.n = 0;
        if (!tsm_key_split(key, &series, &field) || tsm_series_measurement(series).n == 0) {
            end_measurement(&m, i); /* damaged: nobody can ask for it */
            continue;
        }
        if (!continues(&m, series)) {
            end_measurement(&m, i);
            m.name = tsm_arena_str(&m.arena, tsm_series_measurement(series));
            m.tagged = m.name.n < series.n;
        }
        last = tsm_str(key.p, series.n + TSM_FIELD_SEPARATOR.n);
        m.fields.next = 0;
        add_field(&m, i, key, last.n);
        TSM_GROW(m.first, m.nseries + 1, m.capseries);
        m.first[m.nseries++] = (uint32_t)i;
    }
    end_measurement(&m, keys->n);

    uint64_t names = to->size;
    tsm_page_writer_add(to, m.names.data, m.names.len);
    for (size_t i = 0; i < m.directory.len; i += 4) {
        uint32_t v = tsm_get_be32(m.directory.data + i);
        tsm_page_writer_number(to, i % 20 == 16 ? v + (uint32_t)names : v);
    }
    tsm_page_writer_number(to, (uint32_t)(m.directory.len / 20));
    tsm_buf_release(&m.names);
    tsm_buf_release(&m.directory);
    tsm_tag_list_release(&m.parsed);
    tsm_free(m.first);
    tsm_free(m.tags);
    tsm_free(m.piece);
    tsm_arena_release(&m.piece_texts);
    tsm_key_room_release(&room);
    tsm_buf_release(&before);
}
