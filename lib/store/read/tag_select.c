/*
 * store/read/tag_select.c: conditions on tags as operations on sets of series.
 *
 * A set is a list, or all but a list. So `host != 'a'` costs as little as `host = 'a'`, and a
 * comparison that holds for the empty value needs no list of the series without the tag.
 */
#include "store/read/tag_select.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/bytes.h"
#include "base/banned.h"

enum {
    NUMBER = 4,
    SEARCH = 16, /* values that a binary search reads, roughly */
};

struct selection {
    struct tsm_tag_source *source;
    struct tsm_err *err;
};

void tsm_series_numbers_release(struct tsm_series_numbers *x)
{
    tsm_free(x->own);
    *x = (struct tsm_series_numbers){0};
}

bool tsm_wanted_untagged(const struct tsm_wanted *w)
{
    switch (w->kind) {
    case TSM_WANT_EQUAL:
        return false;
    case TSM_WANT_MATCH:
        return w->match(w->ctx, TSM_STR(""), NULL) != 0;
    case TSM_WANT_AND:
        return tsm_wanted_untagged(w->lhs) && tsm_wanted_untagged(w->rhs);
    case TSM_WANT_OR:
        return tsm_wanted_untagged(w->lhs) || tsm_wanted_untagged(w->rhs);
    default:
        return true;
    }
}

/* ---- sets ------------------------------------------------------------------------------------ */

static uint32_t number_at(const struct tsm_series_numbers *x, size_t i)
{
    return tsm_get_be32(x->p + i * NUMBER);
}

static struct tsm_series_numbers with_room(size_t n)
{
    uint8_t *own = tsm_realloc_array(NULL, n + 1, NUMBER);
    return (struct tsm_series_numbers){.p = own, .own = own};
}

static void append(struct tsm_series_numbers *to, uint32_t series)
{
    tsm_put_be32(to->own + NUMBER * to->n++, series);
}

/* Passes the numbers below `end`, from *at on, and returns how many there are. */
static size_t pass_below(const struct tsm_series_numbers *x, size_t *at, uint64_t end)
{
    size_t first = *at, from = first, to = first;
    for (size_t step = 1; to < x->n && number_at(x, to) < end; step *= 2) {
        from = to + 1;
        to += step;
    }
    to = to < x->n ? to : x->n;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (number_at(x, middle) < end)
            from = middle + 1;
        else
            to = middle;
    }
    *at = from;
    return from - first;
}

/* The intersection of two sets, or their union. Releases both. */
static struct tsm_series_numbers combine(bool both, struct tsm_series_numbers *x,
                                         struct tsm_series_numbers *y)
{
    struct tsm_series_numbers *few = x->n <= y->n ? x : y, *many = few == x ? y : x;
    bool listed[2][2]; /* whether the result lists a series, by whether `few` and `many` do */
    bool others = both ? x->others && y->others : x->others || y->others;
    for (int i = 0; i < 2; i++)
        for (int k = 0; k < 2; k++) {
            bool in_few = i != few->others, in_many = k != many->others;
            listed[i][k] = (both ? in_few && in_many : in_few || in_many) != others;
        }
    struct tsm_series_numbers out;
    if (few->n == 0 && listed[0][1]) {
        out = *many;
        many->own = NULL;
    } else {
        out = with_room(few->n + (listed[0][1] ? many->n : 0));
        for (size_t i = 0, at = 0; i <= few->n; i++) {
            uint64_t next = i < few->n ? number_at(few, i) : UINT64_MAX;
            size_t n = pass_below(many, &at, next);
            if (n && listed[0][1]) {
                memcpy(out.own + NUMBER * out.n, many->p + NUMBER * (at - n), NUMBER * n);
                out.n += n;
            }
            bool twice = at < many->n && number_at(many, at) == next;
            at += twice;
            if (i < few->n && listed[1][twice])
                append(&out, (uint32_t)next);
        }
    }
    out.others = others;
    tsm_series_numbers_release(x);
    tsm_series_numbers_release(y);
    return out;
}

/* Turns "all but these" into a list. */
static void list_others(uint32_t nseries, struct tsm_series_numbers *x)
{
    struct tsm_series_numbers out = with_room(nseries);
    size_t at = 0;
    for (uint32_t s = 0; s < nseries; s++) {
        if (at < x->n && number_at(x, at) == s)
            at++;
        else
            append(&out, s);
    }
    tsm_series_numbers_release(x);
    *x = out;
}

/* ---- the series of several values ------------------------------------------------------------ */

struct gathering {
    struct tsm_series_numbers first; /* as long as there is only one value */
    uint64_t *marks;                 /* from the second one on: a bit for each series */
    size_t most;                     /* marked series, at most */
};

static int mark(const struct selection *k, struct gathering *g, const struct tsm_series_numbers *x)
{
    for (size_t i = 0; i < x->n; i++) {
        uint32_t s = number_at(x, i);
        if (s >= k->source->nseries)
            return tsm_err_set(k->err, TSM_ECORRUPT, "the index of series is damaged");
        g->marks[s / 64] |= 1ull << s % 64;
    }
    g->most += x->n;
    return TSM_OK;
}

static int gather(const struct selection *k, struct gathering *g, uint32_t value)
{
    struct tsm_series_numbers x = {0};
    int rc = k->source->series(k->source, value, &x, k->err);
    if (rc != TSM_OK)
        return rc;
    if (g->first.n == 0) {
        g->first = x;
        return TSM_OK;
    }
    if (!g->marks) {
        g->marks = tsm_calloc(k->source->nseries / 64 + 1, sizeof *g->marks);
        rc = mark(k, g, &g->first);
    }
    return rc == TSM_OK ? mark(k, g, &x) : rc;
}

