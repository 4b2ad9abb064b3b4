/* http/workarounds/versions.h: decides whether the workarounds in this folder are used. They
 * rely on internals of libmicrohttpd, which a system update may replace. */
#ifndef TSM_NET_HTTP_VERSIONS_H
#define TSM_NET_HTTP_VERSIONS_H

#include <stdbool.h>

/* Returns true if the workarounds were tested with the version of the running library. */
bool tsm_mhd_is_tested(void);
/* Logs what is lost without the workarounds, if the version is untested. `log` may be NULL. */
void tsm_mhd_warn_if_untested(void (*log)(void *ctx, const char *message), void *ctx);

#endif
