/*
 * far_source.h: a source of the executor that stands for another machine. Questions and answers go
 * through bytes, as over a network, and the other side has nothing but the bytes and a directory.
 */
#ifndef FAR_SOURCE_H
#define FAR_SOURCE_H

#include "query/context/options.h"
#include "query/exec/source.h"

struct far_source {
    struct tsm_remote_source remote;
    struct tsm_query_options options; /* of the other machine */
    struct tsm_directory *directory;
    size_t asked; /* questions */
    /* Changes what goes to the other machine, or what it answers; NULL: everything arrives as it was. */
    void (*spoil_question)(struct tsm_buf *question);
    void (*spoil_answer)(struct tsm_buf *answer);
};

/* opt is what the other machine has: a directory, jobs, memory. Set remote.source as the source of
 * the query's own options. */
void far_source_open(struct far_source *s, const struct tsm_query_options *opt);
/* From now on the other machine runs whole statements. */
void far_source_run_whole(struct far_source *s);
void far_source_close(struct far_source *s);

#endif
