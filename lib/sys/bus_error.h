/*
 * sys/bus_error.h: keeps the process running when a page of a mapped file cannot be read, because
 * the disk fails or somebody has truncated the file.
 *
 * The kernel then sends SIGBUS. The handler notes the failure, and maps zeros in place of the page.
 * So the user of a mapping calls tsm_map_check() before it relies on what it has read.
 */
#ifndef TSM_SYS_BUS_ERROR_H
#define TSM_SYS_BUS_ERROR_H

#include <stddef.h>
#include <stdint.h>

/* A mapping registered with the SIGBUS handler. A fault anywhere else kills the process. */
struct tsm_guarded_map {
    struct tsm_guarded_map *next, **link;
    const uint8_t *data;
    size_t size;
    _Atomic size_t failed; /* 1 + the offset of the first page that failed; 0: none */
    char path[];
};

void tsm_catch_bus_errors(void);
struct tsm_guarded_map *tsm_watch_mapping(const uint8_t *data, size_t size, const char *path);
void tsm_unwatch_mapping(struct tsm_guarded_map *w); /* w may be NULL. */
/* Returns how many mapped pages have raised SIGBUS. Loops check mappings only when this rises. */
uint64_t tsm_bus_errors(void);

#endif
