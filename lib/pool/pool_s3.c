/*
 * pool/pool_s3.c: a bucket of an S3-compatible store, by libcurl.
 *
 * An upload is one PUT, the only request with a body. The store verifies it by a checksum, and
 * refuses other bytes. Every store takes Content-MD5 alone. Most answer with the MD5 of what they
 * have stored, in the header ETag. It is compared, because some stores ignore Content-MD5.
 *
 * An MD5 takes nearly as long as the upload, and a CRC next to nothing. But stores refuse or ignore
 * x-amz-checksum-crc32 in many ways, so it is only offered to AWS and MinIO. Their first object has
 * both checksums; if the answer repeats the CRC, later ones have that alone.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <libdeflate.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/time.h"
#include "base/wait.h"
#include "pool/pool_impl.h"
#include "pool/remote.h"
#include "pool/s3_account.h"
#include "pool/s3_address.h"
#include "pool/s3_answer.h"
#include "pool/s3_redirect.h"
#include "pool/s3_sign.h"
#include "pool/transfer.h"
#include "sys/crypto_library.h"
#include "base/banned.h"

enum {
    ERROR_MAX = 64 << 10, /* bytes of an error's body that are kept */
    LIST_MAX = 16 << 20,  /* bytes of a list of 1,000 objects */
    PIECE = 8 << 20,      /* bytes of a file that are read at a time for its digest */
    MD5_SIZE = 16,
    CRC_SIZE = 4,
    CONNECT_SECONDS = 10,
    SILENT_SECONDS = 60, /* without a byte: the store counts as gone */
    DETOURS = 5,         /* redirects and changes of keys, for one request */
};
#define CLOCK_DIFFERENCE (10 * TSM_MINUTE) /* stores refuse 15 minutes */

struct s3 {
    struct tsm_pool pool;
    struct tsm_pool_options opt;
    struct tsm_s3_account account;
    struct tsm_s3_key_cache own_keys; /* for a caller that shares no cache */
    struct tsm_curl curl;
    struct tsm_crypto crypto;
    CURL *handle;
    struct tsm_traffic progress;
    struct tsm_s3_site site;
    char *prefix; /* "a/b/" or "" */
    char *place;  /* what was given as URL, cut into pieces; the options may point there */
    int64_t due;  /* for tsm_pool_keep_pace() */
    enum { CRC_UNKNOWN, CRC_OFFERED, CRC_CHECKED, CRC_IGNORED } crc;
    bool opaque_etags; /* an intact object had an ETag that was not its MD5 */
    bool needs_bundle;
};

struct request {
    struct s3 *s3;
    struct tsm_transfer transfer;
    const char *md5, *crc; /* of the body, in base64; NULL: not sent */
    struct tsm_store_range range;
    const char *target;      /* what follows the bucket's URL: "/KEY" or "?QUERY" */
    struct tsm_buf *listing; /* what range.take() has got of a listing; NULL: this is none */
    struct tsm_s3_site site;
    bool temporary; /* the site is for this request alone */
    unsigned detours;

    /* the answer */
    uint64_t length; /* of the whole object */
    char etag[64];   /* without quotes */
    char region[64]; /* of the bucket; empty: not told */
    bool crc_fits;   /* the store has told the same */
    bool encrypted;  /* by the store: the ETag is no MD5 then */
    int64_t date;    /* of the store's clock, seconds; 0: unknown */
};

static int pace(void *ctx, size_t n, struct tsm_err *err)
{
    struct request *r = ctx;
    return tsm_pool_keep_pace(&r->s3->opt, &r->s3->due, n, err);
}

