/*
 * api/otlp.c: walks from resources over scopes and metrics to data points. Fields may come in any
 * order, so a message is read twice: for what it says itself, and for the messages below it.
 */
#include "api/otlp.h"

#include <math.h>
#include <stdckdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/num.h"
#include "base/time.h"
#include "api/otlp_tags.h"
#include "base/banned.h"

enum {
    REQUEST_RESOURCE = TSM_OTLP_BYTES(1),
    GROUP_ORIGIN = TSM_OTLP_BYTES(1), /* of ResourceMetrics and ScopeMetrics */
    GROUP_MEMBER = TSM_OTLP_BYTES(2),
    RESOURCE_ATTRIBUTE = TSM_OTLP_BYTES(1),
    SCOPE_NAME = TSM_OTLP_BYTES(1),
    SCOPE_VERSION = TSM_OTLP_BYTES(2),
    SCOPE_ATTRIBUTE = TSM_OTLP_BYTES(3),
    METRIC_NAME = TSM_OTLP_BYTES(1),
    METRIC_UNIT = TSM_OTLP_BYTES(3),
    GAUGE = TSM_OTLP_BYTES(5),
    SUM = TSM_OTLP_BYTES(7),
    HISTOGRAM = TSM_OTLP_BYTES(9),
    EXPONENTIAL = TSM_OTLP_BYTES(10),
    SUMMARY = TSM_OTLP_BYTES(11),
    METRIC_METADATA = TSM_OTLP_BYTES(12),
    DATA_POINT = TSM_OTLP_BYTES(1),
    DATA_TEMPORALITY = TSM_OTLP_VARINT(2),
    DATA_MONOTONIC = TSM_OTLP_VARINT(3),
    POINT_START = TSM_OTLP_FIXED(2),
    POINT_TIME = TSM_OTLP_FIXED(3),
    POINT_ATTRIBUTE = TSM_OTLP_BYTES(7), /* not of a histogram */
    POINT_FLAGS = TSM_OTLP_VARINT(8),    /* likewise */
    POINT_COUNT = TSM_OTLP_FIXED(4),     /* not of a number */
    POINT_SUM = TSM_OTLP_FIXED(5),       /* likewise */
    NUMBER_DOUBLE = TSM_OTLP_FIXED(4),
    NUMBER_EXEMPLAR = TSM_OTLP_BYTES(5),
    NUMBER_INT = TSM_OTLP_FIXED(6),
    HISTOGRAM_COUNTS = 6, /* these two are packed or not */
    HISTOGRAM_BOUNDS = 7,
    HISTOGRAM_EXEMPLAR = TSM_OTLP_BYTES(8),
    HISTOGRAM_ATTRIBUTE = TSM_OTLP_BYTES(9),
    HISTOGRAM_FLAGS = TSM_OTLP_VARINT(10),
    HISTOGRAM_MIN = TSM_OTLP_FIXED(11),
    HISTOGRAM_MAX = TSM_OTLP_FIXED(12),
    SUMMARY_QUANTILE = TSM_OTLP_BYTES(6),
    QUANTILE_RANK = TSM_OTLP_FIXED(1),
    QUANTILE_VALUE = TSM_OTLP_FIXED(2),
};
enum { DELTA = 1, CUMULATIVE = 2 };
enum { NO_RECORDED_VALUE = 1 };  /* a flag */
enum { NAMES_MOST = 256 << 20 }; /* bytes; see api/point_maker.h */
enum { BOUNDS_MOST = 10000, WORD = 8 };

#define START TSM_STR("start_time_unix_nano")

/* What a series counted before an older start belongs to no known interval. */
constexpr int64_t YOUNG = 10 * TSM_MINUTE;

/* The fields of a data point that are no lists. Those of 8 bytes are kept as they came; p NULL:
 * missing. */
struct point {
    struct tsm_str start, time, value, count, sum, min, max;
    bool integer;
    uint64_t flags, exemplars;
};

/* A point whose series is to get zeros at this time. */
struct young {
    uint32_t point;
    bool summary;
    int64_t time;
};

