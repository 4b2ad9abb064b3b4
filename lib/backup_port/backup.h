/*
 * backup_port/backup.h: the port that `influxd backup -host` and `influxd restore -host` ask.
 *
 * A request is the byte 3, a byte that says what is wanted, and a JSON object with its end of line.
 * The answer is everything up to the end of the connection:
 *
 *   1  meta.db:  0x59590101 and its length (64 bits each, big-endian), the bytes, the same for the
 *      node's JSON
 *   3  the shards of a database (empty: of all), 4: of a retention policy: {"Paths":["db/rp/1"]}
 *   0  the files of a shard that were written after a given time, as a tar archive
 *   5  the same with the blocks of a range of time: -start and -end
 *   6  makes the databases of a backup. Behind the JSON are the bytes of its meta.db. Answer:
 *      0x59590101, a number of pairs, and for each a shard's number in the backup and in request 7
 *   7  takes in the points of a shard. Instead of JSON there are the shard's number (64 bits) and a
 *      tar archive. There is no answer
 *
 * The protocol has no login. So if the API asks for one, a port on loopback serves only root and
 * the daemon's user. Restoring never changes a database that is there.
 *
 * Every backup begins with a question for meta.db. All points that were written before it are in
 * the backup.
 */
#ifndef TSM_NET_BACKUP_H
#define TSM_NET_BACKUP_H

#include "api/service.h"
#include "store/disk/room.h"
#include "sys/fs.h"
#include "sys/sockets.h"

struct tsm_api;

struct tsm_backup_options {
    const struct tsm_fs *fs;
    const char *dir;            /* the data directory */
    struct tsm_sockets sockets; /* taken over */
    struct tsm_reserve reserve;
    const struct tsm_service *service;
    const struct tsm_api *api;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    /* Gets service->ctx and a shard that seems to be damaged; may be NULL. */
    void (*suspect)(void *node, uint64_t shard);
};

struct tsm_backup;

/* Serves one request at a time, on a thread of its own. While a restore is under way, all but its
 * shards wait. */
struct tsm_backup *tsm_backup_start(const struct tsm_backup_options *opt);
/* Stores the shards that a restore has sent, and returns false if that fails. The clients of other
 * requests see an error. NULL is allowed. */
bool tsm_backup_stop(struct tsm_backup *b);

#endif
