/* pool/s3_redirect.c: finds the new address and region of a bucket. */
#include "pool/s3_redirect.h"

#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "pool/s3_answer.h"
#include "base/banned.h"

void tsm_s3_site_set(struct tsm_s3_site *site, const char *bucket, const char *region)
{
    struct tsm_s3_site copy = {tsm_strdup(bucket), tsm_strdup(region)};
    tsm_s3_site_release(site);
    *site = copy;
}

void tsm_s3_site_release(struct tsm_s3_site *site)
{
    tsm_free(site->bucket);
    tsm_free(site->region);
    *site = (struct tsm_s3_site){0};
}

/* A region becomes a part of a header and of a host name. */
static bool is_region(const char *text)
{
    return *text &&
           !text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_")];
}

static bool is_https(const char *url)
{
    return strncasecmp(url, "https://", 8) == 0;
}

static bool cut_end(struct tsm_str *text, struct tsm_str end)
{
    bool has = text->n >= end.n && memcmp(text->p + text->n - end.n, end.p, end.n) == 0;
    text->n -= has ? end.n : 0;
    return has;
}

/* The object must be the same: a login page would take an upload with status 200. */
static int by_location(const struct tsm_s3_site *site, const struct tsm_s3_refusal *r,
                       struct tsm_buf *bucket, struct tsm_err *err)
{
    struct tsm_str url = tsm_str(r->location, strcspn(r->location, "?#"));
    const char *fault = NULL;
    if (!is_https(url.p) && (is_https(site->bucket) || strncasecmp(url.p, "http://", 7) != 0))
        fault = "is not https";
    else if (r->target[0] == '?' ? !strstr(url.p + url.n, "list-type=")
                                 : !cut_end(&url, tsm_str_of(r->target)))
        fault = "is not what was asked for";
    if (fault)
        return tsm_err_set(err, TSM_EIO, "the store redirects to '%.*s', which %s", (int)url.n,
                           url.p, fault);
    cut_end(&url, TSM_STR("/"));
    tsm_buf_str(bucket, url);
    return TSM_OK;
}

/* Amazon has a host for each region. Other stores keep theirs. */
static void by_region(const struct tsm_s3_site *site, const char *region, struct tsm_buf *bucket)
{
    const char *scheme_end = strstr(site->bucket, "://"),
               *host = scheme_end ? scheme_end + 3 : site->bucket;
    const char *path = host + strcspn(host, ":/");
    struct tsm_str front = tsm_str(site->bucket, (size_t)(path - site->bucket));
    bool amazon = cut_end(&front, TSM_STR(".amazonaws.com"));
    if (amazon && cut_end(&front, TSM_STR("s3")))
        tsm_buf_printf(bucket, "%.*ss3.%s.amazonaws.com%s", (int)front.n, front.p, region, path);
    else if (amazon && cut_end(&front, tsm_str_of(site->region)))
        tsm_buf_printf(bucket, "%.*s%s.amazonaws.com%s", (int)front.n, front.p, region, path);
    else
        tsm_buf_puts(bucket, site->bucket);
}

int tsm_s3_redirect(struct tsm_s3_site *site, const struct tsm_s3_refusal *r, bool *moved,
                    struct tsm_err *err)
{
    bool redirect = r->status == 301 || r->status == 302 || r->status == 307 || r->status == 308;
    *moved = false;
    if (!redirect && r->status != 400)
        return TSM_OK;
    struct tsm_buf bucket = {0}, element = {0};
    tsm_s3_element(r->body, "Region", &element);
    const char *named = *r->region ? r->region : tsm_buf_cstr(&element);
    const char *region = is_region(named) ? named : site->region;
    int rc = TSM_OK;
    if (redirect && r->location)
        rc = by_location(site, r, &bucket, err);
    else if (redirect || strcmp(region, site->region) != 0)
        by_region(site, region, &bucket);
    *moved = bucket.len && (strcmp(tsm_buf_cstr(&bucket), site->bucket) != 0 ||
                            strcmp(region, site->region) != 0);
    if (*moved)
        tsm_s3_site_set(site, tsm_buf_cstr(&bucket), region);
    tsm_buf_release(&bucket);
    tsm_buf_release(&element);
    return rc;
}
