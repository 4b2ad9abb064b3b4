/*
 * store/read/tag_lookup.c: searching the index of series.
 *
 * The series that have a value stand together, so a value is found by a binary search. Only the
 * keys have the values: each step of the search reads one.
 */
#include "store/read/tag_lookup.h"

#include "format/series_key.h"
#include "format/tag_list.h"
#include "base/banned.h"

struct lookup {
    struct tsm_tag_source source; /* first */
    const struct tsm_reader *r;
    const struct tsm_index_measurement *m;
    struct tsm_index_tag *tags;
    size_t ntags;
    const struct tsm_index_tag *tag; /* that is being read */
    struct tsm_tag_list parsed;
    struct tsm_key_room room;
    struct tsm_arena names, text; /* text: of the last value */
};

static int damaged(const struct tsm_reader *r, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: the index of series is damaged", r->path);
}

static int read_value(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                      const struct tsm_index_tag *t, uint32_t v, struct tsm_tag_list *l,
                      struct tsm_key_room *room, struct tsm_arena *a, struct tsm_str *text,
                      struct tsm_err *err)
{
    uint32_t from, to, key, end;
    const uint8_t *p = tsm_tag_index_value(&r->series, t, v, &from, &to)
                           ? tsm_tag_index_order(&r->series, t, from, from + 1)
                           : NULL;
    if (!p || !tsm_tag_index_keys(&r->series, m, tsm_get_be32(p), &key, &end))
        return damaged(r, err);
    int rc = tsm_reader_check_keys(r, key, key + 1, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_str series = {0}, field;
    l->n = 0;
    if (tsm_key_split(tsm_reader_key_in(r, key, room), &series, &field))
        rc = tsm_tag_list_parse(l, series, a, err);
    *text = tsm_tag_value(l->items, l->n, t->name);
    return rc == TSM_OK && text->n == 0 ? damaged(r, err) : rc;
}

int tsm_tag_lookup_value(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                         const struct tsm_index_tag *t, uint32_t v, struct tsm_arena *a,
                         struct tsm_str *text, struct tsm_err *err)
{
    struct tsm_tag_list l = {0};
    struct tsm_key_room room = {0};
    int rc = read_value(r, m, t, v, &l, &room, a, text, err);
    if (rc == TSM_OK && r->dense)
        *text = tsm_arena_str(a, *text);
    tsm_key_room_release(&room);
    tsm_tag_list_release(&l);
    return rc;
}

/* The tag with this name; NULL: no series has it. */
static const struct tsm_index_tag *find_tag(const struct lookup *l, struct tsm_str name)
{
    size_t from = 0, to = l->ntags;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        int c = tsm_str_cmp(l->tags[middle].name, name);
        if (c == 0)
            return &l->tags[middle];
        if (c < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return NULL;
}

static uint32_t turn_to_tag(struct tsm_tag_source *s, struct tsm_str name)
{
    struct lookup *l = (struct lookup *)s;
    l->tag = find_tag(l, name);
    return l->tag ? l->tag->nvalues : 0;
}

static int give_value(struct tsm_tag_source *s, uint32_t v, struct tsm_str *text,
                      struct tsm_err *err)
{
    struct lookup *l = (struct lookup *)s;
    tsm_arena_release(&l->text);
    return read_value(l->r, l->m, l->tag, v, &l->parsed, &l->room, &l->text, text, err);
}

static int give_series(struct tsm_tag_source *s, uint32_t v, struct tsm_series_numbers *found,
                       struct tsm_err *err)
{
    const struct lookup *l = (struct lookup *)s;
    uint32_t from, to;
    if (!tsm_tag_index_value(&l->r->series, l->tag, v, &from, &to))
        return damaged(l->r, err);
    found->p = tsm_tag_index_order(&l->r->series, l->tag, from, to);
    found->n = to - from;
    return found->p ? TSM_OK : damaged(l->r, err);
}

int tsm_tag_lookup(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                   const struct tsm_wanted *w, struct tsm_series_numbers *found,
                   struct tsm_err *err)
{
    struct lookup l = {{m->nseries, turn_to_tag, give_value, give_series, NULL}, .r = r, .m = m};
    struct tsm_index_field *fields;
    size_t nfields;
    *found = (struct tsm_series_numbers){.others = true};
    if (w->kind == TSM_WANT_ALL)
        return TSM_OK;
    int rc = tsm_tag_index_names(&r->series, m, &l.names, &fields, &nfields, &l.tags, &l.ntags)
                 ? tsm_tag_select(&l.source, w, found, err)
                 : damaged(r, err);
    tsm_tag_list_release(&l.parsed);
    tsm_key_room_release(&l.room);
    tsm_arena_release(&l.names);
    tsm_arena_release(&l.text);
    return rc;
}
