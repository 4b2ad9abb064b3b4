/*
 * store/engine/load.c: loading input files.
 *
 * Whichever thread is free reads the next piece of text. Several threads parse pieces at the same
 * time. The points are written in the order of the input.
 */
#include "store/engine/load.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "base/time.h"
#include "format/import_line.h"
#include "format/line_unit.h"
#include "format/string_limit.h"
#include "store/engine/load_reader.h"
#include "base/banned.h"

enum {
    LARGEST_PIECE = 256 << 10, /* with its points it fits a second-level cache */
    SMALLEST_PIECE = 16 << 10,
    POINT_BYTES_PER_TEXT = 24, /* the shortest lines take so much more as points than as text */
};

#define SAVE_INTERVAL TSM_SEC /* of the checkpoint */

struct reject {
    uint32_t line; /* in the piece */
    struct tsm_str text;
    size_t cause; /* offset in causes */
};

/* A comment that says something about the lines behind it. */
struct mark {
    enum tsm_import_line kind;
    struct tsm_str name;    /* in the text of the piece */
    uint32_t line;          /* in the piece */
    size_t point;           /* the first one behind it */
    size_t header, nheader; /* in causes: what load.header was for the lines before it */
};

struct batch {
    struct tsm_load_piece piece;
    struct mark *marks;
    size_t nmarks, capmarks;
    struct tsm_points points;
    struct tsm_csv_part csv;
    struct reject *rejects;
    size_t nrejects, caprejects;
    struct tsm_buf causes; /* each terminated */
    struct batch *next;    /* free ones */
};

struct load {
    const struct tsm_load_options *opt;
    const struct tsm_load_target *target;
    struct tsm_load_result *result;
    struct tsm_load_reader reader;
    pthread_mutex_t lock;
    pthread_cond_t turned;
    size_t turn; /* the task that may read */
    bool ended;  /* there is nothing more to read */
    struct batch *free;
    /* of the emitting side */
    struct tsm_load_file *file;
    uint64_t lines;              /* of file, before the present piece */
    struct tsm_buf database, rp; /* that the next points go to */
    bool moved;                  /* the target does not know these yet */
    bool named;                  /* by the file */
    struct tsm_buf header;       /* the comments that name them, once a file has named some */
    bool timed;                  /* the first times of the file were looked at */
    struct tsm_unit_check units;
    bool statements; /* the lines are no points */
    int64_t saved;   /* when the checkpoint was: monotonic */
};

/* ---- reading and parsing --------------------------------------------------------------------- */

static void add_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct batch *b = ctx;
    TSM_GROW(b->rejects, b->nrejects + 1, b->caprejects);
    b->rejects[b->nrejects++] = (struct reject){line, text, b->causes.len};
    tsm_buf_add(&b->causes, cause, strlen(cause) + 1);
}

static void forget_rejects(void *ctx)
{
    struct batch *b = ctx;
    b->nrejects = 0;
    tsm_buf_reset(&b->causes);
}

static void note_comment(void *ctx, uint32_t line, struct tsm_str text)
{
    struct batch *b = ctx;
    struct tsm_str name;
    enum tsm_import_line kind = tsm_import_line(text, &name);
    if (kind == TSM_IMPORT_NONE)
        return;
    TSM_GROW(b->marks, b->nmarks + 1, b->capmarks);
    b->marks[b->nmarks++] = (struct mark){
        .kind = kind, .name = name, .line = line, .point = b->points.n};
}

/* Waits for this task's turn and reads its piece. */
static struct batch *read_piece(struct load *l, size_t task)
{
    pthread_mutex_lock(&l->lock);
    while (l->turn != task)
        pthread_cond_wait(&l->turned, &l->lock);
    struct batch *b = l->free;
    if (b)
        l->free = b->next;
    bool ended = l->ended;
    pthread_mutex_unlock(&l->lock);

    if (!b)
        b = tsm_calloc(1, sizeof *b);
    b->piece.end = ended;
    b->piece.code = TSM_OK;
    if (!ended)
        tsm_load_reader_next(&l->reader, &b->piece);

