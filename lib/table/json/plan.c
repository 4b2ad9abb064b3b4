/* table/json/plan.c: keeps plans by outline, and follows them. */
#include "table/json/plan.h"

#include "base/alloc.h"
#include "format/line_fit.h"
#include "table/columns/number.h"
#include "table/json/json.h"
#include "table/json/template.h"
#include "table/key_cache.h"
#include "table/needs.h"
#include "base/banned.h"

enum {
    LONGEST_NAME = 128, /* joined keys of this length are never too long for their line */
    LEAST_MEMORY = 64 << 10,
};

struct plan {
    struct tsm_str measurement;
    size_t from, time; /* the values with the measurement (or SIZE_MAX), and with the time */
    struct item {      /* a value that is used */
        size_t at;
        struct tsm_jsonl_step step;
        struct tsm_str key;
        size_t cell; /* its column in the table, if it is part of the time; or TSM_CSV_NO_COLUMN */
        bool rival;  /* its text may make the time ambiguous */
        bool number; /* its text has no blanks, and cannot mean "no value" */
    } * items;
    size_t nitems;
    bool plain;  /* line protocol surely can express the names of the fields */
    bool unread; /* some field is not read */
};

/* The scratch memory of one thread. */
struct reader {
    struct tsm_jsonl_line line;
    struct tsm_jsonl_value *values;
    size_t capvalues;
    struct tsm_csv_scan scan;
    struct tsm_tag *tags;
    size_t captags;
    struct tsm_buf key;
    struct tsm_csv_cached_key *keys; /* NULL: each is made anew */
};

struct tsm_jsonl_plans {
    struct tsm_csv *csv; /* its lock guards the next five, and csv->decisions */
    const struct tsm_csv_table *table;
    struct tsm_map places;
    struct tsm_jsonl_templates templates;
    struct plan *all;
    size_t n, cap;
    bool has_empty;
    struct tsm_arena arena; /* points use its names, so it outlives forgotten plans */
    struct reader reader;
    struct tsm_points aside; /* what another thread has made of the present part */
};

static void release_reader(struct reader *r)
{
    tsm_jsonl_line_release(&r->line);
    tsm_csv_scan_end(&r->scan);
    tsm_free(r->values);
    tsm_free(r->keys);
    tsm_free(r->tags);
    tsm_buf_release(&r->key);
    *r = (struct reader){0};
}

/* The first plan of an outline is found by that alone. For others this appends the measurement. */
static const struct plan *find(const struct tsm_jsonl_plans *plans, struct tsm_jsonl_line *line)
{
    const struct tsm_str key = tsm_buf_view(&line->outline);
    const uint32_t at = tsm_map_get(&plans->places, key, tsm_hash(key));
    const struct plan *p = at == TSM_MAP_NONE ? NULL : &plans->all[at];
    if (!p || p->from == SIZE_MAX || tsm_str_eq(p->measurement, line->values[p->from]))
        return p;
    tsm_buf_byte(&line->outline, 0xff);
    tsm_buf_str(&line->outline, line->values[p->from]);
    return find(plans, line);
}

