/* codec/extreme.c: one loop for each type, in which four running values hide how long a comparison
 * takes. */
#include "codec/extreme.h"

#include "codec/vector.h"
#include "base/banned.h"

#define EXTREME(name, type, BETTER)                      \
    static size_t name(const type *v, size_t n)          \
    {                                                    \
        type best = v[0];                                \
        size_t i = 0;                                    \
        if (n >= 8) {                                    \
            type a = v[0], b = v[1], c = v[2], d = v[3]; \
            for (i = 4; i + 4 <= n; i += 4) {            \
                a = v[i] BETTER a ? v[i] : a;            \
                b = v[i + 1] BETTER b ? v[i + 1] : b;    \
                c = v[i + 2] BETTER c ? v[i + 2] : c;    \
                d = v[i + 3] BETTER d ? v[i + 3] : d;    \
            }                                            \
            a = b BETTER a ? b : a;                      \
            c = d BETTER c ? d : c;                      \
            best = c BETTER a ? c : a;                   \
        }                                                \
        for (; i < n; i++)                               \
            best = v[i] BETTER best ? v[i] : best;       \
        for (i = 0; i < n; i++)                          \
            if (v[i] == best)                            \
                return i;                                \
        return 0; /* only NaN is not equal to itself */  \
    }

EXTREME(min_float, double, <)
EXTREME(max_float, double, >)
EXTREME(min_integer, int64_t, <)
EXTREME(max_integer, int64_t, >)
EXTREME(min_unsigned, uint64_t, <)
EXTREME(max_unsigned, uint64_t, >)
EXTREME(min_boolean, uint8_t, <)
EXTREME(max_boolean, uint8_t, >)

size_t tsm_find_min(enum tsm_type type, const void *v, size_t n)
{
    if (type != TSM_BOOLEAN && tsm_vector_pays(n))
        return tsm_vector_extreme(type, v, n, false);
    switch (type) {
    case TSM_FLOAT:
        return min_float(v, n);
    case TSM_INTEGER:
        return min_integer(v, n);
    case TSM_BOOLEAN:
        return min_boolean(v, n);
    default:
        return min_unsigned(v, n);
    }
}

size_t tsm_find_max(enum tsm_type type, const void *v, size_t n)
{
    if (type != TSM_BOOLEAN && tsm_vector_pays(n))
        return tsm_vector_extreme(type, v, n, true);
    switch (type) {
    case TSM_FLOAT:
        return max_float(v, n);
    case TSM_INTEGER:
        return max_integer(v, n);
    case TSM_BOOLEAN:
        return max_boolean(v, n);
    default:
        return max_unsigned(v, n);
    }
}
