/* Applies the table of cli/influx_keys.c, and has the rules for keys that
 * depend on each other. */
#include "influx_options.h"

#include <pwd.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/address.h"
#include "base/buf.h"
#include "cli/option_value.h"
#include "cli/running.h"
#include "base/banned.h"

struct mapper {
    const struct tsm_program *p;
    const struct tsm_influx_conf *c;
    struct tsm_arena *a;
    bool stopped;
};

static void warn(const struct mapper *m, const struct tsm_influx_setting *s, const char *advice)
{
    if (!m->p->common->quiet)
        tsm_running_say(m->p, "warning: %s does not carry over: %s", s->origin, advice);
}

static void stop(struct mapper *m, const struct tsm_influx_setting *s, const char *advice)
{
    tsm_running_say(m->p, "%s: %s", s->origin, advice);
    m->stopped = true;
}

/* Also with -q: a copy of the sample configuration overrides these without anybody meaning to. */
static void warn_overridden(const struct mapper *m, const struct tsm_influx_setting *s,
                            const char *option)
{
    tsm_running_say(m->p, "warning: %s is overridden by option --%s", s->origin, option);
}

/* Of a section that is not repeated. */
static const struct tsm_influx_setting *get(const struct mapper *m, const char *section,
                                            const char *key)
{
    const struct tsm_influx_table *t = m->c->tables;
    while (strcmp(t->section->name, section) != 0)
        t = t->next;
    return tsm_influx_setting(t, key);
}

static bool is_enabled(const struct tsm_influx_table *t)
{
    const struct tsm_influx_setting *s = tsm_influx_setting(t, "enabled");
    return !s || s->number;
}

/* ---- options ---- */

static bool is_given(const struct mapper *m, const char *option)
{
    const struct tsm_option *o = tsm_option_find(m->p, option);
    return o && m->p->common->given[o - m->p->options];
}

static const char *text_of(const struct mapper *m, const char *option)
{
    const char *text = *(const char **)tsm_option_find(m->p, option)->value;
    return text ? text : "";
}

static void set(struct mapper *m, const struct tsm_influx_setting *s, const char *text)
{
    const struct tsm_option *o = tsm_option_find(m->p, s->key->option);
    struct tsm_err err;
    if (!o)
        stop(m, s, "this program has no such option");
    else if (is_given(m, o->name))
        return;
    else if (tsm_option_set(o, tsm_arena_str(&m->p->common->texts, tsm_str_of(text)).p, &err))
        stop(m, s, err.msg);
    else
        tsm_option_note_given(m->p, o);
}

/* For influxd a negative limit is no limit, as 0 is. */
static void set_number(struct mapper *m, const struct tsm_influx_setting *s, int64_t number)
{
    const struct tsm_option *o = tsm_option_find(m->p, s->key->option);
    uint64_t wanted = number > 0 ? (uint64_t)number : 0, v = tsm_option_nearest(o, wanted);
    const char *text = tsm_option_number_text(o->kind, v, m->a);
    if (v != wanted && !is_given(m, o->name))
        warn(m, s, tsm_arena_printf(m->a, "the nearest value of --%s is %s", o->name, text));
    set(m, s, text);
}

static void apply(struct mapper *m, const struct tsm_influx_table *t,
                  const struct tsm_influx_setting *s)
{
    const struct tsm_influx_key *k = s->key;
    bool matters = !tsm_influx_is_default(s) && (is_enabled(t) || !strcmp(k->name, "enabled"));
    if (k->use == TSM_INFLUX_WARNS && matters)
        warn(m, s, k->advice);
    if (k->use != TSM_INFLUX_MAPS || t->section->repeated)
        return;
    if (k->type == TSM_INFLUX_INT || k->type == TSM_INFLUX_DURATION)
        set_number(m, s, s->number);
    else
        set(m, s, s->text);
}

/* ---- folders ---- */

static bool has_file(const struct mapper *m)
{
    return strcmp(m->c->path, "/dev/null") != 0;
}

static bool names_a_folder(const struct mapper *m)
{
    return get(m, "meta", "dir")->given || get(m, "data", "dir")->given ||
           get(m, "data", "wal-dir")->given;
}

