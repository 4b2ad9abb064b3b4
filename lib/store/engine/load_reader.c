/* store/engine/load_reader.c: the input files of a load, cut into pieces of whole lines. One thread
 * at a time. */
#include "store/engine/load_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/time.h"
#include "table/choice.h"
#include "base/banned.h"

enum {
    LONGEST_LINE = 32 << 20,
    SAMPLE = 1 << 20,   /* of a CSV file, from which its options are decided */
    COLUMN_BYTES = 256, /* of our memory, for each column that a CSV file may have */
    WAIT_MS = 100,      /* of a silent pipe, after which an empty piece is handed out */
    SILENCE_MS = 10,    /* of a pipe, after which what has come is taken */
    PATIENCE_MS = 50,   /* with a pipe that is never silent so long, but slow */
};

static bool is_stdin(const char *path)
{
    return strcmp(path, "-") == 0;
}

/* Checks all names before anything is written: after a typing error, no half of the work should be
 * done. */
static int check_paths(struct tsm_load_reader *r, struct tsm_err *err)
{
    bool sizes = r->opt->npaths > 0;
    for (size_t i = 0; i < r->opt->npaths; i++) {
        const char *path = r->opt->paths[i];
        struct tsm_fs_stat st;
        if (is_stdin(path)) {
            sizes = false;
            continue;
        }
        int rc = r->fs->stat(r->fs->ctx, path, &st);
        if (rc == 0 && st.is_dir)
            rc = -EISDIR;
        if (rc == 0 && access(path, R_OK) != 0)
            rc = -errno;
        if (rc < 0)
            return tsm_err_sys(err, -rc, "open %s", path);
        sizes &= st.size > 0; /* a pipe has none */
        r->input_total += st.size;
    }
    if (!sizes)
        r->input_total = 0;
    return TSM_OK;
}

static bool cut_suffix(struct tsm_str *name, const char *suffix)
{
    size_t n = strlen(suffix);
    bool has = name->n > n && tsm_csv_is_word(tsm_str(name->p + name->n - n, n), suffix);
    name->n -= has ? n : 0;
    return has;
}

enum tsm_load_format tsm_load_format_of(const struct tsm_load_options *opt, const char *path,
                                        struct tsm_str *stem)
{
    const char *slash = strrchr(path, '/');
    struct tsm_str name = tsm_str_of(slash ? slash + 1 : path);
    (void)(cut_suffix(&name, ".gz") || cut_suffix(&name, ".lz4") || cut_suffix(&name, ".zst") ||
           cut_suffix(&name, ".xz") || cut_suffix(&name, ".bz2"));
    bool csv = cut_suffix(&name, ".csv") || cut_suffix(&name, ".tsv");
    bool json = !csv && !opt->csv &&
                (cut_suffix(&name, ".jsonl") || cut_suffix(&name, ".ndjson") ||
                 cut_suffix(&name, ".json") || (!opt->jsonl && cut_suffix(&name, ".geojson")));
    (void)(csv || json || cut_suffix(&name, ".txt"));
    /* What a shell makes of <(command) has no name of its own. */
    *stem = is_stdin(path) || strncmp(path, "/dev/fd/", 8) == 0 || strcmp(path, "/dev/stdin") == 0
                ? TSM_STR("")
                : name;
    if (opt->jsonl || (json && opt->csv_by_name))
        return TSM_LOAD_JSONL;
    return opt->csv || (csv && opt->csv_by_name) ? TSM_LOAD_CSV : TSM_LOAD_LINE;
}

static void describe(void *reader, struct tsm_str measurement, struct tsm_csv_known *known)
{
    const struct tsm_load_reader *r = reader;
    r->opt->describe(r->opt->ctx, r->csv_database, measurement, known);
}

static int fetch(void *reader, const struct tsm_csv_request *request, struct tsm_err *err)
{
    const struct tsm_load_reader *r = reader;
    return r->opt->fetch(r->opt->ctx, r->csv_database, request, err);
}

