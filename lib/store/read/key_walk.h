/*
 * store/read/key_walk.h: walks over the keys of several TSM files at once. Gives each key in
 * ascending order, with the files that have it. Only keeps a position in each file.
 */
#ifndef TSM_STORE_KEY_WALK_H
#define TSM_STORE_KEY_WALK_H

#include "format/tsm_reader.h"

/* A file that has the current key. */
struct tsm_walk_place {
    uint32_t file;     /* its number in the array of files */
    uint32_t position; /* of the key in the file */
};

struct tsm_key_walk {
    struct tsm_reader *const *files; /* NULL among them are skipped */
    size_t nfiles;
    struct tsm_walk_source *sources;
    struct tsm_walk_source **order; /* ascending by next key, then by file */
    size_t n;
    struct tsm_str key;            /* the current key, valid until the next one */
    struct tsm_walk_place *places; /* ascending by file */
    size_t nplaces;
    struct tsm_walk_source **taken; /* the sources that `places` come from */
    uint64_t keys;                  /* number of keys so far */
    bool forget; /* there is much to read: give back the pages that have been read */
};

/* files lives as long as the walk. */
void tsm_key_walk_start(struct tsm_key_walk *w, struct tsm_reader *const *files, size_t n);
/* The next key; false when there are no more. */
bool tsm_key_walk_next(struct tsm_key_walk *w);
void tsm_key_walk_release(struct tsm_key_walk *w);

#endif
