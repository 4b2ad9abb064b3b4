/*
 * objects/scan.h: a store reads TSM files that it keeps, for a machine that has evicted them.
 *
 * The question is "most", the number of files, their names, and the text of
 * query/exec/remote/question.h, packed by base/pack.h. The files are read as one shard, in which a
 * later one wins; they have no deletes. The answer is a stream of rows
 * (query/context/rows_stream.h). It has at most `most` bytes: whoever asks would rather read the
 * files itself than get a longer one.
 */
#ifndef TSM_NET_SCAN_H
#define TSM_NET_SCAN_H

#include "objects/object_dir.h"
#include "query/context/control.h"
#include "query/context/rows_stream.h"

/* Appends the answer. TSM_ENOTFOUND: the store does not have all of the files. TSM_ECORRUPT: the
 * question cannot be read, or one of the files. TSM_ELIMIT: the answer would be too long, or take
 * too much memory. */
int tsm_objects_scan(const struct tsm_fs *fs, const struct tsm_object_dir *d,
                     struct tsm_str question, struct tsm_query_control *control,
                     struct tsm_buf *answer, struct tsm_err *err);

#endif