static struct tsm_series_numbers gathered(const struct selection *k, struct gathering *g)
{
    if (!g->marks)
        return g->first;
    struct tsm_series_numbers out = with_room(g->most);
    for (uint32_t w = 0; w < k->source->nseries / 64 + 1; w++)
        for (uint64_t bits = g->marks[w]; bits; bits &= bits - 1)
            append(&out, w * 64 + (uint32_t)__builtin_ctzll(bits));
    tsm_free(g->marks);
    return out;
}

/* ---- comparisons ----------------------------------------------------------------------------- */

static int gather_word(const struct selection *k, struct gathering *g, uint32_t nvalues,
                       struct tsm_str word)
{
    if (nvalues && k->source->number) {
        uint32_t v = k->source->number(k->source, word);
        return v < nvalues ? gather(k, g, v) : TSM_OK;
    }
    for (uint32_t from = 0, to = nvalues; from < to;) {
        uint32_t middle = from + (to - from) / 2;
        struct tsm_str text;
        int rc = k->source->value(k->source, middle, &text, k->err);
        if (rc != TSM_OK)
            return rc;
        int c = tsm_str_cmp(text, word);
        if (c == 0)
            return gather(k, g, middle);
        if (c < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return TSM_OK;
}

/* Whether the values for which match() answers otherwise than for the empty one are its words. */
static bool has_words(const struct tsm_wanted *w)
{
    for (size_t i = 0; i < w->nwords; i++)
        if (w->words[i].n == 0)
            return false;
    return w->words != NULL;
}

/* Lists the series for whose value match() answers otherwise than for the empty one. */
static int select_matching(const struct selection *k, const struct tsm_wanted *w, uint32_t nvalues,
                           size_t worth, struct tsm_series_numbers *found)
{
    struct gathering g = {0};
    bool search = w->nwords < nvalues / SEARCH && has_words(w);
    size_t n = search ? w->nwords : nvalues;
    if (n > worth)
        return TSM_OK;
    int empty = w->match(w->ctx, TSM_STR(""), k->err), rc = empty < 0 ? empty : TSM_OK;
    for (uint32_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_str text = search ? w->words[i] : TSM_STR("");
        rc = search ? TSM_OK : k->source->value(k->source, i, &text, k->err);
        int yes = rc == TSM_OK ? w->match(w->ctx, text, k->err) : rc;
        rc = yes < 0 ? yes : tsm_account_step(k->err);
        if (rc == TSM_OK && yes != empty)
            rc = search ? gather_word(k, &g, nvalues, text) : gather(k, &g, i);
    }
    *found = gathered(k, &g);
    found->others = empty > 0;
    return rc;
}

/* ---- conditions ------------------------------------------------------------------------------ */

static bool has_match(const struct tsm_wanted *w)
{
    if (w->kind == TSM_WANT_AND || w->kind == TSM_WANT_OR)
        return has_match(w->rhs) || has_match(w->lhs);
    return w->kind == TSM_WANT_MATCH;
}

static int select_any(const struct selection *k, const struct tsm_wanted *w, size_t worth,
                      struct tsm_series_numbers *found);

/* The cheaper side comes first: it may leave little to do for the other one. */
static int select_both(const struct selection *k, const struct tsm_wanted *w, size_t worth,
                       struct tsm_series_numbers *found)
{
    bool both = w->kind == TSM_WANT_AND, swap = !has_match(w->rhs);
    struct tsm_series_numbers other = {0};
    int rc = select_any(k, swap ? w->rhs : w->lhs, worth, found);
    if (rc != TSM_OK || (found->n == 0 && found->others != both))
        return rc;
    if (both && !found->others && found->n < worth)
        worth = found->n;
    rc = select_any(k, swap ? w->lhs : w->rhs, worth, &other);
    *found = combine(both, found, &other);
    return rc;
}

/* worth: the caller will look at no more series than this. So it does not pay to test more
 * values, and the answer is "all" then. */
static int select_any(const struct selection *k, const struct tsm_wanted *w, size_t worth,
                      struct tsm_series_numbers *found)
{
    *found = (struct tsm_series_numbers){.others = true};
    if (w->kind == TSM_WANT_AND || w->kind == TSM_WANT_OR)
        return select_both(k, w, worth, found);
    uint32_t nvalues = w->kind == TSM_WANT_ALL ? TSM_TAG_UNKNOWN
                                               : k->source->tag(k->source, w->tag);
    if (nvalues == TSM_TAG_UNKNOWN)
        return TSM_OK;
    if (w->kind == TSM_WANT_MATCH)
        return select_matching(k, w, nvalues, worth, found);
    struct gathering g = {0};
    int rc = gather_word(k, &g, nvalues, w->value);
    *found = gathered(k, &g);
    found->others = w->kind == TSM_WANT_UNEQUAL;
    return rc;
}

int tsm_tag_select(struct tsm_tag_source *s, const struct tsm_wanted *w,
                   struct tsm_series_numbers *found, struct tsm_err *err)
{
    int rc = select_any(&(struct selection){s, err}, w, s->nseries, found);
    if (rc == TSM_OK && found->others && found->n)
        list_others(s->nseries, found);
    return rc;
}
