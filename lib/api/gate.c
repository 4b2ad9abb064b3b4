/*
 * api/gate.c: checks the length, the encoding and the kind of a body. Devices and curl send any
 * Content-Type, so the first bytes tell the kind. A body of no known kind is left to the decoder.
 */
#include "api/gate.h"

#include <ctype.h>
#include <snappy-c.h>

#include "base/assert.h"
#include "base/protobuf.h"
#include "base/release.h"
#include "base/utf8.h"
#include "api/call.h"
#include "api/prometheus.h"
#include "api/spares.h"
#include "base/banned.h"

constexpr size_t UNPACKED_MAX = 256 << 20; /* bytes, when max_body is 0 */
constexpr size_t USUAL_RATIO = 8;          /* of snappy for labels */

enum kind { UNKNOWN, COMPRESSED, FORM, JSON, METRICS, TRACES, LOGS, REMOTE_WRITE, REMOTE_READ };

static const char *const KINDS[] = {
    [COMPRESSED] = "compressed in a way that Content-Encoding does not name",
    [FORM] = "a multipart form",
    [JSON] = "JSON",
    [METRICS] = "OTLP's metrics, for /v1/metrics",
    [TRACES] = "OTLP's traces",
    [LOGS] = "OTLP's logs",
    [REMOTE_WRITE] = "remote write, for /api/v1/prom/write",
    [REMOTE_READ] = "remote read, for /api/v1/prom/read",
};

static bool is_otlp_type(struct tsm_request *r)
{
    struct tsm_str type = tsm_media_type(r->content_type, &r->arena);
    return tsm_str_eq(type, TSM_STR("application/x-protobuf")) ||
           tsm_str_eq(type, TSM_STR("application/json"));
}

static bool is_remote_write_type(struct tsm_request *r)
{
    return tsm_prometheus_version_of(r->content_type) != TSM_PROMETHEUS_UNKNOWN;
}

/* Every route takes gzip, which the server has unpacked by now. */
static const struct gate {
    const char *takes;
    unsigned kinds;                      /* a bit for each, besides UNKNOWN */
    bool snappy;                         /* always, even without the header, as in influxd */
    bool (*type)(struct tsm_request *r); /* nullptr: any Content-Type */
} GATES[] = {
    [TSM_GATE_LINES] = {.takes = "line protocol, plain or with Content-Encoding gzip"},
    [TSM_GATE_OTLP] = {.takes = "OTLP's metrics with Content-Type application/x-protobuf or "
                                "application/json, plain or with Content-Encoding gzip",
                       .kinds = 1 << METRICS | 1 << JSON,
                       .type = is_otlp_type},
    [TSM_GATE_REMOTE_WRITE] = {.takes =
                                   "remote write with Content-Encoding snappy, and Content-Type "
                                   "application/x-protobuf with proto=prometheus.WriteRequest "
                                   "or proto=io.prometheus.write.v2.Request",
                               .kinds = 1 << REMOTE_WRITE,
                               .snappy = true,
                               .type = is_remote_write_type},
    [TSM_GATE_REMOTE_READ] = {.takes = "remote read with Content-Encoding snappy",
                              .kinds = 1 << REMOTE_READ,
                              .snappy = true},
    [TSM_GATE_OPENTSDB] = {.takes = "OpenTSDB's JSON, plain or with Content-Encoding gzip",
                           .kinds = 1 << JSON},
};

/* ---- the kind of a body ---------------------------------------------------------------------- */

/* Descends to the first field that only one of the schemas has. A path has a byte for each level:
 * the field's number << 3 | its wire type. A field's kind counts unless one inside it tells. */
static enum kind kind_of_protobuf(struct tsm_str message, uint64_t path)
{
    static const struct {
        uint32_t path;
        enum kind kind;
    } signs[] = {
        {0x0a, UNKNOWN},          /* a series, a query or a resource */
        {0x0a08, REMOTE_READ},    /* its start */
        {0x0a10, REMOTE_READ},    /* its end */
        {0x0a0a, UNKNOWN},        /* a label, or the resource's attributes */
        {0x0a0a12, REMOTE_WRITE}, /* the label's value */
        {0x0a12, UNKNOWN},        /* a sample or a scope */
        {0x0a1209, REMOTE_WRITE}, /* the sample's value */
        {0x0a1212, METRICS},      /* a metric, a span or a log record */
        {0x0a121239, TRACES},     /* its start */
        {0x0a121209, LOGS},       /* its time */
        {0x0a121210, LOGS},       /* its severity */
        {0x0a121259, LOGS},       /* when it was observed */
        {0x2a, UNKNOWN},          /* a series of remote write 2.0 */
        {0x2a12, REMOTE_WRITE},   /* a sample */
    };
    struct tsm_pb_reader r = {(const uint8_t *)message.p, (const uint8_t *)message.p + message.n};
    enum kind kind = UNKNOWN;
    for (struct tsm_pb_field f; !kind && tsm_pb_next(&r, &f) > 0;) {
        uint64_t here = path << 8 | (uint8_t)*f.raw.p;
        for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
            if (signs[i].path == here && !(f.bytes.n && (kind = kind_of_protobuf(f.bytes, here))))
                kind = signs[i].kind;
    }
    return kind;
}