static void on_header(void *ctx, const char *line, size_t n)
{
    struct request *r = ctx;
    struct tsm_str value;
    char text[64];
    if (tsm_curl_header(line, n, "ETag", &value)) {
        bool quoted = value.n > 1 && value.p[0] == '"';
        snprintf(r->etag, sizeof r->etag, "%.*s", (int)value.n - 2 * quoted, value.p + quoted);
    } else if (tsm_curl_header(line, n, "x-amz-bucket-region", &value)) {
        snprintf(r->region, sizeof r->region, "%.*s", (int)value.n, value.p);
    } else if (r->s3->crc == CRC_UNKNOWN && tsm_curl_header(line, n, "Server", &value)) {
        if (tsm_str_eq(value, TSM_STR("AmazonS3")) || tsm_str_starts(value, TSM_STR("MinIO")))
            r->s3->crc = CRC_OFFERED;
    } else if (tsm_curl_header(line, n, "Date", &value)) {
        snprintf(text, sizeof text, "%.*s", (int)value.n, value.p);
        r->date = r->s3->curl.getdate(text, NULL);
    } else if (tsm_curl_header(line, n, "Content-Length", &value)) {
        r->length = strtoull(value.p, NULL, 10);
    } else if (tsm_curl_header(line, n, "x-amz-checksum-crc32", &value)) {
        r->crc_fits = r->crc && tsm_str_eq(value, tsm_str_of(r->crc));
    } else if (tsm_curl_header(line, n, "x-amz-server-side-encryption-customer-algorithm",
                               &value) ||
               (tsm_curl_header(line, n, "x-amz-server-side-encryption", &value) &&
                !tsm_str_eq(value, TSM_STR("AES256")))) {
        r->encrypted = true;
    }
}

/* ---- a request ------------------------------------------------------------------------------- */

static int perform(struct request *r, struct tsm_err *err)
{
    const struct s3 *s = r->s3;
    struct curl_slist *headers = NULL;
    char why[CURL_ERROR_SIZE];
    struct tsm_buf url = {0};
    tsm_buf_printf(&url, "%s%s", r->site.bucket, r->target);
    r->transfer.url = tsm_buf_cstr(&url);
    if (r->listing) { /* it cannot be continued */
        tsm_buf_reset(r->listing);
        r->range.offset = 0;
    }
    r->region[0] = '\0';
    r->encrypted = false;
    r->crc_fits = false;
    r->etag[0] = '\0';
    r->length = 0;
    r->date = 0;
    tsm_transfer_begin(&r->transfer, why);
    struct tsm_s3_signing signing = {.curl = &s->curl,
                                     .crypto = &s->crypto,
                                     .keys = &s->account.keys,
                                     .region = r->site.region,
                                     .method = r->transfer.method,
                                     .url = r->transfer.url,
                                     .md5 = r->md5,
                                     .crc = r->crc};
    int rc = tsm_s3_sign(&signing, &headers, err);
    s->curl.easy_setopt(s->handle, CURLOPT_HTTPHEADER, headers);
    if (rc == TSM_OK)
        rc = tsm_transfer_run(&r->transfer, why, err);
    s->curl.slist_free_all(headers);
    tsm_buf_release(&url);
    if (rc == TSM_OK && r->listing && r->transfer.status / 100 == 2 &&
        tsm_s3_list_is_cut(tsm_buf_view(r->listing)))
        rc = tsm_err_set(err, TSM_EBUSY, "the store sends an incomplete list of objects");
    return rc;
}

/* Whether the same request may succeed in a moment. */
static bool is_passing(const struct tsm_transfer *t)
{
    long status = t->status;
    return status == 429 || status == 408 || (status / 100 == 5 && status != 501) ||
           tsm_s3_error_is_passing(tsm_buf_view(&t->text));
}

static bool is_mismatch(const struct tsm_transfer *t)
{
    struct tsm_buf code = {0};
    tsm_s3_element(tsm_buf_view(&t->text), "Code", &code);
    const char *name = tsm_buf_cstr(&code);
    bool found = strcmp(name, "BadDigest") == 0 || strcmp(name, "XAmzContentChecksumMismatch") == 0;
    tsm_buf_release(&code);
    return found;
}

static int mismatch(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_EIO, "the store has got other bytes than were sent");
}

