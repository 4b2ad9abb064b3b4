/*
 * raft/legacy.h: the log of tsm-raftd 0.1, which libraft 0.15 wrote. It is read without libraft:
 * whether all of it is here and sound, and what it says. A node takes it over at its first start.
 *
 *   snapshot-TERM-INDEX-TIME       what all entries up to INDEX had led to, as an LZ4 frame; the
 *                                  newest two are kept
 *   snapshot-TERM-INDEX-TIME.meta  who belonged to the group then
 *   FIRST-LAST                     a closed segment with these entries (raft/legacy_segment.h)
 *   open-N                         a segment that was written to, or was made ahead
 *   metadata1, metadata2           term and vote
 *
 * What a kill left is sound: a batch that was cut at the very end, files that were not finished.
 */
#ifndef TSM_RAFT_LEGACY_H
#define TSM_RAFT_LEGACY_H

#include "raft/legacy_segment.h"
#include "raft/log.h"

/* Whether dir has such a log, and no newer one. */
bool tsm_legacy_log_exists(const struct tsm_fs *fs, const char *dir);

struct tsm_legacy_log {
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_buf snapshot;       /* the newest one, unpacked; empty: there is none */
    char *snapshot_path;           /* or NULL */
    uint64_t begin, end;           /* indexes: of the snapshot, 0 without one; of the last entry */
    bool lossy;                    /* damage is in entries, or they are missing */
    struct tsm_legacy_part *parts; /* the segments */
    size_t nparts, cap;
    struct tsm_legacy_crc crc;
};

/* Reads and checks everything. Damage is TSM_ECORRUPT with a message that names the file; with
 * opt->damaged it is reported, and the rest is read. */
int tsm_legacy_log_open(const struct tsm_raft_log_options *opt, struct tsm_legacy_log *f,
                        struct tsm_err *err);

typedef void tsm_legacy_entry_fn(void *ctx, uint64_t index, const uint8_t *p, size_t len);
/* Gives each entry of ours behind the snapshot, in order; of damaged files all that is sound. The
 * bytes stay in place until the log is closed. */
void tsm_legacy_log_replay(struct tsm_legacy_log *f, tsm_legacy_entry_fn *entry, void *ctx);

void tsm_legacy_log_close(struct tsm_legacy_log *f); /* accepts a zeroed struct */

/* Puts a log of raft/log.h into the same directory, with the same content, and then removes the old
 * files. The new one counts as soon as it is complete. Indexes grow by one: a group begins with a
 * checkpoint. Nothing is done when there is no such log. */
int tsm_legacy_convert(const struct tsm_fs *fs, const char *dir,
                       const struct tsm_raft_member *member, struct tsm_str members,
                       struct tsm_err *err);

#endif
