/* format/file_verify.c: verifies the selected parts of a file, and collects the findings. */
#include "format/file_verify.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "codec/block.h"
#include "format/series_key.h"
#include "base/banned.h"

enum { KEPT_BYTES = 16 << 20 }; /* of blocks that stay in memory after they were read */

/* The position and the buffers of one verification. */
struct walk {
    struct tsm_file_check *c;
    const struct tsm_reader *r;
    size_t key;
    struct tsm_entry e;
    struct tsm_values values;
    struct tsm_buf block;
    struct tsm_key_room room;
    struct tsm_err why;
};

void tsm_add_printable(struct tsm_buf *out, struct tsm_str text)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = (uint8_t)text.p[i];
        if (c < 0x20 || c == 0x7f)
            tsm_buf_printf(out, "\\x%02x", c);
        else
            tsm_buf_byte(out, c);
    }
}

static void add_time(struct tsm_buf *out, int64_t t)
{
    out->len += tsm_format_rfc3339((char *)tsm_buf_room(out, TSM_TIME_TEXT_MAX), t);
}

void tsm_add_block_name(struct tsm_buf *out, struct tsm_str key, int64_t tmin, int64_t tmax)
{
    enum { SHOWN = 300 }; /* of a key, which may have 64 KiB */
    tsm_buf_byte(out, '\'');
    tsm_add_printable(out, tsm_str(key.p, key.n < SHOWN ? key.n : SHOWN));
    tsm_buf_puts(out, key.n > SHOWN ? "...' from " : "' from ");
    add_time(out, tmin);
    tsm_buf_puts(out, " to ");
    add_time(out, tmax);
}

/* Adds a finding with the text of w->why. A finding in the content also names the current block. */
static void add_finding(struct walk *w, enum tsm_file_part part, int code)
{
    struct tsm_file_check *c = w->c;
    struct tsm_buf line = {0};
    if (part & TSM_VERIFY_CONTENT) {
        tsm_add_printable(&line, tsm_str_of(w->r->path));
        tsm_buf_printf(&line, ": offset %" PRIu64 ": block of ", w->e.offset);
        tsm_add_block_name(&line, tsm_reader_key(w->r, w->key), w->e.tmin, w->e.tmax);
        tsm_buf_puts(&line, part == TSM_VERIFY_NAMES ? ": damaged name: " : ": ");
    }
    tsm_add_printable(&line, tsm_str_of(w->why.msg));
    TSM_GROW(c->findings, c->n + 1, c->cap);
    c->findings[c->n++] = (struct tsm_file_finding){part, code, tsm_strdup(tsm_buf_cstr(&line))};
    if (code && !c->first.code)
        tsm_err_set(&c->first, code, "%s", tsm_buf_cstr(&line));
    tsm_buf_release(&line);
}

#define FAULT(w, part, ...) add_finding(w, part, tsm_err_set(&(w)->why, TSM_ECORRUPT, __VA_ARGS__))

/* Returns true if one of the parts is selected, and no fault has ended the verification. */
static bool wants(const struct walk *w, unsigned parts)
{
    return w->r && (w->c->parts & parts) && (w->c->all || !w->c->first.code);
}

static bool ascending(const struct tsm_values *c)
{
    for (size_t i = 1; i < c->n; i++)
        if (c->t[i] <= c->t[i - 1])
            return false;
    return true;
}

/* The summary of a decoded block says what the block does, bit for bit. */
static void check_summary(struct walk *w, size_t entry)
{
    struct tsm_summary is, due;
    tsm_summarize(&w->values, 0, w->values.n, &due);
    if (!tsm_reader_summary(w->r, w->key, entry, &is))
        FAULT(w, TSM_VERIFY_SUMMARIES, "its summary is damaged or missing");
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison,cert-exp42-c,cert-flp37-c) */
    else if (memcmp(&is, &due, sizeof is) != 0)
        FAULT(w, TSM_VERIFY_SUMMARIES, "its summary is not that of its values");
}

