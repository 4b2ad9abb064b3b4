/* table/json/plan.c: keeps plans by outline, and follows them. */
#include "table/json/plan.h"

#include "base/alloc.h"
#include "format/line_fit.h"
#include "table/columns/number.h"
#include "table/json/json.h"
#include "base/banned.h"

enum {
    LONGEST_NAME = 128, /* joined keys of this length are never too long for their line */
    LEAST_MEMORY = 64 << 10,
};

struct plan {
    struct tsm_str measurement;
    size_t from, time; /* the values with the measurement (or SIZE_MAX), and with the time */
    struct item {
        struct tsm_jsonl_step step;
        struct tsm_str key;
        size_t cell; /* its column in the table, or TSM_CSV_NO_COLUMN */
        bool rival;  /* its text may make the time ambiguous */
        bool number; /* its text has no blanks, and cannot mean "no value" */
    } * items;
    bool plain; /* line protocol surely can express the names of the fields */
};

/* The scratch memory of one thread. */
struct reader {
    struct tsm_jsonl_line line;
    struct tsm_csv_scan scan;
    struct tsm_tag *tags;
    size_t captags;
    struct tsm_buf key;
};

struct tsm_jsonl_plans {
    struct tsm_csv *csv; /* its lock guards the next four, and csv->decisions */
    const struct tsm_csv_table *table;
    struct tsm_map places;
    struct plan *all;
    size_t n, cap;
    bool has_empty;
    struct tsm_arena arena; /* points use its names, so it outlives forgotten plans */
    struct reader reader;
    struct tsm_buf note;
};