int tsm_load_reader_init(struct tsm_load_reader *r, const struct tsm_fs *fs,
                         const struct tsm_load_options *opt, size_t piece, struct tsm_err *err)
{
    *r = (struct tsm_load_reader){.fs = fs, .opt = opt, .piece = piece, .fd = -1};
    r->longest = opt->memory < LONGEST_LINE ? opt->memory : LONGEST_LINE;
    r->csv_database = opt->database;
    if (opt->describe)
        r->known = (struct tsm_csv_known){.ask = describe, .fetch = fetch, .ctx = r};
    r->run = tsm_csv_run_for(&opt->csv_options, &r->known, opt->npaths <= 1, opt->memory / 2);
    return check_paths(r, err);
}

static bool want_stop(struct tsm_load_reader *r)
{
    if (r->opt->stop && atomic_load_explicit(r->opt->stop, memory_order_relaxed))
        r->stopped = true;
    return r->stopped || atomic_load_explicit(&r->quit, memory_order_relaxed);
}

/* Waits for input, for a limited time. A signal ends the wait: the caller checks whether it has to
 * stop. */
static bool wait_for_text(const struct tsm_load_reader *r, int ms)
{
    struct pollfd p = {.fd = r->fd, .events = POLLIN};
    if (r->regular)
        return true;
    int n = poll(&p, 1, ms);
    return n > 0 || (n < 0 && errno != EINTR);
}

static int refuse_format(struct tsm_load_reader *r, struct tsm_str head)
{
    const struct tsm_str name = r->stem.n ? r->stem : TSM_STR("NAME");
    const char *dot = memchr(name.p + 1, '.', name.n - 1);
    const struct tsm_str stem = tsm_str(name.p, dot ? (size_t)(dot - name.p) : name.n);
    struct tsm_buf options = {0};
    if (!r->opt->database.n)
        tsm_csv_add_option(&options, "database", stem);
    if (!r->opt->csv_options.measurement.n)
        tsm_csv_add_option(&options, "measurement", stem);
    int rc = tsm_csv_refuse_format(head, r->file->name, tsm_buf_cstr(&options), &r->refusal);
    tsm_buf_release(&options);
    return rc;
}

/* Turns the bytes behind `from` into UTF-8. Those of a known binary format are dropped. */
static void decode(struct tsm_load_reader *r, struct tsm_buf *text, size_t from, bool eof)
{
    struct tsm_str fresh = tsm_str(text->len > from ? (char *)text->data + from : "",
                                   text->len - from);
    if (r->refusal.code || (!r->begun && fresh.n && refuse_format(r, fresh) != TSM_OK)) {
        text->len = from;
        return;
    }
    r->begun |= fresh.n > 0;
    if (r->recoder.open) {
        text->len = from;
        tsm_recode(&r->recoder, fresh, eof, text);
        fresh = tsm_str(text->len > from ? (char *)text->data + from : "", text->len - from);
    }
    if (r->before_header)
        tsm_csv_check_text(&r->check, fresh, eof);
}

static int refuse_text(const struct tsm_load_reader *r, struct tsm_err *err)
{
    return tsm_csv_refuse_text(&r->check, r->file->name, r->opt->csv_options.encoding, err);
}

static void replace_cr(struct tsm_buf *text, size_t from)
{
    for (size_t i = from; i < text->len; i++)
        text->data[i] = text->data[i] == '\r' ? '\n' : text->data[i];
}

/* Text behind `from` is new. */
static void note_text(struct tsm_load_reader *r, const struct tsm_buf *text, size_t from)
{
    size_t n = text->len - from, room = sizeof r->head - r->nhead;
    r->text += n;
    if (!r->opt->checkpoint || room == 0 || n == 0)
        return;
    if (n > room)
        n = room;
    memcpy(r->head + r->nhead, text->data + from, n);
    r->nhead += n;
}

/* A query waits for the end anyway, so a piped table gets the sample and the pieces of a file. */
static bool is_patient(const struct tsm_load_reader *r)
{
    const struct tsm_csv_options *opt = &r->opt->csv_options;
    return opt->needs && r->file->format != TSM_LOAD_LINE && !tsm_str_eq(opt->time, TSM_STR("now"));
}

