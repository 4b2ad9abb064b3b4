/* format/collectd.c: walks the parts of a packet. OpenSSL checks signatures, and decrypts. */
#include "format/collectd.h"

#include <math.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/bytes.h"
#include "base/time.h"
#include "base/banned.h"

enum part {
    HOST = 0,
    TIME = 1,
    PLUGIN = 2,
    INSTANCE = 3,
    TYPE = 4,
    TYPE_INSTANCE = 5,
    VALUES = 6,
    FINE_TIME = 8,
    MESSAGE = 0x100,
    SIGNATURE = 0x200,
    ENCRYPTED = 0x210,
};

enum value_kind { COUNTER, GAUGE, DERIVE, ABSOLUTE };

enum {
    HEAD = 4,        /* bytes before the content of a part */
    VALUE_BYTES = 8, /* and one more for its kind */
    FINE_BITS = 30,  /* of a fine time, for the fraction of a second */
    IV_BYTES = 16,   /* of AES */
    NAME_MOST = 255, /* bytes; each line repeats the names, so this bounds the output */
};

/* What the parts so far have said. */
struct walk {
    const struct tsm_collectd *c;
    struct tsm_decoded *out;
    enum tsm_collectd_level level;
    struct tsm_str names[TYPE_INSTANCE + 1]; /* by the type of their part */
    int64_t time;                            /* 0: none, or one out of range */
};

static const uint8_t *bytes(struct tsm_str s)
{
    return (const uint8_t *)s.p;
}

/* Takes n bytes off *s, which has them. */
static struct tsm_str take(struct tsm_str *s, size_t n)
{
    *s = tsm_str(s->p + n, s->n - n);
    return tsm_str(s->p - n, n);
}

/* ---- values; a function that returns a text returns what is wrong, or NULL ------------------- */

static double number_of(uint8_t kind, const uint8_t *p)
{
    if (kind != GAUGE)
        return kind == DERIVE ? (double)(int64_t)tsm_get_be64(p) : (double)tsm_get_be64(p);
    uint64_t bits = tsm_get_le64(p);
    double gauge;
    memcpy(&gauge, &bits, sizeof gauge);
    return gauge;
}

/* The message names the values as collectd does: host/plugin/type. */
static void reject(const struct walk *w, const char *cause)
{
    struct tsm_buf name = {0};
    static const enum part shown[] = {HOST, PLUGIN, TYPE};
    for (size_t i = 0; i < sizeof shown / sizeof *shown && !w->out->rejected; i++) {
        tsm_buf_puts(&name, i ? "/" : "");
        tsm_buf_str(&name, w->names[shown[i]]);
    }
    tsm_decoded_reject(w->out, tsm_buf_view(&name), cause);
    tsm_buf_release(&name);
}

static void add_point(const struct walk *w, struct tsm_str measurement,
                      const struct tsm_field *fields, size_t n)
{
    const struct tsm_tag all[] = {{TSM_STR("host"), w->names[HOST]},
                                  {TSM_STR("instance"), w->names[INSTANCE]},
                                  {TSM_STR("type"), w->names[TYPE]},
                                  {TSM_STR("type_instance"), w->names[TYPE_INSTANCE]}};
    struct tsm_tag tags[sizeof all / sizeof *all];
    struct tsm_series series = {measurement, tags, 0};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].value.n)
            tags[series.ntags++] = all[i];
    const char *fault = tsm_decoded_add(w->out, series, fields, n, w->time);
    if (fault)
        reject(w, fault);
}

static void add_split(const struct walk *w, struct tsm_field field)
{
    char name[NAME_MOST + 1 + TSM_COLLECTD_SOURCE_MAX];
    struct tsm_str plugin = w->names[PLUGIN];
    char *end = plugin.n ? mempcpy(name, plugin.p, plugin.n) : name;
    *end++ = '_';
    end = mempcpy(end, field.name.p, field.name.n);
    field.name = TSM_STR("value");
    add_point(w, tsm_str(name, (size_t)(end - name)), &field, 1);
}

