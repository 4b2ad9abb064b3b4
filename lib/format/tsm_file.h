/*
 * format/tsm_file.h: the layout and the names of TSM files, for reader and writer.
 *
 *   header   4 bytes magic 0x16D116D1, 1 byte version 1
 *   blocks   each: 4 bytes CRC-32 (IEEE) of the block, then the block (codec/block.h)
 *   sections only in files that tsmkit wrote (format/section.h)
 *   origins  only in files that tsmkit made by compaction (see below)
 *   seal     only in files that tsmkit wrote (see below)
 *   index    per key, ascending: 2 bytes key length, key, 1 byte type, 2 bytes number of entries,
 *            then per entry, ascending in time: 8 bytes smallest time, 8 bytes largest time, 8
 *            bytes offset of the CRC, 4 bytes size of CRC and block
 *   footer   8 bytes offset of the index
 *
 * All integers are big-endian.
 *
 * The seal: InfluxDB's format has no checksum for the index. So tsmkit writes 16 bytes between the
 * last block and the index, where InfluxDB never looks: "TSMSEAL1" and the XXH3-64 of everything
 * from the index to the end of the file. A file without a seal is influxd's. Any other bytes in
 * that place are damage.
 *
 * The origins: the files that a compaction made this file from. After a crash they tell that an old
 * file is superfluous. They have 8 bytes "TSMFROM1" and 4 bytes number of origins. Each origin has
 * 4 bytes generation, 4 bytes level, 8 bytes size of the file, and 8 bytes XXH3-64 of everything
 * from its index to its end, as in its seal. Then comes the XXH3-64 of the origins. Size and digest
 * are needed because the name of an old file may be used again.
 *
 * When a compaction makes several files, each has "TSMPART1" instead of "TSMFROM1". After the
 * number of origins it has 4 bytes number of this file, from 1, and 4 bytes that are 1 in the last
 * file and 0 in the others.
 *
 * A dense file has the same name and the same parts. Its magic is "TSMD", and its blocks, summaries
 * and index are its own (docs/format/dense.md).
 *
 * Source: influxdb v1.8 tsdb/engine/tsm1/{writer,reader}.go.
 */
#ifndef TSM_FORMAT_TSM_FILE_H
#define TSM_FORMAT_TSM_FILE_H

#include <stdint.h>

#include "base/str.h"

enum {
    TSM_MAGIC = 0x16D116D1,
    TSM_DENSE_MAGIC = 0x54534D44,
    TSM_VERSION = 1,
    TSM_HEADER_SIZE = 5,
    TSM_ENTRY_SIZE = 28,
    TSM_FOOTER_SIZE = 8,
    TSM_SEAL_SIZE = 16,
    TSM_ORIGINS_SIZE = 8 + 4 + 8, /* and for each: */
    TSM_ORIGIN_SIZE = 4 + 4 + 8 + 8,
    TSM_PART_SIZE = 4 + 4,      /* in addition, in one of several outputs */
    TSM_MAX_ENTRIES = 65535,    /* per key in one file */
    TSM_LAST_LEVEL = 999999999, /* a name has no room for another digit */
};
#define TSM_SEAL_MAGIC "TSMSEAL1"
#define TSM_ORIGINS_MAGIC "TSMFROM1"
#define TSM_PART_MAGIC "TSMPART1"

#define TSM_FIRST_LATE_GENERATION 500000001u /* generations of out-of-order files start here */
#define TSM_MAX_FILE_SIZE (2048ull << 20)    /* as in InfluxDB */

struct tsm_file_name {
    uint32_t generation;
    uint32_t level; /* InfluxDB calls it sequence */
};

/* A file that another file was made from. */
struct tsm_origin {
    struct tsm_file_name name;
    uint64_t size;
    uint64_t digest;
};

/* Which of the outputs of a compaction a file is. A single output has number 1 and is the last. */
struct tsm_part {
    uint32_t number;
    bool last;
};

enum { TSM_NAME_MAX = 40 };

/* "000000007-000000002.tsm"; terminated. */
void tsm_file_name_format(char out[TSM_NAME_MAX], struct tsm_file_name name, const char *suffix);
/* False unless s is such a name with this suffix (".tsm", ".tombstone", ".tsm.tmp"). As in InfluxDB
 * the numbers may have fewer digits. So open an existing file by the name that was listed, not by a
 * formatted one. */
bool tsm_file_name_parse(struct tsm_str s, const char *suffix, struct tsm_file_name *name);
/* The CRC-32 that stands before a block: that of zlib (IEEE 802.3). */
uint32_t tsm_block_crc(const uint8_t *block, size_t len);

/* The order of files: by generation, then by level. */
int tsm_file_name_compare(struct tsm_file_name a, struct tsm_file_name b);

#endif
