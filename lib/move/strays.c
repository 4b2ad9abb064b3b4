/* move/strays.c: walks the blocks of strays, and for a merge those of their owner beside them. */
#include "move/strays.h"

#include <inttypes.h>

#include "base/time.h"
#include "codec/block.h"
#include "format/import_line.h"
#include "format/line_fit.h"
#include "base/banned.h"

#define SEARCH_TIMEOUT (10 * TSM_MINUTE)

static int malformed(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "the answer cannot be read");
}

/* ---- finding --------------------------------------------------------------------------------- */

static int ask_list(const struct tsm_strays *s, struct tsm_buf *list, struct tsm_err *err)
{
    char version[TSM_MAP_VERSION_SIZE];
    tsm_map_version_print(&s->meta->map, version);
    const struct tsm_client_parameter parameters[] = {{"map", tsm_str_of(version)},
                                                      {"consistency", TSM_STR("strong")}};
    const struct tsm_client_request r = {.path = "/cluster/strays",
                                         .parameters = parameters,
                                         .nparameters = 2,
                                         .timeout = SEARCH_TIMEOUT};
    return tsm_target_call(s->holder, &r, list, err);
}

static int take_next(struct tsm_strays *s, struct tsm_unpacker *list, struct tsm_err *err)
{
    if (!tsm_portion_unpack(list, &s->portion))
        return malformed(err);
    s->db = tsm_meta_database(s->meta, s->portion.database);
    s->place = s->db ? tsm_placement_find(s->db, s->portion.measurement) : NULL;
    /* The owners are chosen by this map, so any later fence has to stop the work. */
    s->portion.map = (struct tsm_map_version){true, s->meta->map.epoch, s->meta->map.version};
    return s->place || s->portion.rp.n
               ? TSM_OK
               : tsm_err_set(err, TSM_EMOVED, "the map has changed: try again");
}

int tsm_strays_each(const struct tsm_meta *m, const struct tsm_group_entry *g,
                    const struct tsm_client_options *client, tsm_strays_fn *each, void *ctx,
                    struct tsm_err *err)
{
    struct tsm_strays s = {.meta = m, .client = client, .group = g->number};
    struct tsm_buf list = {0};
    int rc = tsm_target_of_group(&m->map, g, client, NULL, &s.holder, err);
    if (rc == TSM_OK)
        rc = ask_list(&s, &list, err);
    for (struct tsm_unpacker u = tsm_portion_bytes(tsm_buf_view(&list));
         rc == TSM_OK && u.p != u.end;) {
        rc = take_next(&s, &u, err);
        if (rc == TSM_OK)
            each(ctx, &s);
    }
    tsm_target_free(s.holder);
    tsm_buf_release(&list);
    return rc;
}

int tsm_strays_check(const struct tsm_strays *s, struct tsm_err *err)
{
    const struct tsm_portion *p = &s->portion;
    if (!p->rp.n)
        return TSM_OK;
    return tsm_err_set(err, TSM_ECONFLICT,
                       "it has points in the database %.*s, retention policy %.*s, which the "
                       "cluster lacks: create that first",
                       (int)p->database.n, p->database.p, (int)p->rp.n, p->rp.p);
}

/* ---- reading --------------------------------------------------------------------------------- */

static int each_page(const struct tsm_strays *s, uint64_t slots,
                     int (*each)(void *ctx, const struct tsm_portion_page *page,
                                 struct tsm_err *err),
                     void *ctx, struct tsm_err *err)
{
    struct tsm_portion p = s->portion;
    int rc = TSM_OK;
    p.slots = slots;
    for (size_t i = 0; i < s->db->nrps && rc == TSM_OK; i++) {
        p.rp = s->db->rps[i].name;
        p.created = s->db->rps[i].created;
        rc = tsm_portion_each(s->holder, &p, each, ctx, err);
    }
    return rc;
}

struct blocks { /* of a page */
    struct tsm_portion_record record;
    struct tsm_unpacker rest;
    struct tsm_str key; /* of the current one; empty: there are no more */
    struct tsm_values values;
};

static int next_block(struct blocks *b, struct tsm_err *err)
{
    struct tsm_str block;
    b->key = TSM_STR("");
    if (b->rest.p == b->rest.end)
        return TSM_OK;
    if (!tsm_unpack_text(&b->rest, &b->key) || !b->key.n || !tsm_unpack_text(&b->rest, &block))
        return malformed(err);
    return tsm_block_decode((const uint8_t *)block.p, block.n, &b->values, err);
}

