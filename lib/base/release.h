/* base/release.h: the oldest release whose members, proxies and stores work with this one. */
#ifndef TSM_BASE_RELEASE_H
#define TSM_BASE_RELEASE_H

#include "base/err.h"

/* Moves together with TSM_LEVEL_FLOOR (meta/level.h). */
#define TSM_RELEASE_FLOOR "0.8.0"
/* In requests and responses of our programs, this HTTP header names their release. */
#define TSM_RELEASE_HEADER "X-Tsmkit-Version"

/* Returns TSM_EUSAGE if the program that messages call `who` reports a version below the floor. An
 * empty version is unknown, and passes. */
int tsm_release_check(const char *who, const char *version, struct tsm_err *err);

#endif