static const char *fault_of(const struct walk *w, const struct tsm_collectd_entry *type, size_t n)
{
    if (w->level < w->c->level)
        return w->c->level == TSM_COLLECTD_SIGN ? "the packet is not signed"
                                                : "the packet is not encrypted";
    for (size_t i = 0; i <= TYPE_INSTANCE; i++)
        if (w->names[i].n > NAME_MOST)
            return "a name is longer than 255 bytes";
    if (!type)
        return "the typesdb has no valid line for this type";
    if (type->n != n)
        return "the typesdb has another number of values for this type";
    return w->time ? NULL : "the time is missing, or after 2262";
}

static const char *read_values(const struct walk *w, struct tsm_str content)
{
    size_t n = content.n >= 2 ? tsm_get_be16(bytes(take(&content, 2))) : 0, nfields = 0;
    if (!n || content.n != n * (1 + VALUE_BYTES))
        return "a part of values has a wrong length";
    const struct tsm_collectd_entry *type = tsm_collectd_find(&w->c->types, w->names[TYPE]);
    const uint8_t *kinds = bytes(content), *values = kinds + n;
    const char *fault = fault_of(w, type, n);
    struct tsm_field fields[TSM_COLLECTD_SOURCES_MAX];
    for (size_t i = 0; !fault && i < n; i++) {
        double v = number_of(kinds[i], values + i * VALUE_BYTES);
        struct tsm_field field = {type->words[i], TSM_FLOAT, {.f = v}};
        if (kinds[i] > ABSOLUTE || isinf(v))
            reject(w, "a value is infinite, or of an unknown kind");
        else if (isnan(v))
            w->out->nans++;
        else if (w->c->join)
            fields[nfields++] = field;
        else
            add_split(w, field);
    }
    if (fault)
        reject(w, fault);
    else if (nfields)
        add_point(w, w->names[PLUGIN], fields, nfields);
    return NULL;
}

/* Rounds as influxd does, so that a packet that is sent again replaces its points. */
static int64_t time_of(uint64_t number, unsigned bits)
{
    uint64_t one = 1ull << bits, seconds = number >> bits;
    if (seconds >= TSM_TIME_MAX / TSM_SEC)
        return 0;
    return (int64_t)(seconds * TSM_SEC + ((number % one * TSM_SEC + one / 2) >> bits));
}

/* ---- signatures and encryption; a function that returns false has counted the packet --------- */

static const struct tsm_str *password_of(const struct walk *w, struct tsm_str user)
{
    const struct tsm_collectd_entry *e = tsm_collectd_find(&w->c->users, user);
    if (!e)
        tsm_decoded_reject(w->out, user, "the auth-file cannot be read, or has no such user");
    return e ? e->words : NULL;
}

/* The content is a digest and the user. The digest is that of the user and all that follows. */
static bool verify(const struct walk *w, struct tsm_str content, size_t following)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct tsm_str given = take(&content, sizeof digest);
    const struct tsm_str *password = password_of(w, content);
    if (!password)
        return false;
    if (HMAC(EVP_sha256(), password->p, (int)password->n, bytes(content), content.n + following,
             digest, NULL) &&
        CRYPTO_memcmp(digest, given.p, sizeof digest) == 0)
        return true;
    tsm_decoded_reject(w->out, content, "the signature does not match this user's password");
    return false;
}

