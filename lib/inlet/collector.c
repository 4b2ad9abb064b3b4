/* inlet/collector.c: runs a listener's writer thread, and counts and logs its errors. */
#include "inlet/collector.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/time.h"
#include "http/tls.h"
#include "influxql/ast.h"
#include "base/banned.h"

enum { BATCH_BYTES = 1 << 20, BATCH_MS = 1000, RETRY_SECONDS = 30, COMPLAIN_SECONDS = 60 };

/* ---- troubles -------------------------------------------------------------------------------- */

void tsm_collector_count(struct tsm_collector *c, enum tsm_trouble_kind kind, uint64_t n,
                         const char *why)
{
    struct tsm_trouble *t = &c->troubles[kind];
    pthread_mutex_lock(&c->mutex);
    if (t->why.len == 0)
        tsm_buf_puts(&t->why, why);
    t->n += n;
    pthread_mutex_unlock(&c->mutex);
}

static void lose(void *ctx, uint64_t n, bool rejected, const char *why)
{
    tsm_collector_count(ctx, rejected ? TSM_TROUBLE_REJECTED : TSM_TROUBLE_FAILED, n, why);
}

void tsm_collector_log_errors(struct tsm_collector *c, bool at_end)
{
    static const char *const what[TSM_TROUBLE_KINDS] = {"points rejected", "points lost",
                                                        "datagrams dropped", "waits"};
    const struct tsm_inlet_listener *l = &c->listener;
    const char *kind = l->kind == TSM_INLET_UDP ? "" : tsm_inlet_traits(l->kind)->name;
    int64_t now = tsm_monotonic();
    for (size_t i = 0; i < TSM_TROUBLE_KINDS; i++) {
        struct tsm_trouble *t = &c->troubles[i];
        struct tsm_buf text = {0};
        pthread_mutex_lock(&c->mutex);
        if (t->n > t->told && (at_end || !t->when || now - t->when >= COMPLAIN_SECONDS * TSM_SEC)) {
            tsm_buf_printf(&text, "%s%s%s: %s; %s at %s so far: %llu", kind, *kind ? " " : "",
                           l->tcp ? "tcp" : "udp", tsm_buf_cstr(&t->why), what[i], l->bind,
                           (unsigned long long)t->n);
            tsm_buf_reset(&t->why);
            t->told = t->n;
            t->when = now;
        }
        pthread_mutex_unlock(&c->mutex);
        if (text.len)
            c->opt->log(c->opt->log_ctx, tsm_buf_cstr(&text));
        tsm_buf_release(&text);
    }
}

/* ---- collecting ------------------------------------------------------------------------------ */

size_t tsm_collector_bytes(struct tsm_collector *c)
{
    pthread_mutex_lock(&c->mutex);
    size_t bytes = c->waiting.text.len + c->waiting.n * sizeof *c->waiting.pieces;
    pthread_mutex_unlock(&c->mutex);
    return bytes;
}