/* The code and the message for an answer that is no success. */
static int refused(const struct request *r, struct tsm_err *err)
{
    struct tsm_buf code = {0}, message = {0}, endpoint = {0};
    struct tsm_str xml = tsm_buf_view(&r->transfer.text);
    int64_t ahead = r->date ? tsm_now() - r->date * TSM_SEC : 0;
    char text[TSM_TIME_TEXT_MAX];
    int rc = is_passing(&r->transfer)                                 ? TSM_EBUSY
             : r->transfer.status == 404                              ? TSM_ENOTFOUND
             : r->transfer.status == 403 || r->transfer.status == 401 ? TSM_EACCESS
                                                                      : TSM_EIO;
    tsm_s3_element(xml, "Code", &code);
    tsm_s3_element(xml, "Message", &message);
    const char *name = tsm_buf_cstr(&code);
    if (r->transfer.status == 403 && (ahead > CLOCK_DIFFERENCE || ahead < -CLOCK_DIFFERENCE))
        tsm_err_set(
            err, rc, "refused: this machine's clock is %.*s %s the store's",
            (int)tsm_format_duration_go(text, (ahead < 0 ? -ahead : ahead) / TSM_SEC * TSM_SEC),
            text, ahead < 0 ? "behind" : "ahead of");
    else if (strcmp(name, "RequestTimeTooSkewed") == 0)
        tsm_err_set(err, rc, "refused: this machine's clock differs from the store's");
    else if (is_mismatch(&r->transfer))
        rc = mismatch(err);
    else if (strcmp(name, "NoSuchBucket") == 0)
        rc = tsm_err_set(err, TSM_EIO,
                         "there is no such bucket"); /* is more than a missing object */
    else if (strcmp(name, "InvalidObjectState") == 0)
        tsm_err_set(
            err, rc,
            "is in an archive storage class: restore it with the store's tools before it is read");
    else if (strcmp(name, "InvalidAccessKeyId") == 0)
        tsm_err_set(err, rc, "refused: the store does not know the access key '%s'",
                    r->s3->account.keys.key);
    else if (strcmp(name, "SignatureDoesNotMatch") == 0)
        tsm_err_set(err, rc, "refused: the secret key does not belong to the access key '%s'",
                    r->s3->account.keys.key);
    else if (r->transfer.status / 100 == 3 && tsm_s3_element(xml, "Endpoint", &endpoint))
        tsm_err_set(err, rc, "the bucket has another endpoint: '%s'", tsm_buf_cstr(&endpoint));
    else if (r->transfer.text.len && code.len)
        tsm_err_set(err, rc, "%s: %s", name, tsm_buf_cstr(&message));
    else
        tsm_err_set(err, rc, "HTTP status %ld%s", r->transfer.status,
                    r->transfer.status == 403 ? ": the keys give no right to do this" : "");
    tsm_buf_release(&code);
    tsm_buf_release(&message);
    tsm_buf_release(&endpoint);
    return rc;
}

/* After a refusal. *again: the request has another site or other keys now. */
static int find_detour(struct request *r, bool *again, struct tsm_err *err)
{
    struct s3 *s = r->s3;
    long status = r->transfer.status;
    struct tsm_s3_refusal refusal = {.target = r->target,
                                     .status = status,
                                     .region = r->region,
                                     .body = tsm_buf_view(&r->transfer.text)};
    s->curl.easy_getinfo(s->handle, CURLINFO_REDIRECT_URL, &refusal.location);
    int rc = tsm_s3_redirect(&r->site, &refusal, again, err);
    r->temporary = r->temporary || status == 302 || status == 307;
    if (*again && ++r->detours > DETOURS)
        return tsm_err_set(err, TSM_EIO, "the store redirects more than %d times", DETOURS);
    bool denied = status == 400 || status == 401 || status == 403; /* 400: an expired token */
    if (rc == TSM_OK && !*again && denied) {
        rc = tsm_s3_account_renew(&s->account, s->opt.keys, s->opt.stop, again, err);
        *again = *again && ++r->detours <= DETOURS;
    }
    return rc;
}

