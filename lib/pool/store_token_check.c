/* pool/store_token_check.c: what a store does with a token. Apart from making one, as a program
 * that only asks stores needs no libjwt. */
#include "pool/store_token.h"

#include <jwt.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

bool tsm_store_token_fits(struct tsm_str secret, int64_t now, struct tsm_str token)
{
    jwt_t *jwt = NULL;
    char *text = tsm_strndup(token.p, token.n);
    bool fits = jwt_decode(&jwt, text, (const unsigned char *)secret.p, (int)secret.n) == 0;
    if (fits) {
        const char *scope = jwt_get_grant(jwt, "scope");
        jwt_alg_t alg = jwt_get_alg(jwt);
        fits = (alg == JWT_ALG_HS256 || alg == JWT_ALG_HS384 || alg == JWT_ALG_HS512) && scope &&
               strcmp(scope, "store") == 0 && jwt_get_grant_int(jwt, "exp") > now / TSM_SEC;
        jwt_free(jwt);
    }
    tsm_free(text);
    return fits;
}
