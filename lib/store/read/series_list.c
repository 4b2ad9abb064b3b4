/* store/read/series_list.c: merges the series of a shard's files and memtables into one list. */
#include "store/read/series_list.h"

#include "base/alloc.h"
#include "base/sort.h"
#include "format/series_key.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

/* Returns the account to go back to. */
static struct tsm_account *enter(struct tsm_account *account)
{
    struct tsm_account *previous = tsm_account_enter(account);
    if (!account)
        tsm_account_enter(previous);
    return previous;
}

static struct tsm_series_list *new_list(struct tsm_account *account, struct tsm_period covered)
{
    struct tsm_series_list *l = tsm_calloc(1, sizeof *l);
    atomic_init(&l->shares, 1);
    l->account = account;
    l->covered = covered;
    return l;
}

struct tsm_series_list *tsm_series_list_share(struct tsm_series_list *l)
{
    atomic_fetch_add(&l->shares, 1);
    return l;
}

void tsm_series_list_free(struct tsm_series_list *l)
{
    if (!l || atomic_fetch_sub(&l->shares, 1) > 1)
        return;
    struct tsm_account *previous = enter(l->account);
    if (!l->borrowed) {
        tsm_free(l->places);
        tsm_free(l->first);
    }
    tsm_free(l->extras);
    tsm_free(l->homes);
    tsm_free(l->series);
    tsm_free(l->periods);
    tsm_postings_free(l->postings);
    tsm_free(l->positions);
    tsm_free(l->seen);
    for (struct tsm_list_note *n = l->notes; n;) {
        struct tsm_arena arena = n->arena;
        n = n->older;
        tsm_arena_release(&arena);
    }
    tsm_free(l);
    tsm_account_enter(previous);
}

