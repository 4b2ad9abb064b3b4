/*
 * store/inspect/verify.h: checks that data on disk are complete and undamaged: every checksum,
 * every block against its index, the order of keys and blocks, overlap among the ordered files,
 * tombstones, log segments (influxd's and tsmkit's), meta.db, and each shard against its inventory.
 *
 * Reports all faults, not only the first. Opens the files of one shard at a time. Needs 8 bytes of
 * memory for each key of the shard, and a few blocks for each thread.
 */
#ifndef TSM_STORE_VERIFY_H
#define TSM_STORE_VERIFY_H

#include "base/err.h"
#include "sys/fs.h"

enum tsm_finding {
    TSM_FINDING_FAULT,      /* damage */
    TSM_FINDING_UNREADABLE, /* the disk failed, or this user may not read the file */
    TSM_FINDING_NOTE,       /* harmless, but good to know */
};

struct tsm_verify_stats {
    uint64_t files;                       /* TSM files */
    uint64_t tombstones;                  /* tombstone files */
    uint64_t segments;                    /* of logs, influxd's and ours */
    uint64_t metas;                       /* meta.db files */
    uint64_t keys, blocks, values, bytes; /* in TSM files */
    uint64_t dense;                       /* of the files */
    uint64_t evicted;                     /* files of which only the tails were checked */
    uint64_t backups;                     /* counted by the caller */
    uint64_t faults, unreadable, notes;
};

struct tsm_verify {
    const struct tsm_fs *fs;
    unsigned jobs;
    struct tsm_str db, rp; /* in a data directory look only at these; empty: all */
    /* Gets each finding: "PATH: offset N: cause", printable, without a newline. Only one thread
     * calls it at a time. An error stops the run. */
    int (*report)(void *ctx, enum tsm_finding kind, const char *line, struct tsm_err *err);
    void *ctx;
    struct tsm_verify_stats stats; /* each call adds to these */
    const char *path; /* tells report() which shard folder or single file is checked; may be NULL */
    struct tsm_verify_listed *listed; /* private */
};

/*
 * Checks a file, or a directory with everything below it. The name tells what a file is: a
 * tombstone file, a log segment, meta.db; any other name means TSM. TSM_OK also when there were
 * faults. TSM_EUSAGE when db or rp is given and path is not a data directory. TSM_ENOTFOUND when
 * path does not exist or has nothing to check.
 */
int tsm_verify_path(struct tsm_verify *v, const char *path, struct tsm_err *err);

#endif
