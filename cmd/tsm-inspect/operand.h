/* tsm-inspect/operand.h: what export and diff read: files, a directory, a backup or a server. */
#ifndef TSM_CMD_INSPECT_OPERAND_H
#define TSM_CMD_INSPECT_OPERAND_H

#include "backup/cluster.h"
#include "tsm-inspect/inspect.h"
#include "tsm-inspect/server_copy.h"

struct tsm_operand {
    const char *name; /* the path or URL, without a password */
    struct tsm_client *client;
    struct tsm_temp_dir copy;
    struct tsm_cluster_backup cluster;
    struct tsm_manifest folder;     /* the last folder's manifest; only its catalog is used */
    const struct tsm_meta *catalog; /* NULL if the operand has no readable catalog */
    bool may_be_empty;              /* input: -b and -p need not match any shard */
    bool only_served;               /* input: a shard that the catalog lacks counts as empty */
    /* input: a server must catch up first, and one group's directory of a cluster is refused */
    bool current;
};

/* Adds the operand's shards to s. They can be opened
 * until tsm_operand_close(), which is also needed after an error. */
int tsm_operand_open(struct tsm_inspect *in, const char *text, struct tsm_operand *o,
                     struct tsm_sources *s, struct tsm_err *err);
void tsm_operand_close(struct tsm_operand *o);
/* Returns TSM_EUSAGE if the shards are of several policies, unless in->header or in->influx is set.
 * Records which names of --where are tags in the shards. Call it before any output. */
int tsm_operand_check(struct tsm_inspect *in, const struct tsm_sources *s, struct tsm_err *err);
/* Opens a shard with only the selected keys. The caller closes it, also after an error. */
int tsm_operand_shard(struct tsm_inspect *in, const struct tsm_shard_source *s,
                      const struct tsm_damage *damage, struct tsm_shard **shard,
                      struct tsm_err *err);
/* Returns the error for options that select no point, and discards the buffered header. */
int tsm_operand_no_match(struct tsm_inspect *in, struct tsm_err *err);

#endif
