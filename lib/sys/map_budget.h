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
    size_t max_copied;   /* the limit on the bytes of all files copied into memory */
    atomic_size_t mappings, copied;
};

/* This limits the process's file mappings (tsm_fs_posix). Set it up before threads start. */
extern struct tsm_map_budget tsm_process_map_budget;

/* Copies a small file of `size` bytes into memory as m, to save a mapping. The size limit rises as
 * mappings run short. Returns false if the caller should map the file, also after a failed read:
 * other pages may be intact. */
bool tsm_map_copy(const struct tsm_fs *fs, int fd, size_t size, struct tsm_map_file *m);
void tsm_map_free_copy(const struct tsm_map_file *m);

/* Returns true if so few mappings are left that caches should close their unused files. */
bool tsm_mappings_are_scarce(const struct tsm_fs *fs);

/* Returns TSM_EBUSY if m must be closed, to leave the last mappings to threads, the allocator and
 * code that reads one file at a time. Code that holds many files calls this after each open. */
int tsm_map_may_keep(const struct tsm_map_file *m, const char *path, struct tsm_err *err);
/* Returns TSM_EBUSY, with a message that advises raising vm.max_map_count. */
int tsm_map_refuse(const struct tsm_fs *fs, const char *path, struct tsm_err *err);

#endif
