/* http/status.h: the statuses that this server answers with, by their names in RFC 9110. */
#ifndef TSM_HTTP_STATUS_H
#define TSM_HTTP_STATUS_H

#define TSM_HTTP_STATUSES(X)                                                   \
    X(OK, 200, "OK")                                                           \
    X(CREATED, 201, "Created")                                                 \
    X(ACCEPTED, 202, "Accepted")                                               \
    X(NO_CONTENT, 204, "No Content")                                           \
    X(PARTIAL_CONTENT, 206, "Partial Content")                                 \
    X(NOT_MODIFIED, 304, "Not Modified")                                       \
    X(BAD_REQUEST, 400, "Bad Request")                                         \
    X(UNAUTHORIZED, 401, "Unauthorized")                                       \
    X(FORBIDDEN, 403, "Forbidden")                                             \
    X(NOT_FOUND, 404, "Not Found")                                             \
    X(METHOD_NOT_ALLOWED, 405, "Method Not Allowed")                           \
    X(CONFLICT, 409, "Conflict")                                               \
    X(GONE, 410, "Gone")                                                       \
    X(LENGTH_REQUIRED, 411, "Length Required")                                 \
    X(PRECONDITION_FAILED, 412, "Precondition Failed")                         \
    X(CONTENT_TOO_LARGE, 413, "Content Too Large")                             \
    X(URI_TOO_LONG, 414, "URI Too Long")                                       \
    X(UNSUPPORTED_MEDIA_TYPE, 415, "Unsupported Media Type")                   \
    X(RANGE_NOT_SATISFIABLE, 416, "Range Not Satisfiable")                     \
    X(MISDIRECTED_REQUEST, 421, "Misdirected Request")                         \
    X(UNPROCESSABLE_CONTENT, 422, "Unprocessable Content")                     \
    X(LOCKED, 423, "Locked")                                                   \
    X(TOO_MANY_REQUESTS, 429, "Too Many Requests")                             \
    X(REQUEST_HEADER_FIELDS_TOO_LARGE, 431, "Request Header Fields Too Large") \
    X(INTERNAL_SERVER_ERROR, 500, "Internal Server Error")                     \
    X(BAD_GATEWAY, 502, "Bad Gateway")                                         \
    X(SERVICE_UNAVAILABLE, 503, "Service Unavailable")                         \
    X(GATEWAY_TIMEOUT, 504, "Gateway Timeout")                                 \
    X(VERSION_NOT_SUPPORTED, 505, "HTTP Version Not Supported")                \
    X(INSUFFICIENT_STORAGE, 507, "Insufficient Storage")

enum tsm_http_status {
#define X(name, number, phrase) TSM_HTTP_##name = (number),
    TSM_HTTP_STATUSES(X)
#undef X
};

#endif
