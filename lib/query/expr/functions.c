/* query/expr/functions.c: reduces arrays of values to points, and joins such points. */
#include "query/expr/functions.h"

#include <math.h>

#include "codec/extreme.h"
#include "base/banned.h"

bool tsm_function_takes(enum tsm_function fn, enum tsm_type type)
{
    static const enum tsm_data_type types[] = {
        [TSM_FLOAT] = TSM_DATA_FLOAT,       [TSM_INTEGER] = TSM_DATA_INTEGER,
        [TSM_UNSIGNED] = TSM_DATA_UNSIGNED, [TSM_BOOLEAN] = TSM_DATA_BOOLEAN,
        [TSM_STRING] = TSM_DATA_STRING,     [TSM_NONE] = TSM_DATA_UNKNOWN};
    return tsm_function_row_takes(tsm_function_row(fn), types[type]);
}

bool tsm_function_folds(enum tsm_function fn)
{
    return fn <= TSM_FN_STDDEV;
}

bool tsm_function_needs_order(enum tsm_function fn, bool visible)
{
    switch (fn) {
    case TSM_FN_COUNT:
    case TSM_FN_SUM:
    case TSM_FN_MEAN:
    case TSM_FN_SPREAD:
    case TSM_FN_STDDEV:
        return false;
    case TSM_FN_MIN:
    case TSM_FN_MAX:
    case TSM_FN_FIRST:
    case TSM_FN_LAST:
        return visible;
    default:
        return true;
    }
}

static const struct tsm_str *keep_string(struct tsm_arena *a, struct tsm_str s)
{
    struct tsm_str *copy = tsm_arena_alloc(a, sizeof *copy);
    *copy = tsm_arena_str(a, s);
    return copy;
}

union tsm_num tsm_num_at(enum tsm_type type, const void *v, size_t i, struct tsm_arena *text)
{
    if (type == TSM_BOOLEAN)
        return (union tsm_num){.u = ((const uint8_t *)v)[i]};
    if (type == TSM_STRING)
        return (union tsm_num){.s = keep_string(text, ((const struct tsm_str *)v)[i])};
    return ((const union tsm_num *)v)[i];
}

bool tsm_num_less(enum tsm_type type, union tsm_num x, union tsm_num y)
{
    switch (type) {
    case TSM_FLOAT:
        return x.f < y.f;
    case TSM_INTEGER:
        return x.i < y.i;
    case TSM_STRING:
        return tsm_str_cmp(*x.s, *y.s) < 0;
    default:
        return x.u < y.u;
    }
}

bool tsm_num_equal(enum tsm_type type, union tsm_num x, union tsm_num y)
{
    switch (type) {
    case TSM_FLOAT:
        return x.f == y.f;
    case TSM_STRING:
        return tsm_str_eq(*x.s, *y.s);
    default:
        return x.u == y.u;
    }
}

/* ---- adding values --------------------------------------------------------------------------- */

#define UNUSED(x) (void)(x)

static void add_count(struct tsm_partial *p, const int64_t *t, const void *v, size_t n, bool fresh,
                      struct tsm_arena *a)
{
    UNUSED(t), UNUSED(v), UNUSED(a);
    p->v.i = (fresh ? 0 : p->v.i) + (int64_t)n;
}

static void add_sum_integer(struct tsm_partial *p, const int64_t *t, const void *values, size_t n,
                            bool fresh, struct tsm_arena *a)
{
    int64_t high;
    uint64_t low; /* the sum of signed integers wraps around in the same way */
    UNUSED(t), UNUSED(a);
    tsm_sum_integers(values, n, false, &high, &low);
    p->v.u = (fresh ? 0 : p->v.u) + low;
}

static void begin_sum(struct tsm_partial *p, bool fresh)
{
    if (!fresh)
        return;
    p->sum = (struct tsm_exact){0};
    p->n = 0;
}

static void add_float(struct tsm_partial *p, const int64_t *t, const void *v, size_t n, bool fresh,
                      struct tsm_arena *a)
{
    UNUSED(t);
    begin_sum(p, fresh);
    tsm_exact_add(&p->sum, v, n, a);
    p->n += n;
}

