/* store/read/postings.c: a hash table of each tag's values, and a chain of series for each. */
#include "store/read/postings.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/names.h"
#include "format/tag_list.h"
#include "base/banned.h"

#define END UINT32_MAX

struct value {
    struct tsm_str text;
    uint32_t first, last; /* series */
};

struct tag {
    struct value *values; /* ascending by first series */
    size_t nvalues, capvalues;
    struct tsm_finder finder;
    uint32_t *next; /* per series: the next one with its value, or END */
    size_t nseries, capseries;
};

struct tsm_postings {
    atomic_uint shares;
    struct tsm_account *account;
    pthread_mutex_t mutex; /* for the members below; not held while a pattern is matched */
    struct tsm_name_set names;
    struct tag *tags; /* by number in names */
    size_t captags;
    struct tsm_arena arena;
};

struct tsm_postings *tsm_postings_new(struct tsm_account *account)
{
    struct tsm_account *previous = tsm_account_enter(account);
    struct tsm_postings *p = tsm_calloc(1, sizeof *p);
    atomic_init(&p->shares, 1);
    p->account = account;
    pthread_mutex_init(&p->mutex, NULL);
    tsm_account_enter(previous);
    return p;
}

struct tsm_postings *tsm_postings_share(struct tsm_postings *p)
{
    atomic_fetch_add(&p->shares, 1);
    return p;
}

void tsm_postings_free(struct tsm_postings *p)
{
    if (!p || atomic_fetch_sub(&p->shares, 1) > 1)
        return;
    struct tsm_account *previous = tsm_account_enter(p->account);
    for (size_t i = 0; i < p->names.n; i++) {
        tsm_free(p->tags[i].values);
        tsm_free(p->tags[i].next);
        tsm_finder_release(&p->tags[i].finder);
    }
    tsm_free(p->tags);
    tsm_name_set_release(&p->names);
    tsm_arena_release(&p->arena);
    pthread_mutex_destroy(&p->mutex);
    tsm_free(p);
    tsm_account_enter(previous);
}

/* ---- adding, with the mutex ------------------------------------------------------------------ */

static uint32_t find_value(const struct tag *t, struct tsm_str text, uint64_t hash)
{
    for (uint32_t at = 0, i; (i = tsm_finder_next(&t->finder, hash, &at)) != TSM_FINDER_NONE;)
        if (tsm_str_eq(t->values[i].text, text))
            return i;
    return END;
}

static void post(struct tsm_postings *p, struct tag *t, uint32_t series, struct tsm_str text)
{
    uint64_t hash = tsm_hash(text);
    uint32_t v = find_value(t, text, hash);
    if (v != END) {
        t->next[t->values[v].last] = series;
        t->values[v].last = series;
        return;
    }
    TSM_GROW(t->values, t->nvalues + 1, t->capvalues);
    tsm_finder_add(&t->finder, hash, (uint32_t)t->nvalues);
    t->values[t->nvalues++] = (struct value){tsm_arena_str(&p->arena, text), series, series};
}

static void catch_up(const struct tsm_posted *l, struct tag *t, struct tsm_str name)
{
    TSM_GROW(t->next, l->n, t->capseries);
    for (; t->nseries < l->n; t->nseries++) {
        struct tsm_arena unescaped = {0};
        struct tsm_str text = tsm_tag_value_in(l->key(l->ctx, t->nseries), name, &unescaped);
        t->next[t->nseries] = END;
        if (text.n)
            post(l->postings, t, (uint32_t)t->nseries, text);
        tsm_arena_release(&unescaped);
    }
}

static size_t find_tag(struct tsm_postings *p, struct tsm_str name)
{
    size_t i = tsm_name_set_find(&p->names, name, 0);
    if (i == SIZE_MAX) {
        i = tsm_name_set_add(&p->names, tsm_arena_str(&p->arena, name), 0);
        TSM_GROW(p->tags, i + 1, p->captags);
        p->tags[i] = (struct tag){0};
    }
    return i;
}

/* ---- reading --------------------------------------------------------------------------------- */

struct reading {
    struct tsm_tag_source source; /* first */
    const struct tsm_posted *l;
    size_t tag;
    struct tsm_arena lists; /* of series */
};

/* Valid while the mutex is held. */
static struct tag *tag_of(const struct reading *r)
{
    return &r->l->postings->tags[r->tag];
}

static uint32_t select_tag(struct tsm_tag_source *s, struct tsm_str name)
{
    struct reading *r = (struct reading *)s;
    struct tsm_postings *p = r->l->postings;
    if (tsm_names_find(r->l->tags, r->l->ntags, name) == SIZE_MAX)
        return 0;
    struct tsm_account *previous = tsm_account_enter(p->account);
    pthread_mutex_lock(&p->mutex);
    r->tag = find_tag(p, name);
    catch_up(r->l, tag_of(r), name);
    size_t n = tag_of(r)->nvalues;
    while (n > 0 && tag_of(r)->values[n - 1].first >= r->l->n)
        n--;
    pthread_mutex_unlock(&p->mutex);
    tsm_account_enter(previous);
    return (uint32_t)n;
}

static struct tsm_str text_of(const struct reading *r, uint32_t v)
{
    pthread_mutex_lock(&r->l->postings->mutex);
    struct tsm_str text = tag_of(r)->values[v].text;
    pthread_mutex_unlock(&r->l->postings->mutex);
    return text;
}

static int give_value(struct tsm_tag_source *s, uint32_t v, struct tsm_str *text,
                      struct tsm_err *err)
{
    (void)err;
    *text = text_of((struct reading *)s, v);
    return TSM_OK;
}

static uint32_t give_number(struct tsm_tag_source *s, struct tsm_str text)
{
    const struct reading *r = (struct reading *)s;
    pthread_mutex_lock(&r->l->postings->mutex);
    uint32_t v = find_value(tag_of(r), text, tsm_hash(text));
    pthread_mutex_unlock(&r->l->postings->mutex);
    return v;
}

static int give_series(struct tsm_tag_source *s, uint32_t v, struct tsm_series_numbers *found,
                       struct tsm_err *err)
{
    struct reading *r = (struct reading *)s;
    (void)err;
    pthread_mutex_lock(&r->l->postings->mutex);
    const struct tag *t = tag_of(r);
    found->n = 0;
    for (uint32_t i = t->values[v].first; i < s->nseries; i = t->next[i])
        found->n++;
    uint8_t *to = tsm_arena_bytes(&r->lists, found->n * sizeof(uint32_t));
    found->p = to;
    for (uint32_t i = t->values[v].first; i < s->nseries; i = t->next[i], to += sizeof i)
        tsm_put_be32(to, i);
    pthread_mutex_unlock(&r->l->postings->mutex);
    return TSM_OK;
}

int tsm_postings_select(const struct tsm_posted *l, const struct tsm_wanted *w,
                        struct tsm_series_numbers *found, struct tsm_err *err)
{
    struct reading r = {{l->n, select_tag, give_value, give_series, give_number}, .l = l};
    int rc = tsm_tag_select(&r.source, w, found, err);
    size_t size = found->n * sizeof(uint32_t);
    if (size && !found->own)
        found->p = found->own = memcpy(tsm_alloc(size), found->p, size);
    tsm_arena_release(&r.lists);
    return rc;
}

size_t tsm_postings_values(const struct tsm_posted *l, struct tsm_str tag, tsm_text_fn *each,
                           void *ctx)
{
    struct reading r = {.l = l};
    uint32_t n = select_tag(&r.source, tag);
    for (uint32_t v = 0; each && v < n; v++)
        each(ctx, text_of(&r, v));
    return n;
}