/* Where influxd keeps its data if it has no file. It prefers the user database to $HOME. */
static void set_default_folder(struct mapper *m, const struct tsm_influx_setting *s,
                               const char *name)
{
    struct passwd entry, *user = NULL;
    char texts[4096];
    (void)getpwuid_r(getuid(), &entry, texts, sizeof texts, &user);
    const char *home = tsm_given(user ? user->pw_dir : getenv("HOME"));
    if (!home) {
        stop(m, s, "it is not set, and this user has no home directory");
        return;
    }
    const char *path = tsm_arena_printf(m->a, "%s/.influxdb/%s", home, name);
    if (has_file(m))
        tsm_running_say(m->p, "warning: %s is not set: using %s", s->origin, path);
    set(m, s, path);
}

static void map_folder(struct mapper *m, const struct tsm_influx_setting *s, const char *name)
{
    if (*text_of(m, s->key->option))
        return;
    if (is_given(m, "data")) {
        const char *ours = tsm_arena_printf(m->a, "%s/%s", text_of(m, "data"), name);
        if (*s->text && strcmp(ours, s->text) != 0)
            warn_overridden(m, s,
                            tsm_arena_printf(m->a, "data; to keep it, add --%s", s->key->option));
    } else if (*s->text) {
        set(m, s, s->text);
    } else if (has_file(m) && names_a_folder(m)) {
        stop(m, s, "it is missing; name all three folders, as influxd requires");
    } else {
        set_default_folder(m, s, name);
    }
}

/* ---- services ---- */

static void map_interval(struct mapper *m, const char *section, const char *enabled,
                         const char *interval)
{
    const struct tsm_influx_setting *on = get(m, section, enabled), *s = get(m, section, interval);
    const struct tsm_option *o = tsm_option_find(m->p, s->key->option);
    if (on->number && s->number <= 0 && !is_given(m, o->name))
        stop(m, s, "the interval must be positive");
    set_number(m, s, on->number ? s->number : 0);
    if (!on->number && *(const int64_t *)o->value)
        warn_overridden(m, on, o->name);
}

static void map_data(struct mapper *m)
{
    const struct tsm_influx_setting *series = get(m, "data", "max-series-per-database");
    const struct tsm_influx_setting *values = get(m, "data", "max-values-per-tag");
    const struct tsm_influx_setting *sizes = get(m, "data", "skip-field-size-validation");
    const struct tsm_influx_setting *ingress = get(m, "data",
                                                   "ingress-metric-by-measurement-enabled");
    bool limits = strcmp(get(m, "data", "index-version")->text, "tsi1") != 0; /* tsi1 has none */
    bool newest = tsm_dialect_of(m->p->common->influxdb_version) == TSM_DIALECT_1_12;
    set_number(m, series, limits ? series->number : 0);
    if (limits && values->number > 0 && !tsm_influx_is_default(values))
        warn(m, values, "only max-series-per-database limits tags");
    if (sizes->number && newest)
        stop(m, sizes,
             "--influxdb-version 1.12 rejects long strings; use 1.8, or set this to false");
    if (ingress->number && !newest)
        warn(m, ingress, "it needs --influxdb-version 1.12");
}

static void map_subscriber(struct mapper *m)
{
    const struct tsm_influx_setting *authorities = get(m, "subscriber", "ca-certs");
    const struct tsm_influx_setting *insecure = get(m, "subscriber", "insecure-skip-verify");
    if (strcmp(text_of(m, "subscriptions"), "no") == 0)
        return;
    if (!get(m, "subscriber", "enabled")->number)
        warn_overridden(m, get(m, "subscriber", "enabled"), "subscriptions");
    set(m, authorities, authorities->text);
    if (insecure->number && *text_of(m, "ca-file"))
        warn(m, insecure, "certificates of subscribers are checked against --ca-file");
    else if (insecure->number)
        stop(m, insecure,
             "subscribers with an untrusted certificate would get no points; name their "
             "certificates in ca-certs, or set this to false");
}

static void map_http(struct mapper *m)
{
    const struct tsm_influx_setting *bind = get(m, "http", "bind-address");
    const struct tsm_influx_setting *limit = get(m, "http", "max-connection-limit");
    const struct tsm_influx_setting *socket = get(m, "http", "unix-socket-enabled");
    bool enabled = get(m, "http", "enabled")->number;
    set(m, bind, enabled ? bind->text : "none");
    if (limit->number > 0)
        set_number(m, limit, limit->number);
    if (enabled && socket->number)
        stop(m, socket,
             "nothing would listen on bind-socket; point its clients to TCP or to raftd.sock in "
             "the data directory, and set this to false");
}