static void add_integers(struct tsm_partial *p, const void *v, size_t n, bool is_signed,
                         struct tsm_arena *a)
{
    int64_t high;
    uint64_t low;
    tsm_sum_integers(v, n, is_signed, &high, &low);
    tsm_exact_add_integer(&p->sum, high, low, a);
    p->n += n;
}

static void add_mean_integer(struct tsm_partial *p, const int64_t *t, const void *v, size_t n,
                             bool fresh, struct tsm_arena *a)
{
    UNUSED(t);
    begin_sum(p, fresh);
    add_integers(p, v, n, true, a);
}

static void add_mean_unsigned(struct tsm_partial *p, const int64_t *t, const void *v, size_t n,
                              bool fresh, struct tsm_arena *a)
{
    UNUSED(t);
    begin_sum(p, fresh);
    add_integers(p, v, n, false, a);
}

/* Time ascends, so a later value that is equal never replaces the first one. */
#define ADD_EXTREME(name, type, member, BETTER, find, value_type)                           \
    static void name(struct tsm_partial *p, const int64_t *t, const void *values, size_t n, \
                     bool fresh, struct tsm_arena *a)                                       \
    {                                                                                       \
        const type *v = values;                                                             \
        UNUSED(a);                                                                          \
        size_t i = find(value_type, v, n);                                                  \
        if (fresh || v[i] BETTER(type) p->v.member) {                                       \
            p->v.member = v[i];                                                             \
            p->x.t = t[i];                                                                  \
        }                                                                                   \
    }

ADD_EXTREME(add_min_float, double, f, <, tsm_find_min, TSM_FLOAT)
ADD_EXTREME(add_max_float, double, f, >, tsm_find_max, TSM_FLOAT)
ADD_EXTREME(add_min_integer, int64_t, i, <, tsm_find_min, TSM_INTEGER)
ADD_EXTREME(add_max_integer, int64_t, i, >, tsm_find_max, TSM_INTEGER)
ADD_EXTREME(add_min_unsigned, uint64_t, u, <, tsm_find_min, TSM_UNSIGNED)
ADD_EXTREME(add_max_unsigned, uint64_t, u, >, tsm_find_max, TSM_UNSIGNED)
ADD_EXTREME(add_min_boolean, uint8_t, u, <, tsm_find_min, TSM_BOOLEAN)
ADD_EXTREME(add_max_boolean, uint8_t, u, >, tsm_find_max, TSM_BOOLEAN)

#define ADD_SPREAD(name, type, member, value_type)                                           \
    static void name(struct tsm_partial *p, const int64_t *t, const void *values, size_t n,  \
                     bool fresh, struct tsm_arena *a)                                        \
    {                                                                                        \
        const type *v = values;                                                              \
        UNUSED(t), UNUSED(a);                                                                \
        type lo = v[tsm_find_min(value_type, v, n)], hi = v[tsm_find_max(value_type, v, n)]; \
        if (fresh || lo < p->v.member)                                                       \
            p->v.member = lo;                                                                \
        if (fresh || hi > p->x.hi.member)                                                    \
            p->x.hi.member = hi;                                                             \
    }

ADD_SPREAD(add_spread_float, double, f, TSM_FLOAT)
ADD_SPREAD(add_spread_integer, int64_t, i, TSM_INTEGER)
ADD_SPREAD(add_spread_unsigned, uint64_t, u, TSM_UNSIGNED)

#define ADD_MOMENTS(name, type)                                                                    \
    static void name(struct tsm_partial *p, const int64_t *t, const void *v, size_t n, bool fresh, \
                     struct tsm_arena *a)                                                          \
    {                                                                                              \
        UNUSED(t);                                                                                 \
        if (fresh)                                                                                 \
            p->moments = (struct tsm_moments){0};                                                  \
        tsm_moments_add(&p->moments, type, v, n, a);                                               \
    }

ADD_MOMENTS(add_stddev_float, TSM_FLOAT)
ADD_MOMENTS(add_stddev_integer, TSM_INTEGER)
ADD_MOMENTS(add_stddev_unsigned, TSM_UNSIGNED)

