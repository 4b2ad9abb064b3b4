/*
 * objects/objects.h: a store: an HTTP server that keeps objects for pools (pool/pool.h).
 *
 * PUT    /objects/NAME   stores the body. Content-Length is needed. 201: it is durable. 409: there
 *                        is a newer version. 422: other bytes have come than X-Tsm-Digest says.
 *                        507: the store is full; it says so before the body is sent
 * GET    /objects/NAME   the content, or a part of it (Range: bytes=…); HEAD is the same without it
 * POST   /objects/NAME?from=URL&limit=BYTES
 *                        fetches the newest version from another store, so many bytes a second
 * POST   /objects/NAME?check
 *                        202: reads the object again soon, and sets it aside if it is damaged
 * DELETE /objects/NAME   leaves a mark, so that no other store brings the object back
 * DELETE /objects/NAME?forget=VERSION
 *                        removes the versions up to this one, and leaves no mark
 * GET    /objects?prefix=TEXT
 *                        a line for each object: DIGEST SIZE VERSION NAME; "gone" is the digest of
 *                        one that was removed
 * POST   /scan           answers a question about TSM files (objects/scan.h). 404: some of them
 *                        are not here. 413: the answer is too long
 * GET    /ping           204, for anybody
 * GET    /status         free and total bytes, what scrubbing has found, questions that were
 *                        answered, and bytes that were sent, as JSON
 *
 * X-Tsm-Digest and X-Tsm-Version are headers of requests and answers: see object_dir.h. Both are
 * hexadecimal, and may be left out of a request.
 *
 * Who asks needs a token (pool/store_token.h). A store that knows no secret serves its own machine
 * alone.
 */
#ifndef TSM_NET_OBJECTS_H
#define TSM_NET_OBJECTS_H

#include "http/server.h"
#include "store/disk/room.h"

struct tsm_objects_options {
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_reserve reserve;
    int64_t scrub_interval; /* nanoseconds; 0: never */
    /* Each signs tokens; NULL: none. The file has a secret on each line, and is read for each
     * request, so that it can change. */
    const char *secret, *secret_file;
};

struct tsm_objects;

/* Texts of opt are copied; http->settings is not used. */
int tsm_objects_start(const struct tsm_http_options *http, const struct tsm_objects_options *opt,
                      struct tsm_objects **s, struct tsm_err *err);
unsigned tsm_objects_port(const struct tsm_objects *s);
int tsm_objects_reload(struct tsm_objects *s, const struct tsm_http_options *http,
                       struct tsm_err *err);
/* As tsm_http_stop(); then frees. */
void tsm_objects_stop(struct tsm_objects *s, int64_t grace);

#endif
