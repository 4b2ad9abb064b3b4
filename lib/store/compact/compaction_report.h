/*
 * store/compact/compaction_report.h: how a compaction ended, as text, for a program that has asked
 * a daemon to run it:
 *
 *   RESULT NUMBER NUMBER … LF MESSAGE
 *
 * RESULT is "done", or the word for an error. The numbers are the members of struct
 * tsm_compaction_figures in their order.
 */
#ifndef TSM_STORE_COMPACTION_REPORT_H
#define TSM_STORE_COMPACTION_REPORT_H

#include "store/compact/compaction_run.h"

/* Adds each figure of `from` to that of `to`. */
void tsm_compaction_figures_add(struct tsm_compaction_figures *to,
                                const struct tsm_compaction_figures *from);
/* code and message: of tsm_compaction_execute(). */
void tsm_compaction_report(struct tsm_buf *out, int code, const char *message,
                           const struct tsm_compaction_figures *f);
/* Gives the code back, with its message, and adds the figures to *f. TSM_EIO: the text is no such
 * report. */
int tsm_compaction_report_read(struct tsm_str text, struct tsm_compaction_figures *f,
                               struct tsm_err *err);

#endif
