/* cli/influx_env.c: warnings of influxd's variables that have no effect. */
#include "cli/influx_env.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "cli/option_value.h"
#include "cli/running.h"
#include "base/banned.h"

/* What takes the place of a variable. Neither: it is not meant for the server. */
struct substitute {
    const char *option, *advice;
};

/* The variables of the Docker image's script, which are no keys. */
static const char *advice_for_image(const char *name)
{
    if (strcmp(name, "DB") == 0)
        return "run CREATE DATABASE once";
    if (tsm_is_word("ADMIN_USER ADMIN_PASSWORD", name))
        return "run CREATE USER ... WITH ALL PRIVILEGES once, and use option --auth";
    if (tsm_is_word(
            "USER USER_PASSWORD READ_USER READ_USER_PASSWORD WRITE_USER WRITE_USER_PASSWORD", name))
        return "run CREATE USER and GRANT once, and use option --auth";
    return NULL;
}

static bool matches(const struct tsm_influx_section *s, const char *key, const char *name,
                    struct tsm_arena *a)
{
    return fnmatch(tsm_influx_variable(s, "", key, a), name, 0) == 0 ||
           (s->repeated && fnmatch(tsm_influx_variable(s, "[0123456789]*", key, a), name, 0) == 0);
}

static struct substitute find_substitute(const char *name, bool has_conf, struct tsm_arena *a)
{
    const char *rest = name + strlen(TSM_INFLUX_PREFIX);
    for (const struct tsm_influx_section *s = tsm_influx_sections; s->name; s++) {
        for (const struct tsm_influx_key *k = s->keys; k < s->keys + s->nkeys; k++) {
            if (has_conf && s->repeated && matches(s, k->name, name, a))
                return (struct substitute){.advice = "the file has no section with this number"};
            if (k->option && matches(s, k->name, name, a))
                return (struct substitute){.option = k->option};
        }
        /* Clients have variables such as INFLUXDB_RETENTION_POLICY. */
        if (*s->name && (has_conf || strcmp(s->name, "retention") != 0) && matches(s, "*", name, a))
            return (struct substitute){.advice = "there is no such setting"};
    }
    if (!has_conf && strcmp(rest, "CONFIG_PATH") == 0)
        return (struct substitute){.option = "influxdb-config"};
    return (struct substitute){.advice = advice_for_image(rest)};
}

/* influxd takes 0, f and false, in several cases. Whatever else it is, somebody may rely on it. */
static bool is_off(const char *value)
{
    return strcmp(value, "0") == 0 || strcasecmp(value, "f") == 0 ||
           strcasecmp(value, "false") == 0;
}

static void warn(const struct tsm_program *p, const char *name, const char *value,
                 struct substitute s)
{
    if (!s.option && !s.advice)
        return;
    const struct tsm_option *o = tsm_option_find(p, s.option);
    bool is_switch = o && (o->kind == TSM_OPT_FLAG ||
                           strcmp(name, TSM_INFLUX_PREFIX "HTTP_HTTPS_ENABLED") == 0);
    bool on = is_switch && (o->kind == TSM_OPT_FLAG ? *(bool *)o->value
                                                    : tsm_given(*(const char **)o->value) != NULL);
    if (is_switch && on != is_off(value))
        return;
    if (!s.option)
        tsm_running_say(p, "warning: %s is ignored: %s", name, s.advice);
    else if (on)
        tsm_running_say(p, "warning: %s is ignored: option --%s is set", name, o->name);
    else
        tsm_running_say(p, "warning: %s is ignored%s: use option --%s%s", name,
                        strcmp(s.option, "auth") == 0 ? ", and nobody needs a password" : "",
                        s.option, o ? "" : " of tsm-raftd");
}

static bool is_used(const struct tsm_influx_text *used, const char *name)
{
    for (const struct tsm_influx_text *i = used; i; i = i->next)
        if (strcmp(i->text, name) == 0)
            return true;
    return false;
}

static void warn_all(const struct tsm_program *p, bool has_conf, const struct tsm_influx_text *used)
{
    for (char **e = environ; e && *e; e++) {
        const char *equals = strchr(*e, '=');
        if (!tsm_str_starts(tsm_str_of(*e), TSM_STR(TSM_INFLUX_PREFIX)) || !equals || !equals[1])
            continue;
        struct tsm_arena a = {0};
        const char *name = tsm_arena_str(&a, tsm_str(*e, (size_t)(equals - *e))).p;
        if (!is_used(used, name))
            warn(p, name, equals + 1, find_substitute(name, has_conf, &a));
        tsm_arena_release(&a);
    }
}

void tsm_influx_env_warn(const struct tsm_program *p)
{
    warn_all(p, false, NULL);
}

void tsm_influx_env_warn_unused(const struct tsm_program *p, const struct tsm_influx_text *used)
{
    warn_all(p, true, used);
}
