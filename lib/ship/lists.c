/* ship/lists.c: the lists of a pool: finding all of them, reading, replacing and removing them. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "ship/impl.h"
#include "base/banned.h"

#define INDEX "~index" /* a line for each object in ~list */

static bool starts(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

const char *tsm_ship_list_object(struct tsm_ship *s, const char *name)
{
    struct tsm_buf part = {0};
    tsm_pool_add_part(&part, tsm_str_of(name));
    const char *object = tsm_arena_printf(&s->texts, TSM_SHIP_LISTS "%s", tsm_buf_cstr(&part));
    tsm_buf_release(&part);
    return object;
}

struct tsm_ship_list *tsm_ship_find(const struct tsm_ship *s, const char *name)
{
    struct tsm_ship_list *l = s->lists;
    while (l && strcmp(l->name, name) != 0)
        l = l->next;
    return l;
}

const struct tsm_manifest *tsm_ship_manifest(const struct tsm_ship *s, const char *name)
{
    const struct tsm_ship_list *l = tsm_ship_find(s, name);
    return l && !l->damage ? &l->m : NULL;
}

bool tsm_ship_is_record(const struct tsm_ship_list *l)
{
    return l->m.time != 0;
}

bool tsm_ship_guards(const char *name)
{
    static const char *const prefixes[] = {TSM_SHIP_FINISHED "-", TSM_SHIP_PIN, TSM_SHIP_RECORD};
    enum { TIME_TEXT = 20 };
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        size_t n = strlen(prefixes[i]);
        int64_t time;
        if (starts(name, prefixes[i]) && strlen(name) >= n + TIME_TEXT &&
            tsm_parse_time(tsm_str(name + n, TIME_TEXT), &time))
            return true;
    }
    return strcmp(name, TSM_SHIP_FINISHED) == 0;
}

bool tsm_ship_is_needed(const struct tsm_ship *s, const struct tsm_backup_file *f)
{
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next) {
        const struct tsm_backup_file *named = tsm_manifest_find(&l->m, f);
        if (named && named->digest == f->digest) /* the same object, whatever size it has now */
            return true;
    }
    return false;
}

static bool is_taken(const struct tsm_ship *s, const char *name)
{
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next)
        if (starts(l->name, name))
            return true;
    return false;
}

const char *tsm_ship_new_name(struct tsm_ship *s, const char *prefix)
{
    const char *first = tsm_arena_printf(&s->texts, "%s%s", prefix, tsm_ship_time(s, tsm_now())),
               *name = first;
    for (unsigned i = 2; is_taken(s, name); i++)
        name = tsm_arena_printf(&s->texts, "%s-%u", first, i);
    return name;
}