/* Reads once. *active is false if a pipe was silent for `ms`. */
static int read_text(struct tsm_load_reader *r, struct tsm_buf *text, size_t max, int ms,
                     bool *active, bool *eof, struct tsm_err *err)
{
    const size_t before = text->len;
    *active = wait_for_text(r, r->fresh ? 0 : ms);
    r->fresh = false;
    int rc = *active ? tsm_input_read(r->input, text, max, eof, err)
                     : tsm_input_drain(r->input, text, max, err);
    decode(r, text, before, *eof);
    if (r->refusal.code) {
        *eof = false;
        return tsm_err_set(err, r->refusal.code, "%s", r->refusal.msg);
    }
    *active |= text->len > before;
    return rc;
}

/* The same through r->json, until that finds plain JSON lines. */
static int read_json(struct tsm_load_reader *r, struct tsm_buf *text, size_t max, int ms,
                     bool *active, bool *eof, struct tsm_err *err)
{
    enum { STEP = 64 << 10 };
    struct tsm_json_input *in = &r->json;
    *active = true;
    int read = in->hungry && !in->ended ? read_text(r, &in->text, STEP, ms, active, &in->ended, err)
                                        : TSM_OK;
    int rc = tsm_json_input_read(in, text, max, read == TSM_OK ? err : NULL);
    *eof = in->hungry && in->ended;
    if (in->hungry && in->plain && !r->before_header) /* begin_csv() needs its findings */
        tsm_json_input_release(in);
    return read == TSM_OK ? rc : read;
}

/* Appends up to max more bytes to the text. When a pipe gives nothing for a while, it returns
 * what has come, which may be nothing. So lines without a timestamp soon get the time of their
 * arrival. */
static int read_more(struct tsm_load_reader *r, struct tsm_buf *text, size_t max, bool *eof,
                     struct tsm_err *err)
{
    size_t start = text->len;
    int64_t since = 0;
    *eof = false;
    while (text->len - start < max && !*eof) {
        if (want_stop(r)) {
            *eof = true;
            break;
        }
        size_t before = text->len;
        const int ms = text->len > start ? SILENCE_MS : WAIT_MS;
        bool waiting = false;
        int rc = (r->json.opt ? read_json : read_text)(r, text, max - (text->len - start), ms,
                                                       &waiting, eof, err);
        note_text(r, text, before);
        if (r->layout.cr)
            replace_cr(text, before);
        if (rc != TSM_OK)
            return rc;
        if (is_patient(r))
            continue;
        if (!waiting && text->len == before)
            break;
        if (r->regular || text->len == start)
            continue;
        int64_t now = tsm_monotonic();
        if (since && now - since > PATIENCE_MS * TSM_MSEC)
            break;
        since = since ? since : now;
    }
    if (r->regular) {
        off_t at = lseek(r->fd, 0, SEEK_CUR);
        r->input_bytes = r->done_bytes + (at > 0 ? (uint64_t)at : 0);
    }
    return TSM_OK;
}

static void drop_text(struct tsm_buf *text, size_t n)
{
    if (n)
        memmove(text->data, text->data + n, text->len - n);
    text->len -= n;
}

/* ---- going on where an earlier run ended ----------------------------------------------------- */

/* Offsets count converted text, so they hold only for one encoding. */
static uint64_t digest_head(const struct tsm_load_reader *r, uint64_t text)
{
    return tsm_hash(tsm_str((const char *)r->head, text < r->nhead ? (size_t)text : r->nhead)) ^
           (r->recoder.open ? tsm_hash(tsm_str_of(r->opt->csv_options.encoding)) : 0);
}

static void warn_replaced(struct tsm_load_reader *r)
{
    char *message = tsm_asprintf(
        "%s is not the file that the checkpoint knows: it is loaded from its start", r->file->name);
    if (r->opt->warn)
        r->opt->warn(r->opt->ctx, message);
    tsm_free(message);
}

/* Looks whether the file is the one that was loaded in part. Its beginning goes to carry. */
static int compare_file(struct tsm_load_reader *r, const char *path, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    struct tsm_checkpoint_place *p = &r->from;
    uint64_t known = p->offset + p->open;
    if (known == 0)
        return TSM_OK;
    int rc = r->fs->fstat(r->fs->ctx, r->fd, &st);
    if (rc < 0)
        return tsm_err_sys(err, -rc, "%s", path);
    bool eof = false;
    size_t head = known < TSM_CHECKPOINT_HEAD ? (size_t)known : TSM_CHECKPOINT_HEAD;
    if (st.size >= p->size) {
        rc = read_more(r, &r->carry, head, &eof, err);
        if (rc != TSM_OK || r->stopped)
            return rc;
    }
    /* A document that has grown may have new rows anywhere. */
    if (st.size < p->size || (r->json.converted && st.size != p->size) || r->nhead < head ||
        digest_head(r, known) != p->digest) {
        warn_replaced(r);
        *p = (struct tsm_checkpoint_place){0};
    }
    return TSM_OK;
}

