/*
 * api/password_cache.c: bcrypt takes a good part of a tenth of a second, on purpose. Clients
 * send their password with every request. So a password that bcrypt has found right is remembered
 * as a salted SHA-256, for as long as the user has the same bcrypt hash.
 */
#include "api/password_cache.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <sys/random.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/names.h"

#include "base/banned.h"

enum { SALT = 32, DIGEST = 32 };

struct cached {
    uint8_t salt[SALT], digest[DIGEST];
};

struct table {
    struct tsm_name_set users;
    struct tsm_arena names;
    struct cached *items; /* by the numbers of `users` */
    size_t cap;
};

struct tsm_password_cache {
    pthread_mutex_t mutex;
    struct table table;
};

static void put(struct table *t, struct tsm_str user, const struct cached *item)
{
    size_t at = tsm_name_set_find(&t->users, user, 0);
    if (at == SIZE_MAX)
        at = tsm_name_set_add(&t->users, tsm_arena_str(&t->names, user), 0);
    TSM_GROW(t->items, t->users.n, t->cap);
    TSM_ASSERT(t->items && at < t->cap);
    t->items[at] = *item;
}

static void release(struct table *t)
{
    if (t->items)
        OPENSSL_cleanse(t->items, t->users.n * sizeof *t->items);
    tsm_free(t->items);
    tsm_name_set_release(&t->users);
    tsm_arena_release(&t->names);
}

static void forget_dropped_users(struct table *t, const struct tsm_meta *m)
{
    struct table kept = {0};
    for (size_t i = 0; i < m->nusers; i++) {
        size_t at = tsm_name_set_find(&t->users, m->users[i].name, 0);
        if (at != SIZE_MAX)
            put(&kept, m->users[i].name, &t->items[at]);
    }
    release(t);
    *t = kept;
}

struct tsm_password_cache *tsm_password_cache_new(void)
{
    struct tsm_password_cache *c = tsm_calloc(1, sizeof *c);
    pthread_mutex_init(&c->mutex, NULL);
    return c;
}

void tsm_password_cache_free(struct tsm_password_cache *c)
{
    if (!c)
        return;
    release(&c->table);
    pthread_mutex_destroy(&c->mutex);
    tsm_free(c);
}

static bool digest(const uint8_t salt[SALT], struct tsm_str hash, struct tsm_str password,
                   uint8_t out[DIGEST])
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool done = ctx && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL) &&
                EVP_DigestUpdate(ctx, salt, SALT) &&
                EVP_DigestUpdate(ctx, &hash.n, sizeof hash.n) &&
                EVP_DigestUpdate(ctx, hash.p, hash.n) &&
                EVP_DigestUpdate(ctx, password.p, password.n) && EVP_DigestFinal_ex(ctx, out, NULL);
    EVP_MD_CTX_free(ctx);
    return done;
}

bool tsm_password_cache_has(struct tsm_password_cache *c, const struct tsm_user *u,
                            struct tsm_str password)
{
    uint8_t given[DIGEST];
    pthread_mutex_lock(&c->mutex);
    size_t at = tsm_name_set_find(&c->table.users, u->name, 0);
    struct cached right = at == SIZE_MAX ? (struct cached){0} : c->table.items[at];
    pthread_mutex_unlock(&c->mutex);
    return at != SIZE_MAX && digest(right.salt, u->hash, password, given) &&
           CRYPTO_memcmp(right.digest, given, DIGEST) == 0;
}

void tsm_password_cache_add(struct tsm_password_cache *c, const struct tsm_meta *m,
                            const struct tsm_user *u, struct tsm_str password)
{
    struct cached new;
    if (getrandom(new.salt, SALT, 0) != SALT || !digest(new.salt, u->hash, password, new.digest))
        return;
    struct tsm_account *account = tsm_account_enter(NULL); /* the table outlives the request */
    pthread_mutex_lock(&c->mutex);
    if (c->table.users.n > 2 * m->nusers)
        forget_dropped_users(&c->table, m);
    put(&c->table, u->name, &new);
    pthread_mutex_unlock(&c->mutex);
    tsm_account_enter(account);
}