int tsm_ship_look(struct tsm_ship *s, const struct tsm_backup_file *f, struct tsm_pool_entry *e,
                  struct tsm_err *err)
{
    const char *object = tsm_ship_object(s, f);
    const struct tsm_pool_entry *listed = tsm_pool_find(&s->there, object);
    *e = listed ? *listed : (struct tsm_pool_entry){0};
    if (listed && listed->size == f->size)
        return TSM_OK;
    int rc = s->pool->head(s->pool, object, &e->size, err);
    e->name = rc == TSM_OK ? (char *)object : NULL;
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

/* ---- reading --------------------------------------------------------------------------------- */

static int read_once(struct tsm_ship *s, const char *object, struct tsm_manifest *m,
                     struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    *m = (struct tsm_manifest){0};
    int rc = tsm_pool_get_bytes(s->pool, object, TSM_MANIFEST_MAX, &bytes, err);
    if (rc == TSM_OK && (rc = tsm_manifest_decode(tsm_buf_view(&bytes), false, m, err)) != TSM_OK)
        tsm_err_wrap(err, rc, "%s", object);
    tsm_buf_release(&bytes);
    return rc;
}

int tsm_ship_read_manifest(struct tsm_ship *s, const char *object, struct tsm_manifest *m,
                           struct tsm_err *err)
{
    int rc = read_once(s, object, m, err);
    if (rc != TSM_ECORRUPT)
        return rc;
    if (s->pool->distrust)
        s->pool->distrust(s->pool, object);
    return read_once(s, object, m, err);
}

/* Lists are in the order of their objects' names. */
static struct tsm_ship_list *add_list(struct tsm_ship *s, const char *name)
{
    struct tsm_ship_list *l = tsm_calloc(1, sizeof *l), **at = &s->lists;
    l->name = tsm_arena_str(&s->texts, tsm_str_of(name)).p;
    l->object = tsm_ship_list_object(s, name);
    while (*at && strcmp((*at)->object, l->object) < 0)
        at = &(*at)->next;
    l->next = *at;
    *at = l;
    return l;
}

/* indexed: no run has removed the list. If evicted files depend on it, its absence is damage. */
static int load_list(struct tsm_ship *s, const char *name, bool indexed, struct tsm_err *err)
{
    struct tsm_manifest m;
    const char *object = tsm_ship_list_object(s, name);
    const struct tsm_pool_entry *e = tsm_pool_find(&s->there, object);
    if (tsm_ship_find(s, name))
        return TSM_OK;
    int rc = tsm_ship_read_manifest(s, object, &m, err);
    if (rc == TSM_ENOTFOUND && !(indexed && tsm_ship_guards(name)))
        return TSM_OK;
    if (rc == TSM_ENOTFOUND)
        tsm_err_set(err, rc, "%s: is missing", object);
    else if (rc != TSM_OK && rc != TSM_ECORRUPT && !(e && e->archived))
        return rc;
    struct tsm_ship_list *l = add_list(s, name);
    l->m = m;
    l->time = e ? e->time : 0;
    l->damage = rc == TSM_OK ? NULL : tsm_arena_str(&s->texts, tsm_str_of(err->msg)).p;
    return TSM_OK;
}

static int load_object(struct tsm_ship *s, struct tsm_str object, bool indexed, struct tsm_err *err)
{
    struct tsm_buf name = {0};
    size_t n = strlen(TSM_SHIP_LISTS);
    int rc = TSM_OK;
    if (tsm_str_starts(object, TSM_STR(TSM_SHIP_LISTS)) &&
        tsm_pool_read_part(tsm_str(object.p + n, object.n - n), &name) && *tsm_buf_cstr(&name))
        rc = load_list(s, tsm_buf_cstr(&name), indexed, err);
    tsm_buf_release(&name);
    return rc;
}

int tsm_ship_load(struct tsm_ship *s, struct tsm_err *err)
{
    tsm_ship_unload(s);
    int rc = s->pool->list(s->pool, "", &s->there, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_pool_entry *index = tsm_pool_find(&s->there, INDEX);
    if (!index || !index->archived)
        rc = tsm_pool_get_bytes(s->pool, INDEX, TSM_MANIFEST_MAX, &s->index, err);
    rc = rc == TSM_ENOTFOUND ? TSM_OK : rc;
    for (const char *p = tsm_buf_cstr(&s->index), *end; rc == TSM_OK && (end = strchr(p, '\n'));
         p = end + 1)
        rc = load_object(s, tsm_str(p, (size_t)(end - p)), true, err);
    for (size_t i = 0; i < s->there.n && rc == TSM_OK; i++)
        rc = load_object(s, tsm_str_of(s->there.items[i].name), false, err);
    return rc == TSM_OK ? load_list(s, TSM_SHIP_FINISHED, false, err) : rc;
}

void tsm_ship_unload(struct tsm_ship *s)
{
    for (struct tsm_ship_list *l; (l = s->lists) != NULL;) {
        s->lists = l->next;
        tsm_manifest_release(&l->m);
        tsm_free(l);
    }
    tsm_pool_entries_release(&s->there);
    tsm_buf_release(&s->index);
}

/* ---- writing --------------------------------------------------------------------------------- */

static int put_index(struct tsm_ship *s, const struct tsm_ship_list *without, struct tsm_err *err)
{
    struct tsm_buf index = {0};
    int rc = TSM_OK;
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next)
        if (l != without)
            tsm_buf_printf(&index, "%s\n", l->object);
    if (!tsm_str_eq(tsm_buf_view(&index), tsm_buf_view(&s->index)))
        rc = index.len ? tsm_pool_put_bytes(s->pool, INDEX, tsm_buf_view(&index), err)
                       : s->pool->remove(s->pool, INDEX, err);
    tsm_buf_release(&s->index);
    s->index = index;
    return rc;
}

static int put_loose(struct tsm_ship *s, const struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    tsm_manifest_encode(m, &bytes);
    const char *name = tsm_arena_printf(&s->texts, TSM_SHIP_LOOSE "%016" PRIx64,
                                        tsm_hash(tsm_buf_view(&bytes)));
    int rc = m->n ? tsm_pool_put_bytes(s->pool, name, tsm_buf_view(&bytes), err) : TSM_OK;
    tsm_buf_release(&bytes);
    return rc;
}

int tsm_ship_announce(struct tsm_ship *s, const struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_manifest fresh = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &m->files[i];
        struct tsm_pool_entry e = {0};
        if (tsm_ship_is_needed(s, f))
            continue;
        if (f->pool) /* an object that is there may be its only copy, even if no list names it */
            rc = tsm_ship_look(s, f, &e, err);
        if (!e.name)
            tsm_manifest_add(&fresh, f);
    }
    if (rc == TSM_OK)
        rc = put_loose(s, &fresh, err);
    tsm_manifest_release(&fresh);
    return rc;
}

int tsm_ship_put_list(struct tsm_ship *s, const char *name, const struct tsm_manifest *m,
                      struct tsm_err *err)
{
    struct tsm_ship_list *l = tsm_ship_find(s, name);
    struct tsm_manifest lost = {0};
    struct tsm_buf bytes = {0};
    for (size_t i = 0; l && i < l->m.n; i++)
        if (!tsm_manifest_find_same(m, &l->m.files[i]))
            tsm_manifest_add(&lost, &l->m.files[i]);
    tsm_manifest_encode(m, &bytes);
    int rc = put_loose(s, &lost, err);
    if (rc == TSM_OK)
        rc = tsm_pool_put_bytes(s->pool, tsm_ship_list_object(s, name), tsm_buf_view(&bytes), err);
    if (rc == TSM_OK) {
        l = l ? l : add_list(s, name);
        l->damage = NULL;
        tsm_manifest_release(&l->m);
        rc = tsm_manifest_decode(tsm_buf_view(&bytes), false, &l->m, err);
    }
    tsm_manifest_release(&lost);
    tsm_buf_release(&bytes);
    return rc == TSM_OK ? put_index(s, NULL, err) : rc;
}

int tsm_ship_remove_list(struct tsm_ship *s, struct tsm_ship_list *l, struct tsm_err *err)
{
    struct tsm_ship_list **at = &s->lists;
    int rc = put_loose(s, &l->m, err);
    if (rc == TSM_OK)
        rc = put_index(s, l, err);
    if (rc == TSM_OK)
        rc = s->pool->remove(s->pool, l->object, err);
    if (rc != TSM_OK)
        return rc;
    while (*at != l)
        at = &(*at)->next;
    *at = l->next;
    tsm_manifest_release(&l->m);
    tsm_free(l);
    return TSM_OK;
}
