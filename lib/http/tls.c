/* http/tls.c: makes OpenSSL's context for HTTPS, and replaces it at a reload. */
#include "http/tls.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <unistd.h>

#include "base/alloc.h"
#include "sys/certificate.h"
#include "sys/fs.h"

#include "base/banned.h"

enum { PEM_MAX = 1 << 20 };

struct tsm_tls {
    pthread_mutex_t mutex; /* guards `context` */
    SSL_CTX *context;      /* each session holds a reference to its own */
    BIO_METHOD *method;
};

struct tsm_tls *tsm_tls_new(void)
{
    struct tsm_tls *tls = tsm_calloc(1, sizeof *tls);
    pthread_mutex_init(&tls->mutex, NULL);
    tls->method = tsm_transport_method();
    return tls;
}

/* The ciphers are those of the system's OpenSSL. Sessions are not resumed, so that the server keeps
 * no secrets of past connections. */
static void set_protocol(SSL_CTX *context, const char *min_version)
{
    bool newest = min_version && strcmp(min_version, "1.3") == 0;
    SSL_CTX_set_min_proto_version(context, newest ? TLS1_3_VERSION : TLS1_2_VERSION);
    SSL_CTX_set_security_level(context, 1); /* Level 2 would refuse RSA-1024 keys. */
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
}

int tsm_tls_load(struct tsm_tls *tls, const struct tsm_http_options *opt, atomic_ullong *expiry,
                 struct tsm_err *err)
{
    const char *key = opt->tls_key ? opt->tls_key : opt->tls_certificate;
    struct tsm_buf pem = {0};
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    int rc = context && tls->method ? TSM_OK : tsm_err_set(err, TSM_EIO, "TLS does not start");
    if (rc == TSM_OK)
        rc = tsm_fs_read_file(&tsm_fs_posix, opt->tls_certificate, PEM_MAX, &pem, err);
    if (rc == TSM_OK && access(key, R_OK) != 0)
        rc = tsm_err_sys(err, errno, "open %s", key);
    if (rc == TSM_OK) {
        set_protocol(context, opt->tls_min_version);
        /* An encrypted key fails with this password, instead of asking the terminal for one. */
        SSL_CTX_set_default_passwd_cb_userdata(context, (char *)"");
        rc = tsm_certificate_present(context, opt->tls_certificate, key, NULL, err);
        if (rc != TSM_OK)
            tsm_err_wrap(err, rc, "%s, %s: not a certificate and its key", opt->tls_certificate,
                         key);
    }
    if (rc == TSM_OK) {
        atomic_store(expiry, tsm_certificate_expiry(tsm_buf_view(&pem)));
        pthread_mutex_lock(&tls->mutex);
        SSL_CTX *old = tls->context;
        tls->context = context;
        pthread_mutex_unlock(&tls->mutex);
        context = old;
    }
    SSL_CTX_free(context);
    tsm_buf_release(&pem);
    return rc;
}

bool tsm_tls_accept(struct tsm_tls *tls, struct tsm_transport *t)
{
    pthread_mutex_lock(&tls->mutex);
    SSL *session = SSL_new(tls->context);
    pthread_mutex_unlock(&tls->mutex);
    return session && tsm_transport_secure(t, session, tls->method);
}

void tsm_tls_free(struct tsm_tls *tls)
{
    if (!tls)
        return;
    SSL_CTX_free(tls->context);
    BIO_meth_free(tls->method);
    pthread_mutex_destroy(&tls->mutex);
    tsm_free(tls);
}