static void release_reader(struct reader *r)
{
    tsm_jsonl_line_release(&r->line);
    tsm_csv_scan_end(&r->scan);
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

void tsm_jsonl_plans_add(struct tsm_jsonl_plans *plans, struct tsm_jsonl_line *line,
                         const struct tsm_jsonl_step *steps)
{
    struct tsm_csv *csv = plans->csv;
    const struct tsm_csv_table *t = csv->table;
    const struct tsm_jsonl_object *o = line->objects;
    const struct tsm_jsonl_member *from, *time = tsm_jsonl_find(o, t->columns[t->time].name);
    const size_t size = o->n * sizeof(struct item);
    struct tsm_arena *arena = &plans->arena;
    for (size_t i = 0; i < o->n; i++)
        if (steps[i].action == TSM_JSONL_OPEN || o->members[i].name.n > LONGEST_NAME)
            return;
    if (arena->bytes + size > LEAST_MEMORY + csv->context.memory / 16 || find(plans, line))
        return;
    struct plan p = {.measurement = tsm_arena_str(arena, tsm_jsonl_measurement(csv, o, &from)),
                     .time = (size_t)(time - o->members),
                     .items = tsm_arena_alloc(arena, size),
                     .plain = true};
    p.from = from ? (size_t)(from - o->members) : SIZE_MAX;
    for (size_t i = 0; i < o->n; i++) {
        const struct tsm_jsonl_member *m = &o->members[i];
        p.items[i] = (struct item){steps[i], tsm_arena_str(arena, m->name), TSM_CSV_NO_COLUMN,
                                   tsm_jsonl_is_rival(csv, m, time),
                                   m->type == TSM_FLOAT && !csv->nnulls};
        p.items[i].step.name = tsm_arena_str(arena, steps[i].name);
        p.items[i].step.tag = tsm_arena_str(arena, steps[i].tag);
        p.plain &= !steps[i].name.n || tsm_line_is_plain(TSM_STR("m"), steps[i].name);
        plans->has_empty |= steps[i].action == TSM_JSONL_EMPTY;
    }
    for (size_t i = 0; i < t->ncolumns; i++) {
        const struct tsm_jsonl_member *m = tsm_jsonl_find(o, t->columns[i].name);
        if (m)
            p.items[m - o->members].cell = i;
    }
    const struct tsm_str key = tsm_arena_str(arena, tsm_buf_view(&line->outline));
    pthread_rwlock_wrlock(&csv->lock);
    plans->table = t;
    tsm_map_put(&plans->places, key, tsm_hash(key), (uint32_t)plans->n);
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
    plans->n = 0;
    tsm_map_release(&plans->places);
    pthread_rwlock_unlock(&plans->csv->lock);
    plans->has_empty = false;
    release_reader(&plans->reader);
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
    for (size_t i = 0; i < r->line.nvalues; i++)
        if (p->items[i].cell != TSM_CSV_NO_COLUMN)
            s->cells[p->items[i].cell] = r->line.values[i];
    tsm_buf_reset(&s->cause);
    return tsm_csv_scan_time(s);
}

/* Appends the note of a line, if a plan fits it. */
static bool follow(const struct tsm_jsonl_plans *plans, struct reader *r, struct tsm_point point,
                   struct tsm_arena *arena, struct tsm_buf *notes)
{
    const struct tsm_csv *csv = plans->csv;
    const bool valid = tsm_jsonl_outline(&r->line, point.text, csv->layout.most);
    const struct plan *p = valid ? find(plans, &r->line) : NULL;
    if (!p || !read_time(plans->table, p, r) || tsm_jsonl_is_early(csv, &r->scan))
        return false;
    const size_t n = r->line.nvalues;
    struct tsm_jsonl_note *note = (void *)tsm_buf_room(notes,
                                                       sizeof *note + n * sizeof *note->fields);
    TSM_GROW(r->tags, n, r->captags);
    struct tsm_series series = {p->measurement, r->tags, 0};
    point.time = r->scan.time;
    for (size_t i = 0; i < n; i++) {
        const struct tsm_jsonl_step *step = &p->items[i].step;
        const struct tsm_str text = r->line.values[i];
        if (p->items[i].rival &&
            tsm_jsonl_is_other_time(p->items[i].key, text, r->line.values[p->time], point.time))
            return false;
        if (step->action == TSM_JSONL_EMPTY && text.n)
            return false;
        if (step->tag.n)
            series.tags[series.ntags++] = (struct tsm_tag){step->tag, text};
        if (step->action != TSM_JSONL_FIELD ||
            (!p->items[i].number && tsm_jsonl_is_missing(csv, text, step->type)))
            continue;
        const struct tsm_str bare = p->items[i].number ? text : tsm_csv_trim(text);
        struct tsm_field *f = &note->fields[point.nfields++];
        *f = (struct tsm_field){.name = step->name, .type = step->type};
        if (f->type == TSM_STRING)
            f->value.s = tsm_arena_str(arena, text);
        else if (!tsm_jsonl_read_plain(bare, f) ||
                 (f->type == TSM_FLOAT && !step->given && tsm_csv_loses_digits(bare, f->value.f)))
            return false;
    }
    if (!point.nfields)
        return false;
    tsm_buf_reset(&r->key);
    if (p->plain && tsm_line_make_usual_key(&r->key, &series) && r->key.len < TSM_KEY_MAX / 2) {
        point.raw_key = tsm_arena_str(arena, tsm_buf_view(&r->key));
        point.hash = tsm_hash(point.raw_key);
    } else if (tsm_jsonl_make_key(&series, &point, note->fields, arena, &r->key)) {
        return false;
    }
    *note = (struct tsm_jsonl_note){point, r->scan.later};
    notes->len += sizeof *note + point.nfields * sizeof *note->fields;
    return true;
}

void tsm_jsonl_plans_parse(const struct tsm_jsonl_plans *plans, struct tsm_csv_part *part)
{
    struct reader r = {0};
    struct tsm_point p = {.line = 1};
    part->outcome = (struct tsm_csv_outcome){.table = plans->n, .decisions = plans->csv->decisions};
    for (struct tsm_str rest = part->text; rest.n && plans->n; p.line++) {
        p.text = tsm_jsonl_take_line(&rest);
        follow(plans, &r, p, &part->points->arena, &part->notes);
    }
    release_reader(&r);
}

const struct tsm_jsonl_note *tsm_jsonl_plans_take(struct tsm_jsonl_plans *plans,
                                                  struct tsm_csv_part *part, struct tsm_str text)
{
    /* Here `table` counts the plans that the part has seen, and `used` is an offset in notes. */
    struct tsm_csv_outcome *o = &part->outcome;
    const bool holds = o->decisions == plans->csv->decisions;
    if (holds && o->used < part->notes.len) {
        const struct tsm_jsonl_note *note = (void *)(part->notes.data + o->used);
        if (note->point.line == part->lines) {
            o->used += sizeof *note + note->point.nfields * sizeof *note->fields;
            return note;
        }
    }
    const struct tsm_point p = {.line = part->lines, .text = text};
    tsm_buf_reset(&plans->note);
    if (!plans->n || (holds && o->table == plans->n) ||
        !follow(plans, &plans->reader, p, &part->points->arena, &plans->note))
        return NULL;
    return (void *)plans->note.data;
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
    tsm_buf_release(&plans->note);
    tsm_map_release(&plans->places);
    tsm_arena_release(&plans->arena);
    tsm_free(plans->all);
    tsm_free(plans);
}
