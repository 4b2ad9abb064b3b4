/*
 * format/reason.h: errors that a client acts on, and that the HTTP status does not tell apart. Our
 * servers name them in a header (docs/format/node-requests.md). influxd and releases up to 0.4.0 do
 * not, so their messages are searched, and only here.
 */
#ifndef TSM_FORMAT_REASON_H
#define TSM_FORMAT_REASON_H

#include "base/buf.h"

#define TSM_REASON_HEADER "X-Tsm-Reason"
#define TSM_TYPE_UNSETTLED "the groups cannot agree on a field type now"

enum tsm_reason {
    TSM_REASON_NONE,
    TSM_REASON_NO_DATABASE,
    TSM_REASON_NO_POLICY,
    TSM_REASON_EXPIRED,       /* points are older than their retention policy */
    TSM_REASON_FOREIGN_INDEX, /* X-Tsm-Index is of another group, or from before a recovery */
    TSM_REASON_NO_ADMIN,      /* logins are required, and there is no administrator yet */
    TSM_REASON_REVOKED,       /* the credential of a node or proxy */
    TSM_REASON_NO_FIELDS,     /* a delete has a field in its condition */
    TSM_REASON_BAD_QUESTION,  /* query/exec/remote/question.h */
    TSM_REASON_UNSETTLED,     /* a field type of this write; the group takes others */
    TSM_REASON_OTHER_GROUP,   /* meta/addressee.h */
    TSM_REASON_NO_ROUTE,
};

struct tsm_str tsm_reason_name(enum tsm_reason reason);
/* name: the value of the header. If it is empty, the status and the message decide. status 0: the
 * message is that of a statement. */
enum tsm_reason tsm_reason_of(struct tsm_str name, long status, struct tsm_str message);

#endif
