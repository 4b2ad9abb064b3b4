/* proxy/rejects.h: rejects.lp, for spooled points that a target refuses for good. It can be
 * ingested again: comments say where its lines belong, and what was wrong. */
#ifndef TSM_PROXY_REJECTS_H
#define TSM_PROXY_REJECTS_H

#include "proxy/backlog.h"

int tsm_rejects_open(const struct tsm_fs *fs, const char *dir, struct tsm_file *f,
                     struct tsm_err *err);
/* last: the cause of the batch's lines before, or empty; it becomes this one. */
int tsm_rejects_add(struct tsm_file *f, const struct tsm_backlog_batch *b, struct tsm_str lines,
                    struct tsm_str cause, struct tsm_buf *last, struct tsm_err *err);

#endif