void tsm_jsonl_plans_add(struct tsm_jsonl_plans *plans, struct tsm_str text,
                         struct tsm_jsonl_line *line, const struct tsm_jsonl_step *steps)
{
    struct tsm_csv *csv = plans->csv;
    const struct tsm_csv_table *t = csv->table;
    const struct tsm_jsonl_object *o = line->objects;
    const struct tsm_jsonl_member *from, *time = tsm_jsonl_find(o, t->columns[t->time].name);
    struct tsm_arena *arena = &plans->arena;
    for (size_t i = 0; i < o->n; i++)
        if (steps[i].action == TSM_JSONL_OPEN || o->members[i].name.n > LONGEST_NAME)
            return;
    if (arena->bytes > LEAST_MEMORY + csv->context.memory / 4 || find(plans, line))
        return;
    struct plan p = {.measurement = tsm_arena_str(arena, tsm_jsonl_measurement(csv, o, &from)),
                     .time = (size_t)(time - o->members),
                     .plain = true};
    struct item *items = tsm_alloc(o->n * sizeof *items);
    p.from = from ? (size_t)(from - o->members) : SIZE_MAX;
    for (size_t i = 0; i < o->n; i++) {
        const struct tsm_jsonl_member *m = &o->members[i];
        const struct tsm_csv_column *c = tsm_csv_column(t, m->name);
        const size_t cell = c && tsm_jsonl_find(o, c->name) == m ? (size_t)(c - t->columns) : 0;
        const bool timely = c && tsm_jsonl_find(o, c->name) == m &&
                            (c->role == TSM_CSV_TIME || cell == t->zone_column);
        const bool rival = tsm_jsonl_is_rival(csv, m, time);
        p.unread |= steps[i].action == TSM_JSONL_UNREAD;
        if (steps[i].action < TSM_JSONL_FIELD && !steps[i].tag.n && !timely && !rival)
            continue;
        struct item *item = &items[p.nitems++];
        *item = (struct item){i,
                              steps[i],
                              tsm_arena_str(arena, m->name),
                              timely ? cell : TSM_CSV_NO_COLUMN,
                              rival,
                              m->type == TSM_FLOAT && !csv->nnulls};
        item->step.name = tsm_arena_str(arena, steps[i].name);
        item->step.tag = tsm_arena_str(arena, steps[i].tag);
        p.plain &= !steps[i].name.n || tsm_line_is_plain(TSM_STR("m"), steps[i].name);
        plans->has_empty |= steps[i].action == TSM_JSONL_EMPTY;
    }
    p.items = memcpy(tsm_arena_alloc(arena, p.nitems * sizeof *items), items,
                     p.nitems * sizeof *items);
    tsm_free(items);
    const struct tsm_str key = tsm_arena_str(arena, tsm_buf_view(&line->outline));
    pthread_rwlock_wrlock(&csv->lock);
    plans->table = t;
    tsm_map_put(&plans->places, key, tsm_hash(key), (uint32_t)plans->n);
    tsm_jsonl_template_add(&plans->templates, text, (uint32_t)plans->n, arena);
    TSM_GROW(plans->all, plans->n + 1, plans->cap);
    plans->all[plans->n++] = p;
    pthread_rwlock_unlock(&csv->lock);
}

void tsm_jsonl_plans_forget(struct tsm_jsonl_plans *plans, bool new_name)
{
    if (!plans->n || (new_name && !plans->has_empty))
        return;
    pthread_rwlock_wrlock(&plans->csv->lock);
    plans->csv->decisions++;
    plans->n = plans->templates.n = 0;
    tsm_map_release(&plans->places);
    pthread_rwlock_unlock(&plans->csv->lock);
    plans->has_empty = false;
    release_reader(&plans->reader);
}

/* Finds the plan and the values of the text's first line by a template, and sets its length. */
static const struct plan *match(const struct tsm_jsonl_plans *plans, struct reader *r,
                                struct tsm_str text, size_t *length, struct tsm_arena *arena)
{
    TSM_GROW(r->values, plans->templates.most, r->capvalues);
    const uint32_t at = tsm_jsonl_template_match(&plans->templates, text, r->values, length);
    if (at == TSM_MAP_NONE || !r->values || *length > TSM_LINE_MAX)
        return NULL;
    const struct plan *p = &plans->all[at];
    if (p->from != SIZE_MAX &&
        (r->values[p->from].escaped || !tsm_str_eq(p->measurement, r->values[p->from].text)))
        return NULL;
    for (const struct item *item = p->items; item < p->items + p->nitems; item++)
        if (r->values[item->at].escaped && !tsm_jsonl_unescape(&r->values[item->at].text, arena))
            return NULL;
    return p;
}

/* The same for a line by the parser. */
static const struct plan *parse(const struct tsm_jsonl_plans *plans, struct reader *r,
                                struct tsm_str line, struct tsm_arena *arena)
{
    const bool valid = tsm_jsonl_outline(&r->line, line, plans->csv->layout.most);
    const struct plan *p = valid ? find(plans, &r->line) : NULL;
    for (size_t i = 0; p && i < p->nitems; i++)
        r->values[p->items[i].at].text = tsm_arena_str(arena, r->line.values[p->items[i].at]);
    return p;
}

