/* query/change/password.h: the password hashes in meta.db. */
#ifndef TSM_QUERY_PASSWORD_H
#define TSM_QUERY_PASSWORD_H

#include "base/buf.h"
#include "base/err.h"

/* bcrypt uses only the first 72 bytes of a password. TSM_EQUERY: the password has a NUL byte. */
/* Makes a bcrypt hash with libcrypt, beginning with $2a$ as InfluxDB's do. cost: InfluxDB uses 10,
 * tests use 4. */
int tsm_password_hash(struct tsm_str password, unsigned cost, struct tsm_buf *hash,
                      struct tsm_err *err);
bool tsm_password_check(struct tsm_str password, struct tsm_str hash);

#endif
