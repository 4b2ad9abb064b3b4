/* sys/command.h: runs a program, and collects its output. */
#ifndef TSM_SYS_COMMAND_H
#define TSM_SYS_COMMAND_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/err.h"

/* Runs a command line, and appends its stdout to `out`. The line is split by a shell's quoting
 * rules, without expansion. The program inherits the environment, but no descriptor, terminal or
 * signal setting. Its process group is killed after `seconds` (TSM_EBUSY), after 64 KiB of output,
 * or when *stop is set (TSM_ESTOP; stop may be NULL). Messages repeat neither the line nor the
 * output, as both may hold secrets. */
int tsm_command_output(const char *line, int seconds, const atomic_bool *stop, struct tsm_buf *out,
                       struct tsm_err *err);

#endif