/* Does a request, again if needed. An answer that was cut is continued where it ended. */
static int repeat(struct request *r, struct tsm_err *err)
{
    struct s3 *s = r->s3;
    struct tsm_transfer *t = &r->transfer;
    struct tsm_backoff backoff = tsm_pool_backoff(&s->opt);
    unsigned patience = s->opt.patience;
    t->curl = &s->curl;
    t->handle = s->handle;
    t->progress = &s->progress;
    t->opt = &s->opt;
    t->connect_seconds = patience && patience < CONNECT_SECONDS ? patience : CONNECT_SECONDS;
    t->silent_seconds = patience ? patience : SILENT_SECONDS;
    t->bucket = true;
    t->needs_bundle = &s->needs_bundle;
    t->pace = pace;
    t->header = on_header;
    t->ctx = r;
    t->range = r->range.take ? &r->range : NULL;
    t->text_max = ERROR_MAX;
    for (;;) {
        if (tsm_pool_must_stop(&s->opt, err))
            return TSM_ESTOP;
        uint64_t from = r->range.offset;
        bool again = false;
        int rc = tsm_s3_account_renew(&s->account, s->opt.keys, s->opt.stop, NULL, err);
        if (rc != TSM_OK)
            return rc;
        rc = perform(r, err);
        if (rc == TSM_OK && t->status / 100 == 2 && !tsm_s3_is_error(tsm_buf_view(&t->text)))
            return rc;
        if (rc == TSM_OK)
            rc = find_detour(r, &again, err);
        if (rc == TSM_OK && again)
            continue;
        if (!r->listing && r->range.offset > from)
            backoff = tsm_pool_backoff(&s->opt);
        bool passing = !t->code && (rc == TSM_EBUSY || (rc == TSM_OK && is_passing(t)));
        if (!passing || !tsm_backoff_wait(&backoff, 0))
            return rc == TSM_OK ? refused(r, err) : rc;
    }
}

/* repeat(), at the site of the bucket. A permanent redirect counts from when it has worked. */
static int run(struct request *r, struct tsm_err *err)
{
    struct s3 *s = r->s3;
    tsm_s3_site_set(&r->site, s->site.bucket, s->site.region);
    int rc = repeat(r, err);
    if (rc == TSM_OK && r->detours && !r->temporary) {
        struct tsm_account *account = tsm_account_enter(NULL); /* the pool outlives a query */
        tsm_s3_site_set(&s->site, r->site.bucket, r->site.region);
        tsm_account_enter(account);
    }
    tsm_s3_site_release(&r->site);
    return rc;
}

static int finish(struct request *r, const char *name, int rc, struct tsm_err *err)
{
    tsm_buf_release(&r->transfer.text);
    return rc == TSM_OK || rc == TSM_ESTOP ? rc : tsm_err_wrap(err, rc, "%s", name);
}

static int run_object(struct request *r, const char *name, struct tsm_err *err)
{
    char *target = tsm_asprintf("/%s%s", r->s3->prefix, name);
    r->target = target;
    int rc = run(r, err);
    tsm_free(target);
    return rc;
}

/* ---- the functions of a pool ----------------------------------------------------------------- */

struct sums {
    struct tsm_buf md5, crc;    /* in base64 */
    char hex[2 * MD5_SIZE + 1]; /* the MD5 */
};

/* The MD5 is only computed if the store needs it. The caller releases the texts. */
static int sums_of(const struct s3 *s, const struct tsm_map_file *m, struct sums *sums,
                   struct tsm_err *err)
{
    const struct tsm_crypto *c = &s->crypto;
    bool wants_md5 = s->crc != CRC_CHECKED;
    unsigned char md5[MD5_SIZE] = {0}, crc[CRC_SIZE];
    uint32_t sum = 0;
    EVP_MD_CTX *state = c->EVP_MD_CTX_new();
    bool good = state && c->EVP_DigestInit_ex(state, c->EVP_md5(), NULL);
    for (size_t at = 0; at < m->size && good; at += PIECE) {
        size_t n = m->size - at < PIECE ? m->size - at : PIECE;
        sum = libdeflate_crc32(sum, m->data + at, n);
        good = !wants_md5 || c->EVP_DigestUpdate(state, m->data + at, n);
        tsm_map_forget(m, at, at + n);
    }
    good = good && c->EVP_DigestFinal_ex(state, md5, NULL);
    c->EVP_MD_CTX_free(state);
    if (!good)
        return tsm_err_set(err, TSM_EIO, "libcrypto computes no MD5");
    tsm_put_be32(crc, sum);
    int rc = tsm_map_check(m, TSM_OK, err);
    if (rc != TSM_OK)
        return rc;
    tsm_base64_encode(&sums->md5, tsm_str((const char *)md5, MD5_SIZE));
    tsm_base64_encode(&sums->crc, tsm_str((const char *)crc, CRC_SIZE));
    for (size_t i = 0; i < MD5_SIZE; i++)
        snprintf(sums->hex + 2 * i, 3, "%02x", md5[i]);
    return TSM_OK;
}