static int first_block(struct blocks *b, const struct tsm_portion_page *page, struct tsm_err *err)
{
    struct tsm_unpacker u = tsm_portion_bytes(page->records);
    b->record = (struct tsm_portion_record){0};
    if (page->records.n && !tsm_portion_record_unpack(&u, &b->record))
        return malformed(err);
    b->rest = tsm_portion_bytes(b->record.body);
    return next_block(b, err);
}

static int count_page(void *values, const struct tsm_portion_page *page, struct tsm_err *err)
{
    (void)err;
    *(uint64_t *)values += page->values;
    return TSM_OK;
}

int tsm_strays_count(const struct tsm_strays *s, uint64_t *values, struct tsm_err *err)
{
    *values = 0;
    return each_page(s, s->portion.slots, count_page, values, err);
}

/* ---- export ---------------------------------------------------------------------------------- */

struct exporting {
    struct tsm_str database;
    int (*put)(struct tsm_str text, struct tsm_err *err);
    uint64_t misfits;     /* values that are left out, */
    struct tsm_err cause; /* and why the first one is */
};

static int print_block(struct exporting *e, struct tsm_buf *out, const struct blocks *b,
                       struct tsm_err *err)
{
    struct tsm_str series, field;
    if (!tsm_key_split(b->key, &series, &field))
        return malformed(err);
    for (size_t i = 0; i < b->values.n; i++) {
        const struct tsm_field f = {field, b->values.type, tsm_values_get(&b->values, i)};
        if (!tsm_line_stored(out, series, &f, 1, b->values.t[i]) && e->misfits++ == 0)
            tsm_line_misfit(series, &e->cause);
    }
    return TSM_OK;
}

static int export_page(void *exporting, const struct tsm_portion_page *page, struct tsm_err *err)
{
    struct exporting *e = exporting;
    struct blocks b = {0};
    struct tsm_buf text = {0};
    int rc = first_block(&b, page, err);
    if (rc == TSM_OK) {
        tsm_import_line_add(&text, TSM_IMPORT_DATABASE, "", e->database);
        tsm_import_line_add(&text, TSM_IMPORT_POLICY, "", b.record.rp);
    }
    for (; rc == TSM_OK && b.key.n; tsm_buf_reset(&text)) {
        rc = print_block(e, &text, &b, err);
        if (rc == TSM_OK)
            rc = e->put(tsm_buf_view(&text), err);
        if (rc == TSM_OK)
            rc = next_block(&b, err);
    }
    tsm_buf_release(&text);
    tsm_values_release(&b.values);
    return rc;
}

int tsm_strays_export(const struct tsm_strays *s,
                      int (*put)(struct tsm_str text, struct tsm_err *err), struct tsm_err *err)
{
    struct exporting e = {.database = s->db->name, .put = put};
    int rc = each_page(s, s->portion.slots, export_page, &e, err);
    if (rc == TSM_OK && e.misfits)
        rc = tsm_err_set(err, TSM_EQUERY, "%llu values were left out: %s",
                         (unsigned long long)e.misfits, e.cause.msg);
    return rc;
}

/* ---- merge ----------------------------------------------------------------------------------- */

struct owner {
    struct tsm_target *target;
    struct tsm_portion_request request; /* for the range of the current page of strays */
    struct tsm_portion_page page;
    struct tsm_buf room;
    struct blocks blocks;
    bool checks;    /* nothing is imported */
    uint64_t lacks; /* values */
};

static bool is_beyond(const struct tsm_portion_page *page, struct tsm_portion_cursor at)
{
    int order = page->next.key.n ? tsm_str_cmp(at.key, page->next.key) : -1;
    return order > 0 || (order == 0 && at.time >= page->next.time);
}

/* Whether the owner has a value there. The places ascend from call to call. */
static int look_up(struct owner *o, struct tsm_portion_cursor at, bool *has, struct tsm_err *err)
{
    struct blocks *b = &o->blocks;
    int rc = TSM_OK;
    *has = false;
    if (!o->request.from.key.n || is_beyond(&o->page, at)) {
        o->request.from = at;
        rc = tsm_portion_ask(o->target, &o->request, &o->room, &o->page, err);
        if (rc == TSM_OK)
            rc = first_block(b, &o->page, err);
    }
    for (; rc == TSM_OK && b->key.n; rc = next_block(b, err)) {
        int order = tsm_str_cmp(b->key, at.key);
        size_t i = order ? b->values.n : tsm_values_lower_bound(&b->values, at.time);
        *has = i < b->values.n && b->values.t[i] == at.time;
        if (order > 0 || i < b->values.n)
            break;
    }
    return rc;
}

