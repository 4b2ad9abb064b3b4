/* tsm-inspect/inspect_diff.c: tsm-inspect diff: what has to be written into one directory to make
 * it hold what another has. */
#include "tsm-inspect/inspect.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "cli/server.h"
#include "tsm-inspect/server_copy.h"
#include "store/read/difference.h"
#include "base/banned.h"

static int write_lines(void *ctx, struct tsm_str text, struct tsm_err *err)
{
    struct tsm_inspect *in = ctx;
    tsm_buf_str(&in->out.buf, text);
    return tsm_output_check(&in->out, err);
}

/* The shards of one database and policy. */
struct opened {
    struct tsm_shard **shards;
    size_t n;
};

static void close_shards(struct opened *o)
{
    for (size_t i = 0; i < o->n; i++)
        tsm_shard_close(o->shards[i]);
    tsm_free(o->shards);
    *o = (struct opened){0};
}

static int open_shards(struct tsm_inspect *in, const struct tsm_sources *s,
                       const struct tsm_source *place, struct opened *o, struct tsm_err *err)
{
    int rc = TSM_OK;
    *o = (struct opened){.shards = tsm_calloc(s->n, sizeof *o->shards)};
    for (size_t i = 0; i < s->n && rc == TSM_OK; i++) {
        if (!tsm_inspect_same_place(&s->items[i], place))
            continue;
        rc = tsm_source_open(in->fs, &s->items[i], &in->damage, &o->shards[o->n], err);
        o->n += rc == TSM_OK;
    }
    return rc;
}

static bool has_place(const struct tsm_sources *s, size_t n, const struct tsm_source *place)
{
    for (size_t i = 0; i < n; i++)
        if (tsm_inspect_same_place(&s->items[i], place))
            return true;
    return false;
}

static int compare_place(struct tsm_inspect *in, struct tsm_difference *d,
                         const struct tsm_sources *a, const struct tsm_source *in_a,
                         const struct tsm_sources *b, const struct tsm_source *in_b,
                         struct tsm_err *err)
{
    struct opened x, y = {0};
    d->a_ordered = in_a->id != 0;
    d->b_ordered = in_b->id != 0;
    int rc = open_shards(in, a, in_a, &x, err);
    if (rc == TSM_OK)
        rc = open_shards(in, b, in_b, &y, err);
    if (rc == TSM_OK)
        rc = tsm_difference_run(d, x.shards, x.n, y.shards, y.n, err);
    for (size_t i = 0; i < x.n + y.n; i++)
        rc = tsm_shard_check(i < x.n ? x.shards[i] : y.shards[i - x.n], rc, err);
    close_shards(&x);
    close_shards(&y);
    return rc;
}

/* All sources stand for one place: so that a data directory can be compared with loose files. */
static bool is_one_place(const struct tsm_sources *s)
{
    for (size_t i = 1; i < s->n; i++)
        if (!tsm_inspect_same_place(&s->items[0], &s->items[i]))
            return false;
    return s->n > 0;
}

static int compare_all(struct tsm_inspect *in, struct tsm_difference *d,
                       const struct tsm_sources *a, const struct tsm_sources *b,
                       struct tsm_err *err)
{
    int rc = TSM_OK;
    if (is_one_place(a) && is_one_place(b))
        return compare_place(in, d, a, &a->items[0], b, &b->items[0], err);
    for (size_t i = 0; i < a->n && rc == TSM_OK; i++) /* what only the first has */
        if (!has_place(a, i, &a->items[i]) && !has_place(b, b->n, &a->items[i]))
            rc = compare_place(in, d, a, &a->items[i], b, &a->items[i], err);
    for (size_t i = 0; i < b->n && rc == TSM_OK; i++) {
        if (has_place(b, i, &b->items[i]))
            continue;
        if (in->header)
            tsm_inspect_add_header(in, &b->items[i], i == 0);
        rc = compare_place(in, d, a, &b->items[i], b, &b->items[i], err);
    }
    return rc;
}

