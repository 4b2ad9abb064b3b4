/* proxy/delivery.c: a write or a statement as a request, and what its answer means. */
#include "proxy/delivery.h"

#include <jansson.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "base/utf8.h"
#include "format/line.h"
#include "influxql/redact.h"
#include "base/banned.h"

void tsm_delivery_release(struct tsm_delivery *d)
{
    tsm_target_answer_release(&d->answer);
    tsm_buf_release(&d->body);
    tsm_free(d->list);
    tsm_arena_release(&d->causes);
}

/* ---- what the answer means ------------------------------------------------------------------- */

static enum tsm_delivery_end failed(struct tsm_delivery *d, int code)
{
    d->code = code;
    return TSM_DELIVERY_FAILED;
}

static enum tsm_delivery_end too_large(struct tsm_delivery *d, const char *what)
{
    tsm_buf_reset(&d->answer.text);
    tsm_buf_printf(&d->answer.text, "%s is larger than a server accepts (status 413)", what);
    d->rejected = 1;
    return TSM_DELIVERY_PARTIAL;
}

static enum tsm_delivery_end judge_points(struct tsm_delivery *d, const struct tsm_buf *refusal)
{
    const struct tsm_response *head = &d->answer.head;
    if (head->code == TSM_OK)
        return TSM_DELIVERY_DONE;
    if (head->reason == TSM_REASON_NO_DATABASE || head->reason == TSM_REASON_NO_POLICY)
        return TSM_DELIVERY_MISSING;
    if (head->code == TSM_EMOVED)
        return TSM_DELIVERY_MOVED;
    if (head->code == TSM_ELIMIT)
        return too_large(d, "a line");
    if (head->code == TSM_EQUERY) {
        tsm_reason_split_partial(&d->answer.text, &d->rejected);
        d->rejected += !d->rejected; /* an old server does not count lines that it cannot parse */
        if (refusal->len)
            d->nlist = tsm_rejected_parse(tsm_buf_view(refusal), &d->causes, &d->list);
        return TSM_DELIVERY_PARTIAL;
    }
    return failed(d, head->code == TSM_EUNKNOWN ? TSM_EUNKNOWN : TSM_EBUSY);
}

/* A statement that fails at the target has been carried out as far as it ever will. */
static enum tsm_delivery_end judge_statement(struct tsm_delivery *d)
{
    const struct tsm_response *head = &d->answer.head;
    if (head->code == TSM_OK)
        return TSM_DELIVERY_DONE;
    if (head->code == TSM_ELIMIT)
        return too_large(d, "the statement");
    if (head->code == TSM_EQUERY) {
        d->rejected = 1;
        return TSM_DELIVERY_PARTIAL;
    }
    return failed(d, head->server_error ? TSM_EUNKNOWN : TSM_EBUSY);
}

/* ---- the request ----------------------------------------------------------------------------- */

