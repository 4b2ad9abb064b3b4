/* pool/store_repair.c: sees to it that each object has its copies where it belongs. */
#include "pool/store_repair.h"

#include "base/alloc.h"
#include "base/arena.h"
#include "base/sort.h"
#include "pool/store_order.h"
#include "base/banned.h"

/* A copy of an object in a store. */
struct copy {
    const char *name;
    unsigned store;
    struct tsm_store_object object;
};

struct copies {
    struct tsm_arena names;
    struct copy *items; /* by name; the newest version first */
    size_t n, cap;
    unsigned store; /* whose list is being read */
};

static int add_copy(void *ctx, const char *name, const struct tsm_store_object *o,
                    struct tsm_err *err)
{
    struct copies *c = ctx;
    (void)err;
    if (strcmp(name, TSM_STORE_LIST) == 0) /* is in all stores */
        return TSM_OK;
    TSM_GROW(c->items, c->n + 1, c->cap);
    c->items[c->n++] = (struct copy){tsm_arena_str(&c->names, tsm_str_of(name)).p, c->store, *o};
    return TSM_OK;
}

static bool is_same(const struct tsm_store_object *a, const struct tsm_store_object *b)
{
    return a->version == b->version && a->digest == b->digest && a->gone == b->gone;
}

static int compare(const void *a, const void *b)
{
    const struct copy *x = a, *y = b;
    int c = strcmp(x->name, y->name);
    if (c)
        return c;
    return x->object.version != y->object.version
               ? (x->object.version < y->object.version) - (x->object.version > y->object.version)
               : (x->object.digest < y->object.digest) - (x->object.digest > y->object.digest);
}

static int read_lists(struct tsm_store_repair *r, struct copies *c, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (unsigned i = 0; i < r->n && rc == TSM_OK; i++) {
        struct tsm_repair_store *s = &r->stores[i];
        size_t first = c->n;
        c->store = i;
        s->objects = s->bytes = 0;
        if (s->client)
            rc = tsm_store_list(s->client, "", add_copy, c, err);
        for (size_t k = first; k < c->n; k++) {
            s->objects += !c->items[k].object.gone;
            s->bytes += c->items[k].object.size;
        }
    }
    tsm_sort(c->items, c->n, sizeof *c->items, compare);
    return rc;
}

/* All copies of one object. */
struct object {
    const char *name;
    const struct tsm_store_object *newest;
    size_t n;                    /* copies of any version */
    bool there[TSM_STORES_MOST]; /* has the newest version */
    bool old[TSM_STORES_MOST];   /* has another one */
    unsigned order[TSM_STORES_MOST];
};

static struct object object_at(const struct tsm_store_repair *r, const struct copies *c, size_t at)
{
    const char *urls[TSM_STORES_MOST];
    struct object o = {.name = c->items[at].name, .newest = &c->items[at].object};
    for (; at < c->n && strcmp(c->items[at].name, o.name) == 0; at++, o.n++)
        if (is_same(&c->items[at].object, o.newest))
            o.there[c->items[at].store] = true;
        else
            o.old[c->items[at].store] = true;
    for (size_t i = 0; i < r->n; i++)
        urls[i] = r->stores[i].url;
    tsm_store_order(urls, r->n, o.name, o.order);
    return o;
}

/* The copies that an object lacks. What a store that does not answer has is not known, so nobody
 * may count on it. */
static unsigned missing_of(const struct tsm_store_repair *r, const struct object *o)
{
    unsigned belongs = 0, missing = 0;
    for (size_t i = 0; i < r->n && belongs < r->replicas; i++) {
        const struct tsm_repair_store *s = &r->stores[o->order[i]];
        belongs += s->takes;
        missing += s->takes && !(s->client && o->there[o->order[i]]);
    }
    return o->newest->gone ? 0 : missing;
}

