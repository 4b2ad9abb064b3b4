/* sys/certificate.h: when certificates expire. */
#ifndef TSM_SYS_CERTIFICATE_H
#define TSM_SYS_CERTIFICATE_H

#include <stdint.h>

#include "base/str.h"

/* The earliest end among the certificates of a PEM text, in seconds since 1970. 0: it has none. */
uint64_t tsm_certificate_expiry(struct tsm_str pem);

#endif
