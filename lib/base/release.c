/* base/release.c: compares the version of another program with the floor. */
#include "base/release.h"

#include <string.h>

#include "base/banned.h"

int tsm_release_check(const char *who, const char *version, struct tsm_err *err)
{
    if (!*version || strverscmp(version, TSM_RELEASE_FLOOR) >= 0)
        return TSM_OK;
    return tsm_err_set(err, TSM_EUSAGE,
                       "%s runs tsmkit %s, but this program needs " TSM_RELEASE_FLOOR
                       " or later there: upgrade it",
                       who, version);
}