struct comparison {
    const struct tsm_map_file *sent;
    size_t at;
};

static int compare(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct comparison *c = ctx;
    if (n > c->sent->size - c->at || (n && memcmp(c->sent->data + c->at, p, n) != 0))
        return mismatch(err);
    tsm_map_forget(c->sent, c->at, c->at + n);
    c->at += n;
    return TSM_OK;
}

/* An ETag that is not the MD5 means damage, or a bucket with other ETags, such as one of Google's
 * with a customer-managed key. The bytes decide. An object that stays in doubt is removed. */
static int read_back(struct s3 *s, const char *name, const struct tsm_map_file *m,
                     struct tsm_err *err)
{
    struct comparison c = {.sent = m};
    int rc = s->pool.get(&s->pool, name, 0, TSM_POOL_TO_END, compare, &c, err);
    if (rc == TSM_OK && c.at != m->size)
        rc = tsm_err_wrap(err, mismatch(err), "%s", name);
    s->opaque_etags = rc == TSM_OK;
    if (rc != TSM_OK)
        s->pool.remove(&s->pool, name, NULL);
    return rc;
}

/* *again: the store knows less than was assumed. */
static int put_once(struct s3 *s, const char *name, const struct tsm_map_file *m, bool *again,
                    struct tsm_err *err)
{
    struct sums sums = {0};
    *again = false;
    int rc = sums_of(s, m, &sums, err);
    if (rc != TSM_OK)
        return rc;
    struct request r = {
        .s3 = s,
        .transfer = {.method = "PUT", .body = m},
        .md5 = s->crc == CRC_CHECKED ? NULL : tsm_buf_cstr(&sums.md5),
        .crc = s->crc == CRC_OFFERED || s->crc == CRC_CHECKED ? tsm_buf_cstr(&sums.crc) : NULL};
    rc = run_object(&r, name, err);
    /* Stores have no common words for a checksum that they do not want, or miss. */
    bool declined = r.crc && rc == TSM_EIO && !is_mismatch(&r.transfer) &&
                    (r.transfer.status == 400 || r.transfer.status == 501);
    *again = declined || (rc == TSM_OK && !r.md5 && !r.crc_fits);
    if (declined || (rc == TSM_OK && r.crc))
        s->crc = !declined && r.crc_fits ? CRC_CHECKED : CRC_IGNORED;
    bool doubtful = r.md5 && !r.encrypted && !s->opaque_etags &&
                    strlen(r.etag) == strlen(sums.hex) && strcasecmp(r.etag, sums.hex) != 0;
    rc = finish(&r, name, rc, err);
    tsm_buf_release(&sums.md5);
    tsm_buf_release(&sums.crc);
    return rc == TSM_OK && doubtful ? read_back(s, name, m, err) : rc;
}

static int put(struct tsm_pool *p, const char *name, const struct tsm_map_file *m,
               struct tsm_err *err)
{
    bool again;
    int rc = put_once((struct s3 *)p, name, m, &again, err);
    return again ? put_once((struct s3 *)p, name, m, &again, err) : rc;
}

