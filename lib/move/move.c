/*
 * move/move.c: tsm-cluster move: a measurement goes to another group, while it is written
 * and read. When it is split, the part of each old group goes after the other.
 *
 * 1. The map says that there will be copies. From now on groups show only what belongs to them.
 * 2. The old group keeps a second copy of the points that come from now on (cluster/tap.h). What it
 *    had before is copied. Then comes what it got meanwhile, again and again, until that is little.
 * 3. The map closes what moves: proxies hold its points. When the old group knows that, too, it
 *    refuses those of proxies that do not. The rest is copied.
 * 4. The map says that it has moved. Proxies send what they held to the new group.
 * 5. The old points are dropped, and the map says that there are no copies any more.
 *
 * A move that was interrupted begins anew: until the fourth step the old group has everything.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/pack.h"
#include "base/time.h"
#include "move/move_impl.h"
#include "influxql/ast.h"
#include "net/client/remote_query.h"
#include "net/client/remote_writer.h"
#include "result/writer.h"
#include "base/banned.h"

#define PATIENCE TSM_MINUTE
#define KEEP (5 * TSM_SEC) /* copying, points that come are fetched each time */
enum {
    LITTLE = 64 << 10, /* bytes of one round */
    ROUNDS_MOST = 1000,
};

/* The part of one old group. */
struct part {
    struct tsm_move *move;
    uint64_t from, to;               /* groups */
    uint64_t slots;                  /* that move: a bit for each */
    struct tsm_client *source, *tap; /* to the same node, as source is busy while it is copied */
    struct tsm_client *target;
    FILE *kept; /* what came while copying */
    int64_t kept_at;
    struct tsm_remote_writer *writer;
    struct tsm_load_target load;
    struct tsm_buf rest; /* a line that is not complete yet */
    uint64_t points, rejected;
    char why[256]; /* the first one was rejected */
};

/* ---- writing to the new group ---------------------------------------------------------------- */

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    struct part *p = ctx;
    (void)line, (void)text;
    if (tsm_str_starts(tsm_str_of(cause), TSM_STR(TSM_EXPIRED)))
        return; /* the old group would drop them soon */
    if (!p->rejected++)
        snprintf(p->why, sizeof p->why, "%s", cause);
}

/* Takes out the points of slots that stay. */
static void leave_out_others(const struct part *p, struct tsm_points *points)
{
    struct tsm_tag_list tags = {0};
    struct tsm_arena a = {0};
    size_t n = 0;
    for (size_t i = 0; i < points->n; i++) {
        size_t slot = tsm_placement_slot_of(&p->move->place, points->points[i].raw_key, &tags, &a);
        if (p->slots >> slot & 1)
            points->points[n++] = points->points[i];
    }
    points->n = n;
    tsm_tag_list_release(&tags);
    tsm_arena_release(&a);
}

static int write_lines(struct part *p, struct tsm_str lines, struct tsm_err *err)
{
    struct tsm_points points = {0};
    const struct tsm_line_options opt = {.unit = 1};
    tsm_line_parse(lines, &opt, &points, on_reject, p);
    leave_out_others(p, &points);
    p->points += points.n;
    unsigned times = 0;
    int rc;
    do /* without points there is no request */
        rc = p->load.write(p->load.ctx, &points, on_reject, p, err);
    while (tsm_move_again(p->move, &times, &rc, err));
    tsm_points_release(&points);
    return rc;
}

/* ---- what comes meanwhile -------------------------------------------------------------------- */

