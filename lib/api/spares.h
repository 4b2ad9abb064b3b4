/*
 * api/spares.h: the body and the points of a large write serve the next one. The C library
 * would give them back to the system, which clears each page for its next use. Any thread.
 */
#ifndef TSM_NET_API_SPARES_H
#define TSM_NET_API_SPARES_H

#include "format/line.h"

enum { TSM_SPARES_BODY = 256 << 10 }; /* bytes of a large write */

struct tsm_spares;

/* Keeps at most so many bytes. */
struct tsm_spares *tsm_spares_new(size_t limit);
void tsm_spares_free(struct tsm_spares *s);

/* These take the memory if it is worth keeping, and leave a zeroed struct. NULL is allowed. */
void tsm_spares_keep_body(struct tsm_spares *s, struct tsm_buf *body);
void tsm_spares_keep_points(struct tsm_spares *s, struct tsm_points *points);
/* A zeroed struct gets memory, if there is some. This thread's account counts it. */
void tsm_spares_take_body(struct tsm_spares *s, struct tsm_buf *body);
void tsm_spares_take_points(struct tsm_spares *s, struct tsm_points *points);

#endif
