/* tests/unit/only_shard.h: store/read/sources.h for tests that also need influxql/ast.h. */
#ifndef TESTS_ONLY_SHARD_H
#define TESTS_ONLY_SHARD_H

#include "sys/fs.h"

/* The shard that tools find for a database ("": for all). 0: none, or several. */
uint64_t only_shard(const struct tsm_fs *fs, const char *dir, const char *db);

#endif