static bool read_time(const struct tsm_csv_table *t, const struct plan *p, struct reader *r)
{
    struct tsm_csv_scan *s = &r->scan;
    if (!s->table)
        tsm_csv_scan_begin(s, t, TSM_STR(""), NULL);
    for (size_t i = 0; i < t->nparts; i++)
        s->cells[t->parts[i]] = TSM_STR("");
    if (t->zone_column != TSM_CSV_NO_COLUMN)
        s->cells[t->zone_column] = TSM_STR("");
    for (const struct item *item = p->items; item < p->items + p->nitems; item++)
        if (item->cell != TSM_CSV_NO_COLUMN)
            s->cells[item->cell] = r->values[item->at].text;
    tsm_buf_reset(&s->cause);
    return tsm_csv_scan_time(s) && !s->later;
}

static bool make_key(const struct plan *p, struct reader *r, struct tsm_series *series,
                     struct tsm_point *point, struct tsm_points *out)
{
    struct tsm_csv_key_cells cells;
    cells.n = cells.hash = 0;
    tsm_csv_key_word(&cells, (uintptr_t)p); /* It has the names of the tags. */
    for (size_t i = 0; i < series->ntags; i++)
        tsm_csv_key_cell(&cells, series->tags[i].value);
    struct tsm_csv_cached_key *known = r->keys ? tsm_csv_find_key(r->keys, &cells) : NULL;
    if (known && known->key.p) {
        point->raw_key = known->key;
        point->hash = known->hash;
        return true;
    }
    tsm_buf_reset(&r->key);
    if (!p->plain || !tsm_line_make_usual_key(&r->key, series) || r->key.len >= TSM_KEY_MAX / 2)
        return !tsm_jsonl_make_key(series, point, out->fields, &out->arena, &r->key);
    point->raw_key = tsm_arena_str(&out->arena, tsm_buf_view(&r->key));
    point->hash = tsm_hash(point->raw_key);
    if (known) {
        known->key = point->raw_key;
        known->hash = point->hash;
    }
    return true;
}

/* Completes the point behind those in `out`, unless one of its values may need a message. */
static bool follow(const struct tsm_jsonl_plans *plans, const struct plan *p, struct reader *r,
                   struct tsm_point *point, struct tsm_points *out)
{
    const struct tsm_csv *csv = plans->csv;
    if (!read_time(plans->table, p, r))
        return false;
    TSM_GROW(out->fields, out->nfields + p->nitems + 1, out->capfields);
    TSM_GROW(r->tags, p->nitems, r->captags);
    struct tsm_series series = {p->measurement, r->tags, 0};
    struct tsm_field *const fields = out->fields + out->nfields;
    point->time = r->scan.time;
    point->first_field = (uint32_t)out->nfields;
    for (const struct item *item = p->items; item < p->items + p->nitems; item++) {
        const struct tsm_jsonl_step *step = &item->step;
        const struct tsm_str text = r->values[item->at].text;
        if (item->rival &&
            tsm_jsonl_is_other_time(item->key, text, r->values[p->time].text, point->time))
            return false;
        if (step->action == TSM_JSONL_EMPTY && text.n)
            return false;
        if (step->tag.n)
            series.tags[series.ntags++] = (struct tsm_tag){step->tag, text};
        if (step->action != TSM_JSONL_FIELD ||
            (!item->number && tsm_jsonl_is_missing(csv, text, step->type)))
            continue;
        struct tsm_field *f = &fields[point->nfields++];
        *f = (struct tsm_field){.name = step->name, .type = step->type, .value.s = text};
        if (f->type == TSM_STRING)
            continue;
        const struct tsm_str bare = item->number ? text : tsm_csv_trim(text);
        if (!tsm_jsonl_read_plain(bare, f) ||
            (f->type == TSM_FLOAT && !step->given && tsm_csv_loses_digits(bare, f->value.f)))
            return false;
    }
    if (!point->nfields && p->unread)
        fields[point->nfields++] = tsm_csv_placeholder(TSM_STR(TSM_CSV_HIDDEN));
    if (!point->nfields || !make_key(p, r, &series, point, out))
        return false;
    out->n++;
    out->nfields += point->nfields;
    return true;
}

