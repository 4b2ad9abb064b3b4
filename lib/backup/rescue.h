/*
 * backup/rescue.h: the restore of a damaged backup (--skip-corrupt), for all kinds of backup.
 *
 * The files are put into the new directory as they are, and repaired there before it gets its
 * meta.db. The backup is never changed.
 */
#ifndef TSM_BACKUP_RESCUE_H
#define TSM_BACKUP_RESCUE_H

#include "backup/content.h"

#define TSM_RESCUE_HINT "--skip-corrupt restores all that is intact, into a new directory"

struct tsm_rescue {
    const struct tsm_fs *fs;
    const char *dir; /* the new directory; the caller keeps other programs out */
    void (*say)(void *ctx, const char *message); /* gets each damage, and what it costs */
    void *ctx;
    bool no_catalog; /* The manifest's is empty, because the real one is lost. */
    bool damaged;    /* result: say() was called */
};

void tsm_rescue_say(struct tsm_rescue *r, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends TSM_RESCUE_HINT to the message if rc is TSM_ECORRUPT. Returns rc. */
int tsm_rescue_offer(int rc, struct tsm_err *err);

/* In place of a manifest: adds the files that `dir` or its inventories have, with their paths. */
int tsm_rescue_find(const struct tsm_fs *fs, const char *dir, struct tsm_manifest *m,
                    struct tsm_err *err);
/* Puts each file into r->dir, from its path or else from its pool. A tail gives way to its evicted
 * file. A missing or damaged file gets a fault. */
int tsm_rescue_fetch(struct tsm_rescue *r, struct tsm_content *c, struct tsm_manifest *m,
                     struct tsm_err *err);
/* Repairs the files in r->dir that have a fault or no digest, and names the losses and the gaps.
 * Then m describes the directory, and its catalog also has the shards that are newer than it. */
int tsm_rescue_mend(struct tsm_rescue *r, struct tsm_manifest *m, struct tsm_err *err);

#endif