static void map_auth(struct mapper *m)
{
    const struct tsm_influx_setting *ping = get(m, "http", "ping-auth-enabled");
    const struct tsm_influx_setting *debug = get(m, "http", "pprof-auth-enabled");
    const struct tsm_influx_setting *all[] = {get(m, "http", "auth-enabled"), ping, debug, NULL};
    /* influxd guards /metrics by the first, and /debug/vars by the second. */
    set(m, debug, ping->number || debug->number ? "true" : "false");
    for (size_t i = 0; all[i]; i++)
        if (all[i]->number && !*(const bool *)tsm_option_find(m->p, all[i]->key->option)->value)
            warn_overridden(m, all[i], all[i]->key->option);
}

static void map_certificate(struct mapper *m)
{
    const struct tsm_influx_setting *https = get(m, "http", "https-enabled");
    const struct tsm_influx_setting *certificate = get(m, "http", "https-certificate");
    const struct tsm_influx_setting *key = get(m, "http", "https-private-key");
    if (!https->number || strcmp(text_of(m, "bind"), "none") == 0)
        return;
    bool own = is_given(m, "tls-certificate");
    set(m, certificate, certificate->text);
    const char *file = text_of(m, "tls-certificate");
    if (*file)
        set(m, key, *key->text ? key->text : file);
    else if (own)
        warn_overridden(m, https, "tls-certificate");
    else
        stop(m, certificate, "https-enabled needs a certificate");
}

static const char *tls_version(const char *text)
{
    return text + (strncasecmp(text, "tls", 3) ? 0 : 3);
}

static bool is_before_tls_1_2(const char *version)
{
    return !strcasecmp(version, "ssl3.0") || !strcmp(version, "1.0") || !strcmp(version, "1.1");
}

static void map_tls(struct mapper *m)
{
    const struct tsm_influx_setting *least = get(m, "tls", "min-version");
    const struct tsm_influx_setting *most = get(m, "tls", "max-version");
    const struct tsm_influx_setting *ciphers = get(m, "tls", "ciphers");
    bool outdated = is_before_tls_1_2(tls_version(least->text));
    if (*least->text && !outdated)
        set(m, least, tls_version(least->text));
    const char *others = text_of(m, "opentsdb-tls-certificate");
    if (!*text_of(m, "tls-certificate") && !others[strspn(others, "\n")])
        return;
    if (outdated && !is_given(m, "tls-min-version"))
        stop(m, least,
             "clients that lack TLS 1.2 would be refused; give them a reverse proxy, and set this "
             "to tls1.2");
    if (*most->text && strcmp(tls_version(most->text), "1.3") != 0)
        warn(m, most, "TLS 1.3 is offered too");
    /* Go does not apply the list to TLS 1.3. */
    if (ciphers->items && strcmp(text_of(m, "tls-min-version"), "1.3") != 0)
        stop(m, ciphers,
             "other ciphers would be accepted too; set min-version to tls1.3, or remove this "
             "setting to accept those of OpenSSL");
}

/* ---- listeners: each option gets a line for each enabled section ---- */

static const struct tsm_influx_table *next_listener(const struct tsm_influx_table *t,
                                                    const struct tsm_influx_section *section)
{
    while (t && (t->section != section || !is_enabled(t)))
        t = t->next;
    return t;
}

static const char *listener_text(struct mapper *m, const struct tsm_influx_table *t,
                                 const struct tsm_influx_setting *s)
{
    const char *text = *s->text ? s->text : s->key->initial;
    struct tsm_address address;
    if (tsm_is_word("certificate private-key", s->key->name) &&
        !tsm_influx_setting(t, "tls-enabled")->number)
        return "";
    if (strcmp(s->key->name, "bind-address") == 0 &&
        (strchr(text, ',') || !tsm_address_parse(text, &address)))
        stop(m, s, "expected an address, as HOST:PORT or :PORT");
    if (strcmp(s->key->name, "precision") != 0 || !*text || tsm_is_word("n ns u ms s m h", text))
        return text;
    warn(m, s, "it is none of n, u, ms, s, m and h, so it means nanoseconds, as for influxd");
    return "ns";
}

