/* http/workarounds/versions.c: lists the tested versions of libmicrohttpd.
 * docs/design/overview.md says how to add one. */
#include "http/workarounds/versions.h"

#include <microhttpd.h>
#include <stdio.h>
#include <string.h>

#include "base/banned.h"

static const char *const tested[] = {"0.9.75", "0.9.76", "0.9.77", "1.0.0",
                                     "1.0.1",  "1.0.2",  "1.0.5",  "1.0.10"};

bool tsm_mhd_is_tested(void)
{
    for (size_t i = 0; i < sizeof tested / sizeof *tested; i++)
        if (strcmp(MHD_get_version(), tested[i]) == 0)
            return true;
    return false;
}

void tsm_mhd_warn_if_untested(void (*log)(void *ctx, const char *message), void *ctx)
{
    char text[400];
    if (!log || tsm_mhd_is_tested())
        return;
    snprintf(text, sizeof text,
             "warning: libmicrohttpd %s is untested, so each connection serves one request, "
             "a client that does not wait for the response may lose its request, and a "
             "stalled TLS handshake may keep a CPU busy",
             MHD_get_version());
    log(ctx, text);
}
