/* meta/portion.c: portions, their records and their pages as bytes. */
#include "meta/portion.h"

#include "base/banned.h"

struct tsm_portion tsm_portion_of(const struct tsm_meta *m, const struct tsm_database *db,
                                  const struct tsm_placement *p, uint64_t slots)
{
    return (struct tsm_portion){.database = db->name,
                                .created = db->created,
                                .measurement = p->measurement,
                                .tag = p->tag,
                                .slots = slots,
                                .tmin = INT64_MIN,
                                .tmax = INT64_MAX,
                                .map = {true, m->map.epoch, m->map.version}};
}

bool tsm_portion_exists(const struct tsm_portion *p, const struct tsm_meta *m)
{
    const struct tsm_database *db = tsm_meta_database(m, p->database);
    if (!db || !p->rp.n)
        return db && db->created == p->created;
    const struct tsm_rp *rp = tsm_meta_rp(db, p->rp);
    return rp && rp->created == p->created;
}

static bool is_of(struct tsm_str series, struct tsm_str measurement)
{
    struct tsm_str raw = tsm_series_measurement(series);
    struct tsm_buf escaped = {0};
    if (!raw.n || !memchr(raw.p, '\\', raw.n))
        return tsm_str_eq(raw, measurement);
    tsm_escape_measurement(&escaped, measurement);
    bool is = tsm_str_eq(raw, tsm_buf_view(&escaped));
    tsm_buf_release(&escaped);
    return is;
}

bool tsm_portion_has(const struct tsm_portion *p, struct tsm_str series, struct tsm_tag_list *tags)
{
    const struct tsm_placement rule = {.tag = p->tag, .slots.n = p->tag.n ? TSM_SLOTS : 1};
    struct tsm_arena a = {0};
    if (!is_of(series, p->measurement))
        return false;
    size_t slot = tsm_placement_slot_of(&rule, series, tags, &a);
    tsm_arena_release(&a);
    return p->slots >> slot & 1;
}

/* ---- bytes ---- */

static bool get_number(struct tsm_unpacker *u, uint64_t *v)
{
    return tsm_unpack_number(u, UINT64_MAX, v);
}

static void put_time(struct tsm_buf *out, int64_t t)
{
    tsm_pack_number(out, tsm_zigzag(t));
}

static bool get_time(struct tsm_unpacker *u, int64_t *t)
{
    uint64_t v = 0;
    bool sound = get_number(u, &v);
    *t = tsm_unzigzag(v);
    return sound;
}

static void put_cursor(struct tsm_buf *out, const struct tsm_portion_cursor *c)
{
    tsm_pack_text(out, c->key);
    put_time(out, c->time);
}

static bool get_cursor(struct tsm_unpacker *u, struct tsm_portion_cursor *c)
{
    return tsm_unpack_text(u, &c->key) && get_time(u, &c->time);
}

void tsm_portion_pack(struct tsm_buf *out, const struct tsm_portion *p)
{
    tsm_pack_text(out, p->database);
    tsm_pack_text(out, p->rp);
    tsm_pack_number(out, p->created);
    tsm_pack_text(out, p->measurement);
    tsm_pack_text(out, p->tag);
    tsm_pack_number(out, p->slots);
    put_time(out, p->tmin);
    put_time(out, p->tmax);
    tsm_pack_number(out, p->map.epoch);
    tsm_pack_number(out, p->map.version);
    tsm_pack_number(out, p->tap);
}

bool tsm_portion_unpack(struct tsm_unpacker *u, struct tsm_portion *p)
{
    *p = (struct tsm_portion){.map.known = true};
    return tsm_unpack_text(u, &p->database) && tsm_unpack_text(u, &p->rp) &&
           get_number(u, &p->created) && tsm_unpack_text(u, &p->measurement) &&
           tsm_unpack_text(u, &p->tag) && get_number(u, &p->slots) && get_time(u, &p->tmin) &&
           get_time(u, &p->tmax) && get_number(u, &p->map.epoch) &&
           get_number(u, &p->map.version) && get_number(u, &p->tap) && p->database.n &&
           p->measurement.n && p->tmin <= p->tmax;
}