struct walk {
    const struct tsm_otlp_options *opt;
    struct tsm_otlp_reading r;
    struct tsm_maker d;
    struct tsm_otlp_dropped *dropped;
    struct tsm_otlp_tags own, resource, library, scope, all;
    /* To twice the number of a point, plus 1 for a delta: */
    struct tsm_map firsts; /* from a key, for its first point */
    struct tsm_map others; /* from key and time */
    struct young *young;
    size_t nyoung, capyoung;
    /* The resource at hand: */
    bool from_sdk;
    bool anonymous; /* an SDK's own resource, which all processes of a service share */
    /* The metric at hand: */
    struct tsm_str name;
    uint32_t kind;
    bool counter, delta;
    bool accumulates; /* its points count from their start time */
    /* The bounds or quantiles of the data point at hand, and the value for each: */
    struct tsm_buf bounds, values;
    /* The last bounds that were printed. Most points have those of the one before. */
    struct tsm_buf named;
    struct tsm_str *names, longest;
};

static inline uint32_t next(struct walk *w, struct tsm_str *message, struct tsm_pb_field *f)
{
    return w->d.bytes > w->d.most ? 0 : tsm_otlp_next(&w->r, message, f);
}

static uint64_t word(struct tsm_str s)
{
    return s.p ? tsm_get_le64((const uint8_t *)s.p) : 0;
}

static double real(struct tsm_str s)
{
    union {
        uint64_t bits;
        double f;
    } v = {word(s)};
    return v.f;
}

static struct tsm_str item(const struct tsm_buf *list, size_t i)
{
    return tsm_str((const char *)list->data + i * WORD, WORD);
}

static void reject(struct walk *w, const char *cause)
{
    tsm_maker_reject(&w->d, w->name, cause, 1);
}

/* For tags that were joined, and became no key. */
static void count_tags(struct walk *w, const struct tsm_otlp_tags *t)
{
    w->d.bytes += tsm_min_u64(t->length, TSM_KEY_MAX);
}

/* ---- reading a data point -------------------------------------------------------------------- */

static void read_quantile(struct walk *w, struct tsm_str quantile)
{
    static const char zero[WORD];
    const char *rank = zero, *value = zero;
    struct tsm_pb_field f;
    for (uint32_t id; (id = next(w, &quantile, &f));)
        if (id == QUANTILE_RANK)
            rank = f.bytes.p;
        else if (id == QUANTILE_VALUE)
            value = f.bytes.p;
    tsm_buf_add(&w->bounds, rank, WORD);
    tsm_buf_add(&w->values, value, WORD);
}

static void read_of_histogram(struct walk *w, uint32_t id, const struct tsm_pb_field *f,
                              struct point *p)
{
    if (f->number == HISTOGRAM_COUNTS || f->number == HISTOGRAM_BOUNDS) {
        w->r.ended |= f->bytes.n % WORD != 0;
        tsm_buf_str(f->number == HISTOGRAM_COUNTS ? &w->values : &w->bounds, f->bytes);
    } else if (id == HISTOGRAM_MIN) {
        p->min = f->bytes;
    } else if (id == HISTOGRAM_MAX) {
        p->max = f->bytes;
    }
    p->exemplars += id == HISTOGRAM_EXEMPLAR;
}

static void read_point(struct walk *w, struct tsm_str message, struct point *p)
{
    bool histogram = w->kind == HISTOGRAM, number = !histogram && w->kind != SUMMARY;
    struct tsm_pb_field f;
    tsm_buf_reset(&w->bounds);
    tsm_buf_reset(&w->values);
    for (uint32_t id; (id = next(w, &message, &f));) {
        if (id == (histogram ? HISTOGRAM_ATTRIBUTE : POINT_ATTRIBUTE)) {
            tsm_otlp_tags_read(&w->own, &w->r, f.bytes);
        } else if (id == POINT_START) {
            p->start = f.bytes;
        } else if (id == POINT_TIME) {
            p->time = f.bytes;
        } else if (id == (histogram ? HISTOGRAM_FLAGS : POINT_FLAGS)) {
            p->flags = f.value;
        } else if (number && (id == NUMBER_DOUBLE || id == NUMBER_INT)) {
            p->value = f.bytes;
            p->integer = id == NUMBER_INT;
        } else if (number) {
            p->exemplars += id == NUMBER_EXEMPLAR;
        } else if (id == POINT_COUNT) {
            p->count = f.bytes;
        } else if (id == POINT_SUM) {
            p->sum = f.bytes;
        } else if (histogram) {
            read_of_histogram(w, id, &f, p);
        } else if (id == SUMMARY_QUANTILE) {
            read_quantile(w, f.bytes);
        }
    }
}