void tsm_collector_add(struct tsm_collector *c, struct tsm_str text, int64_t time)
{
    struct tsm_collected *d = &c->waiting;
    pthread_mutex_lock(&c->mutex);
    tsm_buf_str(&d->text, text);
    TSM_GROW(d->pieces, d->n + 1, d->cap);
    d->pieces[d->n++] = (struct tsm_inlet_piece){text.n, time};
    pthread_mutex_unlock(&c->mutex);
    if (tsm_collector_bytes(c) >= BATCH_BYTES)
        tsm_job_wake(&c->writer);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Two arrivals get different times even from a coarse clock, unless it has been set back. One that
 * a wrong clock has noted is moved to the server's time. */
static int64_t distinct(struct tsm_collector *c, int64_t t)
{
    if (llabs(t - c->ahead - c->now) < llabs(t - c->now) && llabs(c->ahead) > TSM_MINUTE)
        t -= c->ahead;
    c->last = t <= c->last && c->last - t < TSM_SEC ? c->last + 1 : t;
    return c->last;
}

static void write_line_protocol(struct tsm_collector *c, struct tsm_collected *d)
{
    const char *text = (const char *)d->text.data;
    for (size_t from = 0, to = 0; from < d->n; from = to) {
        size_t bytes = 0;
        for (; to < d->n && bytes < BATCH_BYTES; to++) {
            d->pieces[to].time = distinct(c, d->pieces[to].time);
            bytes += d->pieces[to].length;
        }
        tsm_inlet_add(&c->inlet, tsm_str(text, bytes), d->pieces + from, to - from);
        text += bytes;
    }
}

static void write_decoded(struct tsm_collector *c, struct tsm_decoded *d)
{
    if (d->rejected)
        tsm_collector_count(c, TSM_TROUBLE_REJECTED, d->rejected, d->why.msg);
    atomic_fetch_add(&c->nans, d->nans);
    if (d->lines.len)
        tsm_inlet_add(&c->inlet, tsm_buf_view(&d->lines),
                      &(struct tsm_inlet_piece){d->lines.len, 0}, 1);
    tsm_buf_release(&d->lines);
    *d = (struct tsm_decoded){0};
}

/* Each line has an arrival of its own, so that none replaces another. */
static void decode(struct tsm_collector *c, const struct tsm_collected *d)
{
    const struct tsm_inlet_traits *kind = tsm_inlet_traits(c->listener.kind);
    struct tsm_decoded out = {0};
    const char *p = (const char *)d->text.data;
    /* Without the file, the decoder rejects and counts the packets that need a password. */
    if (c->listener.collectd)
        (void)tsm_collectd_setup_refresh(c->listener.collectd, NULL);
    for (size_t i = 0; i < d->n; i++) {
        for (const char *end = p + d->pieces[i].length; p < end;) {
            const char *newline = kind->by_lines ? memchr(p, '\n', (size_t)(end - p)) : NULL;
            kind->decode(&c->listener, tsm_str(p, (size_t)((newline ? newline : end) - p)),
                         distinct(c, d->pieces[i].time), &out);
            p = newline ? newline + 1 : end;
            if (out.lines.len >= BATCH_BYTES)
                write_decoded(c, &out);
        }
    }
    write_decoded(c, &out);
}

static void write_waiting(struct tsm_collector *c)
{
    pthread_mutex_lock(&c->mutex);
    struct tsm_collected d = c->waiting;
    c->waiting = (struct tsm_collected){0};
    pthread_mutex_unlock(&c->mutex);
    c->now = tsm_service_time(c->opt->service).now;
    c->ahead = tsm_now() - c->now;
    if (d.text.len && tsm_inlet_traits(c->listener.kind)->decode)
        decode(c, &d);
    else if (d.text.len)
        write_line_protocol(c, &d);
    tsm_buf_release(&d.text);
    tsm_free(d.pieces);
}

static void *run_writer(void *arg)
{
    struct tsm_collector *c = arg;
    int64_t due = 0, now;
    do {
        now = tsm_monotonic();
        if (now >= due || tsm_collector_bytes(c) >= BATCH_BYTES) {
            write_waiting(c);
            due = now + BATCH_MS * TSM_MSEC;
        }
    } while (tsm_job_wait(&c->writer, tsm_inlet_work(&c->inlet, due - now)));
    write_waiting(c);
    tsm_inlet_finish(&c->inlet);
    return NULL;
}

/* ---- start and end --------------------------------------------------------------------------- */

static const char *quoted(const char *name, struct tsm_arena *a)
{
    struct tsm_buf text = {0};
    tsm_quote_ident(&text, tsm_str_of(name));
    const char *copy = tsm_arena_str(a, tsm_buf_view(&text)).p;
    tsm_buf_release(&text);
    return copy;
}

struct tsm_inlet tsm_collector_inlet(const struct tsm_collector *c)
{
    return (struct tsm_inlet){.service = c->opt->service,
                              .database = c->listener.database,
                              .rp = c->listener.rp,
                              .create = c->inlet.create,
                              .create_policy = c->inlet.create_policy,
                              .unit = c->listener.unit,
                              .unit_option = c->listener.unit_option};
}

int tsm_collector_start(struct tsm_collector *c, struct tsm_err *err)
{
    const struct tsm_inlet_listener *l = &c->listener;
    struct tsm_arena *a = &c->statements;
    const char *db = quoted(l->database, a);
    pthread_mutex_init(&c->mutex, NULL);
    c->inlet = tsm_collector_inlet(c);
    c->inlet.create = tsm_arena_printf(a, "CREATE DATABASE %s", db);
    c->inlet.patience = l->tcp ? TSM_INLET_FOREVER : RETRY_SECONDS * TSM_SEC;
    c->inlet.stop = &c->closing;
    c->inlet.sender = tsm_write_id_sender();
    c->inlet.lost = lose;
    c->inlet.ctx = c;
    if (tsm_inlet_traits(l->kind)->makes_policy && *l->rp) {
        const char *rp = quoted(l->rp, a);
        c->inlet.create = tsm_arena_printf(a, "CREATE DATABASE %s WITH NAME %s", db, rp);
        c->inlet.create_policy = tsm_arena_printf(
            a, "CREATE RETENTION POLICY %s ON %s DURATION INF REPLICATION 1 DEFAULT", rp, db);
    }
    int rc = l->collectd ? tsm_collectd_setup_load(l->collectd, err) : TSM_OK;
    return rc == TSM_OK ? tsm_job_start(&c->writer, run_writer, c, err) : rc;
}

void tsm_collector_release(struct tsm_collector *c)
{
    tsm_sockets_close(&c->sockets);
    tsm_tls_free(c->tls);
    if (c->listener.collectd)
        tsm_collectd_setup_release(c->listener.collectd);
    tsm_arena_release(&c->statements);
    for (size_t i = 0; i < TSM_TROUBLE_KINDS; i++)
        tsm_buf_release(&c->troubles[i].why);
    pthread_mutex_destroy(&c->mutex);
}
