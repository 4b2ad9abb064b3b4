/*
 * format/section.h: sections, which tsmkit puts between the last block of a TSM file and its index.
 *
 * InfluxDB reads blocks at the offsets in the index, so it never sees them. A section has a head of
 * 32 bytes, then its content:
 *
 *   8 bytes name, 8 bytes size of the content, 8 bytes XXH3-64 of the content,
 *   8 bytes XXH3-64 of the 24 bytes before
 *
 * A reader passes over sections that it does not know. The origins and the seal, which are older,
 * come behind the sections (see tsm_file.h).
 */
#ifndef TSM_FORMAT_SECTION_H
#define TSM_FORMAT_SECTION_H

#include <stddef.h>
#include <stdint.h>

enum { TSM_SECTION_HEAD = 32, TSM_SECTION_NAME = 8 };

struct tsm_section {
    char name[TSM_SECTION_NAME]; /* not terminated */
    uint64_t offset;             /* of the content in the file */
    uint64_t size;
    uint64_t digest;
};

/* offset is not written. */
void tsm_section_put(uint8_t head[TSM_SECTION_HEAD], const struct tsm_section *s);
/* Reads the head at offset `at` of a file, which stands at p. False: it is damaged, or the section
 * reaches beyond `end`. */
bool tsm_section_get(const uint8_t *p, uint64_t at, uint64_t end, struct tsm_section *s);
/* Whether the content, which stands at p, is what was written. Reads all of it. */
bool tsm_section_is_sound(const uint8_t *p, const struct tsm_section *s);

#endif
