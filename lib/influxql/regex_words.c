/*
 * influxql/regex_words.c: lists the words that a pattern stands for, and looks for them in a text.
 */
#include "influxql/regex_words.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"

#include "base/banned.h"

enum { NESTING_MAX = 50, ROOM = 1 << 16 };
#define ESCAPED " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"

struct tsm_regex_words {
    bool begins, ends; /* the pattern begins with ^, ends with $ */
    struct tsm_map map;
    struct tsm_arena texts;
    struct tsm_str *list; /* the words; some may be there twice */
    size_t nlist;
    size_t *lengths; /* the lengths of the words, each once */
    size_t nlengths, caplengths;
    /* Without anchors, a shift-or filter finds the places at which a word may begin. The words are
     * in 8 buckets. Bit 8 * i + b of lacks[c]: no word of bucket b has the byte c at position i. */
    uint64_t *lacks;
    size_t prefix; /* positions in the filter: at most 8, and no word is shorter */
};

struct list {
    struct tsm_str *items;
    size_t n, cap;
};

struct parser {
    struct tsm_arena *texts;
    const char *p, *end;
    size_t room; /* bytes left for words: (a|b)(c|d)(e|f)… has a great many */
    unsigned depth;
    bool failed;
};

/* ---- the words of a pattern ------------------------------------------------------------------ */

static bool starts(const struct parser *p, const char *s)
{
    size_t n = strlen(s);
    return (size_t)(p->end - p->p) >= n && memcmp(p->p, s, n) == 0;
}

static void add(struct list *l, struct tsm_str word)
{
    TSM_GROW(l->items, l->n + 1, l->cap);
    l->items[l->n++] = word;
}

/* Reads a byte that stands for itself, or punctuation behind a backslash. */
static bool literal(struct parser *p, struct tsm_buf *out)
{
    const char *at = p->p + starts(p, "\\");
    if (at >= p->end || !*at)
        return false;
    if (at > p->p ? !strchr(ESCAPED, *at) : strchr("()[{|.*+?^$", *at) != NULL)
        return false;
    tsm_buf_byte(out, (uint8_t)*at);
    p->p = at + 1;
    return true;
}

/* All words that consist of one of a and one of b. Frees both lists. */
static struct list join(struct parser *p, struct list *a, struct list *b)
{
    struct list all = {0};
    for (size_t i = 0; i < a->n && !p->failed; i++) {
        for (size_t k = 0; k < b->n && !p->failed; k++) {
            struct tsm_str x = a->items[i], y = b->items[k];
            p->failed = x.n + y.n + sizeof x > p->room;
            if (p->failed)
                break;
            p->room -= x.n + y.n + sizeof x;
            char *text = tsm_arena_alloc(p->texts, x.n + y.n + 1);
            memcpy(text, x.p, x.n);
            memcpy(text + x.n, y.p, y.n);
            add(&all, tsm_str(text, x.n + y.n));
        }
    }
    tsm_free(a->items);
    tsm_free(b->items);
    return all;
}

static struct list choice(struct parser *p);

static struct list sequence(struct parser *p)
{
    struct list all = {0};
    struct tsm_buf text = {0};
    add(&all, tsm_str("", 0));
    while (!p->failed && p->p < p->end && *p->p != '|' && *p->p != ')') {
        struct list next = {0};
        p->failed = tsm_account_step(NULL) != TSM_OK;
        tsm_buf_reset(&text);
        while (literal(p, &text))
            ;
        if (text.len) {
            add(&next, tsm_arena_str(p->texts, tsm_buf_view(&text)));
        } else if (starts(p, "(") && p->depth < NESTING_MAX) {
            p->p += starts(p, "(?:") ? 3 : 1; /* After any other "(?", the group fails. */
            p->depth++;
            next = choice(p);
            p->depth--;
            p->failed = p->failed || !starts(p, ")");
            p->p += !p->failed;
        } else {
            p->failed = true;
        }
        p->failed = p->failed || (p->p < p->end && strchr("*+?{", *p->p));
        all = join(p, &all, &next);
    }
    tsm_buf_release(&text);
    return all;
}

static struct list choice(struct parser *p)
{
    struct list all = sequence(p);
    while (!p->failed && p->p < p->end && *p->p == '|') {
        p->p++;
        struct list next = sequence(p);
        for (size_t i = 0; i < next.n; i++)
            add(&all, next.items[i]);
        tsm_free(next.items);
    }
    return all;
}

/* ---- the table ------------------------------------------------------------------------------- */

