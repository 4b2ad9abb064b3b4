/*
 * api/bucket.h: what the routes of InfluxDB 2's API share. A bucket is a retention policy, and
 * a request that changes one becomes a statement. After false or NULL an answer has been set.
 */
#ifndef TSM_NET_API_BUCKET_H
#define TSM_NET_API_BUCKET_H

#include <jansson.h>

#include "api/call.h"

struct tsm_bucket {
    struct tsm_str database, rp; /* rp empty: the default policy */
};

/* From "database/policy" or "database". */
struct tsm_bucket tsm_bucket_of(struct tsm_str name);

/* Gives the call a meta.db with all that was acknowledged before. Not on a network thread. */
bool tsm_bucket_enter(struct tsm_request *r);
/* The policy, if the caller has the privilege on its database. Others do not learn whether it
 * exists. Valid until tsm_bucket_change(). */
const struct tsm_rp *tsm_bucket_find(struct tsm_request *r, struct tsm_bucket b, int32_t privilege);
/* The body, a JSON object, for json_decref(). */
json_t *tsm_bucket_body(struct tsm_request *r);
/* A string of that object; empty when it is missing or null. */
bool tsm_bucket_text(struct tsm_request *r, const json_t *body, const char *name,
                     struct tsm_str *text);
/* Carries out a statement with the caller's rights. The call has no meta.db after a success. */
bool tsm_bucket_change(struct tsm_request *r, struct tsm_str database, struct tsm_str statement);

#endif