/* Passes over text up to an offset. *all is false when the file ends before. */
static int pass_over(struct tsm_load_reader *r, uint64_t offset, bool *all, struct tsm_err *err)
{
    enum { STEP = 64 << 20 }; /* bytes between looks at whether to stop */
    uint64_t at = r->text - r->carry.len;
    size_t n = offset - at < r->carry.len ? (size_t)(offset - at) : r->carry.len;
    int rc = TSM_OK;
    drop_text(&r->carry, n);
    *all = true;
    while ((r->recoder.open || r->json.opt) && r->text < offset && rc == TSM_OK && *all &&
           !want_stop(r)) {
        bool eof;
        rc = read_more(r, &r->carry, r->piece, &eof, err);
        drop_text(&r->carry, r->carry.len - (size_t)(r->text > offset ? r->text - offset : 0));
        *all = !eof || r->text >= offset;
    }
    while (r->text < offset && rc == TSM_OK && *all && !want_stop(r)) {
        uint64_t want = offset - r->text < STEP ? offset - r->text : STEP, got;
        rc = tsm_input_skip(r->input, want, &got, err);
        r->text += got;
        *all = got == want;
    }
    return rc;
}

/* The last line had no line end when it was loaded. If it has only got a line end since, it is
 * done. If it has become longer, it is loaded again. */
static int look_at_open_line(struct tsm_load_reader *r, struct tsm_err *err)
{
    uint64_t open = r->from.open;
    bool eof = false;
    if (open == 0)
        return TSM_OK;
    if (r->carry.len <= open) {
        int rc = read_more(r, &r->carry, (size_t)(open - r->carry.len) + 1, &eof, err);
        if (rc != TSM_OK || r->stopped)
            return rc;
    }
    if (r->carry.len == open) { /* as it was */
        drop_text(&r->carry, (size_t)open);
    } else if (r->carry.len > open && r->carry.data[open] == '\n') {
        drop_text(&r->carry, (size_t)open + 1);
        r->whole += open + 1;
        r->file->lines++;
    }
    return TSM_OK;
}

/* Behind a header, or at the start: goes to where the checkpoint says. */
static int go_on(struct tsm_load_reader *r, struct tsm_err *err)
{
    bool all;
    if (r->from.offset + r->from.open == 0 || r->stopped)
        return TSM_OK;
    if (r->from.offset > r->whole) {
        int rc = pass_over(r, r->from.offset, &all, err);
        if (rc != TSM_OK || r->stopped)
            return rc;
        if (!all) /* it had more text once, although as a file it is not smaller */
            return tsm_err_set(err, TSM_ECORRUPT,
                               "%s ends before the place that the checkpoint knows", r->file->name);
        r->whole = r->from.offset;
        r->file->lines = r->from.lines;
        if (!r->file->csv) {
            r->file->database = r->from.database;
            r->file->rp = r->from.rp;
        }
    }
    return look_at_open_line(r, err);
}

/* ---- the beginning of a CSV file ------------------------------------------------------------- */

static size_t whole_records(const struct tsm_load_reader *r, struct tsm_str text)
{
    if (r->layout.json) {
        const char *last = text.n ? memrchr(text.p, '\n', text.n) : NULL;
        return last ? (size_t)(last + 1 - text.p) : 0;
    }
    return r->layout.shape.separator ? tsm_csv_records(&r->layout.shape, text)
                                     : tsm_line_records(text);
}

static void count_reject(void *count, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)line, (void)text, (void)cause;
    ++*(size_t *)count;
}

static bool has_line_protocol(struct tsm_str text)
{
    enum { LOOK = 64 << 10 };
    const struct tsm_line_options opt = {.unit = 1};
    struct tsm_points points = {0};
    size_t rejected = 0, n = text.n > LOOK ? tsm_line_records(tsm_str(text.p, LOOK)) : 0;
    tsm_line_parse(tsm_str(text.p, n ? n : text.n), &opt, &points, count_reject, &rejected);
    bool has = (points.n && points.n >= rejected) || tsm_str_starts(text, TSM_STR("# DDL"));
    tsm_points_release(&points);
    return has;
}

