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

/* Reads the options of one kind. */
struct reader {
    enum tsm_inlet_kind kind;
    const struct listener_options *o;
    struct tsm_arena *a;
    size_t i, n;       /* this listener, and how many there are */
    const char *fault; /* the first one */
};

static void refuse(struct reader *r, const char *option, const char *cause)
{
    if (!r->fault)
        r->fault = tsm_arena_printf(r->a, "option --%s-%s: %s", tsm_inlet_traits(r->kind)->name,
                                    option, cause);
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
    l->unit_option = *precision ? NULL : "--udp-precision ";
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
}

static void complete_collectd(struct reader *r, struct tsm_inlet_listener *l)
{
    struct tsm_collectd_setup *s = l->collectd = tsm_arena_calloc(r->a, sizeof *s);
    const char *level = value_of(r, "security-level", r->o->security_level);
    const char *form = value_of(r, "parse-multivalue-plugin", r->o->multivalue);
    s->typesdb = value_of(r, "typesdb", r->o->typesdb);
    s->auth_file = value_of(r, "auth-file", r->o->auth_file);
    if (strcmp(level, "sign") == 0)
        s->decoder.level = TSM_COLLECTD_SIGN;
    else if (strcmp(level, "encrypt") == 0)
        s->decoder.level = TSM_COLLECTD_ENCRYPT;
    else if (strcmp(level, "none") != 0)
        refuse(r, "security-level",
               tsm_arena_printf(r->a, "'%s' is not one of: none sign encrypt", level));
    s->decoder.join = strcmp(form, "join") == 0;
    if (!s->decoder.join && strcmp(form, "split") != 0)
        refuse(r, "parse-multivalue-plugin",
               tsm_arena_printf(r->a, "'%s' is not one of: split join", form));
}

static void complete_opentsdb(struct reader *r, struct tsm_inlet_listener *l)
{
    const char *certificate = value_of(r, "tls-certificate", r->o->tls_certificate);
    const char *key = value_of(r, "tls-key", r->o->tls_key);
    l->tcp = true;
    l->tls_certificate = *certificate ? certificate : NULL;
    l->tls_key = *key ? key : NULL;
    if (*key && !*certificate)
        refuse(r, "tls-key", "it needs --opentsdb-tls-certificate");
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

static const char *read_kind(struct reader r, struct tsm_listeners_options *out)
{
    static void (*const complete[TSM_INLET_KINDS])(struct reader *, struct tsm_inlet_listener *) = {
        [TSM_INLET_UDP] = complete_udp,
        [TSM_INLET_GRAPHITE] = complete_graphite,
        [TSM_INLET_COLLECTD] = complete_collectd,
        [TSM_INLET_OPENTSDB] = complete_opentsdb,
    };
    read_addresses(&r, out->listeners + out->n);
    for (; r.i < r.n; r.i++) {
        struct tsm_inlet_listener *l = &out->listeners[out->n++];
        l->kind = r.kind;
        l->unit = 1;
        l->max_connections = (size_t)r.o->max_connections;
        l->database = value_of(&r, "database", r.o->database);
        l->rp = value_of(&r, "retention-policy", r.o->rp);
        if (!*l->database)
            refuse(&r, "database", tsm_arena_printf(r.a, "the name for %s is empty", l->bind));
        complete[r.kind](&r, l);
    }
    return r.fault;
}

const char *listener_options_read(const struct listener_options all[TSM_INLET_KINDS],
                                  struct tsm_arena *a, struct tsm_listeners_options *out)
{
    const char *fault = NULL;
    size_t most = 0;
    for (size_t i = 0; i < TSM_INLET_KINDS; i++)
        most += split(all[i].bind, "\n,", a).n;
    out->listeners = tsm_arena_calloc(a, most * sizeof *out->listeners);
    out->n = 0;
    for (enum tsm_inlet_kind kind = 0; kind < TSM_INLET_KINDS && !fault; kind++)
        fault = read_kind((struct reader){kind, &all[kind], .a = a}, out);
    return fault;
}