static int ask_once(struct part *p, const char *what, struct tsm_buf *out, struct tsm_err *err)
{
    const struct tsm_move *m = p->move;
    struct tsm_client_parameter parameters[] = {{"db", m->db->name},
                                                {"measurement", m->measurement},
                                                {what, TSM_STR("true")},
                                                {"consistency", TSM_STR("strong")},
                                                {"map", tsm_str_of(m->map)}};
    struct tsm_client_request r = {.path = "/cluster/tap",
                                   .parameters = parameters,
                                   .nparameters = 5,
                                   .take = tsm_client_collect,
                                   .ctx = out};
    struct tsm_buf text = {0};
    long status;
    int rc = tsm_client_do(p->tap, &r, &status, &text, err);
    if (rc == TSM_OK && status / 100 != 2)
        rc = tsm_err_set(err, status == 409 ? TSM_EMOVED : TSM_EBUSY, "%s: %s",
                         tsm_client_name(p->tap), tsm_buf_cstr(&text));
    tsm_buf_release(&text);
    return rc;
}

/* The old group knows the map of the last step, or a newer one, when it answers. */
static int ask_tap(struct part *p, const char *what, struct tsm_buf *out, struct tsm_err *err)
{
    unsigned times = 0;
    int rc;
    do
        rc = ask_once(p, what, out, err);
    while (tsm_move_again(p->move, &times, &rc, err));
    return rc;
}

static int write_taken(struct part *p, const struct tsm_buf *taken, struct tsm_err *err)
{
    struct tsm_unpacker u = {taken->data, taken->data + taken->len};
    int rc = TSM_OK;
    while (rc == TSM_OK && u.p != u.end) {
        struct tsm_str rp, lines;
        if (!tsm_unpack_text(&u, &rp) || !tsm_unpack_text(&u, &lines))
            return tsm_err_set(err, TSM_ECORRUPT, "the old group's answer cannot be read");
        rc = p->load.use(p->load.ctx, p->move->db->name, rp, err);
        if (rc == TSM_OK)
            rc = write_lines(p, lines, err);
    }
    return rc;
}

/* Copies what came since the last round. *bytes: how much that was. */
static int catch_up(struct part *p, const char *what, size_t *bytes, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    int rc = ask_tap(p, what, &out, err);
    *bytes = out.len;
    if (rc == TSM_OK)
        rc = write_taken(p, &out, err);
    tsm_buf_release(&out);
    return rc;
}

/* ---- what comes while copying ---------------------------------------------------------------- */

/* The old group keeps little, and not for long. These points are written after those that are
 * copied, which they may replace. */
static int keep(struct part *p, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    int rc = ask_tap(p, "more", &out, err);
    if (rc == TSM_OK && !p->kept && !(p->kept = tmpfile()))
        rc = tsm_err_sys(err, errno, "a temporary file");
    if (rc == TSM_OK && out.len &&
        (fwrite(&out.len, sizeof out.len, 1, p->kept) != 1 ||
         fwrite(out.data, out.len, 1, p->kept) != 1))
        rc = tsm_err_sys(err, errno, "a temporary file");
    tsm_buf_release(&out);
    p->kept_at = tsm_monotonic();
    return rc;
}

static int write_kept(struct part *p, struct tsm_err *err)
{
    struct tsm_buf taken = {0};
    size_t n;
    int rc = TSM_OK;
    if (p->kept && (fflush(p->kept) != 0 || fseek(p->kept, 0, SEEK_SET) != 0))
        rc = tsm_err_sys(err, errno, "a temporary file");
    while (p->kept && rc == TSM_OK && fread(&n, sizeof n, 1, p->kept) == 1) {
        tsm_buf_reset(&taken);
        tsm_buf_grow(&taken, n);
        if (fread(taken.data, n, 1, p->kept) != 1)
            rc = tsm_err_sys(err, errno, "a temporary file");
        taken.len = n;
        if (rc == TSM_OK)
            rc = write_taken(p, &taken, err);
    }
    tsm_buf_release(&taken);
    return rc;
}

/* ---- copying --------------------------------------------------------------------------------- */

