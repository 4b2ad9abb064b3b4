/* format/number_fit.c: exact conversions between floats, integers and unsigned integers. */
#include "format/number_fit.h"

#include <math.h>

#include "base/banned.h"

static bool may_convert(enum tsm_type type, enum tsm_fit fit)
{
    return type == TSM_FLOAT ? fit == TSM_FIT_ANY
                             : fit != TSM_FIT_NONE && (type == TSM_INTEGER || type == TSM_UNSIGNED);
}

bool tsm_field_fit(struct tsm_field *f, enum tsm_type to, enum tsm_fit fit)
{
    union tsm_value v = f->value;
    if (f->type == to)
        return true;
    if (!may_convert(f->type, fit) || !may_convert(to, fit) ||
        (f->type == TSM_FLOAT && (v.f != trunc(v.f) || fabs(v.f) > 0x1p64)))
        return false;
    const __int128 n = f->type == TSM_FLOAT     ? (__int128)v.f
                       : f->type == TSM_INTEGER ? (__int128)v.i
                                                : v.u;
    if (to == TSM_FLOAT)
        v.f = (double)n;
    else
        v.u = (uint64_t)n;
    if (to == TSM_FLOAT ? (__int128)v.f != n : to == TSM_INTEGER ? v.i != n : v.u != n)
        return false;
    f->type = to;
    f->value = v;
    return true;
}