static enum tsm_delivery_end send_whole(struct tsm_target *t, enum tsm_parcel_kind kind,
                                        struct tsm_str database, struct tsm_str rp,
                                        struct tsm_str content, const struct tsm_write_id *id,
                                        struct tsm_delivery *d)
{
    static const char *const limits[] = {
        [TSM_IGNORE_NONE] = "", [TSM_IGNORE_ALL] = "ignore", [TSM_IGNORE_SPOOLED] = "spooled"};
    bool points = kind == TSM_PARCEL_POINTS;
    const struct tsm_parcel_address to = tsm_parcel_split(database);
    const struct tsm_answer_form form = d->form ? *d->form : (struct tsm_answer_form){0};
    struct tsm_buf refusal = {0};
    char number[TSM_WRITE_ID_SIZE] = "";
    if (id->sender)
        tsm_write_id_print(id, number);
    struct tsm_client_parameter parameters[] = {
        {"id", tsm_str_of(number)},
        {"db", to.name},
        {"created", to.created},
        {"rp_created", to.rp_created},
        {"map", to.map},
        {"owner", to.owner},
        {"rp", rp},
        {"limits", tsm_str_of(points ? limits[d->accepted] : "")},
        {"consistency", d->all ? TSM_STR("all") : TSM_STR("")},
        {"numbers", tsm_str_of(points && d->any_number ? "any" : "")},
        {"precision", points ? TSM_STR("ns") : TSM_STR("")},
        {"q", points ? TSM_STR("") : content},
        {"epoch", form.epoch},
        {"chunked", form.chunked},
        {"chunk_size", form.chunk_size},
        {"time_format", form.time_format},
    };
    struct tsm_client_request r = {
        .path = points        ? "/write"
                : form.pretty ? "/query?pretty=true"
                              : "/query",
        .parameters = parameters,
        .nparameters = sizeof parameters / sizeof *parameters,
        .form = !points && !form.get,
        .get = form.get,
        .body = points ? content : TSM_STR(""),
        .refusal = id->sender ? &refusal : NULL,
        .accept = form.accept,
        .authorization = form.authorization,
        .to_leader = points,
        .repeatable = !points,
        .once = !points && !id->sender,
        .timeout = points ? 0 : TSM_HOUR * 24 * 7, /* a delete takes as long as it takes */
        .take = points ? NULL : tsm_client_collect,
        .ctx = &d->body,
    };
    struct tsm_err err = {0};
    tsm_buf_reset(&d->body);
    tsm_free(d->list);
    tsm_arena_release(&d->causes);
    d->list = NULL;
    d->withheld = false;
    d->nlist = d->rejected = 0;
    int rc = tsm_target_ask(t, &r, &d->answer, &err);
    if (rc == TSM_OK && r.authorization.n && d->answer.head.code == TSM_EACCESS) {
        /* A filled server lacks the password. The proxy has checked the user's rights, and the
         * other servers make the change, so this one has to. */
        r.authorization = TSM_STR("");
        rc = tsm_target_ask(t, &r, &d->answer, &err);
        d->withheld = form.personal;
    }
    enum tsm_delivery_end end;
    if (rc != TSM_OK) {
        tsm_buf_reset(&d->answer.text);
        tsm_buf_puts(&d->answer.text, err.msg);
        end = failed(d, rc == TSM_EUNKNOWN ? TSM_EUNKNOWN
                        : rc == TSM_ESTOP  ? TSM_ECLOSING
                                           : TSM_EBUSY);
    } else {
        end = points ? judge_points(d, &refusal) : judge_statement(d);
    }
    tsm_buf_release(&refusal);
    return end;
}

/* ---- points that are too large for one request ----------------------------------------------- */

static struct tsm_str lines_of(const struct tsm_point *first, size_t n)
{
    struct tsm_str last = first[n - 1].text;
    return tsm_str(first->text.p, (size_t)(last.p + last.n - first->text.p));
}

/* In their order. A piece that is too large is halved, and the next ones are no larger. */
static enum tsm_delivery_end send_pieces(struct tsm_target *t, struct tsm_str database,
                                         struct tsm_str rp, const struct tsm_points *points,
                                         struct tsm_delivery *d)
{
    static const struct tsm_write_id none = {0};
    enum tsm_delivery_end end = TSM_DELIVERY_DONE;
    struct tsm_buf cause = {0};
    struct tsm_response head = {0}; /* that came with the cause */
    uint64_t rejected = 0;
    size_t most = lines_of(points->points, points->n).n / 2;
    for (size_t at = 0; at < points->n && end == TSM_DELIVERY_DONE;) {
        const struct tsm_point *first = points->points + at;
        size_t n = 1;
        while (at + n < points->n && lines_of(first, n + 1).n <= most)
            n++;
        end = send_whole(t, TSM_PARCEL_POINTS, database, rp, lines_of(first, n), &none, d);
        if (end == TSM_DELIVERY_FAILED && at && d->code == TSM_EBUSY)
            d->code = TSM_EUNKNOWN;
        if (end == TSM_DELIVERY_PARTIAL && d->answer.head.code == TSM_ELIMIT && n > 1) {
            most = lines_of(first, n).n / 2;
            n = 0;
        } else if (end == TSM_DELIVERY_PARTIAL) {
            if (!rejected) {
                tsm_buf_str(&cause, tsm_buf_view(&d->answer.text));
                head = d->answer.head;
            }
            rejected += d->rejected;
        }
        end = end == TSM_DELIVERY_PARTIAL ? TSM_DELIVERY_DONE : end;
        at += n;
    }
    if (end == TSM_DELIVERY_DONE && rejected) {
        tsm_buf_reset(&d->answer.text);
        tsm_buf_str(&d->answer.text, tsm_buf_view(&cause));
        d->answer.head = head;
        d->rejected = rejected;
        end = TSM_DELIVERY_PARTIAL;
    }
    tsm_buf_release(&cause);
    return end;
}