/* For the answer of the old group: whole lines go on. */
static int put(void *ctx, const void *bytes, size_t n, struct tsm_err *err)
{
    struct part *p = ctx;
    tsm_buf_add(&p->rest, bytes, n);
    const uint8_t *end = memrchr(p->rest.data, '\n', p->rest.len);
    if (!end || p->rest.len < (size_t)LITTLE * 16)
        return TSM_OK;
    size_t whole = (size_t)(end + 1 - p->rest.data);
    int rc = write_lines(p, tsm_str((char *)p->rest.data, whole), err);
    if (rc == TSM_OK && tsm_monotonic() - p->kept_at > KEEP)
        rc = keep(p, err);
    memmove(p->rest.data, p->rest.data + whole, p->rest.len - whole);
    p->rest.len -= whole;
    return rc;
}

static void print_select(struct tsm_buf *out, const struct part *p, struct tsm_str rp)
{
    struct tsm_expr all = {.kind = TSM_EXPR_WILDCARD};
    struct tsm_select_field field = {.expr = &all};
    struct tsm_source source = {
        .database = p->move->db->name, .rp = rp, .name = p->move->measurement};
    struct tsm_select s = {
        .fields = &field, .nfields = 1, .sources = &source, .nsources = 1, .raw = true};
    tsm_select_print_again(out, &s);
}

static int copy_policy(struct part *p, struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    struct tsm_output out;
    uint64_t rows;
    print_select(&text, p, rp);
    tsm_output_init_put(&out, put, p);
    struct tsm_sink *sink = tsm_result_writer_new(
        &(struct tsm_result_options){.format = TSM_FORMAT_LINE}, &out);
    /* A delete that came before the tap may still be at work. */
    struct tsm_remote_query q = {
        .text = tsm_buf_view(&text), .database = p->move->db->name, .strong = true};
    int rc = p->load.use(p->load.ctx, p->move->db->name, rp, err);
    if (rc == TSM_OK)
        rc = tsm_remote_query_run(p->source, &q, sink, &rows, err);
    if (rc == TSM_OK)
        rc = tsm_result_writer_finish(sink, err);
    else
        tsm_result_writer_free(sink);
    if (rc == TSM_OK)
        rc = tsm_output_flush(&out, err);
    if (rc == TSM_OK && p->rest.len)
        rc = write_lines(p, tsm_buf_view(&p->rest), err);
    tsm_buf_reset(&p->rest);
    tsm_output_release(&out);
    tsm_buf_release(&text);
    return rc;
}

/* ---- the steps ------------------------------------------------------------------------------- */

static int copy(struct part *p, struct tsm_err *err)
{
    const struct tsm_database *db = p->move->db;
    struct tsm_buf nothing = {0};
    size_t bytes = SIZE_MAX;
    int rc = ask_tap(p, "begin", &nothing, err);
    p->kept_at = tsm_monotonic();
    for (size_t i = 0; i < db->nrps && rc == TSM_OK; i++)
        rc = copy_policy(p, db->rps[i].name, err);
    if (rc == TSM_OK)
        rc = write_kept(p, err);
    for (int i = 0; i < ROUNDS_MOST && bytes > LITTLE && rc == TSM_OK; i++)
        rc = catch_up(p, "more", &bytes, err);
    tsm_buf_release(&nothing);
    return rc;
}

/* A point that the new group refuses must not get lost. Groups have types of their own for the
 * fields of a measurement that is split. */
static int check_rejected(const struct part *p, struct tsm_err *err)
{
    if (!p->rejected)
        return TSM_OK;
    return tsm_err_set(err, TSM_EQUERY, "group %" PRIu64 " refuses %" PRIu64 " points: %s", p->to,
                       p->rejected, p->why);
}

static void give_slots(struct part *p, uint64_t group)
{
    for (size_t i = 0; i < p->move->place.slots.n; i++)
        if (p->slots >> i & 1)
            p->move->groups[i] = group;
}

