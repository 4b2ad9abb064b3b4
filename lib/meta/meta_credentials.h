/*
 * meta/meta_credentials.h: the nodes and proxies that a cluster has enrolled.
 *
 * Each has a random secret (client/credential.h); the catalog has its SHA-256. A revoked entry
 * stays, so that its secret cannot be enrolled again.
 */
#ifndef TSM_META_CREDENTIALS_H
#define TSM_META_CREDENTIALS_H

#include "meta/meta_db.h"

/* The answer to a revoked credential, by which its holder knows. */
#define TSM_CREDENTIAL_REVOKED "the credential was revoked"
/* With the id: what the holder is called in the place of a user. */
#define TSM_CREDENTIAL_USER "credential:"

enum { TSM_CREDENTIAL_HASH = 32, TSM_CREDENTIAL_ID_SIZE = 17, TSM_CREDENTIAL_HOLDER_MOST = 400 };

/* The id is the start of the hash, in hexadecimal digits. */
void tsm_credential_id(struct tsm_str hash, char id[TSM_CREDENTIAL_ID_SIZE]);
/* NULL: there is none. Revoked ones are found, too. */
const struct tsm_credential_entry *tsm_meta_credential(const struct tsm_meta *m,
                                                       struct tsm_str hash);
const struct tsm_credential_entry *tsm_meta_credential_by_id(const struct tsm_meta *m,
                                                             struct tsm_str id);
/* Whether the name is that of the holder of a valid credential. */
bool tsm_meta_is_holder(const struct tsm_meta *m, struct tsm_str name);
/* Whether both admit the same users and credentials, with the same rights. */
bool tsm_meta_same_logins(const struct tsm_meta *a, const struct tsm_meta *b);

/* Applies TSM_MAP_CREDENTIAL. TSM_EQUERY: it is refused. */
int tsm_meta_edit_credential(struct tsm_meta *m, const struct tsm_map_edit *e, int64_t now,
                             struct tsm_err *err);
void tsm_meta_take_credentials(struct tsm_meta *m, const struct tsm_meta *first);

#endif
