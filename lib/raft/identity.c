/* raft/identity.c: TLS 1.3 with keys that members share, or with certificates. */
#include "raft/identity.h"

#include <openssl/err.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/metric.h"
#include "base/time.h"
#include "sys/certificate.h"
#include "sys/changed.h"
#include "base/banned.h"

enum {
    FILE_MOST = 1 << 16,
    KEYS = 2,
    NAME = 8,
    PATHS = 4,
    LOOK_MS = 1000, /* between two looks at the files */
};

static const unsigned char CONTEXT[] = "tsmkit";
static const unsigned char CIPHER[] = {0x13, 0x01}; /* TLS_AES_128_GCM_SHA256 */

struct key {
    uint8_t secret[SHA256_DIGEST_LENGTH];
    uint8_t name[NAME]; /* says which one is meant, without telling anything of it */
};

struct keys {
    struct key list[KEYS];
    unsigned n;
};

struct tsm_identity {
    char *paths[PATHS]; /* keys, certificate, private key, authority */
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    atomic_llong look_at; /* monotonic */
    pthread_mutex_t mutex;
    struct tsm_changed changed;
    struct keys keys;
    SSL_CTX *tls;           /* another one after each change */
    bool verified;          /* The CA file accepted the certificate when both were taken. */
    struct tsm_err refusal; /* why the present files are not in use; empty: they are */
    atomic_ullong certificate_expiry, authority_expiry;
    const char *told; /* of the certificate's expiry */
};

/* ---- keys ---- */

static void make_key(struct tsm_str text, struct key *k)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)text.p, text.n, k->secret);
    SHA256(k->secret, sizeof k->secret, digest);
    memcpy(k->name, digest, NAME);
}

static int read_keys(const char *path, struct keys *keys, struct tsm_err *err)
{
    struct tsm_buf b = {0};
    *keys = (struct keys){0};
    int rc = tsm_fs_read_file(&tsm_fs_posix, path, FILE_MOST, &b, err);
    while (b.len && strchr(" \t\r\n", b.data[b.len - 1]))
        b.len--;
    for (size_t at = 0, end; rc == TSM_OK && (at < b.len || at == 0); at = end + 1) {
        for (end = at; end < b.len && b.data[end] != '\n';)
            end++;
        size_t n = end - at - (end > at && b.data[end - 1] == '\r');
        if (n < TSM_IDENTITY_KEY)
            rc = tsm_err_set(err, TSM_EUSAGE, "%s:%u: a key has at least %d bytes", path,
                             keys->n + 1, TSM_IDENTITY_KEY);
        else if (keys->n == KEYS)
            rc = tsm_err_set(err, TSM_EUSAGE, "%s: at most %d keys, one a line", path, KEYS);
        else
            make_key(tsm_str((const char *)b.data + at, n), &keys->list[keys->n++]);
    }
    if (b.len)
        OPENSSL_cleanse(b.data, b.len);
    tsm_buf_release(&b);
    return rc;
}

static SSL_SESSION *make_session(SSL *ssl, const struct key *k)
{
    const SSL_CIPHER *cipher = SSL_CIPHER_find(ssl, CIPHER);
    SSL_SESSION *s = SSL_SESSION_new();
    if (s && cipher && SSL_SESSION_set1_master_key(s, k->secret, sizeof k->secret) &&
        SSL_SESSION_set1_id_context(s, CONTEXT, sizeof CONTEXT - 1) &&
        SSL_SESSION_set_cipher(s, cipher) && SSL_SESSION_set_protocol_version(s, TLS1_3_VERSION))
        return s;
    SSL_SESSION_free(s);
    return NULL;
}

static struct keys keys_of(struct tsm_identity *id)
{
    pthread_mutex_lock(&id->mutex);
    struct keys keys = id->keys;
    pthread_mutex_unlock(&id->mutex);
    return keys;
}

/* The client offers the key of this try. The name stays in place while the connection is there. */
static int on_client_key(SSL *ssl, const EVP_MD *md, const unsigned char **name, size_t *len,
                         SSL_SESSION **session)
{
    const struct key *k = SSL_get_app_data(ssl);
    (void)md;
    *session = k ? make_session(ssl, k) : NULL;
    *name = k ? k->name : NULL;
    *len = k ? NAME : 0;
    return !k || *session;
}