/* The lines in carry that are known to be whole. complete: the last one is. */
static struct tsm_str whole_lines(struct tsm_load_reader *r, bool complete)
{
    struct tsm_str text = tsm_buf_view(&r->carry);
    char end = r->layout.cr ? '\r' : r->opt->csv_options.line_end;
    if (!end)
        end = tsm_csv_line_end(text, complete || text.n >= SAMPLE);
    r->layout.cr = end == '\r';
    if (r->layout.cr)
        replace_cr(&r->carry, 0);
    const char *last = end && text.n ? memrchr(text.p, '\n', text.n) : NULL;
    return complete ? text : tsm_str(text.p, last ? (size_t)(last + 1 - text.p) : 0);
}

/* The value for --file-tag is the file's stem, or its path if another file has the same stem. */
static struct tsm_str tag_of_file(const struct tsm_load_reader *r)
{
    struct tsm_str own, other = {0};
    tsm_load_format_of(r->opt, r->file->name, &own);
    for (size_t i = 0; i < r->opt->npaths && !tsm_str_eq(own, other); i++) {
        const char *path = r->opt->paths[i];
        if (memmem(path, strlen(path), own.p, own.n) && strcmp(path, r->file->name) != 0)
            tsm_load_format_of(r->opt, path, &other);
    }
    return tsm_str_eq(own, other) ? tsm_str_of(r->file->name) : own;
}

static int begin_csv(struct tsm_load_reader *r, struct tsm_str text, bool complete,
                     struct tsm_err *err)
{
    const size_t n = r->layout.rows;
    const int64_t now = tsm_now();
    struct tsm_str rows = tsm_str(text.p + n, text.n - n);
    rows.n = complete ? rows.n : whole_records(r, rows);
    const struct tsm_csv_context context = {
        .name = r->file->name,
        .stem = r->stem,
        .now = now - now % r->opt->unit,
        .live = !r->regular && (r->layout.json || !is_patient(r)),
        .document = r->json.converted,
        .rows = tsm_arena_str(&r->arena, tsm_buf_view(&r->json.found.rows)),
        .remarks = tsm_json_input_remarks(&r->json, &r->arena),
        .stores = r->opt->stores,
        .memory = r->opt->memory / 2,
        .run = r->run,
        .tag = r->opt->csv_options.file_tag.n ? tag_of_file(r) : TSM_STR(""),
        .known = &r->known,
        .tell = r->opt->csv_news,
        .ctx = r->opt->ctx,
    };
    r->file->csv = tsm_csv_open(&r->opt->csv_options, &r->layout, tsm_str(text.p, n), rows,
                                complete, &context);
    if (!r->csv_database.n)
        r->csv_database = r->stem;
    if (!r->opt->database.n) {
        r->file->database = r->csv_database;
        r->file->rp = r->opt->rp;
    }
    drop_text(&r->carry, n);
    r->whole = n;
    r->file->lines = r->layout.lines;
    return go_on(r, err);
}

/* Reads a sample into carry, and takes the header off it. Of a pipe the sample is what has come.
 * before_header stays set until that has a row. */