#define ADD_END(name, type, store)                                                                 \
    static void first_##name(struct tsm_partial *p, const int64_t *t, const void *values,          \
                             size_t n, bool fresh, struct tsm_arena *a)                            \
    {                                                                                              \
        const type *v = values;                                                                    \
        UNUSED(n), UNUSED(a);                                                                      \
        if (!fresh)                                                                                \
            return;                                                                                \
        store(v[0]);                                                                               \
        p->x.t = t[0];                                                                             \
    }                                                                                              \
    static void last_##name(struct tsm_partial *p, const int64_t *t, const void *values, size_t n, \
                            bool fresh, struct tsm_arena *a)                                       \
    {                                                                                              \
        const type *v = values;                                                                    \
        UNUSED(fresh), UNUSED(a);                                                                  \
        store(v[n - 1]);                                                                           \
        p->x.t = t[n - 1];                                                                         \
    }

#define STORE_WORD(x) p->v.u = (x)
#define STORE_STRING(x) p->v.s = keep_string(a, (x))

ADD_END(word, uint64_t, STORE_WORD)
ADD_END(boolean, uint8_t, STORE_WORD)
ADD_END(string, struct tsm_str, STORE_STRING)

tsm_fold_add *tsm_fold_adder(enum tsm_function fn, enum tsm_type type)
{
    static tsm_fold_add *const table[][TSM_TYPES] = {
        /* float, integer, boolean, string, unsigned */
        [TSM_FN_COUNT] = {add_count, add_count, add_count, add_count, add_count},
        [TSM_FN_SUM] = {add_float, add_sum_integer, NULL, NULL, add_sum_integer},
        [TSM_FN_MEAN] = {add_float, add_mean_integer, NULL, NULL, add_mean_unsigned},
        [TSM_FN_MIN] = {add_min_float, add_min_integer, add_min_boolean, NULL, add_min_unsigned},
        [TSM_FN_MAX] = {add_max_float, add_max_integer, add_max_boolean, NULL, add_max_unsigned},
        [TSM_FN_FIRST] = {first_word, first_word, first_boolean, first_string, first_word},
        [TSM_FN_LAST] = {last_word, last_word, last_boolean, last_string, last_word},
        [TSM_FN_SPREAD] = {add_spread_float, add_spread_integer, NULL, NULL, add_spread_unsigned},
        [TSM_FN_STDDEV] = {add_stddev_float, add_stddev_integer, NULL, NULL, add_stddev_unsigned},
    };
    return table[fn][type];
}

bool tsm_fold_chooses(enum tsm_function fn, enum tsm_type type, const void *v, size_t n,
                      size_t *chosen)
{
    *chosen = fn == TSM_FN_MIN    ? tsm_find_min(type, v, n)
              : fn == TSM_FN_MAX  ? tsm_find_max(type, v, n)
              : fn == TSM_FN_LAST ? n - 1
                                  : 0;
    return fn == TSM_FN_MIN || fn == TSM_FN_MAX || fn == TSM_FN_FIRST || fn == TSM_FN_LAST;
}

/* ---- joining points -------------------------------------------------------------------------- */

/* Of two values with the same time, first and last take the greater one. Of two booleans, first
 * takes false. */
static bool comes_first(enum tsm_type type, const struct tsm_partial *acc,
                        const struct tsm_partial *p, bool last)
{
    if (p->x.t != acc->x.t)
        return last ? p->x.t > acc->x.t : p->x.t < acc->x.t;
    if (type == TSM_BOOLEAN && !last)
        return p->v.u < acc->v.u;
    return tsm_num_less(type, acc->v, p->v);
}

