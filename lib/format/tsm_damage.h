/* format/tsm_damage.h: tells a damaged data file from a different one, without a digest. */
#ifndef TSM_FORMAT_TSM_DAMAGE_H
#define TSM_FORMAT_TSM_DAMAGE_H

#include "sys/fs.h"

/* Whether its structure or any checksum is wrong. False if it cannot be opened. */
bool tsm_file_has_damage(const struct tsm_fs *fs, const char *path);

#endif