/* Proxies hold the points while this runs. */
static int hand_over(struct part *p, struct tsm_err *err)
{
    size_t bytes;
    int rc = tsm_move_step(p->move, p->slots, err);
    if (rc == TSM_OK)
        rc = catch_up(p, "end", &bytes, err);
    if (rc == TSM_OK)
        rc = check_rejected(p, err);
    if (rc == TSM_OK) {
        give_slots(p, p->to);
        rc = tsm_move_step(p->move, 0, err);
    }
    if (rc != TSM_OK) {
        give_slots(p, p->from);
        (void)tsm_move_step(p->move, 0, NULL);
    }
    return rc;
}

static int run(struct part *p, struct tsm_err *err)
{
    int rc = copy(p, err);
    if (rc == TSM_OK)
        rc = check_rejected(p, err);
    if (rc != TSM_OK)
        return rc;
    p->move->opt->say(p->move->opt->ctx, "%" PRIu64 " points are copied; proxies hold new ones now",
                      p->points);
    int64_t held = tsm_monotonic();
    rc = hand_over(p, err);
    if (rc == TSM_OK)
        p->move->opt->say(p->move->opt->ctx, "they have moved; new ones were held for %.1f s",
                          (double)(tsm_monotonic() - held) / TSM_SEC);
    return rc;
}

/* ---- groups ---------------------------------------------------------------------------------- */

static int connect_node(const struct tsm_move_options *opt, const char *url,
                        struct tsm_client **client, struct tsm_err *err)
{
    bool ours;
    struct tsm_client_options o = opt->client;
    o.url = url;
    o.patience = PATIENCE;
    int rc = tsm_client_new(&o, client, err);
    if (rc == TSM_OK)
        rc = tsm_client_is_tsmkit(*client, &ours, err);
    if (rc != TSM_OK) {
        tsm_client_free(*client);
        *client = NULL;
    }
    return rc;
}

/* A member that answers. */
static int connect_group(const struct tsm_move_options *opt, const struct tsm_group_entry *g,
                         struct tsm_client **client, struct tsm_err *err)
{
    int rc = tsm_err_set(err, TSM_EBUSY, "group %" PRIu64 " has no members", g->number);
    for (size_t i = 0; i < g->nmembers && rc != TSM_OK; i++) {
        char *url = tsm_strndup(g->members[i].url.p, g->members[i].url.n);
        rc = connect_node(opt, url, client, err);
        tsm_free(url);
    }
    return rc;
}

/* Whether both are the same machine. When its log was lost, the map has it as a new group, too. */
static bool are_same(const struct tsm_group_entry *a, const struct tsm_group_entry *b)
{
    for (size_t i = 0; i < a->nmembers; i++)
        if (tsm_group_has_url(b, a->members[i].url))
            return true;
    return false;
}

static int move_part(struct part *p, const struct tsm_group_map *map, struct tsm_err *err)
{
    const struct tsm_group_entry *from = tsm_group_find(map, p->from),
                                 *to = tsm_group_find(map, p->to);
    if (are_same(from, to))
        return tsm_err_set(err, TSM_EUSAGE,
                           "groups %" PRIu64 " and %" PRIu64 " are the same machine", p->from,
                           p->to);
    int rc = connect_group(p->move->opt, from, &p->source, err);
    if (rc == TSM_OK)
        rc = connect_node(p->move->opt, tsm_client_name(p->source), &p->tap, err);
    if (rc == TSM_OK)
        rc = connect_group(p->move->opt, to, &p->target, err);
    if (rc == TSM_OK) {
        p->writer = tsm_remote_writer_new(p->target, p->move->db->name, TSM_STR(""));
        tsm_remote_writer_set_map(p->writer, p->move->map);
        tsm_remote_writer_ignore_limits(p->writer);
        p->load = tsm_load_into_server(p->writer);
        rc = run(p, err);
    }
    tsm_remote_writer_free(p->writer);
    tsm_client_free(p->source);
    tsm_client_free(p->tap);
    tsm_client_free(p->target);
    if (p->kept)
        fclose(p->kept);
    tsm_buf_release(&p->rest);
    return rc;
}

