/*
 * move/move_copies.c: drops points of a measurement that a group has, but that belong to another
 * group. These are the old points after a move, or copies of a move that was interrupted.
 */
#include "base/pack.h"
#include "move/move_impl.h"
#include "influxql/ast.h"
#include "net/client/remote_query.h"
#include "base/banned.h"

enum { VALUES = 500 }; /* of the tag, in a statement */

/* Takes the values of tags that do not belong to the group. */
struct taking {
    struct tsm_sink sink; /* first */
    const struct tsm_placement *place;
    uint64_t gone;         /* slots whose points are dropped */
    struct tsm_buf values; /* base/pack.h */
};

static int on_statement(struct tsm_sink *s, unsigned id, struct tsm_err *err)
{
    (void)s, (void)id, (void)err;
    return TSM_OK;
}

static void note(struct taking *t, struct tsm_str value)
{
    if (t->gone >> tsm_placement_slot(t->place, value) & 1)
        tsm_pack_text(&t->values, value);
}

static int on_series(struct tsm_sink *s, const struct tsm_series_head *head, struct tsm_err *err)
{
    (void)s;
    return head->ncolumns == 2 ? TSM_OK
                               : tsm_err_set(err, TSM_ECORRUPT, "the answer has other columns");
}

static int on_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    struct taking *t = (struct taking *)s;
    if (rows->columns[1].type != TSM_STRING)
        return tsm_err_set(err, TSM_ECORRUPT, "the answer has other columns");
    for (size_t i = 0; i < rows->n; i++)
        note(t, rows->columns[1].v.s[i]);
    return TSM_OK;
}

static int on_series_end(struct tsm_sink *s, struct tsm_err *err)
{
    (void)s, (void)err;
    return TSM_OK;
}

static int on_end(struct tsm_sink *s, const char *error, struct tsm_err *err)
{
    (void)s;
    return error ? tsm_err_set(err, TSM_EQUERY, "%s", error) : TSM_OK;
}

/* The group knows the map when it carries out the statement. */
static int ask(struct tsm_move *m, struct tsm_client *client, const struct tsm_buf *statement,
               struct taking *t, struct tsm_err *err)
{
    struct tsm_client_parameter parameters[] = {
        {"q", tsm_buf_view(statement)}, {"db", m->db->name}, {"consistency", TSM_STR("strong")}};
    uint64_t rows;
    unsigned times = 0;
    int rc;
    do {
        struct tsm_buf path = {0};
        tsm_buf_printf(&path, "/query?map=%s", m->map);
        struct tsm_client_request r = {
            .path = tsm_buf_cstr(&path), .parameters = parameters, .nparameters = 3, .form = true};
        rc = tsm_remote_rows(client, &r, &t->sink, &rows, err);
        tsm_buf_release(&path);
    } while (tsm_move_again(m, &times, &rc, err));
    return rc;
}

static void print_source(const struct tsm_move *m, struct tsm_buf *out, const char *verb)
{
    tsm_buf_reset(out);
    tsm_buf_puts(out, verb);
    tsm_quote_ident(out, m->measurement);
}

static int drop_all(struct tsm_move *m, struct tsm_client *client, struct taking *t,
                    struct tsm_err *err)
{
    struct tsm_buf text = {0};
    print_source(m, &text, "DROP MEASUREMENT ");
    int rc = ask(m, client, &text, t, err);
    tsm_buf_release(&text);
    return rc;
}

static int find_values(struct tsm_move *m, struct tsm_client *client, struct taking *t,
                       struct tsm_err *err)
{
    struct tsm_buf text = {0};
    print_source(m, &text, "SHOW TAG VALUES FROM ");
    tsm_buf_puts(&text, " WITH KEY = ");
    tsm_quote_ident(&text, m->place.tag);
    note(t, TSM_STR("")); /* of series without the tag */
    int rc = ask(m, client, &text, t, err);
    tsm_buf_release(&text);
    return rc;
}

static int drop_values(struct tsm_move *m, struct tsm_client *client, struct taking *t,
                       struct tsm_err *err)
{
    struct tsm_unpacker u = {t->values.data, t->values.data + t->values.len};
    struct tsm_buf text = {0};
    int rc = TSM_OK;
    while (u.p != u.end && rc == TSM_OK) {
        struct tsm_str value;
        print_source(m, &text, "DROP SERIES FROM ");
        for (int i = 0; i < VALUES && u.p != u.end && tsm_unpack_text(&u, &value); i++) {
            tsm_buf_puts(&text, i ? " OR " : " WHERE ");
            tsm_quote_ident(&text, m->place.tag);
            tsm_buf_puts(&text, "::tag = ");
            tsm_quote_string(&text, value);
        }
        rc = ask(m, client, &text, t, err);
    }
    tsm_buf_release(&text);
    return rc;
}

int tsm_move_drop_copies(struct tsm_move *m, struct tsm_client *client, uint64_t group,
                         uint64_t gone, struct tsm_err *err)
{
    uint64_t own = tsm_placement_slots(&m->place, group);
    struct taking t = {
        .sink = {on_statement, on_series, on_rows, on_series_end, on_end, NULL},
        .place = &m->place,
        .gone = gone & ~own,
    };
    if (!own)
        return drop_all(m, client, &t, err);
    int rc = m->place.tag.n ? find_values(m, client, &t, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = drop_values(m, client, &t, err);
    tsm_buf_release(&t.values);
    return rc;
}
