/* tests/fuzz/fuzz_collectd.c: the text up to the first zero byte is both the types.db and the
 * auth-file, and the rest is a packet. That is decoded as it is, and also behind a right signature
 * and encrypted, so that mutations get past those checks. Protection never changes the points. */
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/bytes.h"
#include "decoded.h"
#include "format/collectd.h"

enum { SIGNATURE = 0x200, ENCRYPTED = 0x210, IV_BYTES = 16, PACKET_MOST = 60000 };

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void put16(struct tsm_buf *out, size_t v)
{
    tsm_put_be16(tsm_buf_room(out, 2), (uint16_t)v);
    out->len += 2;
}

/* The user is "u", with the password "p". */
static void sign(struct tsm_buf *out, struct tsm_str packet)
{
    static const uint8_t digest[SHA256_DIGEST_LENGTH];
    put16(out, SIGNATURE);
    put16(out, 4 + sizeof digest + 1);
    tsm_buf_add(out, digest, sizeof digest);
    tsm_buf_byte(out, 'u');
    tsm_buf_str(out, packet);
    HMAC(EVP_sha256(), "p", 1, out->data + 4 + sizeof digest, 1 + packet.n, out->data + 4, NULL);
}

static void encipher(struct tsm_buf *out, struct tsm_str packet)
{
    static const uint8_t iv[IV_BYTES];
    uint8_t key[SHA256_DIGEST_LENGTH], digest[SHA_DIGEST_LENGTH];
    int n = (int)(sizeof digest + packet.n);
    SHA256((const uint8_t *)"p", 1, key);
    SHA1((const uint8_t *)packet.p, packet.n, digest);
    put16(out, ENCRYPTED);
    put16(out, 4 + 2 + 1 + sizeof iv + (size_t)n);
    put16(out, 1);
    tsm_buf_byte(out, 'u');
    tsm_buf_add(out, iv, sizeof iv);
    tsm_buf_add(out, digest, sizeof digest);
    tsm_buf_str(out, packet);
    uint8_t *secret = out->data + out->len - n;
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    if (!EVP_EncryptInit_ex(cipher, EVP_aes_256_ofb(), NULL, key, iv) ||
        !EVP_EncryptUpdate(cipher, secret, &n, secret, n))
        abort();
    EVP_CIPHER_CTX_free(cipher);
}

static bool is_protected(struct tsm_str packet)
{
    const uint8_t *p = (const uint8_t *)packet.p;
    for (size_t at = 0; at + 4 <= packet.n && tsm_get_be16(p + at + 2);
         at += tsm_get_be16(p + at + 2))
        if (tsm_get_be16(p + at) == SIGNATURE || tsm_get_be16(p + at) == ENCRYPTED)
            return true;
    return false;
}

static size_t points(struct tsm_collectd *c, enum tsm_collectd_level level, struct tsm_str packet)
{
    struct tsm_decoded out = {0};
    c->level = level;
    tsm_collectd_decode(c, packet, &out);
    return check_decoded(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct tsm_str packet = tsm_str((const char *)p, n), files;
    struct tsm_collectd c = {.join = n % 2};
    struct tsm_buf with_signature = {0}, encrypted = {0};
    if (n > PACKET_MOST || !tsm_next_part(&packet, '\0', &files) || !packet.p)
        return 0;
    tsm_collectd_add_types(&c.types, files);
    tsm_collectd_add_users(&c.users, files);
    tsm_collectd_add_users(&c.users, TSM_STR("u: p"));
    sign(&with_signature, packet);
    encipher(&encrypted, packet);
    size_t plain = points(&c, TSM_COLLECTD_NONE, packet);
    size_t by_signature = points(&c, TSM_COLLECTD_SIGN, tsm_buf_view(&with_signature));
    size_t by_cipher = points(&c, TSM_COLLECTD_ENCRYPT, tsm_buf_view(&encrypted));
    if (!is_protected(packet) &&
        (by_signature != plain || by_cipher != plain || points(&c, TSM_COLLECTD_SIGN, packet) ||
         points(&c, TSM_COLLECTD_ENCRYPT, tsm_buf_view(&with_signature))))
        abort();
    tsm_buf_release(&with_signature);
    tsm_buf_release(&encrypted);
    tsm_collectd_table_release(&c.types);
    tsm_collectd_table_release(&c.users);
    return 0;
}
