/* client/token.c: by libjwt. */
#include "client/token.h"

#include <jwt.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/banned.h"

void tsm_token_sign(struct tsm_buf *out, const char *user, const char *secret, int64_t now)
{
    jwt_t *jwt = NULL;
    if (jwt_new(&jwt) != 0)
        return;
    jwt_add_grant(jwt, "username", user);
    jwt_add_grant_int(jwt, "exp", (long)(now + TSM_TOKEN_SECONDS));
    jwt_set_alg(jwt, JWT_ALG_HS256, (const unsigned char *)secret, (int)strlen(secret));
    char *text = jwt_encode_str(jwt);
    tsm_buf_printf(out, "Bearer %s", text ? text : "");
    free(text);
    jwt_free(jwt);
}

void tsm_token_basic(struct tsm_buf *out, struct tsm_str user, struct tsm_str password)
{
    struct tsm_buf plain = {0};
    tsm_buf_str(&plain, user);
    tsm_buf_byte(&plain, ':');
    tsm_buf_str(&plain, password);
    tsm_buf_puts(out, "Basic ");
    tsm_base64_encode(out, tsm_buf_view(&plain));
    tsm_buf_release(&plain);
}
