/*
 * base/banned.h: libc functions that tsmkit does not use. For each of them base/ has a safer one.
 * pthread_cond_timedwait() waits by the wall clock: see base/wait.h.
 */
#ifndef TSM_BASE_BANNED_H
#define TSM_BASE_BANNED_H

/* gcc's poison also catches a function whose address is taken. Include this file after every system
 * header. */
#undef sprintf /* a macro with clang and _FORTIFY_SOURCE */
#pragma GCC poison strcpy strcat sprintf vsprintf gets strtok atoi atol atoll atof qsort
#pragma GCC poison pthread_cond_timedwait

#endif
