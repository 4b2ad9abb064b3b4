/* pool/store_token.c: makes the JSON web tokens with which stores are asked. */
#include "pool/store_token.h"

#include "base/base64.h"
#include "base/time.h"
#include "sys/crypto_library.h"
#include "base/banned.h"

/* Appends base64 in the alphabet for URLs, without padding. */
static void add_base64(struct tsm_buf *out, const void *p, size_t n)
{
    size_t start = out->len;
    tsm_base64_encode(out, tsm_str(p, n));
    while (out->len > start && out->data[out->len - 1] == '=')
        out->len--;
    for (uint8_t *c = out->data + start; c < out->data + out->len; c++)
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
}

void tsm_store_token_make(struct tsm_str secret, int64_t until, struct tsm_buf *out)
{
    static const char head[] = "{\"alg\":\"HS256\",\"typ\":\"JWT\"}";
    struct tsm_crypto c;
    struct tsm_buf claims = {0};
    unsigned char sum[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    size_t start = out->len;
    if (tsm_crypto_load(&c, NULL) != TSM_OK)
        return;
    tsm_buf_printf(&claims, "{\"exp\":%lld,\"scope\":\"store\"}", (long long)(until / TSM_SEC));
    add_base64(out, head, strlen(head));
    tsm_buf_byte(out, '.');
    add_base64(out, claims.data, claims.len);
    c.HMAC(c.EVP_sha256(), secret.p, (int)secret.n, out->data + start, out->len - start, sum, &n);
    tsm_buf_byte(out, '.');
    add_base64(out, sum, n);
    tsm_buf_release(&claims);
}