bool tsm_join(enum tsm_function fn, enum tsm_type type, struct tsm_partial *acc,
              const struct tsm_partial *p, bool fresh, struct tsm_arena *a)
{
    bool better;
    switch (fn) {
    case TSM_FN_COUNT:
        acc->v.i = (fresh ? 0 : acc->v.i) + p->v.i;
        return false;
    case TSM_FN_SUM:
    case TSM_FN_MEAN:
        if (fn == TSM_FN_SUM && type != TSM_FLOAT) {
            acc->v.u = (fresh ? 0 : acc->v.u) + p->v.u;
            return false;
        }
        begin_sum(acc, fresh);
        tsm_exact_join(&acc->sum, &p->sum, a);
        acc->n += p->n;
        return false;
    case TSM_FN_STDDEV:
        if (fresh)
            acc->moments = (struct tsm_moments){0};
        tsm_moments_join(&acc->moments, &p->moments, a);
        return false;
    case TSM_FN_SPREAD:
        if (fresh || tsm_num_less(type, p->v, acc->v))
            acc->v = p->v;
        if (fresh || tsm_num_less(type, acc->x.hi, p->x.hi))
            acc->x.hi = p->x.hi;
        return false;
    case TSM_FN_MIN:
    case TSM_FN_MAX:
        better = fresh ||
                 (fn == TSM_FN_MIN ? tsm_num_less(type, p->v, acc->v)
                                   : tsm_num_less(type, acc->v, p->v)) ||
                 (tsm_num_equal(type, p->v, acc->v) && p->x.t < acc->x.t);
        break;
    default:
        better = fresh || comes_first(type, acc, p, fn == TSM_FN_LAST);
        break;
    }
    if (better)
        *acc = *p;
    return better;
}

/* ---- summaries ------------------------------------------------------------------------------- */

bool tsm_summary_answers(enum tsm_function fn, enum tsm_type type, const struct tsm_summary *s)
{
    if (fn == TSM_FN_COUNT)
        return true;
    if (fn == TSM_FN_STDDEV)
        return false;
    return type != TSM_STRING && !(type == TSM_FLOAT && (fn == TSM_FN_SUM || fn == TSM_FN_MEAN) &&
                                   isnan(s->sum.parts[0]));
}

void tsm_fold_summary(enum tsm_function fn, enum tsm_type type, struct tsm_partial *p,
                      const struct tsm_summary *s, int64_t tmin, int64_t tmax, bool fresh,
                      struct tsm_arena *a)
{
    struct tsm_partial one = {0};
    switch (fn) {
    case TSM_FN_COUNT:
        one.v.u = s->n;
        break;
    case TSM_FN_SUM:
    case TSM_FN_MEAN:
        one.n = s->n;
        if (type == TSM_FLOAT)
            tsm_exact_add(&one.sum, s->sum.parts, TSM_SUMMARY_PARTS, a);
        else if (fn == TSM_FN_MEAN)
            tsm_exact_add_integer(&one.sum, s->sum.whole.high, s->sum.whole.low, a);
        else
            one.v.u = s->sum.whole.low;
        break;
    case TSM_FN_MIN:
    case TSM_FN_MAX:
        one.v.u = fn == TSM_FN_MIN ? s->min : s->max;
        one.x.t = fn == TSM_FN_MIN ? s->min_time : s->max_time;
        break;
    case TSM_FN_SPREAD:
        one.v.u = s->min;
        one.x.hi.u = s->max;
        break;
    default:
        one.v.u = fn == TSM_FN_FIRST ? s->first : s->last;
        one.x.t = fn == TSM_FN_FIRST ? tmin : tmax;
        break;
    }
    tsm_join(fn, type, p, &one, fresh, a);
}

/* ---- the value ------------------------------------------------------------------------------- */

union tsm_num tsm_fold_value(enum tsm_function fn, enum tsm_type type, const struct tsm_partial *p)
{
    if (fn == TSM_FN_MEAN)
        return (union tsm_num){.f = tsm_exact_value(&p->sum) / (double)p->n};
    if (fn == TSM_FN_SUM && type == TSM_FLOAT)
        return (union tsm_num){.f = tsm_exact_value(&p->sum)};
    if (fn == TSM_FN_STDDEV)
        return (union tsm_num){.f = tsm_moments_deviation(&p->moments)};
    union tsm_num v = p->v;
    if (fn == TSM_FN_SPREAD) {
        if (type == TSM_FLOAT)
            v.f = p->x.hi.f - p->v.f;
        else
            v.u = p->x.hi.u - p->v.u;
    }
    return v;
}