static int on_server_key(SSL *ssl, const unsigned char *name, size_t len, SSL_SESSION **session)
{
    struct keys keys = keys_of(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
    *session = NULL;
    for (unsigned i = 0; i < keys.n && !*session; i++)
        if (len == NAME && memcmp(name, keys.list[i].name, NAME) == 0)
            *session = make_session(ssl, &keys.list[i]);
    OPENSSL_cleanse(&keys, sizeof keys);
    return 1;
}

/* ---- reading the files ---- */

static SSL_CTX *make_tls(struct tsm_identity *id, struct tsm_err *err)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_method());
    if (!tls) {
        tsm_err_set(err, TSM_EIO, "TLS does not start");
        return NULL;
    }
    SSL_CTX_set_app_data(tls, id);
    SSL_CTX_set_min_proto_version(tls, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_num_tickets(tls, 0);
    SSL_CTX_set_session_id_context(tls, CONTEXT, sizeof CONTEXT - 1);
    SSL_CTX_set_verify(tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_psk_use_session_callback(tls, on_client_key);
    SSL_CTX_set_psk_find_session_callback(tls, on_server_key);
    if (!id->paths[1] ||
        tsm_certificate_present(tls, id->paths[1], id->paths[2], id->paths[3], err) == TSM_OK)
        return tls;
    SSL_CTX_free(tls);
    return NULL;
}

/* With a CA file, *fault tells why that rejects the certificate. */
static int read_certificate(const char *path, uint64_t *expiry, const char *ca_file,
                            const char **fault, struct tsm_err *err)
{
    struct tsm_buf pem = {0};
    int rc = path ? tsm_fs_read_file(&tsm_fs_posix, path, INT32_MAX, &pem, err) : TSM_OK;
    *expiry = rc == TSM_OK && pem.len ? tsm_certificate_expiry(tsm_buf_view(&pem)) : 0;
    if (rc == TSM_OK && ca_file)
        *fault = tsm_certificate_fault(tsm_buf_view(&pem), ca_file, TSM_CERTIFICATE_RAFT);
    if (pem.len) /* the file may have the private key, too */
        OPENSSL_cleanse(pem.data, pem.len);
    tsm_buf_release(&pem);
    return rc == TSM_OK ? rc : (err->code = TSM_EUSAGE);
}

/* An expired certificate that is left beside a key must not hold up the rotation of that key. */
static bool keeps_certificate(const struct tsm_identity *id)
{
    return id->verified &&
           (!id->keys.n || id->certificate_expiry > (uint64_t)(tsm_now() / TSM_SEC));
}

/* All of it is taken, or nothing. The caller holds the mutex, or is alone. */
static int read_files(struct tsm_identity *id, struct tsm_err *err)
{
    struct keys keys = {0};
    int rc = id->paths[0] ? read_keys(id->paths[0], &keys, err) : TSM_OK;
    uint64_t own = 0, authority = 0;
    const char *fault = NULL;
    if (rc == TSM_OK)
        rc = read_certificate(id->paths[1], &own, id->paths[3], &fault, err);
    if (rc == TSM_OK)
        rc = read_certificate(id->paths[3], &authority, NULL, NULL, err);
    SSL_CTX *tls = rc == TSM_OK ? make_tls(id, err) : NULL;
    if (tls && fault && keeps_certificate(id)) {
        SSL_CTX_free(tls);
        tls = NULL;
        rc = tsm_err_set(err, TSM_EUSAGE, "%s rejects %s: %s", id->paths[3], id->paths[1], fault);
    }
    if (tls) {
        id->verified = id->paths[1] && !fault;
        SSL_CTX_free(id->tls); /* its connections have it still */
        id->tls = tls;
        id->keys = keys;
        id->certificate_expiry = own;
        id->authority_expiry = authority;
    }
    OPENSSL_cleanse(&keys, sizeof keys);
    return tls ? TSM_OK : rc != TSM_OK ? rc : err->code;
}

/* Members that share a key do without their certificates. The caller holds the mutex. */
static uint64_t needed_expiry(const struct tsm_identity *id)
{
    return id->keys.n ? 0 : id->certificate_expiry;
}

static void look(struct tsm_identity *id)
{
    char text[1200] = "";
    long long now = tsm_monotonic(), at = atomic_load(&id->look_at);
    if (now < at || !atomic_compare_exchange_strong(&id->look_at, &at, now + LOOK_MS * TSM_MSEC))
        return;
    pthread_mutex_lock(&id->mutex);
    bool changed = tsm_changed_look(&id->changed, &tsm_fs_posix, (const char *const *)id->paths,
                                    PATHS);
    /* A certificate that was not yet valid becomes so without any change of its file. */
    if (changed || (id->refusal.msg[0] && id->changed.seen == id->changed.known)) {
        struct tsm_err err = {0};
        if (read_files(id, &err) == TSM_OK)
            snprintf(text, sizeof text,
                     "what members know each other by has changed, and was read again");
        else if (changed)
            snprintf(text, sizeof text, "%s; members know each other as before", err.msg);
        id->refusal = err;
    }
    const char *news = *text ? NULL : tsm_certificate_news(needed_expiry(id), &id->told);
    if (news)
        snprintf(text, sizeof text, "warning: the raft certificate %s", news);
    pthread_mutex_unlock(&id->mutex);
    if (*text && id->log)
        id->log(id->log_ctx, text);
}

int tsm_identity_load(const struct tsm_identity_files *files,
                      void (*log)(void *ctx, const char *message), void *ctx,
                      struct tsm_identity **out, struct tsm_err *err)
{
    const char *const paths[PATHS] = {files->keys, files->certificate, files->private_key,
                                      files->authority};
    struct tsm_identity *id = tsm_calloc(1, sizeof *id);
    struct tsm_err cause = {0};
    for (size_t i = 0; i < PATHS; i++)
        id->paths[i] = paths[i] ? tsm_strdup(paths[i]) : NULL;
    id->log = log;
    id->log_ctx = ctx;
    pthread_mutex_init(&id->mutex, NULL);
    tsm_changed_begin(&id->changed, &tsm_fs_posix, paths, PATHS);
    int rc = read_files(id, &cause);
    if (rc != TSM_OK) {
        tsm_identity_free(id);
        id = NULL;
        if (err)
            *err = cause;
    }
    *out = id;
    return rc;
}

void tsm_identity_free(struct tsm_identity *id)
{
    if (!id)
        return;
    SSL_CTX_free(id->tls);
    for (size_t i = 0; i < PATHS; i++)
        tsm_free(id->paths[i]);
    pthread_mutex_destroy(&id->mutex);
    OPENSSL_cleanse(&id->keys, sizeof id->keys);
    tsm_free(id);
}

void tsm_identity_metrics(struct tsm_identity *id, struct tsm_metric_sink *out)
{
    if (id)
        look(id); /* a member without peers has no handshakes */
    const struct tsm_metric m[] = {
        {"certificate_expiry_seconds", "End of this member's certificate, since 1970; 0: none.",
         id ? (double)id->certificate_expiry : 0},
        {"authority_expiry_seconds", "End of the authority's certificate, since 1970; 0: none.",
         id ? (double)id->authority_expiry : 0},
    };
    tsm_metrics_print(out, (struct tsm_metrics){"tsmkit_raft_", NULL, NULL, m, 1, 2});
}

void tsm_identity_warn(struct tsm_identity *id, struct tsm_buf *out)
{
    if (!id)
        return;
    look(id);
    pthread_mutex_lock(&id->mutex);
    if (tsm_certificate_has_expired(needed_expiry(id)))
        tsm_buf_puts(out, "; the raft certificate has expired");
    if (id->refusal.msg[0])
        tsm_buf_printf(out, "; the previous raft credentials stay in use: %s", id->refusal.msg);
    pthread_mutex_unlock(&id->mutex);
}

/* ---- handshakes ---- */

unsigned tsm_identity_tries(struct tsm_identity *id)
{
    look(id);
    pthread_mutex_lock(&id->mutex);
    unsigned n = id->keys.n;
    pthread_mutex_unlock(&id->mutex);
    return n ? n : 1;
}

/* Keys prove both ends. Without them both have shown a certificate of the authority. */
static bool is_proven(const SSL *ssl)
{
    return SSL_session_reused(ssl) ||
           (SSL_get0_peer_certificate(ssl) && SSL_get_verify_result(ssl) == X509_V_OK);
}

static SSL *shake_hands(struct tsm_identity *id, int fd, struct key *key, bool client)
{
    pthread_mutex_lock(&id->mutex);
    SSL *ssl = SSL_new(id->tls);
    pthread_mutex_unlock(&id->mutex);
    if (ssl)
        SSL_set_app_data(ssl, key);
    ERR_clear_error();
    bool there = ssl && SSL_set_fd(ssl, fd) && (client ? SSL_connect(ssl) : SSL_accept(ssl)) == 1 &&
                 is_proven(ssl);
    if (there) {
        ERR_clear_error();
        SSL_set_app_data(ssl, NULL);
        return ssl;
    }
    SSL_free(ssl);
    return NULL;
}

SSL *tsm_identity_greet(struct tsm_identity *id, int fd)
{
    look(id);
    return shake_hands(id, fd, NULL, false);
}

SSL *tsm_identity_introduce(struct tsm_identity *id, int fd, unsigned which)
{
    struct keys keys = keys_of(id);
    SSL *ssl = shake_hands(id, fd, which < keys.n ? &keys.list[which] : NULL, true);
    OPENSSL_cleanse(&keys, sizeof keys);
    return ssl;
}

const char *tsm_identity_refusal(void)
{
    unsigned long e = ERR_peek_last_error();
    ERR_clear_error();
    bool refused = ERR_GET_LIB(e) == ERR_LIB_SSL &&
                   ERR_GET_REASON(e) != SSL_R_UNEXPECTED_EOF_WHILE_READING;
    return refused ? ERR_reason_error_string(e) : NULL;
}

bool tsm_identity_is_old(struct tsm_identity *id, const SSL *ssl)
{
    look(id);
    pthread_mutex_lock(&id->mutex);
    bool old = SSL_get_SSL_CTX(ssl) != id->tls;
    pthread_mutex_unlock(&id->mutex);
    return old;
}