/* Why it cannot be stored, apart from its key; NULL: it can. */
static const char *find_fault(const struct walk *w, const struct point *p)
{
    size_t bounds = w->bounds.len / WORD, values = w->values.len / WORD;
    if (!word(p->time) || word(p->time) > TSM_TIME_MAX)
        return "the time is missing or outside the range";
    if (p->value.p && !p->integer && !isfinite(real(p->value)))
        return "NaN and infinities cannot be stored";
    if (bounds > BOUNDS_MOST)
        return "more than 10000 buckets or quantiles";
    if (values && values != bounds && values != bounds + 1)
        return "the numbers of buckets and bounds do not match";
    int64_t total = 0;
    for (size_t i = 0; i < values && w->kind == HISTOGRAM && total >= 0; i++)
        total = ckd_add(&total, total, word(item(&w->values, i))) ? -1 : total;
    if (total < 0 || word(p->count) > INT64_MAX)
        return "a count is too large";
    for (size_t i = 0; i < bounds; i++) {
        double bound = real(item(&w->bounds, i));
        if (isnan(bound) || (w->kind == HISTOGRAM && i && bound < real(item(&w->bounds, i - 1))))
            return "the bounds or quantiles are no ascending numbers";
    }
    return NULL;
}

/* ---- its fields ------------------------------------------------------------------------------ */

static void name_bounds(struct walk *w)
{
    size_t n = w->bounds.len / WORD;
    if (w->names && tsm_str_eq(tsm_buf_view(&w->bounds), tsm_buf_view(&w->named)))
        return;
    tsm_buf_reset(&w->named);
    tsm_buf_str(&w->named, tsm_buf_view(&w->bounds));
    w->names = tsm_realloc_array(w->names, n + 1, sizeof *w->names);
    w->names[n] = TSM_STR("+Inf");
    w->longest = START;
    for (size_t i = 0; i < n; i++) {
        char text[TSM_NUM_MAX];
        double bound = real(item(&w->bounds, i));
        w->names[i] = isinf(bound)
                          ? tsm_str_of(bound > 0 ? "+Inf" : "-Inf")
                          : tsm_arena_str(&w->d.out->arena,
                                          tsm_str(text, tsm_format_float_plain(text, bound)));
        w->d.bytes += w->names[i].n;
        if (w->names[i].n > w->longest.n)
            w->longest = w->names[i];
    }
}

static void put_integer(struct walk *w, struct tsm_str name, uint64_t bits)
{
    tsm_maker_field(&w->d, (struct tsm_field){name, TSM_INTEGER, {.i = (int64_t)bits}});
}

static void put_float(struct walk *w, struct tsm_str name, double value)
{
    if (isfinite(value))
        tsm_maker_field(&w->d, (struct tsm_field){name, TSM_FLOAT, {.f = value}});
    else
        w->dropped->not_finite++;
}

static void put_count(struct walk *w, struct tsm_str name, uint64_t count)
{
    if (w->opt->types_as_sent)
        put_float(w, name, (double)count);
    else
        put_integer(w, name, count);
}

/* Each point of a metric may choose between an integer and a double, so its field is a float. */
static void put_fields(struct walk *w, const struct point *p)
{
    struct tsm_str name = w->counter ? TSM_STR("counter") : TSM_STR("gauge");
    if (!p->value.p)
        put_count(w, TSM_STR("count"), word(p->count));
    else if (p->integer && w->opt->types_as_sent)
        put_integer(w, name, word(p->value));
    else
        put_float(w, name, p->integer ? (double)(int64_t)word(p->value) : real(p->value));
    if (p->sum.p || w->kind == SUMMARY)
        put_float(w, TSM_STR("sum"), real(p->sum));
    if (p->min.p)
        put_float(w, TSM_STR("min"), real(p->min));
    if (p->max.p)
        put_float(w, TSM_STR("max"), real(p->max));
    uint64_t below = 0;
    for (size_t i = 0; i < w->values.len / WORD; i++) {
        struct tsm_str value = item(&w->values, i);
        if (w->kind == SUMMARY)
            put_float(w, w->names[i], real(value));
        else
            put_count(w, w->names[i], below += word(value));
    }
    if (word(p->start))
        put_integer(w, START, word(p->start));
}

/* ---- points of the same series and time ------------------------------------------------------ */

