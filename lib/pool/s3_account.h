/*
 * pool/s3_account.h: the keys and the region for an S3-compatible store, from where other programs
 * for S3 take them:
 *
 *   keys     AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN; else ~/.aws/credentials
 *            or the file AWS_SHARED_CREDENTIALS_FILE, with the section AWS_PROFILE or "default"
 *   region   AWS_REGION, AWS_DEFAULT_REGION; else "region" in that section; else us-east-1
 *
 * A profile that is asked for by name wins over the environment.
 */
#ifndef TSM_POOL_S3_ACCOUNT_H
#define TSM_POOL_S3_ACCOUNT_H

#include "sys/changed.h"
#include "sys/fs.h"

struct tsm_s3_account {
    char *key, *secret;
    char *token; /* NULL: none */
    char *region;

    /* where the keys are from */
    const struct tsm_fs *fs;
    char *path, *profile; /* NULL: the environment */
    struct tsm_changed changed;
};

/* profile and region may be NULL. TSM_EUSAGE: there are no keys. */
int tsm_s3_account_find(const struct tsm_fs *fs, const char *profile, const char *region,
                        struct tsm_s3_account *a, struct tsm_err *err);
/* Reads the keys again when their file has changed, or the store has refused them. True: they are
 * others now. They stay when the file has none, as somebody may be writing it. The region always
 * stays. */
bool tsm_s3_account_renew(struct tsm_s3_account *a, bool refused);
void tsm_s3_account_release(struct tsm_s3_account *a);

#endif