static int get(struct tsm_pool *p, const char *name, uint64_t offset, uint64_t size,
               tsm_pool_take_fn *take, void *ctx, struct tsm_err *err)
{
    struct s3 *s = (struct s3 *)p;
    if (size == 0)
        return TSM_OK;
    struct request r = {.s3 = s,
                        .transfer = {.method = "GET"},
                        .range = {.offset = offset, .size = size, .take = take, .ctx = ctx}};
    int rc = run_object(&r, name, err);
    if ((rc == TSM_OK && size != TSM_POOL_TO_END && r.range.size) || r.transfer.status == 416)
        rc = tsm_err_set(err, TSM_ECORRUPT, "is too short");
    return finish(&r, name, rc, err);
}

static int head(struct tsm_pool *p, const char *name, uint64_t *size, struct tsm_err *err)
{
    struct request r = {.s3 = (struct s3 *)p, .transfer = {.method = "HEAD"}};
    int rc = run_object(&r, name, err);
    *size = r.length;
    return finish(&r, name, rc, err);
}

static int remove_object(struct tsm_pool *p, const char *name, struct tsm_err *err)
{
    struct request r = {.s3 = (struct s3 *)p, .transfer = {.method = "DELETE"}};
    int rc = run_object(&r, name, err);
    return finish(&r, name, rc == TSM_ENOTFOUND ? TSM_OK : rc, err);
}

static int take_list(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct tsm_buf *text = ctx;
    if (n > LIST_MAX - text->len)
        return tsm_err_set(err, TSM_ELIMIT, "the list of objects is too long");
    tsm_buf_add(text, p, n);
    return TSM_OK;
}

static void add_parameter(const struct s3 *s, struct tsm_buf *url, const char *name,
                          struct tsm_str value)
{
    char *escaped = s->curl.easy_escape(s->handle, value.p, (int)value.n);
    tsm_buf_printf(url, "%s=%s", name, escaped ? escaped : "");
    s->curl.free(escaped);
}

/* A list comes in answers of 1,000 objects. */
static int list(struct tsm_pool *p, const char *prefix, struct tsm_pool_entries *out,
                struct tsm_err *err)
{
    struct s3 *s = (struct s3 *)p;
    struct tsm_buf more = {0}, text = {0}, url = {0}, full = {0};
    size_t cut = strlen(s->prefix);
    int rc;
    tsm_buf_printf(&full, "%s%s", s->prefix, prefix);
    do {
        tsm_buf_reset(&url);
        tsm_buf_byte(&url, '?'); /* signatures fail with a slash before it */
        if (more.len) {
            add_parameter(s, &url, "continuation-token", tsm_buf_view(&more));
            tsm_buf_byte(&url, '&');
        }
        tsm_buf_puts(&url, "list-type=2");
        if (full.len)
            add_parameter(s, &url, "&prefix", tsm_buf_view(&full));
        struct request r = {.s3 = s,
                            .target = tsm_buf_cstr(&url),
                            .listing = &text,
                            .transfer = {.method = "GET"},
                            .range = {.size = TSM_POOL_TO_END, .take = take_list, .ctx = &text}};
        rc = run(&r, err);
        if (rc == TSM_ENOTFOUND) /* does not say that there are no objects */
            rc = tsm_err_wrap(err, TSM_EIO, "list the objects");
        if (rc == TSM_OK)
            rc = tsm_s3_read_list(tsm_buf_view(&text), out, &more, err);
        rc = finish(&r, s->opt.url, rc, err);
    } while (rc == TSM_OK && more.len);
    size_t n = 0;
    for (size_t i = 0; i < out->n; i++) {
        struct tsm_pool_entry *e = &out->items[i];
        if (strlen(e->name) <= cut || memcmp(e->name, s->prefix, cut) != 0) {
            tsm_free(e->name); /* the store has sent more than was asked for */
            continue;
        }
        memmove(e->name, e->name + cut, strlen(e->name + cut) + 1);
        out->items[n++] = *e;
    }
    out->n = n;
    tsm_pool_sort(out);
    tsm_buf_release(&more);
    tsm_buf_release(&text);
    tsm_buf_release(&url);
    tsm_buf_release(&full);
    return rc;
}

/* ---- opening --------------------------------------------------------------------------------- */