static int drop_copies(struct tsm_move *m, const struct tsm_group_map *map,
                       const struct tsm_group_entry *g, uint64_t gone, struct tsm_err *err)
{
    struct tsm_client *client = NULL;
    for (size_t i = 0; i < map->ngroups; i++)
        if (&map->groups[i] != g && tsm_placement_has(&m->place, map->groups[i].number) &&
            are_same(&map->groups[i], g))
            return TSM_OK; /* they are no copies */
    int rc = connect_group(m->opt, g, &client, err);
    if (rc == TSM_OK)
        rc = tsm_move_drop_copies(m, client, g->number, gone, err);
    tsm_client_free(client);
    return rc;
}

/* Chooses so many slots that go to a group: always one of the group that has most. */
static uint64_t choose_slots(const struct tsm_placement *p, uint64_t to, uint64_t parts)
{
    uint64_t chosen = 0;
    for (; parts; parts--) {
        int most = 0;
        uint64_t best = 0;
        for (size_t i = 0; i < p->slots.n; i++) {
            uint64_t left = tsm_placement_slots(p, p->slots.items[i]) & ~chosen;
            if (p->slots.items[i] != to && __builtin_popcountll(left) > most) {
                most = __builtin_popcountll(left);
                best = left & -left;
            }
        }
        chosen |= best;
    }
    return chosen;
}

/* Goes through the groups that have some of the slots. */
static int move_slots(struct tsm_move *m, const struct tsm_group_map *map, uint64_t slots,
                      uint64_t to, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        struct part p = {.move = m, .from = map->groups[i].number, .to = to};
        p.slots = slots & tsm_placement_slots(&m->place, p.from);
        if (!p.slots || p.from == to)
            continue;
        if (m->place.tag.n)
            m->opt->say(m->opt->ctx, "%d of 64 parts: from group %" PRIu64 " to %" PRIu64,
                        __builtin_popcountll(p.slots), p.from, to);
        else
            m->opt->say(m->opt->ctx, "from group %" PRIu64 " to %" PRIu64, p.from, to);
        if (!m->opt->dry_run)
            rc = move_part(&p, map, err);
    }
    return rc;
}

/* place: before the move. After a move that was interrupted there may be copies anywhere. Else what
 * the new group has is no copy, and stays. It is older than the map, or the first group was
 * recovered and has forgotten a move. */
static int move_all(struct tsm_move *m, const struct tsm_group_map *map,
                    const struct tsm_placement *place, uint64_t slots, uint64_t to,
                    struct tsm_err *err)
{
    int rc = tsm_move_step(m, 0, err);
    if (rc == TSM_OK && slots && place->move)
        rc = drop_copies(m, map, tsm_group_find(map, to), UINT64_MAX, err);
    if (rc == TSM_OK)
        rc = move_slots(m, map, slots, to, err);
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        const struct tsm_group_entry *g = &map->groups[i];
        uint64_t gone = place->move ? UINT64_MAX : slots & tsm_placement_slots(place, g->number);
        if (g->nmembers && gone)
            rc = drop_copies(m, map, g, gone, err);
    }
    return rc == TSM_OK ? tsm_move_end(m, err) : rc;
}

int tsm_move_run(const struct tsm_move_options *opt, const struct tsm_meta *meta,
                 const struct tsm_database *db, const struct tsm_placement *p, struct tsm_err *err)
{
    struct tsm_move m = {.opt = opt, .db = db, .measurement = p->measurement};
    uint64_t slots = choose_slots(p, opt->to, opt->parts ? opt->parts : p->slots.n);
    tsm_move_init(&m, p);
    if (!slots)
        opt->say(opt->ctx, "group %" PRIu64 " has it already", opt->to);
    if (opt->dry_run)
        return move_slots(&m, &meta->map, slots, opt->to, err);
    return slots || p->move ? move_all(&m, &meta->map, p, slots, opt->to, err) : TSM_OK;
}