/* Snappy has no magic number, and a short text can be valid snappy by chance. */
static bool is_compressed(struct tsm_str body)
{
    /* gzip, zlib, zstd, lz4, snappy's frames, xz, zip and bzip2 */
    static const char *const magic[] = {"\x1f\x8b",   "x\x01",       "x\x9c",    "x\xda",
                                        "(\xb5/\xfd", "\x04\"M\x18", "\xff\x06", "\3757zXZ",
                                        "PK\x03\x04", "BZh91AY"};
    for (size_t i = 0; i < sizeof magic / sizeof *magic; i++)
        if (tsm_str_starts(body, tsm_str_of(magic[i])))
            return true;
    struct tsm_str head = tsm_str(body.p, body.n < 128 ? body.n : 128);
    bool text = !isspace((uint8_t)*head.p) && tsm_utf8_valid(head);
    for (size_t i = 0; text && i < head.n; i++)
        text = (uint8_t)head.p[i] >= ' ' || isspace((uint8_t)head.p[i]);
    return !text && body.n > 1 && snappy_validate_compressed_buffer(body.p, body.n) == SNAPPY_OK;
}

static enum kind kind_of(struct tsm_request *r)
{
    struct tsm_str body = tsm_buf_view(&r->body);
    if (!body.n)
        return UNKNOWN;
    enum kind kind = *body.p == '\n' || *body.p == '"' ? kind_of_protobuf(body, 0) : UNKNOWN;
    if (kind)
        return kind;
    if (is_compressed(body))
        return COMPRESSED;
    if (*body.p == '-' &&
        tsm_str_starts(tsm_media_type(r->content_type, &r->arena), TSM_STR("multipart/")))
        return FORM;
    if (*body.p != '{' && *body.p != '[')
        return UNKNOWN;
    while (isspace((uint8_t)body.p[body.n - 1]))
        body.n--;
    return body.p[body.n - 1] == (*body.p == '{' ? '}' : ']') ? JSON
                                                              : UNKNOWN; /* no point ends so */
}

/* ---- the gate -------------------------------------------------------------------------------- */

static bool refuse(struct tsm_request *r, const struct gate *g, const char *what, const char *which)
{
    tsm_request_error(r, TSM_HTTP_UNSUPPORTED_MEDIA_TYPE, "%s %.100s: %s takes %s", what, which,
                      r->route->path, g->takes);
    return false;
}

void tsm_gate_undecoded(struct tsm_request *r, int rc, const struct tsm_err *err)
{
    if (rc == TSM_EBUSY)
        tsm_request_lacks_memory(r, err->msg);
    else if (rc == TSM_EUSAGE)
        tsm_request_error(r, TSM_HTTP_UNSUPPORTED_MEDIA_TYPE, "%s", err->msg);
    else
        tsm_request_error(r, rc == TSM_ELIMIT ? TSM_HTTP_CONTENT_TOO_LARGE : TSM_HTTP_BAD_REQUEST,
                          "%s", err->msg);
}

/* Unpacks snappy in the body's place. */
static bool unpack(struct tsm_request *r, const struct gate *g, bool announced)
{
    size_t most = r->opt->max_body ? (size_t)r->opt->max_body : UNPACKED_MAX;
    struct tsm_spares *spares = tsm_call(r)->api->spares;
    struct tsm_buf out = {};
    struct tsm_err err;
    if (r->body.len >= TSM_SPARES_BODY / USUAL_RATIO)
        tsm_spares_take_body(spares, &out);
    int rc = tsm_prometheus_unpack(r->body.data, r->body.len, most, &out, &err);
    tsm_spares_keep_body(spares, &r->body);
    tsm_buf_release(&r->body);
    r->body = out;
    if (rc == TSM_ELIMIT)
        tsm_request_error(r, TSM_HTTP_CONTENT_TOO_LARGE, "Request Entity Too Large");
    else if (rc == TSM_EPARSE && !announced)
        refuse(r, g, "the body is", "not snappy");
    else if (rc != TSM_OK)
        tsm_gate_undecoded(r, rc, &err);
    return rc == TSM_OK;
}

bool tsm_gate_passes(struct tsm_request *r, enum tsm_gate gate)
{
    TSM_ASSERT(gate < sizeof GATES / sizeof *GATES && !r->status);
    const struct gate *g = &GATES[gate];
    struct tsm_str encoding = r->content_encoding;
    bool snappy = g->snappy && tsm_str_eq(encoding, TSM_STR("snappy"));
    if (!tsm_request_field(r, "Content-Length").n && !tsm_request_field(r, "Transfer-Encoding").n) {
        tsm_request_error(r, TSM_HTTP_LENGTH_REQUIRED,
                          "the request needs Content-Length, or Transfer-Encoding: chunked");
        return false;
    }
    if (encoding.n && !snappy && !tsm_str_eq(encoding, TSM_STR("gzip")))
        return refuse(r, g, "unsupported Content-Encoding", encoding.p);
    if (g->type && !g->type(r))
        return refuse(r, g, "unsupported Content-Type",
                      r->content_type.n ? r->content_type.p : "(none)");
    if (g->snappy && !unpack(r, g, snappy))
        return false;
    /* Our own programs pass on points that were accepted, whatever bytes their names begin with. */
    if (gate == TSM_GATE_LINES && tsm_request_field(r, TSM_RELEASE_HEADER).n)
        return true;
    enum kind kind = kind_of(r);
    return !kind || (g->kinds >> kind & 1) || refuse(r, g, "the body is", KINDS[kind]);
}