static int read_header(struct tsm_load_reader *r, struct tsm_err *err)
{
    size_t sample = r->opt->memory / 16 < SAMPLE ? r->opt->memory / 16 : SAMPLE;
    size_t before = r->carry.len;
    bool eof;
    int read = read_more(r, &r->carry, before > sample ? before : sample, &eof, err);
    if (read == TSM_OK && !eof && r->carry.len == before)
        return TSM_OK;
    bool complete = eof && !r->stopped;
    if (!r->opt->csv && r->file->format == TSM_LOAD_CSV &&
        has_line_protocol(tsm_buf_view(&r->carry))) {
        r->before_header = false;
        return go_on(r, err);
    }
    if (r->check.failed)
        return refuse_text(r, err);
    if (r->file->format == TSM_LOAD_JSONL) {
        r->layout.json = true;
        r->before_header = false;
        if (r->stopped && r->opt->checkpoint)
            tsm_buf_reset(&r->carry);
        return r->carry.len ? begin_csv(r, tsm_buf_view(&r->carry), complete, err) : read;
    }
    struct tsm_str text = whole_lines(r, complete);
    struct tsm_err cause;
    int rc = text.n && !(r->stopped && r->opt->checkpoint)
                 ? tsm_csv_find_layout(&r->opt->csv_options, text,
                                       complete || r->carry.len > r->longest, &r->layout, &cause)
                 : TSM_EBUSY;
    if (rc == TSM_EBUSY && r->carry.len > r->longest)
        return tsm_err_set(
            err, TSM_EPARSE,
            "%s:1: the header is longer than %zu bytes: check --line-end, or give more --memory",
            r->file->name, r->longest);
    if (rc == TSM_EBUSY && !eof)
        return read;
    if (rc != TSM_OK && rc != TSM_EBUSY)
        return tsm_err_set(err, rc, "%s: %s", r->file->name, cause.msg);
    if (rc == TSM_OK && r->recoder.open && !r->opt->csv_options.columns.n &&
        tsm_csv_after_mark(text).n && !memchr(text.p, '\n', text.n))
        return tsm_csv_refuse_endless(r->file->name, r->opt->csv_options.encoding, err);
    r->before_header = false;
    if (rc == TSM_OK && (r->layout.rows > r->layout.header || r->opt->csv_options.columns.n))
        return begin_csv(r, text, complete, err); /* a fault of reading comes again */
    if (r->opt->csv_options.skip && complete && r->layout.skip)
        return tsm_err_set(err, TSM_EUSAGE,
                           "%s: csv: no header follows the lines of --skip: give a lower number",
                           r->file->name);
    tsm_buf_reset(&r->carry); /* it is empty, or was stopped */
    return TSM_OK;
}

/* ---- files and pieces ------------------------------------------------------------------------ */

/* Reads the first bytes, and sends JSON through r->json. A silent pipe stays unrecognized. */
static int recognize(struct tsm_load_reader *r, struct tsm_err *err)
{
    enum { LOOK = 64 << 10 };
    const struct tsm_load_options *opt = r->opt;
    struct tsm_load_file *f = r->file;
    bool eof;
    const int read = read_more(r, &r->carry, r->piece < LOOK ? r->piece : LOOK, &eof, err);
    const struct tsm_str all = tsm_buf_view(&r->carry),
                         text = all.n ? tsm_str_trim(tsm_csv_after_mark(all)) : all;
    const struct tsm_str inner = text.n ? tsm_str_trim(tsm_str(text.p + 1, text.n - 1)) : text;
    const bool opens = text.n && (*text.p == '{' || *text.p == '[');
    if (read == TSM_OK && !eof && all.n < LOOK && !inner.n && (opens || !text.n))
        return TSM_OK; /* A fault of reading comes again. */
    const bool named = f->format == TSM_LOAD_JSONL;
    const bool like = opens && inner.n && strchr(*text.p == '{' ? "\"" : "{[]", *inner.p);
    /* A cut line of JSON can pass for line protocol, but no measurement begins like that. */
    const bool json = opt->jsonl || (named && like) || ((named || like) && !has_line_protocol(all));
    if (r->refusal.code)
        return read;
    r->unrecognized = false;
    r->fresh = true;
    r->before_header = json;
    f->format = json ? TSM_LOAD_JSONL : TSM_LOAD_LINE;
    if (r->stopped && opt->checkpoint)
        tsm_buf_reset(&r->carry);
    if (!json && opt->csv_options.unless_json && r->check.failed)
        return refuse_text(r, err);
    if (!json && opt->csv_options.unless_json)
        return read != TSM_OK ? read
                              : tsm_err_set(err, TSM_EUSAGE, "%s", opt->csv_options.unless_json);
    if (!json)
        return TSM_OK;
    if (!r->csv_database.n && !r->stem.n)
        return tsm_err_set(err, TSM_EUSAGE, "no database given (option --database)");
    r->json = (struct tsm_json_input){
        .opt = &opt->csv_options,
        .name = f->name,
        .lines = opt->jsonl || strcasestr(f->name, ".jsonl") || strcasestr(f->name, ".ndjson"),
        .patient = r->regular || is_patient(r),
        .warn = opt->warn,
        .ctx = opt->ctx,
        .text = r->carry,
        .ended = eof && !r->stopped,
    };
    r->carry = (struct tsm_buf){0};
    r->text = r->nhead = 0;
    return TSM_OK;
}

