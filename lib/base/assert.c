/* base/assert.c: reports a broken invariant, and ends the process before it can damage data. */
#include "base/assert.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/banned.h"

#define MESSAGE "tsmkit: this is a bug: %s:%d: assertion failed: %s\n"

void tsm_assertion_failed(const char *file, int line, const char *condition)
{
    const char *log = secure_getenv("TSM_TEST_ASSERTIONS");
    int fd = log ? open(log, O_WRONLY | O_CREAT | O_APPEND, 0666) : -1;
    if (fd >= 0)
        dprintf(fd, MESSAGE, file, line, condition);
    fprintf(stderr, MESSAGE, file, line, condition);
    abort();
}
