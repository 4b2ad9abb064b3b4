/* format/file_verify.h: checks a data file, the local remainder of a data file that was moved to
 * object storage, or a tombstone file for corruption. */
#ifndef TSM_FORMAT_FILE_VERIFY_H
#define TSM_FORMAT_FILE_VERIFY_H

#include "format/tsm_reader.h"

/* A caller selects the parts to verify, and a finding names the part that is wrong. */
enum tsm_file_part {
    TSM_VERIFY_ACCESS = 1 << 0,     /* The file opens, and no page of it fails while it is read. */
    TSM_VERIFY_TOMBSTONES = 1 << 1, /* The file is a tombstone file, which has no further parts. */
    TSM_VERIFY_INDEX = 1 << 2,      /* Header, footer, index and its checksum are always checked. */
    TSM_VERIFY_LAYOUT = 1 << 3,     /* The blocks follow each other in the order of the index. */
    TSM_VERIFY_SECTIONS = 1 << 4,
    /* This flag verifies each block's checksum. It, _DECODING and _VALUES read all blocks at rising
     * cost; select at most one. If the blocks are only in object storage, the first two fail with
     * TSM_EAWAY, and the third is skipped. */
    TSM_VERIFY_CHECKSUMS = 1 << 5,
    TSM_VERIFY_DECODING = 1 << 6, /* A query would accept each block. */
    TSM_VERIFY_VALUES = 1 << 7,   /* The order and number of a block's values are right, too. */
    /* Each block's stored count, sum and extremes match its values. Requires TSM_VERIFY_VALUES. */
    TSM_VERIFY_SUMMARIES = 1 << 8,
    TSM_VERIFY_NAMES = 1 << 9, /* Each key consists of a valid series and a field. */
    TSM_VERIFY_STRUCTURE = TSM_VERIFY_ACCESS | TSM_VERIFY_LAYOUT | TSM_VERIFY_SECTIONS,
    TSM_VERIFY_CONTENT = TSM_VERIFY_VALUES | TSM_VERIFY_SUMMARIES | TSM_VERIFY_NAMES,
};

struct tsm_file_finding {
    enum tsm_file_part part;
    int code; /* the error code, or TSM_OK if the finding is harmless */
    char *message;
};

struct tsm_file_check {
    const struct tsm_fs *fs;
    const char *path;
    struct tsm_map_file *map;        /* an optional mapping to read instead; the caller closes it */
    const struct tsm_reader *reader; /* an optional open reader, used instead of opening the file */
    unsigned parts;                  /* a set of enum tsm_file_part */
    size_t from, to;                 /* the range of keys whose blocks are read; to = 0 means all */
    bool all;                        /* true to go on after a fault */

    /* tsm_file_verify() sets the members from here on. This array lists the problems found. */
    struct tsm_file_finding *findings;
    size_t n, cap;
    struct tsm_err first;    /* the first finding that is not harmless */
    uint64_t blocks, values; /* how many were checked; values count only with TSM_VERIFY_VALUES */
};

/* Verifies a file and returns its first error. The caller releases the findings stored in c. */
int tsm_file_verify(struct tsm_file_check *c, struct tsm_err *err);
void tsm_file_check_release(struct tsm_file_check *c);
/* Calls tsm_file_verify() for a caller that needs only the first fault. */
int tsm_file_first_fault(const struct tsm_fs *fs, const char *path, unsigned parts,
                         struct tsm_err *err);
/* Returns true if a data file's index, optional sections or block checksums are corrupt. Other
 * errors, such as a failed open(), give false. */
bool tsm_file_has_damage(const struct tsm_fs *fs, const char *path);

/* Appends text with control characters as \xNN. */
void tsm_add_printable(struct tsm_buf *out, struct tsm_str text);
/* Appends "'KEY' from TIME to TIME", for messages. */
void tsm_add_block_name(struct tsm_buf *out, struct tsm_str key, int64_t tmin, int64_t tmax);

#endif
