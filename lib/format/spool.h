/*
 * format/spool.h: bytes that wait until the file has got to their place, such as the index of a TSM
 * file. They are in memory up to a limit; the rest is in a temporary file.
 */
#ifndef TSM_FORMAT_SPOOL_H
#define TSM_FORMAT_SPOOL_H

#include "sys/fs.h"

struct tsm_spool {
    const struct tsm_fs *fs;
    struct tsm_buf bytes; /* the last ones; the caller appends to them */
    size_t spilled;       /* bytes before them, in the temporary file */
    char *path;           /* of the temporary file; NULL: there is none */
    int fd;
    void *digest;             /* of the bytes in the temporary file; NULL: there are none */
    struct tsm_map_file view; /* of the temporary file, or zeroed */
};

/* A zeroed spool with fs set is empty. */

/* Moves all bytes to the temporary file, which is made when it is missing: `beside` + suffix. */
int tsm_spool_spill(struct tsm_spool *s, const char *beside, const char *suffix,
                    struct tsm_err *err);
static inline uint64_t tsm_spool_size(const struct tsm_spool *s)
{
    return s->spilled + s->bytes.len;
}
/* The XXH3-64 of all bytes. To be asked once, when no more come. */
uint64_t tsm_spool_digest(struct tsm_spool *s);
/* All bytes in one piece. *p is valid until more are added. */
int tsm_spool_view(struct tsm_spool *s, const uint8_t **p, struct tsm_err *err);
/* Appends all bytes to a file. */
int tsm_spool_write(const struct tsm_spool *s, struct tsm_file *to, struct tsm_err *err);
/* Frees the memory and removes the temporary file. */
void tsm_spool_release(struct tsm_spool *s);

#endif