/* One of the operands. */
struct side {
    const char *name; /* without a password */
    struct tsm_client *client;
    struct tsm_server_copy copy; /* of a server */
    struct tsm_sources sources;
};

static int copy_server(struct tsm_inspect *in, const char *url, struct side *s, struct tsm_err *err)
{
    struct tsm_common server = in->common;
    struct tsm_client_options options = {0};
    server.host = url;
    int rc = tsm_server_client(&server, &options, &s->client, err);
    if (rc != TSM_OK)
        return rc;
    s->name = tsm_client_name(s->client);
    rc = tsm_server_copy(in->fs, s->client, tsm_str_of(in->common.database),
                         tsm_str_of(in->common.rp), in->jobs, &in->damage, &s->copy, err);
    return rc;
}

static int open_side(struct tsm_inspect *in, const char *operand, struct side *side,
                     struct tsm_err *err)
{
    struct tsm_sources *s = &side->sources;
    side->name = operand;
    bool server = strstr(operand, "://") != NULL;
    int rc = server ? copy_server(in, operand, side, err) : tsm_inspect_settle(in, operand, err);
    if (rc != TSM_OK)
        return rc;
    if (server)
        operand = side->copy.dir;
    rc = tsm_sources_add(in->fs, operand, tsm_inspect_database(in, operand),
                         tsm_str_of(in->common.rp), s, err);
    /* it has nothing yet of what was chosen */
    if (rc == TSM_ENOTFOUND && tsm_is_data_dir(in->fs, operand))
        rc = TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_inspect_refuse_mixture(in, s, err);
    return rc;
}

static void close_side(struct side *s)
{
    tsm_sources_release(&s->sources);
    tsm_server_copy_remove(&s->copy);
    tsm_client_free(s->client);
}

static void tell(const struct tsm_inspect *in, const struct tsm_difference *d, const struct side *a,
                 const struct side *b)
{
    if (in->common.summary)
        fprintf(stderr,
                "{\"equal\":%" PRIu64 ",\"missing\":%" PRIu64 ",\"different\":%" PRIu64
                ",\"extra\":%" PRIu64 ",\"left_out\":%" PRIu64 "}\n",
                d->equal, d->missing, d->different, d->extra, in->skipped);
    else
        tsm_inspect_say(in,
                        "%" PRIu64 " value%s equal, %" PRIu64 " %s only in %s, %" PRIu64
                        " differ%s, %" PRIu64 " %s only in %s",
                        d->equal, d->equal == 1 ? " is" : "s are", d->missing,
                        d->missing == 1 ? "is" : "are", b->name, d->different,
                        d->different == 1 ? "s" : "", d->extra, d->extra == 1 ? "is" : "are",
                        a->name);
}

int tsm_inspect_diff(struct tsm_inspect *in, int *status, struct tsm_err *err)
{
    struct side a = {0}, b = {0};
    struct tsm_difference d = {.write = write_lines, .ctx = in};
    if (in->noperands != 2)
        return tsm_err_set(err, TSM_EUSAGE, "diff needs two operands: tsm-inspect diff A B");
    int rc = open_side(in, in->operands[0], &a, err);
    if (rc == TSM_OK)
        rc = open_side(in, in->operands[1], &b, err);
    if (rc == TSM_OK && a.sources.n + b.sources.n == 0 && (in->common.database || in->common.rp))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "neither %s nor %s has such points", a.name, b.name);
    if (rc == TSM_OK)
        rc = compare_all(in, &d, &a.sources, &b.sources, err);
    if (rc == TSM_OK)
        tell(in, &d, &a, &b);
    close_side(&a);
    close_side(&b);
    if (rc != TSM_OK)
        return rc;
    if (in->skipped)
        *status = TSM_EXIT_CORRUPT;
    else if (in->exit_status && d.missing + d.different + d.extra == 0)
        *status = TSM_EXIT_NOTHING;
    return TSM_OK;
}