void tsm_portion_pack_copies(struct tsm_buf *out, const struct tsm_meta *m,
                             const struct tsm_database *db, uint64_t group)
{
    for (size_t i = 0; i < db->nplacements && db->placed.moving; i++) {
        const struct tsm_placement *p = &db->placements[i];
        if (p->transit.copy_group != group || !p->transit.copy_slots)
            continue;
        uint64_t slots = p->transit.copy_slots & ~tsm_placement_slots(p, group);
        const struct tsm_portion copies = tsm_portion_of(m, db, p, slots);
        tsm_portion_pack(out, &copies);
    }
}

void tsm_portion_record_pack(struct tsm_buf *out, const struct tsm_portion_record *r)
{
    tsm_pack_number(out, r->kind);
    tsm_pack_text(out, r->rp);
    tsm_pack_number(out, r->created);
    put_time(out, r->tmin);
    put_time(out, r->tmax);
    tsm_pack_text(out, r->body);
}

bool tsm_portion_record_unpack(struct tsm_unpacker *u, struct tsm_portion_record *r)
{
    uint64_t kind;
    if (!tsm_unpack_number(u, TSM_PORTION_DROP, &kind) || !kind)
        return false;
    r->kind = (enum tsm_portion_record_kind)kind;
    return tsm_unpack_text(u, &r->rp) && get_number(u, &r->created) && get_time(u, &r->tmin) &&
           get_time(u, &r->tmax) && tsm_unpack_text(u, &r->body) && r->tmin <= r->tmax &&
           (r->rp.n || kind == TSM_PORTION_DELETE);
}

void tsm_portion_request_pack(struct tsm_buf *out, const struct tsm_portion_request *r)
{
    tsm_portion_pack(out, &r->portion);
    tsm_pack_number(out, r->want);
    put_cursor(out, &r->from);
    put_cursor(out, &r->until);
    tsm_pack_number(out, r->most);
    tsm_pack_number(out, r->taken);
}

bool tsm_portion_request_unpack(struct tsm_str bytes, struct tsm_portion_request *r)
{
    struct tsm_unpacker u = tsm_portion_bytes(bytes);
    uint64_t want;
    if (!tsm_portion_unpack(&u, &r->portion) || !tsm_unpack_number(&u, TSM_WANT_END, &want))
        return false;
    r->want = (enum tsm_portion_want)want;
    return get_cursor(&u, &r->from) && get_cursor(&u, &r->until) && get_number(&u, &r->most) &&
           get_number(&u, &r->taken) && u.p == u.end &&
           (want < TSM_WANT_TAP ? r->portion.rp.n > 0 : r->portion.tap > 0);
}

void tsm_portion_page_pack(struct tsm_buf *out, const struct tsm_portion_page *p)
{
    tsm_pack_text(out, p->tapped);
    tsm_pack_number(out, p->behind);
    put_time(out, p->tmax);
    put_cursor(out, &p->next);
    tsm_pack_number(out, p->shards);
    tsm_pack_number(out, p->values);
    tsm_pack_number(out, p->digest);
    tsm_pack_text(out, p->records);
}

bool tsm_portion_page_unpack(struct tsm_str bytes, struct tsm_portion_page *p)
{
    struct tsm_unpacker u = tsm_portion_bytes(bytes);
    uint64_t behind;
    if (!tsm_unpack_text(&u, &p->tapped) || !tsm_unpack_number(&u, 1, &behind))
        return false;
    p->behind = behind;
    return get_time(&u, &p->tmax) && get_cursor(&u, &p->next) && get_number(&u, &p->shards) &&
           get_number(&u, &p->values) && get_number(&u, &p->digest) &&
           tsm_unpack_text(&u, &p->records) && u.p == u.end;
}