static void put(struct tsm_regex_words *w, struct tsm_str word)
{
    uint64_t hash = tsm_hash(word);
    if (tsm_map_get(&w->map, word, hash) != TSM_MAP_NONE)
        return;
    tsm_map_put(&w->map, word, hash, 0);
    for (size_t i = 0; i < w->nlengths; i++)
        if (w->lengths[i] == word.n)
            return;
    TSM_GROW(w->lengths, w->nlengths + 1, w->caplengths);
    w->lengths[w->nlengths++] = word.n;
}

static void make_filter(struct tsm_regex_words *w)
{
    w->prefix = sizeof *w->lacks;
    for (size_t i = 0; i < w->nlengths; i++)
        w->prefix = w->lengths[i] < w->prefix ? w->lengths[i] : w->prefix;
    w->lacks = tsm_arena_alloc(&w->texts, 256 * sizeof *w->lacks);
    memset(w->lacks, 0xff, 256 * sizeof *w->lacks);
    for (size_t k = 0; k < w->nlist; k++)
        for (size_t i = 0; i < w->prefix; i++)
            w->lacks[(uint8_t)w->list[k].p[i]] &= ~((uint64_t)1 << (8 * i + k % 8));
}

struct tsm_regex_words *tsm_regex_words_new(struct tsm_str pattern)
{
    struct tsm_regex_words *w = tsm_calloc(1, sizeof *w);
    struct parser p = {.texts = &w->texts, .p = pattern.p, .end = pattern.p + pattern.n};
    p.room = 2 * pattern.n + ROOM + pattern.n * sizeof(struct tsm_str);
    w->begins = starts(&p, "^");
    p.p += w->begins;
    w->ends = p.p < p.end && p.end[-1] == '$';
    p.end -= w->ends;
    /* In ^a|b the anchor belongs to a alone. sequence() stops at the "|", so this is no list of
     * words. */
    struct list words = w->begins || w->ends ? sequence(&p) : choice(&p);
    bool ok = !p.failed && p.p == p.end;
    for (size_t i = 0; i < words.n && ok; i++)
        put(w, words.items[i]);
    w->list = words.items;
    w->nlist = words.n;
    if (ok && !w->begins && !w->ends)
        make_filter(w);
    if (ok)
        return w;
    tsm_regex_words_free(w);
    return NULL;
}

void tsm_regex_words_free(struct tsm_regex_words *w)
{
    if (!w)
        return;
    tsm_map_release(&w->map);
    tsm_arena_release(&w->texts);
    tsm_free(w->lengths);
    tsm_free(w->list);
    tsm_free(w);
}

const struct tsm_str *tsm_regex_words_whole(const struct tsm_regex_words *w, size_t *n)
{
    *n = w->begins && w->ends ? w->nlist : 0;
    return *n ? w->list : NULL;
}

static bool is_word(const struct tsm_regex_words *w, const char *p, size_t n)
{
    struct tsm_str s = tsm_str(p, n);
    return tsm_map_get(&w->map, s, tsm_hash(s)) != TSM_MAP_NONE;
}

static bool word_at_edge(const struct tsm_regex_words *w, struct tsm_str s, bool at_end)
{
    for (size_t i = 0; i < w->nlengths; i++) {
        size_t n = w->lengths[i];
        if (n <= s.n && is_word(w, at_end ? s.p + s.n - n : s.p, n))
            return true;
    }
    return false;
}

static int word_anywhere(const struct tsm_regex_words *w, struct tsm_str s, struct tsm_err *err)
{
    if (!w->prefix)
        return true; /* the empty word */
    if (w->nlist == 1)
        return memmem(s.p, s.n, w->list[0].p, w->list[0].n) != NULL;
    const uint64_t *lacks = w->lacks, last = (uint64_t)0xff << 8 * (w->prefix - 1);
    uint64_t state = UINT64_MAX;
    for (size_t i = 0; i < s.n; i++) {
        state = state << 8 | lacks[(uint8_t)s.p[i]];
        if (__builtin_expect((state & last) == last, 1))
            continue;
        size_t at = i + 1 - w->prefix;
        if (word_at_edge(w, tsm_str(s.p + at, s.n - at), false))
            return true;
        int rc = tsm_account_work(w->nlengths * 64, err);
        if (rc != TSM_OK)
            return rc;
    }
    return false;
}

int tsm_regex_words_match(const struct tsm_regex_words *w, struct tsm_str s, struct tsm_err *err)
{
    if (w->begins && w->ends)
        return is_word(w, s.p, s.n);
    return w->begins || w->ends ? word_at_edge(w, s, w->ends) : word_anywhere(w, s, err);
}
