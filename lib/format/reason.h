/*
 * format/reason.h: errors that a client acts on, and that the HTTP status does not tell apart. Our
 * servers name them in a header (docs/format/node-requests.md). influxd and releases up to 0.4.0 do
 * not, so their messages are searched, and only here.
 */
#ifndef TSM_FORMAT_REASON_H
#define TSM_FORMAT_REASON_H

#include "base/buf.h"

#define TSM_REASON_HEADER "X-Tsm-Reason"
#define TSM_TYPE_PENDING "the groups cannot agree on a field type now"

enum tsm_reason {
    TSM_REASON_NONE,
    TSM_REASON_NO_DATABASE,
    TSM_REASON_NO_POLICY,
    TSM_REASON_EXPIRED, /* Points are older than their retention policy allows. */
    /* The raft index in X-Tsm-Index is another group's, or predates a disaster recovery. */
    TSM_REASON_FOREIGN_INDEX,
    TSM_REASON_NO_ADMIN,     /* Logins are required, and there is no administrator yet. */
    TSM_REASON_REVOKED,      /* The credential of a node or proxy was revoked. */
    TSM_REASON_NO_FIELDS,    /* A delete has a field in its condition. */
    TSM_REASON_BAD_REQUEST,  /* Another node's query request cannot be decoded. */
    TSM_REASON_TYPE_PENDING, /* A field's type is not agreed yet; other writes may succeed. */
    TSM_REASON_OTHER_GROUP,  /* The request is meant for another group (meta/addressee.h). */
    TSM_REASON_NO_ROUTE,
};

struct tsm_str tsm_reason_name(enum tsm_reason reason);
/* Classifies an error response by `name`, the value of its TSM_REASON_HEADER, or by HTTP status and
 * message if `name` is empty. Pass status 0 for the error message of a statement. */
enum tsm_reason tsm_reason_of(struct tsm_str name, long status, struct tsm_str message);

#endif
