/*
 * pool/s3_address.h: chooses the endpoint of a bucket, and whether the bucket's name goes into the
 * host name or into the path. docs/tiering.md has the rules, which are those of AWS's clients.
 *
 * They hold for a URL that a user has typed. A stored URL, as in a tail, already has the outcome:
 * it lacks `endpoint` if the bucket is Amazon's, and `path-style` if the name is in the host.
 */
#ifndef TSM_POOL_S3_ADDRESS_H
#define TSM_POOL_S3_ADDRESS_H

#include "pool/pool.h"
#include "pool/s3_account.h"

struct tsm_s3_address {
    const char *endpoint; /* as in the options, the settings or the environment; NULL: Amazon's */
    bool by_settings;     /* the endpoint is from the profile or from AWS_ENDPOINT_URL_S3 */
    bool path_style;
    char *url; /* of the bucket, without a slash at the end; the caller frees it */
};

/* Connects to nothing. TSM_EUSAGE: a setting that is needed is wrong. */
int tsm_s3_address_find(const struct tsm_pool_options *opt, const struct tsm_s3_settings *settings,
                        struct tsm_str bucket, struct tsm_s3_address *out, struct tsm_err *err);

#endif
