/* sys/certificate.c: reads certificates with OpenSSL. */
#include "sys/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>

#include "base/banned.h"

uint64_t tsm_certificate_expiry(struct tsm_str pem)
{
    uint64_t first = 0;
    BIO *in = BIO_new_mem_buf(pem.p, (int)pem.n);
    for (X509 *c; in && (c = PEM_read_bio_X509_AUX(in, NULL, NULL, NULL)); X509_free(c)) {
        struct tm tm;
        time_t t = ASN1_TIME_to_tm(X509_get0_notAfter(c), &tm) ? timegm(&tm) : 0;
        uint64_t end = t > 0 ? (uint64_t)t : 1; /* no peer accepts it */
        first = first && first < end ? first : end;
    }
    BIO_free(in);
    ERR_clear_error(); /* the end of the text counts as one */
    return first;
}
