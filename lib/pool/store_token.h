/*
 * pool/store_token.h: the JSON web tokens with which stores are asked. They are signed by HS256
 * with a secret that both ends know, and have the claims {"scope":"store","exp":SECONDS}. So the
 * secret itself never travels, and a token of one of InfluxDB's users opens no store.
 */
#ifndef TSM_POOL_STORE_TOKEN_H
#define TSM_POOL_STORE_TOKEN_H

#include <stdint.h>

#include "base/buf.h"

/* Appends a token that is good until this time, nanoseconds since 1970. */
void tsm_store_token_make(struct tsm_str secret, int64_t until, struct tsm_buf *out);
bool tsm_store_token_fits(struct tsm_str secret, int64_t now, struct tsm_str token);

#endif