static void add_line(struct mapper *m, const struct tsm_influx_setting *s, const char *text,
                     struct tsm_buf *lines)
{
    if (strchr(text, '\n'))
        stop(m, s, "the value has a line break");
    tsm_buf_printf(lines, "\n%s", text);
}

static void map_listener_key(struct mapper *m, const struct tsm_influx_table *first, size_t key)
{
    struct tsm_buf lines = {0};
    bool several = next_listener(first->next, first->section);
    size_t number = 1;
    for (const struct tsm_influx_table *t = first; t;
         t = next_listener(t->next, t->section), number++) {
        const struct tsm_influx_setting *s = &t->settings[key];
        if (s->key->type != TSM_INFLUX_LIST)
            add_line(m, s, listener_text(m, t, s), &lines);
        for (const struct tsm_influx_text *i = s->items; i; i = i->next)
            add_line(m, s,
                     several || *i->text == '['
                         ? tsm_arena_printf(m->a, "[%zu] %s", number, i->text)
                         : i->text,
                     &lines);
    }
    if (lines.len)
        set(m, &first->settings[key], tsm_buf_cstr(&lines) + 1);
    tsm_buf_release(&lines);
}

static void warn_if_exposed(const struct mapper *m, const struct tsm_influx_table *t)
{
    const struct tsm_influx_setting *tls = tsm_influx_setting(t, "tls-enabled");
    const struct tsm_influx_setting *level = tsm_influx_setting(t, "security-level");
    if (tls && tls->number && !*text_of(m, tls->key->option))
        warn_overridden(m, tls, tls->key->option);
    if (level && tsm_is_word("sign encrypt", level->text) &&
        strcmp(text_of(m, level->key->option), "none") == 0)
        warn_overridden(m, level, level->key->option);
}

static void map_listeners(struct mapper *m, const struct tsm_influx_section *section)
{
    const struct tsm_influx_table *first = next_listener(m->c->tables, section);
    const struct tsm_influx_setting *on = first ? tsm_influx_setting(first, "enabled") : NULL;
    if (!on)
        return;
    const char *bind = on->key->option;
    /* Nothing says which of several sections an address of our own option stands for. */
    if (is_given(m, bind) &&
        (next_listener(first->next, section) || strcmp(text_of(m, bind), "none") == 0)) {
        warn(m, on, tsm_arena_printf(m->a, "option --%s replaces all these sections", bind));
        return;
    }
    for (size_t i = 0; i < section->nkeys; i++)
        if (section->keys[i].use == TSM_INFLUX_MAPS && !is_given(m, section->keys[i].option))
            map_listener_key(m, first, i);
    for (const struct tsm_influx_table *t = first; t; t = next_listener(t->next, section))
        warn_if_exposed(m, t);
}

static void map_services(struct mapper *m)
{
    for (const struct tsm_influx_table *t = m->c->tables; t; t = t->next)
        for (size_t i = 0; i < t->section->nkeys; i++)
            apply(m, t, &t->settings[i]);
    map_interval(m, "retention", "enabled", "check-interval");
    map_interval(m, "continuous_queries", "enabled", "run-interval");
    map_interval(m, "monitor", "store-enabled", "store-interval");
    map_data(m);
    map_subscriber(m);
    map_http(m);
    map_auth(m);
    map_certificate(m);
    for (const struct tsm_influx_section *s = tsm_influx_sections; s->name; s++)
        if (s->repeated)
            map_listeners(m, s);
    map_tls(m);
}

bool tsm_influx_options_set(const struct tsm_program *p, struct tsm_influx_conf *c, bool serving)
{
    struct mapper m = {.p = p, .c = c, .a = &c->arena};
    for (const struct tsm_influx_text *i = c->unknown; i && !p->common->quiet; i = i->next)
        tsm_running_say(p, "warning: %s", i->text);
    map_folder(&m, get(&m, "meta", "dir"), "meta");
    map_folder(&m, get(&m, "data", "dir"), "data");
    map_folder(&m, get(&m, "data", "wal-dir"), "wal");
    if (serving)
        map_services(&m);
    return !m.stopped;
}