/* Makes *f the field of both deltas. False: there is none. */
static bool add_field(struct tsm_field *f, const struct tsm_field *earlier)
{
    if (f->type != earlier->type || !tsm_str_eq(f->name, earlier->name))
        return false;
    if (tsm_str_eq(f->name, START))
        f->value.i = f->value.i < earlier->value.i ? f->value.i : earlier->value.i;
    else if (f->type == TSM_INTEGER)
        return !ckd_add(&f->value.i, f->value.i, earlier->value.i);
    else if (tsm_str_eq(f->name, TSM_STR("min")))
        f->value.f = fmin(f->value.f, earlier->value.f);
    else if (tsm_str_eq(f->name, TSM_STR("max")))
        f->value.f = fmax(f->value.f, earlier->value.f);
    else
        f->value.f += earlier->value.f;
    return f->type == TSM_INTEGER || isfinite(f->value.f);
}

static bool same_field(const struct tsm_field *a, const struct tsm_field *b)
{
    return a->type == b->type && tsm_str_eq(a->name, b->name) &&
           (a->type == TSM_INTEGER ? a->value.i == b->value.i : a->value.f == b->value.f);
}

/* Returns the entry of the point that has this time in the series at hand. TSM_MAP_NONE: the next
 * point is entered for it. Most series have one point, which costs no copy and no hash. */
static uint32_t claim(struct walk *w, int64_t time)
{
    struct tsm_map *map = &w->firsts;
    struct tsm_str id = w->d.key;
    uint64_t hash = w->d.hash;
    uint32_t entry = tsm_map_get(map, id, hash);
    if (entry != TSM_MAP_NONE && w->d.out->points[entry / 2].time != time) {
        char *bytes = tsm_arena_bytes(&w->r.texts, id.n + sizeof time);
        memcpy(mempcpy(bytes, id.p, id.n), &time, sizeof time);
        map = &w->others;
        id = tsm_str(bytes, id.n + sizeof time);
        hash = tsm_hash(id);
        entry = tsm_map_get(map, id, hash);
    }
    if (entry == TSM_MAP_NONE)
        tsm_map_put(map, id, hash, (uint32_t)w->d.out->n * 2 + w->delta);
    return entry;
}

/* A second point of the same series and time would replace the first. Different attributes may
 * give the same tags, as 200 and "200" do. Returns whether a point was appended. */
static bool put_point(struct walk *w, int64_t time)
{
    struct tsm_points *out = w->d.out;
    uint32_t entry = claim(w, time);
    if (entry == TSM_MAP_NONE) {
        tsm_maker_point(&w->d, time);
        return true;
    }
    struct tsm_field *earlier = &out->fields[out->points[entry / 2].first_field];
    struct tsm_field *fields = &out->fields[out->nfields];
    bool joined = entry % 2 == w->delta && w->d.nfields == out->points[entry / 2].nfields;
    for (size_t i = 0; joined && i < w->d.nfields; i++)
        joined = w->delta ? add_field(&fields[i], &earlier[i])
                          : same_field(&fields[i], &earlier[i]);
    if (joined)
        memcpy(earlier, fields, w->d.nfields * sizeof *fields);
    else if (w->delta && entry % 2)
        reject(w, "two deltas of the same series and time cannot be added up");
    else
        reject(w, "another point has the same tags and time: empty attributes are dropped, and "
                  "the others become text");
    w->d.nfields = 0;
    return false;
}

/* ---- zeros at the start of a series ---------------------------------------------------------- */

/* Notes the last point if its series is young. A start that equals the time means that the true one
 * is unknown, so that the value is only a baseline. But an SDK knows it, and has a coarse clock. */
static void note_start(struct walk *w, int64_t start, int64_t time)
{
    if (!w->accumulates || start <= 0 || start > time || time - start > YOUNG)
        return;
    const uint64_t baseline = w->d.hash ^ tsm_hash(tsm_str((const char *)&start, sizeof start));
    if (start == time)
        tsm_key_cache_add(w->opt->baselines, baseline);
    if (start == time ? !w->from_sdk : tsm_key_cache_has(w->opt->baselines, baseline))
        return;
    TSM_GROW(w->young, w->nyoung + 1, w->capyoung);
    w->young[w->nyoung++] = (struct young){(uint32_t)w->d.out->n - 1, w->kind == SUMMARY,
                                           start - (start == time)};
}