/* `secret` is an initialization vector, then the encrypted SHA-1 of a packet and that packet. */
static bool decrypt(const struct walk *w, struct tsm_str user, struct tsm_str secret,
                    struct tsm_buf *plain)
{
    const struct tsm_str *password = password_of(w, user);
    if (!password)
        return false;
    uint8_t key[SHA256_DIGEST_LENGTH], digest[SHA_DIGEST_LENGTH];
    struct tsm_str iv = take(&secret, IV_BYTES);
    uint8_t *p = tsm_buf_room(plain, secret.n);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int n = 0;
    bool good = cipher && SHA256(bytes(*password), password->n, key) &&
                EVP_DecryptInit_ex(cipher, EVP_aes_256_ofb(), NULL, key, bytes(iv)) &&
                EVP_DecryptUpdate(cipher, p, &n, bytes(secret), (int)secret.n) &&
                SHA1(p + sizeof digest, secret.n - sizeof digest, digest) &&
                CRYPTO_memcmp(digest, p, sizeof digest) == 0;
    EVP_CIPHER_CTX_free(cipher);
    plain->len = secret.n;
    if (!good)
        tsm_decoded_reject(w->out, user, "this user's password does not decrypt the packet");
    return good;
}

/* ---- parts ----------------------------------------------------------------------------------- */

static void walk_parts(struct walk w, struct tsm_str packet);

static const char *read_encrypted(const struct walk *w, struct tsm_str content)
{
    size_t n = content.n >= 2 ? tsm_get_be16(bytes(take(&content, 2))) : 0;
    if (content.n < n + IV_BYTES + SHA_DIGEST_LENGTH || w->level == TSM_COLLECTD_ENCRYPT)
        return "an encrypted part is too short, or inside another one";
    struct tsm_str user = take(&content, n);
    struct tsm_buf plain = {0};
    if (decrypt(w, user, content, &plain))
        walk_parts(
            (struct walk){w->c, w->out, .level = TSM_COLLECTD_ENCRYPT},
            tsm_str((const char *)plain.data + SHA_DIGEST_LENGTH, plain.len - SHA_DIGEST_LENGTH));
    tsm_buf_release(&plain);
    return NULL;
}

/* The content is not empty. *rest follows it, and is emptied if it is not to be read. */
static const char *read_part(struct walk *w, unsigned type, struct tsm_str content,
                             struct tsm_str *rest)
{
    switch (type) {
    case HOST:
    case PLUGIN:
    case INSTANCE:
    case TYPE:
    case TYPE_INSTANCE:
        if (content.p[content.n - 1])
            return "a name has no end";
        w->names[type] = tsm_str(content.p, content.n - 1);
        return NULL;
    case TIME:
    case FINE_TIME:
        if (content.n != sizeof(uint64_t))
            return "a time has a wrong length";
        w->time = time_of(tsm_get_be64(bytes(content)), type == TIME ? 0 : FINE_BITS);
        return NULL;
    case VALUES:
        return read_values(w, content);
    case MESSAGE:
        reject(w, "notifications are not stored");
        return NULL;
    case SIGNATURE:
        if (w->level != TSM_COLLECTD_NONE) /* what follows is protected already */
            return NULL;
        if (content.n <= SHA256_DIGEST_LENGTH)
            return "a signature is too short";
        if (verify(w, content, rest->n)) /* earlier names are not signed */
            *w = (struct walk){w->c, w->out, .level = TSM_COLLECTD_SIGN};
        else
            rest->n = 0;
        return NULL;
    case ENCRYPTED:
        return read_encrypted(w, content);
    default: /* such as the interval */
        return NULL;
    }
}

static void walk_parts(struct walk w, struct tsm_str packet)
{
    const char *fault = NULL;
    while (packet.n && !fault) {
        size_t n = packet.n >= HEAD ? tsm_get_be16(bytes(packet) + 2) : 0;
        if (n <= HEAD || n > packet.n) {
            fault = "a part of the packet has a wrong length";
        } else {
            unsigned type = tsm_get_be16(bytes(take(&packet, HEAD)));
            struct tsm_str content = take(&packet, n - HEAD);
            fault = read_part(&w, type, content, &packet);
        }
    }
    if (fault)
        reject(&w, fault);
}

void tsm_collectd_decode(const struct tsm_collectd *c, struct tsm_str packet,
                         struct tsm_decoded *out)
{
    walk_parts((struct walk){c, out, .level = TSM_COLLECTD_NONE}, packet);
}
