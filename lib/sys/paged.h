/*
 * sys/paged.h: an array of bytes that may be larger than memory. It is endless and begins as zeros.
 * Pages that do not fit into its memory go to a temporary file, which is made when it is needed.
 */
#ifndef TSM_SYS_PAGED_H
#define TSM_SYS_PAGED_H

#include <stddef.h>
#include <stdint.h>

#define TSM_TEMP_FILE "temporary file (TMPDIR)" /* its name in messages */

/* Opens a file without a name in $TMPDIR or /var/tmp. Returns -1 with errno after a failure. */
int tsm_temp_file_open(void);
/* Write or read all n bytes at an offset. They return 0, or an errno. */
int tsm_temp_file_write(int fd, const void *p, size_t n, uint64_t at);
int tsm_temp_file_read(int fd, void *p, size_t n, uint64_t at);

/* The caller zeroes it and sets the first two members. For one thread. */
struct tsm_paged {
    size_t memory, page_size; /* in bytes; the second is a power of two */
    int error;                /* the first errno of the file; from then on the bytes may be wrong */

    struct tsm_paged_slot *slots;
    size_t nslots;
    int fd;
    uint64_t filed; /* the size of the file; 0: there is none */
};

void tsm_paged_read(struct tsm_paged *p, uint64_t at, void *to, size_t n);
void tsm_paged_write(struct tsm_paged *p, uint64_t at, const void *from, size_t n);
/* Frees memory and file. The array is all zeros again, and keeps its error. */
void tsm_paged_clear(struct tsm_paged *p);

#endif