static void free_s3(struct tsm_pool *p)
{
    struct s3 *s = (struct s3 *)p;
    if (s->handle)
        s->curl.easy_cleanup(s->handle);
    tsm_s3_account_release(&s->account);
    tsm_s3_key_cache_release(&s->own_keys);
    tsm_s3_site_release(&s->site);
    tsm_free(s->prefix);
    tsm_free(s->place);
    tsm_free(s);
}

/* Takes the parameters behind "?" where the options say nothing. */
static void take_parameters(struct s3 *s, const char *place)
{
    char *save, *text = s->place = tsm_strdup(place), *end = strchr(text, '?');
    if (!end)
        return;
    *end = '\0';
    for (char *p = strtok_r(end + 1, "&", &save); p; p = strtok_r(NULL, "&", &save)) {
        if (strncmp(p, "endpoint=", 9) == 0 && !s->opt.endpoint)
            s->opt.endpoint = p + 9;
        else if (strncmp(p, "region=", 7) == 0 && !s->opt.region)
            s->opt.region = p + 7;
        else if (strcmp(p, "path-style") == 0)
            s->opt.path_style = true;
        else if (strcmp(p, "host-style") == 0)
            s->opt.host_style = true;
        else if (strcmp(p, "insecure") == 0)
            s->opt.insecure = true;
    }
}

static char *full_url(const struct s3 *s, const struct tsm_s3_address *address)
{
    struct tsm_buf url = {0};
    tsm_buf_printf(&url, "s3://%s?", s->place);
    if (address->endpoint)
        tsm_buf_printf(&url, "endpoint=%s&", address->endpoint);
    tsm_buf_printf(&url, "region=%s%s%s", s->account.settings.region,
                   address->path_style ? "&path-style" : "", s->opt.insecure ? "&insecure" : "");
    return tsm_buf_detach(&url, NULL);
}

static int split_place(struct s3 *s, const char *place, struct tsm_err *err)
{
    if (!tsm_pool_is_place(place))
        return tsm_err_set(err, TSM_EUSAGE,
                           "pool '%s': a bucket and a prefix have only letters, digits and -._~/",
                           s->opt.url);
    struct tsm_str bucket = tsm_str(place, strcspn(place, "/"));
    const char *prefix = place + bucket.n + (place[bucket.n] == '/');
    struct tsm_s3_address address;
    int rc = tsm_s3_address_find(&s->opt, &s->account.settings, bucket, &address, err);
    if (rc != TSM_OK)
        return rc;
    s->pool.by_settings = address.by_settings;
    s->pool.url = full_url(s, &address);
    s->site = (struct tsm_s3_site){address.url, tsm_strdup(s->account.settings.region)};
    s->prefix = tsm_asprintf("%s%s", prefix,
                             *prefix && prefix[strlen(prefix) - 1] != '/' ? "/" : "");
    return TSM_OK;
}

int tsm_pool_open_s3(const struct tsm_pool_options *opt, const char *place, struct tsm_pool **p,
                     struct tsm_err *err)
{
    struct s3 *s = tsm_calloc(1, sizeof *s);
    s->pool = (struct tsm_pool){put,  get,  head, remove_object, list, free_s3,
                                NULL, NULL, NULL, NULL,          false};
    s->opt = *opt;
    if (!opt->keys)
        s->opt.keys = opt->fs->remote ? tsm_remote_keys(opt->fs->remote) : &s->own_keys;
    take_parameters(s, place);
    int rc = tsm_s3_account_find(opt->fs, opt->profile, s->opt.region, &s->account, err);
    if (rc == TSM_OK)
        rc = split_place(s, s->place, err);
    if (rc == TSM_OK)
        rc = tsm_curl_load(&s->curl, err);
    if (rc == TSM_OK)
        rc = tsm_crypto_load(&s->crypto, err);
    if (rc == TSM_OK && !(s->handle = s->curl.easy_init()))
        rc = tsm_err_set(err, TSM_EIO, "libcurl cannot be initialised");
    if (rc != TSM_OK) {
        tsm_pool_free(&s->pool);
        return rc;
    }
    *p = &s->pool;
    return TSM_OK;
}
