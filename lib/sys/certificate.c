/* sys/certificate.c: reads certificates with OpenSSL. */
#include "sys/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "base/time.h"
#include "base/banned.h"

int tsm_certificate_present(SSL_CTX *tls, const char *certificate, const char *key,
                            const char *authority, struct tsm_err *err)
{
    const char *bad = NULL;
    if (SSL_CTX_use_certificate_chain_file(tls, certificate) != 1)
        bad = certificate;
    else if (SSL_CTX_use_PrivateKey_file(tls, key, SSL_FILETYPE_PEM) != 1 ||
             SSL_CTX_check_private_key(tls) != 1)
        bad = key;
    else if (authority && SSL_CTX_load_verify_locations(tls, authority, NULL) != 1)
        bad = authority;
    const char *reason = bad ? ERR_reason_error_string(ERR_peek_last_error()) : NULL;
    ERR_clear_error();
    return bad ? tsm_err_set(err, TSM_EUSAGE, "%s: %s", bad, reason ? reason : "cannot be used")
               : TSM_OK;
}

uint64_t tsm_certificate_expiry(struct tsm_str pem)
{
    uint64_t first = 0;
    BIO *in = BIO_new_mem_buf(pem.p, (int)pem.n);
    for (X509 *c; in && (c = PEM_read_bio_X509_AUX(in, NULL, NULL, NULL)); X509_free(c)) {
        struct tm tm;
        time_t t = ASN1_TIME_to_tm(X509_get0_notAfter(c), &tm) ? timegm(&tm) : 0;
        uint64_t end = t > 0 ? (uint64_t)t : 1; /* no peer accepts it */
        first = first && first < end ? first : end;
    }
    BIO_free(in);
    ERR_clear_error(); /* the end of the text counts as one */
    return first;
}

bool tsm_certificate_has_expired(uint64_t expiry)
{
    return expiry && expiry < (uint64_t)(tsm_now() / TSM_SEC);
}

const char *tsm_certificate_news(uint64_t expiry, const char **told)
{
    enum { WEEK = 7 * 24 * 3600 };
    const char *before = *told;
    bool soon = expiry && expiry < (uint64_t)(tsm_now() / TSM_SEC) + WEEK;
    *told = tsm_certificate_has_expired(expiry) ? "has expired"
            : soon                              ? "expires within 7 days"
                                                : NULL;
    return *told == before ? NULL : *told;
}

static int verify(X509_STORE *store, STACK_OF(X509) * chain, int purpose)
{
    int code = X509_V_ERR_UNSPECIFIED;
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    if (ctx && X509_STORE_CTX_init(ctx, store, sk_X509_value(chain, 0), chain) &&
        X509_STORE_CTX_set_purpose(ctx, purpose) && X509_verify_cert(ctx) >= 0)
        code = X509_STORE_CTX_get_error(ctx);
    X509_STORE_CTX_free(ctx);
    return code;
}

const char *tsm_certificate_fault(struct tsm_str pem, const char *ca_file,
                                  enum tsm_certificate_use use)
{
    X509_STORE *store = X509_STORE_new();
    STACK_OF(X509) *chain = sk_X509_new_null();
    BIO *in = BIO_new_mem_buf(pem.p, (int)pem.n);
    for (X509 *c; in && chain && (c = PEM_read_bio_X509_AUX(in, NULL, NULL, NULL));)
        if (!sk_X509_push(chain, c))
            X509_free(c);
    /* libcurl also trusts the system's folder, and intermediate CAs. */
    bool loaded = store && X509_STORE_load_file(store, ca_file) &&
                  (use != TSM_CERTIFICATE_HTTPS ||
                   (X509_STORE_load_path(store, X509_get_default_cert_dir()) &&
                    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN)));
    int code = loaded ? verify(store, chain, X509_PURPOSE_SSL_SERVER) : X509_V_ERR_STORE_LOOKUP;
    if (code == X509_V_OK && use == TSM_CERTIFICATE_RAFT)
        code = verify(store, chain, X509_PURPOSE_SSL_CLIENT);
    BIO_free(in);
    sk_X509_pop_free(chain, X509_free);
    X509_STORE_free(store);
    ERR_clear_error();
    return code == X509_V_OK ? NULL : X509_verify_cert_error_string(code);
}