static void check_values(struct walk *w, size_t entry)
{
    const enum tsm_file_part part = TSM_VERIFY_VALUES;
    struct tsm_values *v = &w->values;
    const uint8_t *p;
    size_t len, n;
    if (tsm_reader_load(w->r, &w->e, NULL, &w->block, &p, &len, NULL) != TSM_OK) {
        FAULT(w, part, "checksum mismatch");
        return;
    }
    if (tsm_block_decode(p, len, v, &w->why) != TSM_OK) {
        add_finding(w, part, TSM_ECORRUPT);
        return;
    }
    enum tsm_type type = tsm_reader_type(w->r, w->key);
    if (v->type != type)
        FAULT(w, part, "holds %s values, the index says %s", tsm_type_name(v->type),
              tsm_type_name(type));
    if (v->n == 0)
        FAULT(w, part, "holds no values");
    else if (v->t[0] != w->e.tmin)
        FAULT(w, part, "its first time differs from the index: %" PRId64, v->t[0]);
    else if (v->t[v->n - 1] != w->e.tmax)
        FAULT(w, part, "its last time differs from the index: %" PRId64, v->t[v->n - 1]);
    else if (!ascending(v))
        FAULT(w, part, "its times are out of order");
    if (tsm_block_count(p, len, &n, NULL) != TSM_OK || n != v->n)
        FAULT(w, part, "its number of values differs from its header");
    if (wants(w, TSM_VERIFY_SUMMARIES) && w->r->summaries && v->n)
        check_summary(w, entry);
    w->c->values += v->n;
}

static void read_block(struct walk *w, enum tsm_file_part part)
{
    const uint8_t *p;
    size_t len;
    int rc = part == TSM_VERIFY_DECODING
                 ? tsm_reader_decode(w->r, w->key, &w->e, &w->values, &w->why)
                 : tsm_reader_block(w->r, &w->e, &p, &len, &w->why);
    if (rc != TSM_OK)
        add_finding(w, part, tsm_reader_check(w->r, rc, &w->why));
}

/* A name that was damaged where no seal protects it: queries read it as influxd does, with other
 * tags. Nothing can tell the right one, so repair leaves it. A second separator is no damage:
 * older releases took tags that have one. */
static void check_name(struct walk *w)
{
    struct tsm_str series, field, rest;
    if (!tsm_key_split(tsm_reader_key_in(w->r, w->key, &w->room), &series, &field))
        FAULT(w, TSM_VERIFY_NAMES, "no field");
    else if (tsm_series_check(series, &w->why) != TSM_OK &&
             !(series.n && tsm_key_split(field, &rest, &field)))
        add_finding(w, TSM_VERIFY_NAMES, TSM_ECORRUPT);
}

static void check_blocks(struct walk *w, enum tsm_file_part depth)
{
    struct tsm_file_check *c = w->c;
    uint64_t bytes = 0;
    for (w->key = c->from; w->key < (c->to ? c->to : w->r->nkeys); w->key++)
        for (size_t j = 0, n = tsm_reader_entries(w->r, w->key); j < n && wants(w, depth); j++) {
            w->e = tsm_reader_entry(w->r, w->key, j);
            c->blocks++;
            if (j == 0 && wants(w, TSM_VERIFY_NAMES))
                check_name(w);
            if (depth == TSM_VERIFY_VALUES)
                check_values(w, j);
            else
                read_block(w, depth);
            /* With a range of keys, other threads may be reading the earlier blocks. */
            if (!c->to && (bytes += w->e.size) > KEPT_BYTES) {
                tsm_map_forget(&w->r->map, 0, w->e.offset);
                bytes = 0;
            }
        }
}