struct tsm_shard tsm_series_list_shard(const struct tsm_series_list *l, const struct tsm_shard *s)
{
    struct tsm_shard out = *s;
    out.unread = false;
    out.nkeys = l->nkeys;
    out.places = l->places;
    out.first = l->first;
    out.extras = l->extras;
    out.homes = l->homes;
    out.nhomes = l->nhomes;
    out.views = NULL;
    return out;
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Empty for a damaged key without a separator. */
static struct tsm_str series_in(const struct tsm_shard *s, size_t key, struct tsm_key_room *room)
{
    struct tsm_str series = {0}, field;
    tsm_key_split(tsm_shard_key_in(s, key, room), &series, &field);
    return series;
}

/* Takes the numbers of s. ranges: the series; NULL: they are found among all keys. */
static void list_series(struct tsm_series_list *l, const struct tsm_shard *s,
                        const struct tsm_key_ranges *ranges)
{
    struct tsm_key_room rooms[2] = {0}; /* for a series, and for the one before or behind it */
    struct tsm_str last = {0};
    size_t cap = 0;
    l->nkeys = s->nkeys;
    l->places = s->places;
    l->first = s->first;
    TSM_GROW(l->series, ranges ? ranges->n : 0, cap);
    for (struct tsm_key_range x = {0}; ranges ? l->nseries < ranges->n : x.to < s->nkeys;) {
        size_t i = l->nseries++;
        x = ranges ? ranges->items[i] : (struct tsm_key_range){x.to, x.to + 1};
        struct tsm_str series = series_in(s, x.from, &rooms[i % 2]);
        l->unsorted |= i > 0 && tsm_str_cmp(last, series) >= 0;
        while (!ranges && x.to < s->nkeys &&
               tsm_key_is_of(tsm_shard_key_in(s, x.to, &rooms[1 - i % 2]), series))
            x.to++;
        TSM_GROW(l->series, i + 1, cap);
        l->series[i] = (struct tsm_shard_series){x.from, x.to - x.from, (uint32_t)series.n};
        last = series;
    }
    tsm_key_room_release(&rooms[0]);
    tsm_key_room_release(&rooms[1]);
}

/* A single file keeps its own numbers. */
static int unite(struct tsm_series_list *l, const struct tsm_shard *s,
                 const struct tsm_key_ranges *ranges, struct tsm_err *err)
{
    struct tsm_shard files = {.files = s->files, .nfiles = s->nfiles};
    bool single = s->nfiles == 1 && s->files[0]->tombstones.n == 0;
    int rc = tsm_shard_unite_keys(&files, single ? NULL : ranges, err);
    if (rc != TSM_OK)
        files.nkeys = 0;
    if (l->account && files.places) { /* they have grown by doubling */
        files.first = tsm_realloc_array(files.first, files.nkeys + 1, sizeof *files.first);
        files.places = tsm_realloc_array(files.places, (size_t)files.first[files.nkeys] + 1,
                                         sizeof *files.places);
    }
    list_series(l, &files, single ? ranges : NULL);
    return rc;
}

int tsm_series_list_search(const struct tsm_shard *s, struct tsm_series_search search,
                           struct tsm_account *account, struct tsm_series_list **l,
                           struct tsm_err *err)
{
    struct tsm_key_ranges *ranges = tsm_calloc(s->nfiles + 1, sizeof *ranges);
    int rc = TSM_OK;
    *l = NULL;
    search.covered = TSM_ALWAYS;
    for (size_t i = 0; i < s->nfiles && rc == TSM_OK; i++)
        rc = tsm_file_search(s->files[i], s->table ? s->table->files->periods[i] : NULL, &search,
                             &ranges[i], err);
    if (rc == TSM_OK) {
        struct tsm_account *previous = enter(account);
        *l = new_list(account, search.covered);
        rc = unite(*l, s, ranges, err);
        tsm_account_enter(previous);
    }
    for (size_t i = 0; i < s->nfiles; i++)
        tsm_free(ranges[i].items);
    tsm_free(ranges);
    if (rc != TSM_OK) {
        tsm_series_list_free(*l);
        *l = NULL;
    }
    return rc;
}

struct tsm_series_list *tsm_series_list_of(const struct tsm_shard *s, struct tsm_account *account)
{
    struct tsm_account *previous = enter(account);
    struct tsm_series_list *l = new_list(account, TSM_ALWAYS);
    l->borrowed = true;
    list_series(l, s, NULL);
    tsm_account_enter(previous);
    return l;
}

void tsm_series_list_find_periods(struct tsm_series_list *l, const struct tsm_shard *s)
{
    struct tsm_account *previous = enter(l->account);
    struct tsm_shard listed = tsm_series_list_shard(l, s);
    l->periods = tsm_realloc_array(NULL, l->nseries + 1, sizeof *l->periods);
    for (size_t i = 0; i < l->nseries; i++) {
        l->periods[i] = TSM_NEVER;
        for (size_t k = 0, n; k < l->series[i].nkeys; k++) {
            struct tsm_place single;
            const struct tsm_place *p = tsm_shard_places(&listed, l->series[i].first + k, &single,
                                                         &n);
            for (; n--; p++)
                tsm_period_add_key(&l->periods[i], s->files[p->file], p->position);
        }
    }
    tsm_account_enter(previous);
}

/* ---- memory ---------------------------------------------------------------------------------- */

struct field {
    const struct tsm_field_def *def;
    uint32_t arrival; /* among those of the series */
    uint32_t table, position;
};

struct merge {
    const struct tsm_series_list *old;
    struct tsm_shard shard; /* with the keys of `old` */
    size_t at;              /* its next series */
    uint32_t *moved;        /* per old series: its new number */
    struct tsm_series_list *l;
    uint32_t nplaces;
    struct field *fields; /* of the series that is being added: by name, then by arrival */
    size_t nfields, capfields;
    const struct tsm_field_group *group; /* they are just these; or NULL */
    struct tsm_buf bound;
    struct tsm_key_room room;
};

static int by_name(const void *x, const void *y)
{
    const struct field *a = x, *b = y;
    int c = tsm_str_cmp(a->def->name, b->def->name);
    return c ? c : (a->arrival > b->arrival) - (a->arrival < b->arrival);
}

static void sort_fields(struct merge *m, const struct tsm_arrival *a, size_t n)
{
    if (n == 1 && m->group == a->group)
        return;
    m->group = n == 1 ? a->group : NULL;
    m->nfields = 0;
    for (uint32_t k = 0; k < n; k++) {
        const struct tsm_field_group *g = a[k].group;
        uint32_t table = 0;
        while (tsm_live_memory(&m->shard)->parts[table].index != g->index)
            table++;
        TSM_GROW(m->fields, m->nfields + g->n, m->capfields);
        for (uint32_t i = 0; i < g->n; i++)
            m->fields[m->nfields++] = (struct field){g->fields[i], k, table, g->position + i};
    }
    tsm_sort(m->fields, m->nfields, sizeof *m->fields, by_name);
}

/* Appends a key, without places yet. Returns its homes, which are empty. */
static struct tsm_key_home *begin_key(struct merge *m)
{
    struct tsm_series_list *l = m->l;
    struct tsm_key_home *homes = l->homes + l->nkeys * l->nhomes;
    for (size_t i = 0; i < l->nhomes; i++)
        homes[i] = (struct tsm_key_home){0};
    l->first[l->nkeys++] = m->nplaces;
    return homes;
}

static void copy_keys(struct merge *m, uint32_t from, uint32_t to)
{
    const struct tsm_series_list *old = m->old;
    struct tsm_series_list *l = m->l;
    for (; from < to; from++) {
        struct tsm_key_home *homes = begin_key(m);
        homes->stored = true;
        for (size_t i = 0; i < old->nhomes; i++)
            homes[i] = old->homes[from * old->nhomes + i];
        homes->begins = false;
        if (!old->places)
            l->places[m->nplaces++] = (struct tsm_place){0, from};
        else
            for (uint32_t i = old->first[from]; i < old->first[from + 1]; i++)
                l->places[m->nplaces++] = old->places[i];
    }
}

/* Its keys are those from `first` on. */
static void end_series(struct tsm_series_list *l, size_t first, uint32_t length,
                       struct tsm_period period)
{
    if (l->periods)
        l->periods[l->nseries] = period;
    l->homes[first * l->nhomes].begins = true;
    l->series[l->nseries++] = (struct tsm_shard_series){(uint32_t)first,
                                                        (uint32_t)(l->nkeys - first), length};
}

static void copy_series(struct merge *m, size_t to)
{
    for (; m->at < to; m->at++) {
        struct tsm_shard_series x = m->old->series[m->at];
        m->moved[m->at] = (uint32_t)m->l->nseries;
        copy_keys(m, x.first, x.first + x.nkeys);
        end_series(m->l, m->l->nkeys - x.nkeys, x.key_len,
                   m->old->periods ? m->old->periods[m->at] : TSM_ALWAYS);
    }
}

static struct tsm_str old_key(struct merge *m, size_t series)
{
    return tsm_shard_key_in(&m->shard, m->old->series[series].first, &m->room);
}

/* The first old series that is not before this one: near m->at, mostly. */
static size_t seek(struct merge *m, struct tsm_str series)
{
    size_t from = m->at, to = from, n = m->old->nseries;
    tsm_buf_reset(&m->bound);
    tsm_buf_str(&m->bound, series);
    tsm_buf_str(&m->bound, TSM_FIELD_SEPARATOR);
    struct tsm_str bound = tsm_buf_view(&m->bound);
    for (size_t step = 1; to < n && tsm_str_cmp(old_key(m, to), bound) < 0; step *= 2) {
        from = to + 1;
        to += step;
    }
    for (to = to < n ? to : n; from < to;) {
        size_t middle = from + (to - from) / 2;
        if (tsm_str_cmp(old_key(m, middle), bound) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

/* Gives the last key the columns of m->fields[f], and of the next fields with its name. Returns the
 * field behind those. Separators in names can give two series one key: the longer series counts. */
static size_t add_homes(struct merge *m, const struct tsm_arrival *a, size_t f, enum tsm_type type)
{
    struct tsm_key_home *homes = m->l->homes + (m->l->nkeys - 1) * m->l->nhomes;
    struct tsm_str name = m->fields[f].def->name;
    homes->type = (uint8_t)type;
    do {
        const struct field *x = &m->fields[f++];
        const struct tsm_mem_series *owner = a[x->arrival].owner, *other = homes[x->table].series;
        const struct tsm_field_def *written = a[x->arrival].group->written;
        if (x->def->type != type || (other && other->raw.n > owner->raw.n))
            continue;
        homes[x->table].series = owner;
        homes[x->table].field = written ? written : x->def;
        homes[x->table].position = x->position;
    } while (f < m->nfields && tsm_str_eq(m->fields[f].def->name, name));
    return f;
}

/* Merges m->fields, which the arrivals from `a` on have, with the series' old keys [key, end). */
static void merge_keys(struct merge *m, const struct tsm_arrival *a, uint32_t key, uint32_t end)
{
    struct tsm_series_list *l = m->l;
    struct tsm_str series = tsm_arrival_series(a);
    for (size_t f = 0; f < m->nfields;) {
        const struct tsm_field_def *def = m->fields[f].def;
        int c = key < end ? tsm_str_cmp(tsm_shard_key_field(&m->shard, key, series.n), def->name)
                          : 1;
        if (c <= 0) {
            copy_keys(m, key, key + 1);
            key++;
        } else {
            begin_key(m);
            l->places[m->nplaces++] = (struct tsm_place){(uint32_t)m->shard.nfiles,
                                                         (uint32_t)l->nextras};
            l->extras[l->nextras++] = (struct tsm_extra_key){series, def};
        }
        if (c >= 0)
            f = add_homes(m, a, f, c ? def->type : tsm_shard_key_type(&m->shard, key - 1));
    }
    copy_keys(m, key, end);
}

static void add_series(struct merge *m, const struct tsm_arrival *a)
{
    struct tsm_str series = tsm_arrival_series(a);
    struct tsm_series_list *l = m->l;
    struct tsm_shard_series x = {0};
    copy_series(m, seek(m, series));
    if (m->at < m->old->nseries && tsm_key_is_of(old_key(m, m->at), series)) {
        x = m->old->series[m->at];
        m->moved[m->at++] = (uint32_t)l->nseries;
    } else {
        l->positions[m->old->nseries + l->nseries - m->at] = (uint32_t)l->nseries;
    }
    size_t first = l->nkeys;
    merge_keys(m, a, x.first, x.first + x.nkeys);
    end_series(l, first, (uint32_t)series.n, TSM_ALWAYS);
}

static void resize(struct tsm_series_list *l, size_t nseries, size_t nkeys, size_t nplaces,
                   size_t nextras, bool periods)
{
    l->series = tsm_realloc_array(l->series, nseries + 1, sizeof *l->series);
    l->positions = tsm_realloc_array(l->positions, nseries + 1, sizeof *l->positions);
    if (periods)
        l->periods = tsm_realloc_array(l->periods, nseries + 1, sizeof *l->periods);
    l->first = tsm_realloc_array(l->first, nkeys + 1, sizeof *l->first);
    l->homes = tsm_realloc_array(l->homes, nkeys * l->nhomes + 1, sizeof *l->homes);
    l->places = tsm_realloc_array(l->places, nplaces + 1, sizeof *l->places);
    l->extras = tsm_realloc_array(l->extras, nextras + 1, sizeof *l->extras);
}

/* Has room for the case that all fresh keys are new. */
static struct tsm_series_list *successor(const struct tsm_series_list *old,
                                         const struct tsm_arrivals *fresh, size_t ntables)
{
    struct tsm_series_list *l = new_list(old->account, old->covered);
    l->nhomes = ntables > old->nhomes ? ntables : old->nhomes;
    size_t nkeys = 0, more = 0;
    for (size_t i = 0; i < old->nseries; i++)
        nkeys += old->series[i].nkeys;
    for (size_t i = 0; i < fresh->n; i++)
        more += fresh->items[i].group->n;
    resize(l, old->nseries + fresh->n, nkeys + more,
           (old->places ? old->first[nkeys] : nkeys) + more, old->nextras + more, old->periods);
    l->nextras = old->nextras;
    if (old->nextras)
        memcpy(l->extras, old->extras, old->nextras * sizeof *l->extras);
    l->postings = old->postings ? tsm_postings_share(old->postings) : NULL;
    l->unsorted = old->unsorted;
    return l;
}

/* Compares the series that came from number `from` on with their neighbours. */
static void check_order(struct tsm_series_list *l, const struct tsm_shard *s, size_t from)
{
    struct tsm_shard listed = tsm_series_list_shard(l, s);
    for (; from < l->nseries && !l->unsorted; from++) {
        size_t at = l->positions[from];
        for (size_t i = at ? at : 1; i <= at + 1 && i < l->nseries; i++) {
            const struct tsm_shard_series *x = &l->series[i - 1], *y = x + 1;
            l->unsorted |= x->key_len > y->key_len &&
                           tsm_str_starts(tsm_shard_key_series(&listed, x->first, x->key_len),
                                          tsm_shard_key_series(&listed, y->first, y->key_len));
        }
    }
}

static struct tsm_series_list *merged(const struct tsm_series_list *old, const struct tsm_shard *s,
                                      struct tsm_arrivals *fresh)
{
    struct tsm_series_list *l = successor(old, fresh, tsm_live_memory(s)->n);
    struct merge m = {.old = old, .shard = tsm_series_list_shard(old, s), .l = l};
    m.moved = tsm_realloc_array(NULL, old->nseries + 1, sizeof *m.moved);
    tsm_arrivals_sort(fresh);
    for (size_t i = 0, end; i < fresh->n; i = end) {
        struct tsm_str series = tsm_arrival_series(&fresh->items[i]);
        for (end = i + 1;
             end < fresh->n && tsm_str_eq(tsm_arrival_series(&fresh->items[end]), series);)
            end++;
        sort_fields(&m, &fresh->items[i], end - i);
        add_series(&m, &fresh->items[i]);
    }
    copy_series(&m, old->nseries);
    l->first[l->nkeys] = m.nplaces;
    for (size_t i = 0; i < old->nseries; i++)
        l->positions[i] = m.moved[old->positions ? old->positions[i] : i];
    resize(l, l->nseries, l->nkeys, m.nplaces, l->nextras, l->periods);
    check_order(l, s, old->nseries);
    tsm_free(m.moved);
    tsm_free(m.fields);
    tsm_buf_release(&m.bound);
    tsm_key_room_release(&m.room);
    return l;
}

/* A file's own numbers do not do beside memory: there would be a view for each of its keys. */
void tsm_series_list_add(struct tsm_series_list **l, const struct tsm_shard *s,
                         struct tsm_arrivals *fresh)
{
    struct tsm_series_list *old = *l;
    if (fresh->n == 0 && old->places)
        return;
    struct tsm_account *previous = enter(old->account);
    *l = merged(old, s, fresh);
    tsm_account_enter(previous);
    tsm_series_list_free(old);
}

bool tsm_series_list_update(struct tsm_series_list **l, const struct tsm_shard *s,
                            struct tsm_str name)
{
    const struct tsm_memory_view *v = tsm_live_memory(s);
    struct tsm_arrivals fresh = {0};
    for (size_t i = 0; i < (*l)->nseen; i++)
        if ((*l)->seen[i] > (i < v->n ? v->parts[i].columns : 0))
            return false;
    if (v->n == 0)
        return true;
    struct tsm_account *previous = enter((*l)->account);
    size_t *seen = tsm_calloc(v->n, sizeof *seen);
    for (size_t i = 0; i < v->n && i < (*l)->nseen; i++)
        seen[i] = (*l)->seen[i];
    tsm_memory_arrivals(v, name, seen, &fresh);
    tsm_series_list_add(l, s, &fresh);
    if (fresh.n) {
        (*l)->seen = seen;
        (*l)->nseen = v->n;
    } else {
        tsm_free(seen);
    }
    tsm_free(fresh.items);
    tsm_account_enter(previous);
    return true;
}
