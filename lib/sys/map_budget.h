/*
 * sys/map_budget.h: how a process holds more files open than the kernel lets it map.
 *
 * A reader needs its files also after a compaction has removed them, so it cannot close one and
 * open it again. As mappings run short, tsm_map_open() therefore copies small files into memory.
 * Any thread may use a budget.
 */
#ifndef TSM_SYS_MAP_BUDGET_H
#define TSM_SYS_MAP_BUDGET_H

#include <stdatomic.h>

#include "sys/fs.h"

struct tsm_map_budget {
    size_t max_mappings; /* vm.max_map_count; 0: no limit is known */
    size_t max_copied;   /* bytes */
    atomic_size_t mappings, copied;
};

/* That of tsm_fs_posix. A program sets its limits before it starts threads. */
extern struct tsm_map_budget tsm_process_map_budget;

/* Copies the first bytes of an open file to m, if a mapping is too dear for them. False: map the
 * file. That is also the answer to a failed read, as a mapping gives the other pages. */
bool tsm_map_copy(const struct tsm_fs *fs, int fd, size_t size, struct tsm_map_file *m);
void tsm_map_free_copy(const struct tsm_map_file *m);

/* Whether caches should close the files that nobody reads. */
bool tsm_mappings_are_scarce(const struct tsm_fs *fs);

/* Whoever holds any number of files asks this after opening each. TSM_EBUSY: close it. The last
 * mappings are left to threads, the allocator and code that reads one file at a time. */
int tsm_map_may_keep(const struct tsm_map_file *m, const char *path, struct tsm_err *err);
/* Returns that error, which names the setting. */
int tsm_map_refuse(const struct tsm_fs *fs, const char *path, struct tsm_err *err);

#endif
