/* tsm-raftd/folders.h: implements --meta-dir, --data-dir and --wal-dir. See store/disk/home.h. */
#ifndef RAFTD_FOLDERS_H
#define RAFTD_FOLDERS_H

#include "cli/options.h"
#include "store/disk/home.h"

struct folders {
    const char *given[TSM_HOME_PARTS]; /* the options' paths; NULL or empty means below dir */
    const char *dir;                   /* the data directory, as given by -d */
    bool dir_is_default;

    /* These are the resolved paths of the data directory, the three folders and meta's parent. */
    const char *home, *paths[TSM_HOME_PARTS], *parent;
    struct tsm_lock notes[TSM_HOME_PARTS];
    struct tsm_arena texts;
};

bool folders_are_given(const struct folders *f);
/* Resolves the paths of the data directory and its meta, data and wal folders into f, without
 * writing to disk. Returns TSM_EUSAGE for an unusable layout. */
int folders_choose(struct folders *f, struct tsm_err *err);
/* Creates the folders, the data directory's links to them, and a file in each that points back.
 * Locks on these files keep other daemons out until folders_release(). */
int folders_claim(struct folders *f, const struct tsm_program *p, struct tsm_err *err);
void folders_release(struct folders *f);

#endif
