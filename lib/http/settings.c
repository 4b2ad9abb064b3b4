/* http/settings.c: a copy of the options that lives as long as somebody uses it. */
#include "http/settings.h"

#include "base/alloc.h"

#include "base/banned.h"

static char *copy(const char *s)
{
    return s ? tsm_strdup(s) : NULL;
}

struct tsm_settings *tsm_settings_new(const struct tsm_http_options *opt,
                                      void (*free_own)(void *settings))
{
    struct tsm_settings *s = tsm_calloc(1, sizeof *s);
    atomic_store(&s->refs, 1);
    s->opt = *opt;
    s->opt.bind = copy(opt->bind);
    s->opt.socket_path = copy(opt->socket_path);
    s->opt.tls_certificate = copy(opt->tls_certificate);
    s->opt.tls_key = copy(opt->tls_key);
    s->opt.tls_min_version = copy(opt->tls_min_version);
    s->opt.allow_origins = copy(opt->allow_origins);
    s->free_own = free_own;
    return s;
}

void tsm_settings_release(struct tsm_settings *s)
{
    if (atomic_fetch_sub(&s->refs, 1) != 1)
        return;
    tsm_free((char *)s->opt.bind);
    tsm_free((char *)s->opt.socket_path);
    tsm_free((char *)s->opt.tls_certificate);
    tsm_free((char *)s->opt.tls_key);
    tsm_free((char *)s->opt.tls_min_version);
    tsm_free((char *)s->opt.allow_origins);
    s->free_own(s->opt.settings);
    tsm_free(s);
}
