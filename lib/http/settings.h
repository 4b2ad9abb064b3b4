/* http/settings.h: the settings of the server. A reload replaces them as a whole, while
 * requests go on with those that they began with. */
#ifndef TSM_NET_HTTP_SETTINGS_H
#define TSM_NET_HTTP_SETTINGS_H

#include "http/server.h"

struct tsm_settings {
    atomic_uint refs;
    struct tsm_http_options opt; /* texts are this struct's own */
    void (*free_own)(void *settings);
};

/* With one reference, the caller's. Texts are copied; opt->settings is taken over. */
struct tsm_settings *tsm_settings_new(const struct tsm_http_options *opt,
                                      void (*free_own)(void *settings));
/* Gives a reference up; the last one frees. */
void tsm_settings_release(struct tsm_settings *s);

#endif