/* Appends the values of the current block that the owner lacks. */
static int add_lacking(struct owner *o, const struct blocks *b, struct tsm_buf *out,
                       struct tsm_err *err)
{
    struct tsm_values lacking = {0};
    struct tsm_buf block = {0};
    int rc = TSM_OK;
    tsm_values_reset(&lacking, b->values.type, b->values.n);
    for (size_t i = 0; i < b->values.n && rc == TSM_OK; i++) {
        bool has;
        rc = look_up(o, (struct tsm_portion_cursor){b->key, b->values.t[i]}, &has, err);
        if (!has)
            tsm_values_add(&lacking, b->values.t[i], tsm_values_get(&b->values, i));
    }
    if (rc == TSM_OK && lacking.n) {
        rc = tsm_block_encode(&block, &lacking, 0, lacking.n, err);
        tsm_pack_text(out, b->key);
        tsm_pack_text(out, tsm_buf_view(&block));
        o->lacks += lacking.n;
    }
    tsm_values_release(&lacking);
    tsm_buf_release(&block);
    return rc;
}

/* Empties the body. */
static int import(struct owner *o, struct tsm_portion_record record, struct tsm_buf *body,
                  struct tsm_err *err)
{
    struct tsm_buf records = {0};
    record.body = tsm_buf_view(body);
    if (body->len && !o->checks)
        tsm_portion_record_pack(&records, &record);
    int rc = tsm_portion_import(o->target, &o->request.portion, tsm_buf_view(&records), err);
    tsm_buf_release(&records);
    tsm_buf_reset(body);
    return rc;
}

static int merge_page(void *owner, const struct tsm_portion_page *page, struct tsm_err *err)
{
    enum { ENOUGH = 1 << 20 }; /* blocks with gaps may be larger than those of the page */
    struct owner *o = owner;
    struct tsm_portion *p = &o->request.portion;
    struct blocks b = {0};
    struct tsm_buf body = {0};
    int rc = first_block(&b, page, err);
    p->rp = b.record.rp;
    p->created = b.record.created;
    p->tmin = b.record.tmin;
    p->tmax = b.record.tmax;
    o->request.from.key = TSM_STR("");
    while (rc == TSM_OK && b.key.n) {
        rc = add_lacking(o, &b, &body, err);
        if (rc == TSM_OK)
            rc = next_block(&b, err);
        if (rc == TSM_OK && (!b.key.n || body.len > ENOUGH))
            rc = import(o, b.record, &body, err);
    }
    tsm_values_release(&b.values);
    tsm_buf_release(&body);
    return rc;
}

static int merge_into(const struct tsm_strays *s, const struct tsm_group_entry *g, uint64_t slots,
                      bool undelete, uint64_t *added, struct tsm_err *err)
{
    struct owner o = {.request = {.portion = s->portion, .want = TSM_WANT_BLOCKS}};
    o.request.portion.slots = slots;
    int rc = tsm_target_of_group(&s->meta->map, g, s->client, NULL, &o.target, err);
    if (rc == TSM_OK && undelete)
        rc = each_page(s, slots, merge_page, &o, err);
    *added += o.lacks;
    o.lacks = 0;
    o.checks = true;
    if (rc == TSM_OK)
        rc = each_page(s, slots, merge_page, &o, err);
    if (rc == TSM_OK && o.lacks && !undelete)
        rc = tsm_err_set(err, TSM_ECONFLICT,
                         "it lacks %" PRIu64 " values, and cannot know whether they were deleted: "
                         "see them with 'strays export'; then 'tsm-cluster strays merge "
                         "--allow-undelete' adds them, or 'strays discard' drops them for good",
                         o.lacks);
    else if (rc == TSM_OK && o.lacks)
        rc = tsm_err_set(err, TSM_EBUSY, "it still lacks %" PRIu64 " values", o.lacks);
    tsm_target_free(o.target);
    tsm_buf_release(&o.room);
    tsm_values_release(&o.blocks.values);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "merge into group %" PRIu64, g->number);
}

int tsm_strays_merge(const struct tsm_strays *s, bool undelete, uint64_t *added,
                     struct tsm_err *err)
{
    const struct tsm_group_map *map = &s->meta->map;
    uint64_t left = s->portion.slots;
    int rc = TSM_OK;
    *added = 0;
    if (s->place->move) /* it would not copy what is imported */
        return tsm_err_set(err, TSM_EBUSY, "finish its move first");
    for (size_t i = 0; i < map->ngroups && rc == TSM_OK; i++) {
        uint64_t slots = left & tsm_placement_slots(s->place, map->groups[i].number);
        if (slots)
            rc = merge_into(s, &map->groups[i], slots, undelete, added, err);
        left &= ~slots;
    }
    return rc == TSM_OK && left ? tsm_err_set(err, TSM_ENOTFOUND, "the map lacks its owner") : rc;
}
