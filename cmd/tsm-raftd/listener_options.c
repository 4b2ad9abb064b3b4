/* tsm-raftd/listener_options.c: makes one listener for each address. Most other options have one
 * value for all listeners, or one for each, in order. As environment variables cannot be repeated,
 * commas also separate values; with a single listener, a name may contain commas. */
#include "listener_options.h"

#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/num.h"
#include "base/time.h"
#include "base/banned.h"

struct items {
    const char **all;
    size_t n;
};

static struct items split(const char *text, const char *separators, struct tsm_arena *a)
{
    struct items v = {tsm_arena_alloc(a, (strlen(text) + 1) * sizeof *v.all), 0};
    do {
        size_t n = strcspn(text, separators);
        v.all[v.n++] = tsm_arena_str(a, tsm_str(text, n)).p;
        text += n;
    } while (*text++);
    return v;
}

/* Reads the options of one family. */
struct reader {
    const char *family; /* "udp" */
    const struct listener_options *o;
    struct tsm_arena *a;
    size_t i, n;       /* this listener, and how many there are */
    const char *fault; /* the first one */
};

static void refuse(struct reader *r, const char *option, const char *cause)
{
    if (!r->fault)
        r->fault = tsm_arena_printf(r->a, "option --%s-%s: %s", r->family, option, cause);
}

/* With one listener the last value wins, as for any option. */
static const char *value_of(struct reader *r, const char *option, const char *text)
{
    struct items v = split(text, r->n == 1 || strchr(text, '\n') ? "\n" : ",", r->a);
    if (r->n > 1 && v.n > 1 && v.n != r->n)
        refuse(
            r, option,
            tsm_arena_printf(r->a, "give one value, or one for each of the %zu addresses", r->n));
    return v.all[v.n == r->n ? r->i : v.n - 1];
}

static void complete_udp(struct reader *r, struct tsm_inlet_listener *l)
{
    const char *precision = value_of(r, "precision", r->o->precision);
    l->unit = *precision ? tsm_precision_unit(tsm_str_of(precision)) : 1;
    if (!l->unit)
        refuse(r, "precision",
               tsm_arena_printf(r->a, "'%s' is not one of: ns u ms s m h", precision));
}

/* An item that begins with "[2] " is for the second listener alone. Empty: not for this one. */
static const char *own_item(struct reader *r, const char *option, const char *item)
{
    const char *end = *item == '[' ? strchr(item, ']') : NULL;
    uint64_t number;
    if (!end || !tsm_parse_uint(tsm_str(item + 1, (size_t)(end - item) - 1), &number))
        return item;
    if (!number || number > r->n)
        refuse(r, option, tsm_arena_printf(r->a, "'%s': the listeners are 1 to %zu", item, r->n));
    return number == r->i + 1 ? end + 1 + (end[1] == ' ') : "";
}

static void add_items(struct reader *r, const char *option, const char *text,
                      struct tsm_graphite *g,
                      int (*add)(struct tsm_graphite *, struct tsm_str, struct tsm_err *))
{
    struct items v = split(text, "\n", r->a);
    for (size_t i = 0; i < v.n; i++) {
        const char *item = own_item(r, option, v.all[i]);
        struct tsm_err err;
        if (*item && add(g, tsm_str_of(item), &err) != TSM_OK)
            refuse(r, option, err.msg);
    }
}

static void complete_graphite(struct reader *r, struct tsm_inlet_listener *l)
{
    const char *protocol = value_of(r, "protocol", r->o->protocol);
    const char *separator = strcmp(r->o->separator, ",") == 0
                                ? ","
                                : value_of(r, "separator", r->o->separator);
    struct tsm_graphite *g = tsm_graphite_new(tsm_str_of(*separator ? separator : "."), r->a);
    l->tcp = !*protocol || strcasecmp(protocol, "tcp") == 0;
    if (!l->tcp && strcasecmp(protocol, "udp") != 0)
        refuse(r, "protocol", tsm_arena_printf(r->a, "'%s' is not one of: tcp udp", protocol));
    add_items(r, "tag", r->o->tags, g, tsm_graphite_add_tag);
    add_items(r, "template", r->o->templates, g, tsm_graphite_add_template);
    l->graphite = g;
    l->unit = 1;
    l->max_connections = (size_t)r->o->max_connections;
}

static void read_addresses(struct reader *r, struct tsm_inlet_listener *all)
{
    struct items binds = split(r->o->bind, "\n,", r->a);
    struct tsm_address address;
    for (size_t i = 0; i < binds.n; i++) {
        const char *bind = binds.all[i];
        if (strcmp(bind, "none") == 0 || (!*bind && !strchr(r->o->bind, ',')))
            r->n = 0; /* also switches off those before it */
        else if (tsm_address_parse(bind, &address))
            all[r->n++].bind = bind;
        else
            refuse(r, "bind",
                   tsm_arena_printf(r->a,
                                    "'%s' is not an address such as "
                                    "localhost:8089, with a port up to 65535 (none)",
                                    bind));
    }
}

static const char *read_family(struct reader r,
                               void (*complete)(struct reader *, struct tsm_inlet_listener *),
                               struct tsm_listeners_options *out)
{
    read_addresses(&r, out->listeners + out->n);
    for (; r.i < r.n; r.i++) {
        struct tsm_inlet_listener *l = &out->listeners[out->n++];
        l->database = value_of(&r, "database", r.o->database);
        l->rp = value_of(&r, "retention-policy", r.o->rp);
        if (!*l->database)
            refuse(&r, "database", tsm_arena_printf(r.a, "the name for %s is empty", l->bind));
        complete(&r, l);
    }
    return r.fault;
}

const char *listener_options_read(const struct listener_options *udp,
                                  const struct listener_options *graphite, struct tsm_arena *a,
                                  struct tsm_listeners_options *out)
{
    size_t most = split(udp->bind, "\n,", a).n + split(graphite->bind, "\n,", a).n;
    out->listeners = tsm_arena_calloc(a, most * sizeof *out->listeners);
    out->n = 0;
    const char *fault = read_family((struct reader){"udp", udp, .a = a}, complete_udp, out);
    return fault
               ? fault
               : read_family((struct reader){"graphite", graphite, .a = a}, complete_graphite, out);
}