/* Extremes and quantiles have no value while nothing has been observed. */
static bool begins_at_zero(struct tsm_str field, bool summary)
{
    return summary ? tsm_str_eq(field, TSM_STR("count")) || tsm_str_eq(field, TSM_STR("sum"))
                   : !tsm_str_eq(field, TSM_STR("min")) && !tsm_str_eq(field, TSM_STR("max"));
}

/* After all real points, as these keep their times. */
static void put_zeros(struct walk *w, const struct young *y)
{
    const struct tsm_point p = w->d.out->points[y->point];
    w->d.key = p.raw_key;
    w->d.hash = p.hash;
    if (claim(w, y->time) != TSM_MAP_NONE)
        return;
    for (uint32_t i = 0; i < p.nfields; i++) {
        const struct tsm_field f = w->d.out->fields[p.first_field + i];
        if (tsm_str_eq(f.name, START))
            tsm_maker_field(&w->d, f);
        else if (begins_at_zero(f.name, y->summary))
            tsm_maker_field(&w->d, (struct tsm_field){.name = f.name, .type = f.type});
    }
    TSM_ASSERT(w->d.nfields >= 2); /* a counter or a count, and the start */
    tsm_maker_point(&w->d, y->time);
    w->dropped->zeros++;
}

/* ---- the walk -------------------------------------------------------------------------------- */

/* The counts of two processes in one series would look like resets to each other. Without an id,
 * only the start time tells them apart. */
static void name_process(struct walk *w, const struct point *p)
{
    char text[TSM_NUM_MAX];
    if (!w->anonymous || !w->accumulates || !word(p->start))
        return;
    const struct tsm_str start = tsm_str(text, tsm_format_uint(text, word(p->start)));
    tsm_otlp_tags_add(&w->own, TSM_STR("otel.start"), tsm_arena_str(&w->r.texts, start));
}

static void take_point(struct walk *w, struct tsm_str message)
{
    struct point p = {0};
    read_point(w, message, &p);
    name_process(w, &p);
    tsm_otlp_tags_join(&w->all, &w->scope, &w->own);
    if ((p.flags & NO_RECORDED_VALUE) || (!p.value.p && (w->kind == GAUGE || w->kind == SUM))) {
        w->dropped->unrecorded++;
        count_tags(w, &w->all);
        return;
    }
    const struct tsm_series series = {w->name, w->all.list, w->all.n};
    const char *fault = find_fault(w, &p);
    if (fault)
        reject(w, fault);
    else if (w->values.len)
        name_bounds(w);
    if (fault ||
        !tsm_maker_series(&w->d, &series, w->all.length, w->values.len ? w->longest : START, 1)) {
        count_tags(w, &w->all);
        return;
    }
    w->dropped->exemplars += p.exemplars;
    put_fields(w, &p);
    if (put_point(w, (int64_t)word(p.time)))
        note_start(w, (int64_t)word(p.start), (int64_t)word(p.time));
}

static void take_data(struct walk *w, struct tsm_str data)
{
    struct tsm_str rest = data;
    struct tsm_pb_field f;
    uint64_t temporality = 0, monotonic = 0;
    for (uint32_t id; (w->kind == SUM || w->kind == HISTOGRAM) && (id = next(w, &rest, &f));)
        if (id == DATA_TEMPORALITY)
            temporality = f.value;
        else if (id == DATA_MONOTONIC)
            monotonic = f.value;
    w->counter = monotonic && temporality == CUMULATIVE;
    w->delta = temporality == DELTA;
    w->accumulates = w->kind == SUM ? w->counter : w->kind == SUMMARY || temporality == CUMULATIVE;
    for (uint32_t id; (id = next(w, &data, &f));)
        if (id == DATA_POINT && w->kind == EXPONENTIAL)
            w->dropped->exponential++;
        else if (id == DATA_POINT)
            take_point(w, f.bytes);
}

static void take_metric(struct walk *w, struct tsm_str metric)
{
    struct tsm_str rest = metric;
    struct tsm_pb_field f;
    bool known = false, unknown = false;
    w->name = TSM_STR("");
    for (uint32_t id; (id = next(w, &rest, &f));)
        if (id == METRIC_NAME)
            w->name = f.bytes;
    while ((w->kind = next(w, &metric, &f))) {
        if (w->kind == GAUGE || w->kind == SUM || w->kind == HISTOGRAM || w->kind == EXPONENTIAL ||
            w->kind == SUMMARY) {
            take_data(w, f.bytes);
            known = true;
        }
        unknown |= w->kind > METRIC_UNIT && w->kind != METRIC_METADATA;
    }
    if (unknown && !known)
        reject(w, "its type is unknown");
}