static void count(struct tsm_store_repair *r, const struct copies *c)
{
    r->objects = r->bytes = r->missing = r->missing_bytes = 0;
    for (size_t at = 0; at < c->n;) {
        struct object o = object_at(r, c, at);
        unsigned missing = missing_of(r, &o);
        at += o.n;
        r->objects += !o.newest->gone;
        r->bytes += o.newest->size;
        r->missing += missing;
        r->missing_bytes += missing * o.newest->size;
    }
}

/* The object was removed: all stores learn it, and when all of them know it, they forget it. */
static int spread_mark(struct tsm_store_repair *r, const struct object *o, struct tsm_err *err)
{
    int rc = TSM_OK;
    bool all = true;
    for (size_t i = 0; i < r->n && rc == TSM_OK; i++) {
        all = all && r->stores[i].client;
        if (o->old[i])
            rc = tsm_store_remove(r->stores[i].client, o->name, o->newest->version, err);
    }
    for (size_t i = 0; i < r->n && rc == TSM_OK && all; i++)
        if (o->there[i] || o->old[i])
            rc = tsm_store_forget(r->stores[i].client, o->name, o->newest->version, err);
    return rc;
}

/* Copies the object to this store from one that has it. */
static int copy_to(struct tsm_store_repair *r, struct object *o, unsigned to, struct tsm_err *err)
{
    int rc = TSM_EBUSY;
    for (size_t i = 0; i < r->n && rc != TSM_OK && rc != TSM_ENOSPC; i++)
        if (o->there[o->order[i]] && r->stores[o->order[i]].client)
            rc = tsm_store_copy(r->stores[to].client, o->name, r->stores[o->order[i]].url,
                                r->io_limit, err);
    if (rc == TSM_OK) {
        o->there[to] = true;
        r->stores[to].objects++;
        r->stores[to].bytes += o->newest->size;
        r->copied++;
        r->copied_bytes += o->newest->size;
    }
    return rc;
}

static int spread(struct tsm_store_repair *r, struct object *o, struct tsm_err *err)
{
    unsigned good = 0;
    bool belongs[TSM_STORES_MOST] = {0};
    int rc = TSM_OK;
    /* A store that is full is passed over. One that does not answer just now keeps its place. */
    for (size_t i = 0; i < r->n && good < r->replicas; i++) {
        unsigned at = o->order[i];
        const struct tsm_repair_store *s = &r->stores[at];
        if (!s->takes)
            continue;
        bool lacks = s->client && !o->there[at];
        int own = lacks ? copy_to(r, o, at, err) : TSM_OK;
        if (own == TSM_ESTOP)
            return own;
        rc = own == TSM_OK || own == TSM_ENOSPC ? rc : own;
        belongs[at] = own != TSM_ENOSPC;
        good += belongs[at];
        if (own == TSM_OK && lacks && r->missing) {
            r->missing--;
            r->missing_bytes -= o->newest->size;
        }
    }
    bool all = good == r->replicas && rc == TSM_OK;
    for (size_t i = 0; i < r->n; i++)
        all = all && (!belongs[i] || o->there[i]);
    for (size_t i = 0; i < r->n && all; i++)
        if ((o->there[i] || o->old[i]) && !belongs[i]) {
            rc = tsm_store_forget(r->stores[i].client, o->name, o->newest->version, err);
            r->removed += rc == TSM_OK;
        }
    return rc;
}

int tsm_repair_run(struct tsm_store_repair *r, struct tsm_err *err)
{
    struct copies c = {0};
    int rc = read_lists(r, &c, err), first = rc;
    if (rc == TSM_OK)
        count(r, &c);
    for (size_t at = 0; at < c.n && rc == TSM_OK;) {
        struct object o = object_at(r, &c, at);
        struct tsm_err why = {0};
        int own = o.newest->gone ? spread_mark(r, &o, &why) : spread(r, &o, &why);
        at += o.n;
        if (own != TSM_OK && first == TSM_OK) {
            first = own;
            if (err)
                *err = why;
        }
        if (r->go_on && !r->go_on(r->ctx, r))
            rc = tsm_err_set(err, TSM_ESTOP, "stopped");
    }
    tsm_free(c.items);
    tsm_arena_release(&c.names);
    return rc == TSM_OK ? first : rc;
}