/* InfluxDB and tsmkit write a file's blocks without gaps in the order of the index. */
static int check_layout(const struct tsm_reader *r, struct tsm_err *err)
{
    uint64_t next = TSM_HEADER_SIZE;
    for (size_t i = 0; i < r->nkeys; i++)
        for (size_t j = 0, n = tsm_reader_entries(r, i); j < n; j++) {
            struct tsm_entry e = tsm_reader_entry(r, i, j);
            struct tsm_range times = tsm_reader_times(r, &e);
            next += times.offset == next ? times.size : 0;
            if (e.offset != next)
                return tsm_err_set(err, TSM_ECORRUPT,
                                   "%s: offset %" PRIu64 ": blocks do not follow each other in the "
                                   "order of the index, the next one is at %" PRIu64,
                                   r->path, next, e.offset);
            next = e.offset + e.size;
        }
    return TSM_OK;
}

static int read_tombstones(const struct tsm_file_check *c, struct tsm_err *err)
{
    struct tsm_tombstones t;
    int rc = c->map ? tsm_tombstones_decode(c->path, c->map->data, c->map->size, NULL, &t, err)
                    : tsm_tombstones_read(c->fs, c->path, &t, err);
    tsm_tombstones_release(&t);
    return c->map ? tsm_map_check(c->map, rc, err) : rc;
}

int tsm_file_verify(struct tsm_file_check *c, struct tsm_err *err)
{
    struct walk w = {.c = c};
    struct tsm_reader *opened = NULL;
    unsigned depth = c->parts & (TSM_VERIFY_CHECKSUMS | TSM_VERIFY_DECODING | TSM_VERIFY_VALUES);
    bool tombstones = c->parts & TSM_VERIFY_TOMBSTONES;
    int rc = tombstones  ? read_tombstones(c, &w.why)
             : c->reader ? TSM_OK
             : c->map    ? tsm_reader_open_map(c->path, c->map, &opened, &w.why)
                         : tsm_reader_open_bare(c->fs, c->path, &opened, &w.why);
    if (rc == TSM_ECORRUPT)
        add_finding(&w, tombstones ? TSM_VERIFY_TOMBSTONES : TSM_VERIFY_INDEX, rc);
    else if (rc != TSM_OK)
        add_finding(&w, TSM_VERIFY_ACCESS, rc);
    w.r = opened ? opened : c->reader;
    if (wants(&w, TSM_VERIFY_LAYOUT) && check_layout(w.r, &w.why) != TSM_OK)
        add_finding(&w, TSM_VERIFY_LAYOUT, w.r->sealed ? TSM_ECORRUPT : TSM_OK);
    if (wants(&w, TSM_VERIFY_SECTIONS) && tsm_reader_check_sections(w.r, &w.why) != TSM_OK)
        add_finding(&w, TSM_VERIFY_SECTIONS, TSM_ECORRUPT);
    if (wants(&w, depth) && !(w.r->away && depth == TSM_VERIFY_VALUES))
        check_blocks(&w, depth);
    if (wants(&w, TSM_VERIFY_ACCESS) && tsm_reader_check(w.r, TSM_OK, &w.why) != TSM_OK)
        add_finding(&w, TSM_VERIFY_ACCESS, TSM_ECORRUPT);
    tsm_values_release(&w.values);
    tsm_buf_release(&w.block);
    tsm_key_room_release(&w.room);
    tsm_reader_close(opened);
    return c->first.code ? tsm_err_set(err, c->first.code, "%s", c->first.msg) : TSM_OK;
}

void tsm_file_check_release(struct tsm_file_check *c)
{
    for (size_t i = 0; i < c->n; i++)
        tsm_free(c->findings[i].message);
    tsm_free(c->findings);
}

int tsm_file_first_fault(const struct tsm_fs *fs, const char *path, unsigned parts,
                         struct tsm_err *err)
{
    struct tsm_file_check c = {.fs = fs, .path = path, .parts = parts};
    int rc = tsm_file_verify(&c, err);
    tsm_file_check_release(&c);
    return rc;
}

bool tsm_file_has_damage(const struct tsm_fs *fs, const char *path)
{
    unsigned parts = TSM_VERIFY_SECTIONS | TSM_VERIFY_CHECKSUMS;
    return tsm_file_first_fault(fs, path, parts, NULL) == TSM_ECORRUPT;
}
