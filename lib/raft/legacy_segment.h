/*
 * raft/legacy_segment.h: reading the segments of libraft's log without libraft: what they hold, and
 * where they are damaged.
 *
 * libraft ends an open segment at the first batch that does not check, as a kill leaves a batch
 * that was cut. It does not look whether sound batches follow, which prove damage: what it would
 * leave out then was acknowledged.
 */
#ifndef TSM_RAFT_LEGACY_SEGMENT_H
#define TSM_RAFT_LEGACY_SEGMENT_H

#include <stddef.h>
#include <stdint.h>

/* The checksums of libraft: CRC-32 with the polynomial 0x04C11DB7, neither reflected nor
 * inverted. */
struct tsm_legacy_crc {
    uint32_t table[256];
};
void tsm_legacy_crc_init(struct tsm_legacy_crc *c);
/* crc: 0, or the checksum of the bytes before these. */
uint32_t tsm_legacy_crc_of(const struct tsm_legacy_crc *c, uint32_t crc, const uint8_t *p,
                           size_t n);

/* A position in a segment. Bytes belong to the caller. */
struct tsm_legacy_segment {
    const struct tsm_legacy_crc *crc;
    const uint8_t *p;
    size_t len;
    size_t at; /* offset of the next batch */
    /* all batches up to len are known to be sound: their checksums are not computed again */
    bool checked;
    uint64_t budget; /* bytes that may still be read for the present call */
    /* Of the batch that was read last, what has not been taken yet: */
    size_t left; /* entries */
    const uint8_t *heads, *data;
};

/* False: it does not begin as a segment does. */
bool tsm_legacy_segment_open(struct tsm_legacy_segment *s, const struct tsm_legacy_crc *crc,
                             const uint8_t *p, size_t len);
/* Reads the next batch. False: no sound batch begins here, and s->at stays where it is. */
bool tsm_legacy_segment_next(struct tsm_legacy_segment *s);
/* Goes on to the next sound batch behind s->at, and reads it. False: there is none. */
bool tsm_legacy_segment_find(struct tsm_legacy_segment *s);

struct tsm_legacy_segment_entry {
    const uint8_t *p;
    size_t len;
    bool command; /* ours; else one of libraft's own */
};
/* Takes the next entry of that batch. False: there are no more. */
bool tsm_legacy_segment_entry(struct tsm_legacy_segment *s, struct tsm_legacy_segment_entry *e);

/* Whether there are only zeros from this offset on. */
bool tsm_legacy_segment_blank(const struct tsm_legacy_segment *s, size_t from);

#endif