enum tsm_delivery_end tsm_deliver(struct tsm_target *t, enum tsm_parcel_kind kind,
                                  struct tsm_str database, struct tsm_str rp,
                                  struct tsm_str content, const struct tsm_write_id *id,
                                  struct tsm_delivery *d)
{
    struct tsm_points points = {0};
    enum tsm_delivery_end end = send_whole(t, kind, database, rp, content, id, d);
    if (end == TSM_DELIVERY_PARTIAL && kind == TSM_PARCEL_POINTS &&
        d->answer.head.code == TSM_ELIMIT)
        tsm_parcel_parse(content, &points);
    if (points.n > 1)
        end = send_pieces(t, database, rp, &points, d);
    tsm_points_release(&points);
    return end;
}

/* ---- which points are rejected --------------------------------------------------------------- */

struct search {
    struct tsm_target *t;
    struct tsm_str database, rp;
    const struct tsm_points *points;
    void (*reject)(void *ctx, struct tsm_str line, struct tsm_str cause);
    void *ctx;
    struct tsm_delivery *d;
};

/* Sends the points [from, to) again, and their halves, until it is clear which ones are rejected.
 * The good ones are stored again. */
static enum tsm_delivery_end search(struct search *s, size_t from, size_t to)
{
    static const struct tsm_write_id none = {0};
    const struct tsm_point *p = s->points->points;
    struct tsm_str lines = lines_of(p + from, to - from);
    enum tsm_delivery_end end = tsm_deliver(s->t, TSM_PARCEL_POINTS, s->database, s->rp, lines,
                                            &none, s->d);
    if (end != TSM_DELIVERY_PARTIAL)
        return end;
    if (to - from == 1 || s->d->rejected >= to - from) {
        for (size_t i = from; i < to; i++)
            s->reject(s->ctx, p[i].text, tsm_buf_view(&s->d->answer.text));
        return TSM_DELIVERY_DONE;
    }
    size_t middle = from + (to - from) / 2;
    end = search(s, from, middle);
    return end == TSM_DELIVERY_DONE ? search(s, middle, to) : end;
}

enum tsm_delivery_end tsm_find_rejected(struct tsm_target *t, struct tsm_str database,
                                        struct tsm_str rp, struct tsm_str lines,
                                        void (*fn)(void *ctx, struct tsm_str line,
                                                   struct tsm_str cause),
                                        void *ctx, struct tsm_delivery *d)
{
    struct tsm_points points = {0};
    struct search s = {t, database, rp, &points, fn, ctx, d};
    enum tsm_delivery_end end = TSM_DELIVERY_DONE;
    tsm_parcel_parse(lines, &points);
    for (size_t i = 0; i < d->nlist; i++)
        if (d->list[i].point - 1 < points.n)
            fn(ctx, points.points[d->list[i].point - 1].text, d->list[i].cause);
    /* How many were rejected does not help: a part of them may have moved to another group. */
    if (!d->nlist && points.n)
        end = search(&s, 0, points.n);
    tsm_points_release(&points);
    return end;
}

void tsm_statements_comment(struct tsm_buf *out, struct tsm_str statements)
{
    struct tsm_buf text = {0};
    tsm_query_redact(&text, statements, NULL);
    tsm_buf_puts(out, "# ");
    tsm_utf8_line(out, tsm_buf_view(&text));
    tsm_buf_release(&text);
}

void tsm_find_failure(struct tsm_str statements,
                      void (*fn)(void *ctx, struct tsm_str line, struct tsm_str cause), void *ctx,
                      const struct tsm_delivery *d)
{
    json_t *root = json_loadb((const char *)d->body.data, d->body.len, JSON_DECODE_INT_AS_REAL,
                              NULL);
    const json_t *results = json_object_get(root, "results");
    const char *error = json_string_value(json_object_get(root, "error"));
    for (size_t i = 0; i < json_array_size(results) && !error; i++)
        error = json_string_value(json_object_get(json_array_get(results, i), "error"));
    struct tsm_buf comment = {0};
    if (error || d->rejected) {
        tsm_statements_comment(&comment, statements);
        fn(ctx, tsm_buf_view(&comment), error ? tsm_str_of(error) : tsm_buf_view(&d->answer.text));
    }
    json_decref(root);
    tsm_buf_release(&comment);
}
