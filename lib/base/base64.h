/* base/base64.h: bytes as text, by RFC 4648. */
#ifndef TSM_BASE_BASE64_H
#define TSM_BASE_BASE64_H

#include "base/arena.h"
#include "base/buf.h"

/* Appends the text, with padding. */
void tsm_base64_encode(struct tsm_buf *out, struct tsm_str bytes);
/* Decodes base64, also in the alphabet for URLs. Padding is optional. False: the text is not
 * base64. */
bool tsm_base64_decode(struct tsm_str s, struct tsm_arena *a, struct tsm_str *out);

#endif
