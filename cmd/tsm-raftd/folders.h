/* tsm-raftd/folders.h: --meta-dir, --data-dir and --wal-dir. See store/disk/home.h. */
#ifndef RAFTD_FOLDERS_H
#define RAFTD_FOLDERS_H

#include "cli/options.h"
#include "store/disk/home.h"

struct folders {
    const char *given[TSM_HOME_PARTS]; /* NULL or empty: the one in dir */
    const char *dir;                   /* of -d */
    bool dir_is_default;

    const char *home, *paths[TSM_HOME_PARTS], *parent; /* resolved; the parent is that of meta */
    struct tsm_lock notes[TSM_HOME_PARTS];
    struct tsm_arena texts;
};

bool folders_are_given(const struct folders *f);
/* Finds the home, and changes nothing. TSM_EUSAGE: these folders cannot be served. */
int folders_choose(struct folders *f, struct tsm_err *err);
/* Makes the folders, the links and the notes, and keeps other daemons out until the release. */
int folders_claim(struct folders *f, const struct tsm_program *p, struct tsm_err *err);
void folders_release(struct folders *f);

#endif