/* Opens the next file. *opened is false when there is none. */
static int open_next(struct tsm_load_reader *r, bool *opened, struct tsm_err *err)
{
    size_t npaths = r->opt->npaths ? r->opt->npaths : 1;
    *opened = r->next_path < npaths;
    if (!*opened)
        return TSM_OK;
    const char *path = r->opt->npaths ? r->opt->paths[r->next_path] : "-";
    r->next_path++;
    /* A copy, as the input closes what it was given. */
    int fd = is_stdin(path) ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3)
                            : r->fs->open(r->fs->ctx, path, O_RDONLY, 0);
    if (fd < 0)
        return tsm_err_sys(err, is_stdin(path) ? errno : -fd, "open %s", path);
    const char *name = is_stdin(path) ? "stdin" : path;
    r->fd = fd;
    r->regular = lseek(fd, 0, SEEK_CUR) >= 0;
    r->done_bytes = r->input_bytes;
    r->input = tsm_input_open(fd, name);
    struct tsm_load_file *f = tsm_arena_calloc(&r->arena, sizeof *f);
    f->name = tsm_arena_str(&r->arena, tsm_str_of(name)).p;
    f->next = r->files;
    r->files = r->file = f;
    f->format = tsm_load_format_of(r->opt, path, &r->stem);
    r->before_header = f->format != TSM_LOAD_LINE;
    r->layout = (struct tsm_csv_layout){.cr = r->opt->csv_options.line_end == '\r',
                                        .most = r->opt->memory / COLUMN_BYTES};
    r->text = r->whole = r->nhead = 0;
    if (!r->stem.n && r->opt->pipe_measurement.n)
        r->stem = r->opt->pipe_measurement;
    r->check = (struct tsm_csv_text_check){0};
    r->begun = r->judged = false;
    const char *encoding = r->opt->csv_options.encoding;
    if (encoding && !tsm_recoder_open(&r->recoder, encoding))
        return tsm_err_sys(err, errno, "%s: convert from %s", name, encoding);
    r->from = (struct tsm_checkpoint_place){0};
    r->unrecognized = f->format == TSM_LOAD_JSONL ||
                      (f->format == TSM_LOAD_LINE && r->opt->csv_by_name);
    r->before_header |= r->unrecognized;
    if (!r->opt->checkpoint)
        return TSM_OK;
    char resolved[PATH_MAX];
    if (!realpath(path, resolved))
        return tsm_err_sys(err, errno, "open %s", path);
    f->path = tsm_arena_str(&r->arena, tsm_str_of(resolved));
    r->skip_file = !tsm_checkpoint_begin(r->opt->checkpoint, f->path, &r->from);
    r->before_header &= !r->skip_file;
    if (r->skip_file)
        return TSM_OK;
    int rc = TSM_OK;
    while (rc == TSM_OK && r->unrecognized)
        rc = recognize(r, err);
    if (rc == TSM_OK)
        rc = compare_file(r, path, err);
    return rc == TSM_OK && !r->before_header ? go_on(r, err) : rc;
}

static void close_current(struct tsm_load_reader *r)
{
    tsm_input_close(r->input);
    r->input = NULL;
    r->fd = -1;
    r->skipping = false;
    tsm_json_input_release(&r->json);
    tsm_recoder_release(&r->recoder);
    tsm_buf_reset(&r->carry);
}

/* Drops the beginning of text up to the end of the line that is skipped. */
static void skip_line(struct tsm_load_reader *r, struct tsm_buf *text)
{
    const uint8_t *newline = text->len ? memchr(text->data, '\n', text->len) : NULL;
    size_t n = newline ? (size_t)(newline + 1 - text->data) : text->len;
    if (n)
        memmove(text->data, text->data + n, text->len - n);
    text->len -= n;
    r->skipping = !newline;
}

