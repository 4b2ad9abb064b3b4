/*
 * tsm-raftd/udp_options.c: there is a listener for each address. Each other option has one value
 * for all of them, or one for each, in the same order. A variable of the environment cannot be
 * repeated, so commas also separate values; but a name may have some if there is one listener.
 */
#include "udp_options.h"

#include <string.h>

#include "base/address.h"
#include "base/time.h"
#include "base/banned.h"

struct values {
    const char **all;
    size_t n;
};

static struct values split(const char *text, const char *separators, struct tsm_arena *a)
{
    struct values v = {tsm_arena_alloc(a, (strlen(text) + 1) * sizeof *v.all), 0};
    do {
        size_t n = strcspn(text, separators);
        v.all[v.n++] = tsm_arena_str(a, tsm_str(text, n)).p;
        text += n;
    } while (*text++);
    return v;
}

/* The value for listener i of n; NULL: their number is wrong. With one listener the last value
 * wins, as for any option. */
static const char *value_for(const char *text, size_t i, size_t n, struct tsm_arena *a)
{
    struct values v = split(text, n == 1 || strchr(text, '\n') ? "\n" : ",", a);
    return n == 1 || v.n == 1 ? v.all[v.n - 1] : v.n == n ? v.all[i] : NULL;
}

static const char *complete(const struct udp_options *o, struct tsm_udp_listener *l, size_t i,
                            size_t n, struct tsm_arena *a)
{
    const char *precision = value_for(o->precision, i, n, a);
    l->database = value_for(o->database, i, n, a);
    l->rp = value_for(o->rp, i, n, a);
    const char *wrong = !l->database ? "database"
                        : !l->rp     ? "retention-policy"
                        : !precision ? "precision"
                                     : NULL;
    if (wrong)
        return tsm_arena_printf(
            a, "option --udp-%s: give one value, or one for each of the %zu addresses", wrong, n);
    if (!*l->database)
        return tsm_arena_printf(a, "option --udp-database: the name for %s is empty", l->bind);
    l->unit = *precision ? tsm_precision_unit(tsm_str_of(precision)) : 1;
    return l->unit ? NULL
                   : tsm_arena_printf(
                         a, "option --udp-precision: '%s' is not one of: ns u ms s m h", precision);
}

const char *udp_options_read(const struct udp_options *o, struct tsm_arena *a,
                             struct tsm_udp_options *out)
{
    struct values binds = split(o->bind, "\n,", a);
    struct tsm_udp_listener *all = tsm_arena_alloc(a, binds.n * sizeof *all);
    struct tsm_address address;
    const char *fault = NULL;
    size_t n = 0;
    for (size_t i = 0; i < binds.n; i++) {
        const char *bind = binds.all[i];
        if (strcmp(bind, "none") == 0 || (!*bind && !strchr(o->bind, ',')))
            n = 0; /* also switches off those before it */
        else if (tsm_address_parse(bind, &address))
            all[n++].bind = bind;
        else
            return tsm_arena_printf(a,
                                    "option --udp-bind: '%s' is not an address such as "
                                    "localhost:8089, with a port up to 65535 (none)",
                                    bind);
    }
    for (size_t i = 0; i < n && !fault; i++)
        fault = complete(o, &all[i], i, n, a);
    out->listeners = all;
    out->n = n;
    return fault;
}
