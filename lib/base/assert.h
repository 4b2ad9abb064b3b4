/*
 * base/assert.h: assertions check the invariants of our own code, in every build.
 *
 * An assertion never judges input from users, disks or the network: bad input gets an error. Its
 * condition has no side effect, and is cheap beside the work around it.
 */
#ifndef TSM_BASE_ASSERT_H
#define TSM_BASE_ASSERT_H

#define TSM_ASSERT(condition) \
    ((condition) ? (void)0 : tsm_assertion_failed(__FILE__, __LINE__, #condition))

/* Prints the place and aborts. The message is also appended to the file $TSM_TEST_ASSERTIONS, by
 * which the test runner notices it in a process that was expected to fail or to be killed. */
[[noreturn]] void tsm_assertion_failed(const char *file, int line, const char *condition);

#endif
