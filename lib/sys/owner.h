/* sys/owner.h: lets root work in the directory of another user. */
#ifndef TSM_SYS_OWNER_H
#define TSM_SYS_OWNER_H

#include <stddef.h>

#include "base/err.h"

/* When root runs this process and the directory belongs to another user, the process becomes that
 * user, with all its threads and for good. So the files that it makes can be opened by the user's
 * daemon later. *changed tells whether this happened, and `name` gets the user's name ("influxdb",
 * or a number). */
int tsm_become_owner(const char *dir, bool *changed, char *name, size_t size, struct tsm_err *err);

#endif
