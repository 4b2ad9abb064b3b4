/*
 * sys/machine.h: how much of the machine this process may use. All defaults for threads and memory
 * come from here. Each call reads a few small files, so do not make one for every point.
 */
#ifndef TSM_SYS_MACHINE_H
#define TSM_SYS_MACHINE_H

#include <stdint.h>

/* What the cgroups of the process allow, in version 1 or 2: the least limit of its own group and of
 * those above it that it can see. UINT64_MAX: there is none, or none that can be read. `root` is
 * put before every path, also before /proc: "" for this machine. */
uint64_t tsm_cgroup_cpus(const char *root);   /* the quota, rounded up to whole CPUs */
uint64_t tsm_cgroup_memory(const char *root); /* bytes, beyond which it is throttled or killed */

/* The CPUs of the process's affinity, or its quota if that is less. At least 1. */
unsigned tsm_cpu_count(void);

/* The bytes of the machine, or the limit of the cgroup if that is less. */
uint64_t tsm_usable_memory(void);

/* Lowers *bytes, a default, to one of `parts` equal parts of the usable memory, in whole MiB and
 * not below least_mb. Returns whether it is lower than it was. */
bool tsm_memory_fit(uint64_t *bytes, unsigned parts, unsigned least_mb);

/* Sets the limits of tsm_process_map_budget: the kernel's, and a quarter of the memory. */
void tsm_limit_mappings(void);

/* The seccomp filter of an old Docker answers EPERM to system calls that it does not know. glibc
 * uses older calls only after ENOSYS, so it could start no thread. In that case this adds a filter
 * that answers ENOSYS to clone3() and all later calls. Call it before the first thread. */
void tsm_avoid_refused_calls(void);

#endif
