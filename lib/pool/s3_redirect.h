/*
 * pool/s3_redirect.h: responses that say that a bucket is at another address or in another region.
 *
 * libcurl does not follow them: the request must be signed again, and Amazon's have no Location.
 */
#ifndef TSM_POOL_S3_REDIRECT_H
#define TSM_POOL_S3_REDIRECT_H

#include "base/buf.h"
#include "base/err.h"

/* Where requests go. Owns its texts. */
struct tsm_s3_site {
    char *bucket; /* its URL, without a slash at the end */
    char *region;
};

/* Copies the texts, which may be those of the site. */
void tsm_s3_site_set(struct tsm_s3_site *site, const char *bucket, const char *region);
void tsm_s3_site_release(struct tsm_s3_site *site);

/* A request that was refused. */
struct tsm_s3_refusal {
    const char *target; /* what follows the bucket's URL: "/KEY" or "?QUERY" */
    long status;
    const char *location; /* absolute; NULL: none */
    const char *region;   /* the header x-amz-bucket-region; empty: none */
    struct tsm_str body;
};

/* Changes the site as the response asks. *moved: it is another one now. TSM_EIO: the redirect
 * leaves https, or leads to something else than the same object. */
int tsm_s3_redirect(struct tsm_s3_site *site, const struct tsm_s3_refusal *r, bool *moved,
                    struct tsm_err *err);

#endif