    pthread_mutex_lock(&l->lock);
    l->ended |= b->piece.end || b->piece.code != TSM_OK;
    l->turn++;
    pthread_cond_broadcast(&l->turned);
    pthread_mutex_unlock(&l->lock);
    return b;
}

static int work(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    struct load *l = ctx;
    (void)thread;
    (void)err;
    struct batch *b = read_piece(l, task);
    *slot = b;
    struct tsm_str text = tsm_buf_view(&b->piece.text);
    struct tsm_line_options line = {l->opt->unit, b->piece.now - b->piece.now % l->opt->unit,
                                    note_comment};
    b->csv = (struct tsm_csv_part){.text = text,
                                   .now = line.now,
                                   .points = &b->points,
                                   .reject = add_reject,
                                   .forget = forget_rejects,
                                   .ctx = b,
                                   .notes = b->csv.notes};
    if (text.n == 0)
        return TSM_OK;
    if (b->piece.csv)
        tsm_csv_parse(b->piece.csv, &b->csv);
    else
        tsm_line_parse(text, &line, &b->points, add_reject, b);
    return TSM_OK;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Empties a batch and keeps it for reuse, unless one long line has made it large. */
static void give_back(struct load *l, struct batch *b)
{
    bool large = b->piece.text.cap > 2 * l->reader.piece + (64 << 10);
    if (large)
        tsm_buf_release(&b->piece.text);
    if (large || b->points.nfields > l->reader.piece)
        tsm_points_release(&b->points);
    tsm_points_reset(&b->points);
    tsm_buf_reset(&b->piece.text);
    tsm_buf_reset(&b->causes);
    tsm_buf_reset(&b->csv.notes);
    b->nrejects = b->nmarks = 0;
    b->piece = (struct tsm_load_piece){.text = b->piece.text};
    pthread_mutex_lock(&l->lock);
    b->next = l->free;
    l->free = b;
    pthread_mutex_unlock(&l->lock);
}

static void free_batch(void *ctx, void *slot)
{
    struct batch *b = slot;
    (void)ctx;
    if (!b)
        return;
    tsm_buf_release(&b->piece.text);
    tsm_points_release(&b->points);
    tsm_buf_release(&b->causes);
    tsm_buf_release(&b->csv.notes);
    tsm_free(b->rejects);
    tsm_free(b->marks);
    tsm_free(b);
}

/* How many lines the piece has. The parser has numbered them, so only the last ones have to be
 * counted. */
static uint64_t count_lines(const struct batch *b)
{
    if (b->piece.too_long)
        return 1;
    if (!b->piece.text.len)
        return 0;
    const char *p = (const char *)b->piece.text.data, *end = p + b->piece.text.len;
    uint64_t lines = 0;
    if (b->points.n) {
        const struct tsm_point *last = &b->points.points[b->points.n - 1];
        p = last->text.p;
        lines = last->line - 1;
    }
    while (p < end && (p = memchr(p, '\n', (size_t)(end - p)))) {
        lines++;
        p++;
    }
    return lines;
}

static int compare_rejects(const void *a, const void *b)
{
    const struct reject *x = a, *y = b;
    if (x->line == y->line)
        return (x->cause > y->cause) - (x->cause < y->cause);
    return (x->line > y->line) - (x->line < y->line);
}

static int report_rejects(struct load *l, struct batch *b, struct tsm_err *err)
{
    int rc = TSM_OK;
    /* first what the parser rejected, then what the target rejected */
    tsm_sort(b->rejects, b->nrejects, sizeof *b->rejects, compare_rejects);
    /* A line of JSON may fail in several values and points. Its last cause is reported. */
    size_t n = 0;
    for (size_t i = 0; i < b->nrejects; i++)
        if (i + 1 == b->nrejects || b->rejects[i + 1].line != b->rejects[i].line)
            b->rejects[n++] = b->rejects[i];
    b->nrejects = n;
    for (size_t i = 0, m = 0; i < b->nrejects && rc == TSM_OK; i++) {
        while (m < b->nmarks && b->marks[m].line < b->rejects[i].line)
            m++;
        struct tsm_str header = tsm_buf_view(&l->header);
        if (m < b->nmarks)
            header = tsm_str((const char *)b->causes.data + b->marks[m].header,
                             b->marks[m].nheader);
        struct tsm_load_reject r = {
            .file = b->piece.file->name,
            .line = l->lines + b->rejects[i].line,
            .text = b->rejects[i].text,
            .cause = (const char *)b->causes.data + b->rejects[i].cause,
            .csv = b->piece.csv != NULL,
            .jsonl = b->piece.csv && b->piece.file->format == TSM_LOAD_JSONL,
            .header = b->piece.csv ? tsm_csv_header(b->piece.csv) : header,
        };
        rc = l->opt->reject(l->opt->ctx, &r, err);
    }
    l->result->rejected += b->nrejects;
    return rc;
}

static void report_progress(struct load *l, const struct batch *b)
{
    if (!l->opt->progress)
        return;
    struct tsm_load_progress p = {
        .bytes = l->result->bytes,
        .input_bytes = b->piece.input_bytes,
        .input_total = l->reader.input_total,
        .rejected = l->result->rejected,
    };
    l->target->stats(l->target->ctx, &p.engine);
    l->opt->progress(l->opt->ctx, &p);
}

/* Notes how far the input is written. Now and then saves how far it is durable. If saving fails, it
 * is tried again at the end. */
static int keep_checkpoint(struct load *l, const struct batch *b, struct tsm_err *err)
{
    struct tsm_checkpoint *c = l->opt->checkpoint;
    /* statements are run again by the next run */
    const bool rows = b->piece.text.len && !b->piece.too_long && !l->statements;
    if (rows && b->piece.csv && tsm_csv_has_failed(b->piece.csv)) {
        const struct tsm_checkpoint_place start = {0};
        tsm_checkpoint_note(c, b->piece.file->path, &start, l->target->mark(l->target->ctx));
    } else if (rows && (!b->piece.csv || tsm_csv_may_resume(b->piece.csv))) {
        struct tsm_checkpoint_place place = b->piece.place;
        place.lines = l->lines;
        if (l->named) {
            place.database = tsm_buf_view(&l->database);
            place.rp = tsm_buf_view(&l->rp);
        }
        tsm_checkpoint_note(c, b->piece.file->path, &place, l->target->mark(l->target->ctx));
    }
    if (!tsm_checkpoint_advance(c, l->target->durable(l->target->ctx)) ||
        tsm_monotonic() - l->saved < SAVE_INTERVAL)
        return TSM_OK;
    int rc = l->opt->sync_rejects ? l->opt->sync_rejects(l->opt->ctx, err) : TSM_OK;
    if (rc == TSM_OK)
        tsm_checkpoint_save(c, NULL);
    l->saved = tsm_monotonic();
    return rc;
}

/* ---- where points go ------------------------------------------------------------------------- */

static void make_header(struct load *l)
{
    struct tsm_buf *h = &l->header;
    if (!l->named && !h->len)
        return;
    tsm_buf_reset(h);
    tsm_import_line_add(h, TSM_IMPORT_DATABASE, "", tsm_buf_view(&l->database));
    tsm_import_line_add(h, TSM_IMPORT_POLICY, "", tsm_buf_view(&l->rp));
    h->len--; /* a header has no end of line */
}

/* Sets the database or the policy, and warns if the user has given another one. */
static void set_name(struct load *l, struct tsm_buf *at, struct tsm_str name)
{
    if (tsm_str_eq(tsm_buf_view(at), name))
        return;
    tsm_buf_reset(at);
    tsm_buf_str(at, name);
    l->moved = true;
    struct tsm_str given = at == &l->rp ? l->opt->rp : l->opt->database;
    if (!l->opt->warn || l->opt->csv_options.needs || !given.n || tsm_str_eq(name, given))
        return;
    name = name.n || at != &l->rp ? name : TSM_STR("(default)");
    char *text = tsm_asprintf("%s names the %s '%.*s' for its points: they go there, not to '%.*s'",
                              l->file->name, at == &l->rp ? "policy" : "database", (int)name.n,
                              name.p, (int)given.n, given.p);
    l->opt->warn(l->opt->ctx, text);
    tsm_free(text);
}

static void begin_file(struct load *l, struct tsm_load_file *f)
{
    if (l->file && l->file != f) {
        tsm_csv_close(l->file->csv);
        l->file->csv = NULL;
    }
    l->file = f;
    l->lines = f->lines;
    l->statements = l->timed = false;
    l->named = f->database.n > 0;
    set_name(l, &l->database, f->database.n ? f->database : l->opt->database);
    set_name(l, &l->rp, f->database.n ? f->rp : l->opt->rp);
    make_header(l);
}

static void obey(struct load *l, const struct mark *m)
{
    if (m->kind == TSM_IMPORT_STATEMENTS || m->kind == TSM_IMPORT_POINTS)
        l->statements = m->kind == TSM_IMPORT_STATEMENTS;
    if (m->kind == TSM_IMPORT_DATABASE) {
        set_name(l, &l->database, m->name);
        l->named = true;
    }
    if (m->kind == TSM_IMPORT_POLICY) {
        set_name(l, &l->rp, m->name);
        l->named = true;
    }
    make_header(l);
}

/* The parser has rejected statements as points. Those of the lines [from, to) are run; the ones
 * that fail stay rejected. */
static void run_statements(struct load *l, struct batch *b, size_t nparsed, uint32_t from,
                           uint32_t to)
{
    struct tsm_err err = {0};
    for (size_t i = 0; i < nparsed && l->opt->statement; i++) {
        struct reject *r = &b->rejects[i];
        if (r->line < from || r->line >= to || !r->text.n)
            continue;
        if (l->opt->statement(l->opt->ctx, r->text, &err) == TSM_OK) {
            r->line = 0;
        } else {
            r->cause = b->causes.len;
            tsm_buf_add(&b->causes, err.msg, strlen(err.msg) + 1);
        }
    }
}

static void drop_settled(struct batch *b)
{
    size_t n = 0;
    for (size_t i = 0; i < b->nrejects; i++)
        if (b->rejects[i].line)
            b->rejects[n++] = b->rejects[i];
    b->nrejects = n;
}

/* Points [from, to). */
static int write_points(struct load *l, struct batch *b, size_t from, size_t to,
                        struct tsm_err *err)
{
    struct tsm_points part = b->points;
    int rc = TSM_OK;
    if (from) /* An empty batch has no array. */
        part.points += from;
    part.n = to - from;
    part.fit = TSM_FIT_SIGN;
    for (size_t i = 0; i < part.n && l->statements; i++)
        add_reject(b, part.points[i].line, part.points[i].text,
                   "a point between \"# DDL\" and \"# DML\"");
    if (l->statements)
        part.n = 0;
    if (l->opt->csv_options.encoding && !b->piece.csv)
        tsm_csv_reject_undecoded(&part, add_reject, b);
    if (!l->opt->csv_options.times.unit && !b->piece.csv)
        tsm_points_check_unit(&part, 0, &l->units, b->piece.now, add_reject, b);
    if (l->opt->limit_strings)
        tsm_points_limit_strings(&part, add_reject, b);
    if (part.n && !l->database.len)
        return tsm_err_set(err, TSM_EUSAGE,
                           "%s names no database for its points, and none is given", l->file->name);
    if (part.n && l->moved) {
        rc = l->target->use(l->target->ctx, tsm_buf_view(&l->database), tsm_buf_view(&l->rp), err);
        l->moved = rc != TSM_OK;
    }
    return rc == TSM_OK ? l->target->write(l->target->ctx, &part, add_reject, b, err) : rc;
}

/* The points between two marks go to one place. */
static int write_parts(struct load *l, struct batch *b, struct tsm_err *err)
{
    size_t nparsed = b->nrejects, point = 0;
    uint32_t line = 1;
    int rc = TSM_OK;
    for (size_t i = 0; i <= b->nmarks && rc == TSM_OK; i++) {
        struct mark *m = i < b->nmarks ? &b->marks[i] : NULL;
        if (l->statements)
            run_statements(l, b, nparsed, line, m ? m->line : UINT32_MAX);
        rc = write_points(l, b, point, m ? m->point : b->points.n, err);
        if (m) {
            m->header = b->causes.len;
            m->nheader = l->header.len;
            tsm_buf_str(&b->causes, tsm_buf_view(&l->header));
            obey(l, m);
            point = m->point;
            line = m->line;
        }
    }
    drop_settled(b);
    return rc;
}

/* A file has older points than a request. So one that begins with dates from 1980 to 2100 in
 * another unit is refused before any is stored, unless nanoseconds were asked for. Whole
 * seconds may well be meant as they are, so they have to land between 2010 and now. An export has
 * nanoseconds, and times that count from 0 are no dates. */
static int check_precision(struct load *l, const struct batch *b, struct tsm_err *err)
{
    constexpr int64_t year = 365 * TSM_DAY;
    const bool given = l->opt->csv_options.times.unit;
    if (l->timed || b->piece.csv || !b->points.n)
        return TSM_OK;
    l->timed = true;
    const struct tsm_point *first = b->points.points, *p = first + b->points.n - 1;
    const bool round = tsm_time_is_round(p->time, TSM_SEC);
    const int64_t number = p->time / l->opt->unit;
    const char *unit = tsm_unit_between(number, (round ? 40 : 10) * year,
                                        round ? b->piece.now : 130 * year);
    if (!unit || p->time >= year || first->time < p->time / 100 || b->nmarks || l->named ||
        (given && l->opt->unit == 1))
        return TSM_OK;
    struct tsm_buf text = {};
    tsm_buf_printf(&text, "%s: ", l->file->name);
    if (given)
        tsm_buf_printf(&text,
                       "the time %lld is in 1970 in the given unit: give %s%s, or write it in "
                       "nanoseconds and give %sns if 1970 is meant",
                       (long long)number, l->units.option, unit, l->units.option);
    else
        tsm_unit_advice(&text, number, unit, l->units.option);
    int rc = tsm_err_set(err, TSM_EPARSE, "%s", tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return rc;
}

/* Writes the piece, and reports its rejected lines. Of CSV it takes what has one header. */
static int write_and_report(struct load *l, struct batch *b, struct tsm_err *err)
{
    int rc = b->piece.csv ? tsm_csv_settle(b->piece.csv, &b->csv, l->lines, err) : TSM_OK;
    if (b->piece.too_long) {
        char cause[80];
        snprintf(cause, sizeof cause, "line is longer than %zu bytes%s", l->reader.longest,
                 l->reader.longest == l->opt->memory ? " (--memory)" : "");
        add_reject(b, 1, (struct tsm_str){0}, cause);
    }
    if (rc == TSM_OK)
        rc = write_parts(l, b, err);
    return rc == TSM_OK ? report_rejects(l, b, err) : rc;
}

static int write_batch(struct load *l, struct batch *b, struct tsm_err *err)
{
    if (b->piece.first && b->piece.file)
        begin_file(l, b->piece.file);
    int rc = check_precision(l, b, err);
    if (rc != TSM_OK)
        return rc;
    do
        rc = write_and_report(l, b, err);
    while (rc == TSM_OK && b->piece.csv && b->csv.text.n);
    l->result->no_room = rc == TSM_ENOSPC && l->opt->stop && atomic_load(l->opt->stop);
    if (rc == TSM_ESTOP || l->result->no_room) { /* this batch may not have been stored */
        l->result->stopped = true;
        return TSM_ESTOP;
    }
    l->lines += count_lines(b);
    if (rc == TSM_OK && l->opt->checkpoint)
        rc = keep_checkpoint(l, b, err);
    l->result->bytes += b->piece.text.len;
    report_progress(l, b);
    return rc;
}

static int emit(void *ctx, size_t task, void *slot, struct tsm_err *err)
{
    struct load *l = ctx;
    struct batch *b = slot;
    (void)task;
    bool end = b->piece.end;
    int rc = end ? TSM_OK : write_batch(l, b, err);
    if (rc == TSM_OK && b->piece.code != TSM_OK) {
        rc = b->piece.code;
        *err = b->piece.err;
    }
    if (rc != TSM_OK)
        atomic_store(&l->reader.quit, true);
    give_back(l, b);
    return rc == TSM_OK && end ? TSM_ESTOP : rc;
}

/* ---- an engine ------------------------------------------------------------------------------- */

static int engine_write(void *ctx, const struct tsm_points *batch, tsm_reject_fn *reject,
                        void *reject_ctx, struct tsm_err *err)
{
    return tsm_engine_write(ctx, batch, reject, reject_ctx, err);
}

static int engine_use(void *ctx, struct tsm_str database, struct tsm_str rp, struct tsm_err *err)
{
    return tsm_engine_use(ctx, database, rp, err);
}

static uint64_t engine_mark(void *ctx)
{
    return tsm_engine_mark(ctx);
}

static uint64_t engine_durable(void *ctx)
{
    return tsm_engine_durable(ctx);
}

static void engine_stats(void *ctx, struct tsm_engine_stats *st)
{
    tsm_engine_stats(ctx, st);
}

struct tsm_load_target tsm_load_into_engine(struct tsm_engine *e)
{
    return (struct tsm_load_target){e,           engine_write,   engine_use,
                                    engine_mark, engine_durable, engine_stats};
}

/* ---- the whole ------------------------------------------------------------------------------- */

int tsm_load_run(const struct tsm_fs *fs, const struct tsm_load_target *target,
                 const struct tsm_load_options *opt, struct tsm_load_result *result,
                 struct tsm_err *err)
{
    *result = (struct tsm_load_result){0};
    struct load l = {
        .opt = opt, .target = target, .result = result, .units.option = "--precision "};
    tsm_buf_str(&l.database, opt->database);
    tsm_buf_str(&l.rp, opt->rp);
    unsigned jobs = opt->jobs ? opt->jobs : 1;
    size_t ahead = jobs > 1 ? 2 * (size_t)jobs + 2 : 1;
    size_t piece = opt->memory / (ahead * POINT_BYTES_PER_TEXT);
    piece = piece > LARGEST_PIECE ? LARGEST_PIECE : piece < SMALLEST_PIECE ? SMALLEST_PIECE : piece;
    int rc = tsm_load_reader_init(&l.reader, fs, opt, piece, err);
    if (rc == TSM_OK) {
        pthread_mutex_init(&l.lock, NULL);
        pthread_cond_init(&l.turned, NULL);
        struct tsm_parallel p = {.jobs = jobs,
                                 .tasks = SIZE_MAX,
                                 .ahead = ahead,
                                 .ctx = &l,
                                 .work = work,
                                 .emit = emit,
                                 .drop = free_batch};
        struct tsm_err cause = {0};
        rc = tsm_parallel_run(&p, &cause);
        if (rc == TSM_ESTOP)
            rc = TSM_OK;
        else if (err)
            *err = cause;
        pthread_cond_destroy(&l.turned);
        pthread_mutex_destroy(&l.lock);
    }
    result->stopped |= l.reader.stopped;
    result->file = l.file ? tsm_strdup(l.file->name) : NULL;
    result->lines = l.lines;
    if (!opt->database.n && l.reader.csv_database.n)
        result->csv_database = tsm_strndup(l.reader.csv_database.p, l.reader.csv_database.n);
    tsm_buf_release(&l.database);
    tsm_buf_release(&l.rp);
    tsm_buf_release(&l.header);
    while (l.free) {
        struct batch *b = l.free;
        l.free = b->next;
        free_batch(NULL, b);
    }
    tsm_load_reader_release(&l.reader);
    return rc;
}

void tsm_load_result_release(struct tsm_load_result *r)
{
    tsm_free(r->file);
    tsm_free(r->csv_database);
    *r = (struct tsm_load_result){0};
}