/* Refuses a binary file by its first lines. A resumed file has passed this before. */
static int judge_lines(struct tsm_load_reader *r, struct tsm_buf *text, struct tsm_err *err)
{
    if (r->judged || r->file->csv || r->from.offset || !text->len)
        return TSM_OK;
    r->judged = true;
    int rc = tsm_csv_judge_lines(tsm_buf_view(text), r->file->name, r->opt->csv_options.encoding,
                                 err);
    text->len = rc == TSM_OK ? text->len : 0;
    return rc;
}

/* Fills p from the current file; *end when that is at its end. */
static int fill(struct tsm_load_reader *r, struct tsm_load_piece *p, bool *end, struct tsm_err *err)
{
    struct tsm_buf *text = &p->text;
    int rc = TSM_OK;
    tsm_buf_add(text, r->carry.data, r->carry.len);
    tsm_buf_reset(&r->carry);
    for (size_t want = r->piece;;) {
        size_t before = text->len;
        if (want > text->len)
            rc = read_more(r, text, want - text->len, end, err);
        bool silent = rc == TSM_OK && !*end && want > before && text->len == before;
        if (text->len >= want)
            want = 2 * want < r->longest ? 2 * want : r->longest + 1;
        if (r->skipping)
            skip_line(r, text);
        if (r->skipping) {
            if (*end || silent || rc != TSM_OK)
                return rc;
            continue;
        }
        if (*end && !r->stopped) {
            r->whole = r->text;
            return rc;
        }
        size_t whole = whole_records(r, tsm_buf_view(text));
        if (rc != TSM_OK || *end || whole ||
            silent) { /* an unfinished last line is not known to be whole */
            if (!*end && rc == TSM_OK && text->len)
                tsm_buf_add(&r->carry, text->data + whole, text->len - whole);
            r->whole = r->text - (text->len - whole);
            text->len = whole;
            return rc;
        }
        if (text->len > r->longest) {
            rc = judge_lines(r, text, err);
            p->too_long = r->skipping = rc == TSM_OK;
            text->len = 0;
            return rc;
        }
    }
}

/* What a checkpoint may say once the piece is durable. */
static void note_place(struct tsm_load_reader *r, struct tsm_load_piece *p, bool end)
{
    struct tsm_str text = tsm_buf_view(&p->text);
    uint64_t open = 0;
    if (end && !r->stopped && text.n && text.p[text.n - 1] != '\n')
        open = text.n - whole_records(r, text);
    p->place = (struct tsm_checkpoint_place){
        .offset = r->whole - open,
        .open = open,
        .size = r->input_bytes - r->done_bytes,
        .digest = digest_head(r, r->whole),
    };
}

void tsm_load_reader_next(struct tsm_load_reader *r, struct tsm_load_piece *p)
{
    bool end = false;
    p->first = false;
    p->too_long = false;
    if (!r->input) {
        bool opened = false;
        if (!want_stop(r))
            p->code = open_next(r, &opened, &p->err);
        p->end = !opened || p->code != TSM_OK;
        p->first = true;
    }
    if (!p->end && r->before_header) {
        if (r->unrecognized)
            p->code = recognize(r, &p->err);
        if (p->code == TSM_OK && r->before_header && !r->unrecognized)
            p->code = read_header(r, &p->err);
        p->end = p->code != TSM_OK;
        p->first = true;
    }
    p->file = r->before_header ? NULL : r->file;
    if (p->end || r->before_header)
        return;
    p->csv = r->file->csv;
    if (r->skip_file) {
        close_current(r);
        r->skip_file = false;
        return;
    }
    p->code = fill(r, p, &end, &p->err);
    const int judged = judge_lines(r, &p->text, &p->err);
    p->code = judged == TSM_OK ? p->code : judged;
    if (r->opt->checkpoint)
        note_place(r, p, end);
    p->now = tsm_now();
    p->input_bytes = r->input_bytes;
    if (end || p->code != TSM_OK)
        close_current(r);
}

void tsm_load_reader_release(struct tsm_load_reader *r)
{
    tsm_input_close(r->input);
    for (struct tsm_load_file *f = r->files; f; f = f->next)
        tsm_csv_close(f->csv);
    tsm_recoder_release(&r->recoder);
    tsm_csv_run_free(r->run);
    tsm_json_input_release(&r->json);
    tsm_csv_known_release(&r->known);
    tsm_buf_release(&r->carry);
    tsm_arena_release(&r->arena);
}
