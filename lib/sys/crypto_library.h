/*
 * sys/crypto_library.h: what pools need of OpenSSL's libcrypto, loaded when it is needed, as
 * libcurl is (sys/curl_library.h): tsm-query can read from a pool, but mostly does not.
 */
#ifndef TSM_SYS_CRYPTO_LIBRARY_H
#define TSM_SYS_CRYPTO_LIBRARY_H

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/err.h"

#define TSM_CRYPTO_FUNCTIONS(X) \
    X(EVP_Digest)               \
    X(EVP_DigestFinal_ex)       \
    X(EVP_DigestInit_ex)        \
    X(EVP_DigestUpdate)         \
    X(EVP_MD_CTX_free)          \
    X(EVP_MD_CTX_new)           \
    X(EVP_md5)                  \
    X(EVP_sha256)               \
    X(HMAC)

struct tsm_crypto {
#define X(name) typeof(name) *name; /* NOLINT(bugprone-macro-parentheses) */
    TSM_CRYPTO_FUNCTIONS(X)
#undef X
};

int tsm_crypto_load(struct tsm_crypto *crypto, struct tsm_err *err);

#endif
