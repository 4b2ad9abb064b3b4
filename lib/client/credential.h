/*
 * client/credential.h: the secret with which a node or proxy logs in to the nodes of a cluster.
 *
 * It is durable in DIR/credential before the first group gets its hash, so an enrolment can be
 * repeated. Requests carry it in X-Tsm-Credential. The administrator's password goes along only
 * while some group may not know the hash, and never after a revocation.
 */
#ifndef TSM_NET_CLIENT_CREDENTIAL_H
#define TSM_NET_CLIENT_CREDENTIAL_H

#include "meta/meta_db.h"
#include "sys/fs.h"

struct tsm_credential_options {
    const struct tsm_fs *fs;
    const char *dir;
    const char *holder; /* for the list: "node https://a:8086" */
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_credential;

/* Reads the secret, if there is one yet. TSM_ECORRUPT: the file holds something else. */
int tsm_credential_open(const struct tsm_credential_options *opt, struct tsm_credential **c,
                        struct tsm_err *err);
void tsm_credential_close(struct tsm_credential *c); /* NULL is allowed */

/* The secret; empty: there is none yet. *alone: no password goes along. Any thread. */
struct tsm_str tsm_credential_secret(struct tsm_credential *c, bool *alone);
/* A request with it got status 401. True: the password may help. Any thread. */
bool tsm_credential_refused(struct tsm_credential *c, bool revoked);

/* Puts a hash into the catalog. TSM_EBUSY, TSM_EUNKNOWN, TSM_ENOLEADER: not now. */
typedef int tsm_enrol_fn(void *ctx, struct tsm_str hash, struct tsm_str holder,
                         struct tsm_err *err);
/* One thread calls this regularly, with its copy of the catalog. Enrols the secret if the cluster
 * lacks it, and logs what the operator has to know. enrol NULL: the holder has no means to. */
void tsm_credential_keep(struct tsm_credential *c, const struct tsm_meta *m, tsm_enrol_fn *enrol,
                         void *ctx);

#endif
