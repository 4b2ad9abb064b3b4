/*
 * pool/s3_account.h: the keys and the settings for an S3-compatible store, from where other
 * programs for S3 take them:
 *
 *   keys     AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN; else ~/.aws/credentials
 *            or the file AWS_SHARED_CREDENTIALS_FILE, with the section AWS_PROFILE or "default";
 *            else that profile's credential_process; else ~/.aws/config or the file AWS_CONFIG_FILE
 *   settings that profile in both files, wherever the keys are from; the credentials file wins
 *   region   AWS_REGION, AWS_DEFAULT_REGION; else the setting "region"; else us-east-1
 *
 * A profile that is asked for by name wins over the environment. A URL must never name a profile or
 * a file: URLs come from data directories, backups and other nodes, and a profile runs a command.
 */
#ifndef TSM_POOL_S3_ACCOUNT_H
#define TSM_POOL_S3_ACCOUNT_H

#include "pool/s3_process.h"
#include "sys/changed.h"
#include "sys/fs.h"

/* What a profile says about the place of buckets. A setting that it lacks is NULL. */
struct tsm_s3_settings {
    char *region;           /* after tsm_s3_account_find(): the one that counts, never NULL */
    char *endpoint;         /* the profile's endpoint_url; one below "s3 =" wins */
    char *s3_endpoint;      /* endpoint_url below "s3 =" in the profile's section of services */
    char *services;         /* the name of that section */
    char *addressing_style; /* below "s3 =" */
    char *ignore_endpoints; /* ignore_configured_endpoint_urls */
    bool has_services;      /* the config file has the section */
};

struct tsm_s3_account {
    struct tsm_s3_keys keys; /* with a command, empty until tsm_s3_account_renew() */
    struct tsm_s3_settings settings;

    /* where the keys are from */
    const struct tsm_fs *fs;
    char *paths[2], *profile; /* the credentials and the config file; NULL: the environment */
    char *command;            /* credential_process, or NULL */
    bool has_role;
    struct tsm_changed changed;
};

/* profile and region may be NULL. TSM_EUSAGE: there are no keys. */
int tsm_s3_account_find(const struct tsm_fs *fs, const char *profile, const char *region,
                        struct tsm_s3_account *a, struct tsm_err *err);
/* Comes before each request, with others = NULL, and after the store has refused the keys; *others
 * then tells whether they have changed. They stay when the files have none, as somebody may be
 * writing them. The settings always stay. Only a command can fail. */
int tsm_s3_account_renew(struct tsm_s3_account *a, struct tsm_s3_key_cache *cache,
                         const atomic_bool *stop, bool *others, struct tsm_err *err);
void tsm_s3_account_release(struct tsm_s3_account *a);

/* A variable of the environment. NULL: it is missing or empty. */
const char *tsm_s3_variable(const char *name);

#endif