/* Takes the fields of the resource or the scope of a group: of one id as attributes, or with 0 the
 * scope's name and version. */
static void read_origin(struct walk *w, struct tsm_str group, uint32_t attribute)
{
    struct tsm_str name = {0}, version = {0};
    struct tsm_pb_field origin, f;
    for (uint32_t outer; (outer = next(w, &group, &origin));)
        for (uint32_t id; outer == GROUP_ORIGIN && (id = next(w, &origin.bytes, &f));)
            if (id == attribute)
                tsm_otlp_tags_read(&w->own, &w->r, f.bytes);
            else if (id == SCOPE_NAME)
                name = f.bytes;
            else if (id == SCOPE_VERSION)
                version = f.bytes;
    if (!attribute && name.n)
        tsm_otlp_tags_add(&w->own, TSM_STR("otel.library.name"), name);
    if (!attribute && version.n)
        tsm_otlp_tags_add(&w->own, TSM_STR("otel.library.version"), version);
}

static void take_scope(struct walk *w, struct tsm_str group)
{
    struct tsm_pb_field f;
    read_origin(w, group, 0);
    tsm_otlp_tags_join(&w->library, &w->resource, &w->own);
    read_origin(w, group, SCOPE_ATTRIBUTE);
    tsm_otlp_tags_join(&w->scope, &w->library, &w->own);
    count_tags(w, &w->scope);
    for (uint32_t id; (id = next(w, &group, &f));)
        if (id == GROUP_MEMBER)
            take_metric(w, f.bytes);
}

static void take_resource(struct walk *w, struct tsm_str group)
{
    struct tsm_pb_field f;
    read_origin(w, group, RESOURCE_ATTRIBUTE);
    tsm_otlp_tags_join(&w->resource, &(struct tsm_otlp_tags){0}, &w->own);
    const struct tsm_series resource = {.tags = w->resource.list, .ntags = w->resource.n};
    const bool of_sdk = tsm_series_tag(&resource, TSM_STR("telemetry.sdk.name")).p;
    w->from_sdk = of_sdk || w->opt->from_sdk;
    w->anonymous = of_sdk && !tsm_series_tag(&resource, TSM_STR("service.instance.id")).p;
    for (uint32_t id; (id = next(w, &group, &f));)
        if (id == GROUP_MEMBER)
            take_scope(w, f.bytes);
}

static void release(struct walk *w)
{
    tsm_arena_release(&w->r.texts);
    tsm_buf_release(&w->r.text);
    tsm_free(w->own.list);
    tsm_free(w->resource.list);
    tsm_free(w->library.list);
    tsm_free(w->scope.list);
    tsm_free(w->all.list);
    tsm_map_release(&w->firsts);
    tsm_map_release(&w->others);
    tsm_buf_release(&w->bounds);
    tsm_buf_release(&w->values);
    tsm_buf_release(&w->named);
    tsm_free(w->names);
    tsm_free(w->young);
}

int tsm_otlp_metrics(struct tsm_str message, const struct tsm_otlp_options *opt,
                     struct tsm_points *out, struct tsm_otlp_dropped *dropped, struct tsm_err *err)
{
    struct walk w = {.opt = opt,
                     .d = {.out = out, .faults = &dropped->invalid, .most = NAMES_MOST},
                     .dropped = dropped};
    struct tsm_pb_field f;
    bool known = message.n == 0;
    *dropped = (struct tsm_otlp_dropped){0};
    for (uint32_t id; (id = next(&w, &message, &f));) {
        if (id == REQUEST_RESOURCE)
            take_resource(&w, f.bytes);
        known |= id == REQUEST_RESOURCE;
    }
    for (size_t i = 0; i < w.nyoung && w.d.bytes <= w.d.most && tsm_account_step(NULL) == TSM_OK;
         i++)
        put_zeros(&w, &w.young[i]);
    out->fit = opt->types_as_sent ? TSM_FIT_NONE : TSM_FIT_ANY;
    release(&w);
    int rc = known && !w.r.ended ? TSM_OK
                                 : tsm_err_set(err, TSM_EPARSE, "malformed request for metrics");
    return tsm_maker_end(&w.d, rc, err);
}
