/* sys/certificate.h: loads certificates; tells when they expire, and whether peers accept them. */
#ifndef TSM_SYS_CERTIFICATE_H
#define TSM_SYS_CERTIFICATE_H

#include <openssl/types.h>
#include <stdint.h>

#include "base/err.h"
#include "base/str.h"

/* Makes the context present the chain in a PEM file, with its key. Unless `authority` is NULL, the
 * context trusts the CAs in that file. TSM_EUSAGE names the file that cannot be used. */
int tsm_certificate_present(SSL_CTX *tls, const char *certificate, const char *key,
                            const char *authority, struct tsm_err *err);

/* Returns the earliest expiry of the certificates in `pem`, in Unix seconds, or 0 without any. */
uint64_t tsm_certificate_expiry(struct tsm_str pem);
bool tsm_certificate_has_expired(uint64_t expiry);
/* What to log about an expiry that is near or past; or NULL. *told keeps it from being repeated. */
const char *tsm_certificate_news(uint64_t expiry, const char **told);

enum tsm_certificate_use { TSM_CERTIFICATE_RAFT, TSM_CERTIFICATE_HTTPS };
/* Returns why a peer with this CA file would now reject the chain in a PEM text, as a constant
 * string, or NULL if it would not. Host names are not checked. */
const char *tsm_certificate_fault(struct tsm_str pem, const char *ca_file,
                                  enum tsm_certificate_use use);

#endif
