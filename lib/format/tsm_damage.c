/* format/tsm_damage.c: verifies all checksums of a data file. */
#include "format/tsm_damage.h"

#include "format/tsm_reader.h"
#include "base/banned.h"

bool tsm_file_has_damage(const struct tsm_fs *fs, const char *path)
{
    struct tsm_reader *r;
    int rc = tsm_reader_open_bare(fs, path, &r, NULL);
    if (rc == TSM_OK)
        rc = tsm_reader_check_sections(r, NULL);
    for (size_t i = 0; rc == TSM_OK && i < r->nkeys; i++)
        for (size_t j = 0; rc == TSM_OK && j < tsm_reader_entries(r, i); j++) {
            struct tsm_entry e = tsm_reader_entry(r, i, j);
            const uint8_t *p;
            size_t len;
            rc = tsm_reader_block(r, &e, &p, &len, NULL);
        }
    tsm_reader_close(r);
    return rc == TSM_ECORRUPT;
}
