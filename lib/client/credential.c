/* client/credential.c: its file, and what the cluster thinks of it. */
#include "client/credential.h"

#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/alloc.h"
#include "meta/meta_credentials.h"
#include "query/change/change.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

enum { BYTES = 32, DIGITS = 2 * BYTES, FILE_MOST = 4096 };

struct tsm_credential {
    const struct tsm_fs *fs;
    char *path, *holder;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    atomic_bool exists; /* from then on these three do not change: */
    char secret[DIGITS + 1], hash[TSM_CREDENTIAL_HASH], id[TSM_CREDENTIAL_ID_SIZE];
    atomic_bool known;   /* to all groups */
    atomic_bool doubted; /* a node has refused it since the last look at the catalog */
    atomic_bool revoked; /* stays, even if a restored catalog has forgotten it */
    struct tsm_err told; /* the last message */
};

/* ---- the file -------------------------------------------------------------------------------- */

static struct tsm_str hash_of(const struct tsm_credential *c)
{
    return tsm_str(c->hash, sizeof c->hash);
}

static int use(struct tsm_credential *c, const char *digits, struct tsm_err *err)
{
    memcpy(c->secret, digits, DIGITS);
    if (!SHA256((const uint8_t *)digits, DIGITS, (uint8_t *)c->hash))
        return tsm_err_set(err, TSM_EIO, "OpenSSL has no SHA-256");
    tsm_credential_id(hash_of(c), c->id);
    atomic_store(&c->exists, true);
    return TSM_OK;
}

static int load(struct tsm_credential *c, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    int rc = tsm_fs_read_file(c->fs, c->path, FILE_MOST, &text, err);
    const char *p = tsm_buf_cstr(&text);
    if (rc == TSM_OK && (strspn(p, "0123456789abcdef") != DIGITS || text.len != DIGITS + 1))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s is damaged: remove it to enrol again", c->path);
    if (rc == TSM_OK)
        rc = use(c, p, err);
    tsm_buf_release(&text);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static int create(struct tsm_credential *c, struct tsm_err *err)
{
    uint8_t random[BYTES];
    char line[DIGITS + 1];
    if (RAND_priv_bytes(random, BYTES) != 1)
        return tsm_err_set(err, TSM_EIO, "OpenSSL has no random numbers");
    for (size_t i = 0; i < BYTES; i++)
        snprintf(line + 2 * i, 3, "%02x", random[i]);
    line[DIGITS] = '\n';
    int rc = tsm_fs_write_secret(c->fs, c->path, tsm_str(line, sizeof line), err);
    return rc == TSM_OK ? use(c, line, err) : rc;
}

int tsm_credential_open(const struct tsm_credential_options *opt, struct tsm_credential **out,
                        struct tsm_err *err)
{
    struct tsm_credential *c = tsm_calloc(1, sizeof *c);
    c->fs = opt->fs;
    c->path = tsm_path_join(opt->dir, "credential");
    c->holder = tsm_strndup(opt->holder, strnlen(opt->holder, TSM_CREDENTIAL_HOLDER_MOST));
    c->log = opt->log;
    c->log_ctx = opt->log_ctx;
    int rc = load(c, err);
    *out = rc == TSM_OK ? c : NULL;
    if (rc != TSM_OK)
        tsm_credential_close(c);
    return rc;
}

void tsm_credential_close(struct tsm_credential *c)
{
    if (!c)
        return;
    tsm_free(c->path);
    tsm_free(c->holder);
    tsm_free(c);
}

/* ---- requests -------------------------------------------------------------------------------- */

struct tsm_str tsm_credential_secret(struct tsm_credential *c, bool *alone)
{
    *alone = atomic_load(&c->revoked) || (atomic_load(&c->known) && !atomic_load(&c->doubted));
    return tsm_str(c->secret, atomic_load(&c->exists) ? DIGITS : 0);
}

bool tsm_credential_refused(struct tsm_credential *c, bool revoked)
{
    if (revoked)
        atomic_store(&c->revoked, true);
    atomic_store(&c->doubted, true);
    return !atomic_load(&c->revoked);
}

/* ---- enrolment ------------------------------------------------------------------------------- */

static void try_to_enrol(struct tsm_credential *c, tsm_enrol_fn *enrol, void *ctx,
                         struct tsm_err *news)
{
    struct tsm_err err = {0};
    int rc = atomic_load(&c->exists) ? TSM_OK : create(c, &err);
    if (rc == TSM_OK)
        rc = enrol(ctx, hash_of(c), tsm_str_of(c->holder), &err);
    if (rc == TSM_OK)
        snprintf(news->msg, sizeof news->msg, "enrolled with credential %s", c->id);
    else if (rc != TSM_EBUSY && rc != TSM_EUNKNOWN && rc != TSM_ENOLEADER && rc != TSM_ESTOP)
        tsm_err_set(news, rc, "cannot enrol: %s", err.msg);
}

void tsm_credential_keep(struct tsm_credential *c, const struct tsm_meta *m, tsm_enrol_fn *enrol,
                         void *ctx)
{
    const struct tsm_credential_entry *entry = tsm_meta_credential(m, hash_of(c));
    struct tsm_err news = {0};
    bool exists = atomic_load(&c->exists), doubted = atomic_load(&c->doubted);
    bool listed = exists && entry && !doubted;
    atomic_store(&c->known, listed);
    if (doubted)
        atomic_store(&c->doubted, false);
    if (exists && entry && entry->revoked)
        atomic_store(&c->revoked, true);
    if (atomic_load(&c->revoked))
        tsm_err_set(&news, TSM_EACCESS,
                    "credential %s was revoked: to enrol again, remove %s and restart", c->id,
                    c->path);
    else if (!listed && enrol && tsm_meta_has_admin(m))
        try_to_enrol(c, enrol, ctx, &news);
    else if (doubted && !enrol)
        tsm_err_set(&news, TSM_EACCESS,
                    "not enrolled: restart with an administrator's --user and --password-file");
    if (*news.msg && strcmp(news.msg, c->told.msg) != 0)
        c->log(c->log_ctx, news.msg);
    if (*news.msg || listed)
        c->told = news;
}
