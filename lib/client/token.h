/* client/token.h: credentials as the value of the header Authorization. */
#ifndef TSM_NET_CLIENT_TOKEN_H
#define TSM_NET_CLIENT_TOKEN_H

#include <stdint.h>

#include "base/buf.h"

enum { TSM_TOKEN_SECONDS = 600 }; /* for which a token counts */

/* Appends a JSON web token, which servers with the same secret accept instead of a password. now:
 * seconds since 1970. */
void tsm_token_sign(struct tsm_buf *out, const char *user, const char *secret, int64_t now);
/* Appends a name and a password. */
void tsm_token_basic(struct tsm_buf *out, struct tsm_str user, struct tsm_str password);

#endif
