/* format/tsm_damage.h: detects damage in a data file without knowing the file's digest. */
#ifndef TSM_FORMAT_TSM_DAMAGE_H
#define TSM_FORMAT_TSM_DAMAGE_H

#include "sys/fs.h"

/* Returns true if the file's structure or a checksum is wrong, but false if open() fails. */
bool tsm_file_has_damage(const struct tsm_fs *fs, const char *path);

#endif
