/* http/gzip.h: packs answers, and unpacks the bodies of requests piece by piece. */
#ifndef TSM_NET_HTTP_GZIP_H
#define TSM_NET_HTTP_GZIP_H

#include "base/buf.h"
#include "base/err.h"

struct tsm_gunzip;

struct tsm_gunzip *tsm_gunzip_new(void);
void tsm_gunzip_free(struct tsm_gunzip *g); /* NULL is allowed */

/* Takes the next n bytes. Their text is appended to out, now or by a later call. TSM_ELIMIT: out
 * has become longer than limit (0: no limit). TSM_EPARSE with Go's text: the bytes are damaged. The
 * memory may also be refused: see tsm_account_check(). */
int tsm_gunzip_feed(struct tsm_gunzip *g, const uint8_t *p, size_t n, uint64_t limit,
                    struct tsm_buf *out, struct tsm_err *err);
/* The body has ended: appends the rest. Errors as above; also when it should not have ended. */
int tsm_gunzip_end(struct tsm_gunzip *g, uint64_t limit, struct tsm_buf *out, struct tsm_err *err);

/* Appends the packed text. False: there is no memory for the compressor. */
bool tsm_gzip(struct tsm_buf *out, struct tsm_str text);

#endif
