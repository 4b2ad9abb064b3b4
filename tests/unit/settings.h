/* tests/unit/settings.h: the seed and the size of a test, from the environment. */
#ifndef TEST_SETTINGS_H
#define TEST_SETTINGS_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

static inline uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text && *text ? strtoull(text, NULL, 10) : otherwise;
}

/* The first call prints the seed to stderr, which the runner shows after a failure. */
static inline uint64_t first_seed(void)
{
    static bool printed;
    uint64_t first = setting("SEED", 1);
    if (!printed)
        fprintf(stderr, "# SEED=%llu\n", (unsigned long long)first);
    printed = true;
    return first;
}

static inline int sized(int usual, int full)
{
    return setting("TEST_FULL", 0) ? full : usual;
}

/* A size that is smaller only in the suite "sanitized", which has clang's AddressSanitizer. */
static inline int sized_if_sanitized(int sanitized, int full)
{
    bool slow = false;
#ifdef __clang__
    slow = __has_feature(address_sanitizer);
#endif
    return slow ? sized(sanitized, full) : full;
}

#endif