/* Takes the first line off the text. Returns true if it has become a point. */
static bool convert(const struct tsm_jsonl_plans *plans, struct reader *r, struct tsm_str *text,
                    uint32_t line, struct tsm_points *out)
{
    TSM_GROW(out->points, out->n + 1, out->cap);
    struct tsm_point *point = &out->points[out->n];
    point->line = line;
    point->nfields = 0;
    point->text.p = text->p;
    const struct plan *p = match(plans, r, *text, &point->text.n, &out->arena);
    if (p && point->text.n < text->n && text->p[point->text.n] == '\n')
        *text = tsm_str(text->p + point->text.n + 1, text->n - point->text.n - 1);
    else
        point->text = tsm_jsonl_take_line(text);
    p = p ? p : parse(plans, r, point->text, &out->arena);
    return p && follow(plans, p, r, point, out);
}

/* Here outcome.table counts the plans that the part has seen. */
void tsm_jsonl_plans_parse(const struct tsm_jsonl_plans *plans, struct tsm_csv_part *part)
{
    struct tsm_csv_outcome *o = &part->outcome;
    struct reader r = {0};
    *o = (struct tsm_csv_outcome){.table = plans->n, .decisions = plans->csv->decisions};
    if (part->text.n > TSM_CSV_KEY_PAYS)
        r.keys = tsm_calloc(1 << TSM_CSV_KEY_BITS, sizeof *r.keys);
    for (struct tsm_str rest = part->text; rest.n && plans->n;)
        (void)convert(plans, &r, &rest, ++o->lines, part->points);
    release_reader(&r);
}

void tsm_jsonl_plans_begin(struct tsm_jsonl_plans *plans, struct tsm_csv_part *part)
{
    struct tsm_points *out = part->points, *aside = &plans->aside;
    const struct tsm_csv_outcome *o = &part->outcome;
    aside->n = 0;
    if (out->n && out->n == o->lines && o->decisions == plans->csv->decisions) {
        part->text.n = 0;
        return;
    }
    TSM_GROW(aside->points, out->n + 1, aside->cap);
    for (; aside->n < out->n; aside->n++)
        aside->points[aside->n] = out->points[aside->n];
    out->n = 0; /* Their fields stay where they are. */
}

/* Here outcome.used counts the points that were set aside and are taken. */
void tsm_jsonl_plans_take(struct tsm_jsonl_plans *plans, struct tsm_csv_part *part)
{
    struct tsm_csv_outcome *o = &part->outcome;
    struct tsm_points *out = part->points;
    const bool holds = o->decisions == plans->csv->decisions;
    for (struct tsm_str rest = part->text; rest.n; part->text = rest, part->lines++) {
        const struct tsm_point *p = holds && o->used < plans->aside.n
                                        ? &plans->aside.points[o->used]
                                        : NULL;
        if (p && p->line == part->lines + 1) {
            rest = tsm_str(rest.p + p->text.n, rest.n - p->text.n);
            (void)tsm_jsonl_take_line(&rest);
            TSM_GROW(out->points, out->n + 1, out->cap);
            out->points[out->n++] = *p;
            o->used++;
        } else if (!plans->n || (holds && o->table == plans->n) ||
                   !convert(plans, &plans->reader, &rest, part->lines + 1, out)) {
            return;
        }
    }
}

struct tsm_jsonl_plans *tsm_jsonl_plans_new(struct tsm_csv *csv)
{
    struct tsm_jsonl_plans *plans = tsm_calloc(1, sizeof *plans);
    plans->csv = csv;
    return plans;
}

void tsm_jsonl_plans_free(struct tsm_jsonl_plans *plans)
{
    release_reader(&plans->reader);
    tsm_points_release(&plans->aside);
    tsm_free(plans->templates.nodes);
    tsm_map_release(&plans->places);
    tsm_arena_release(&plans->arena);
    tsm_free(plans->all);
    tsm_free(plans);
}
