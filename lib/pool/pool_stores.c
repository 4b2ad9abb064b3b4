/*
 * pool/pool_stores.c: a pool of machines of one's own, with `tsm-raftd --role store` on each.
 *
 * An object has as many copies as opt->replicas says, in the stores that tsm_store_order() puts
 * first. When one of these does not answer, the next one gets the copy; the daemon that looks after
 * the stores (cluster/stores.h) puts it where it belongs later. So a reader asks the stores in the
 * same order until one has the object.
 *
 * The daemon also keeps a list of the stores in each of them. Objects are only put into stores on
 * this list. Stores that are just leaving it, and those that never were on one, are asked last:
 * they may have objects that the others do not have yet. A store that was taken out is not asked:
 * it may have objects that were removed since.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/arena.h"
#include "base/num.h"
#include "base/pack.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "base/time.h"
#include "base/wait.h"
#include "pool/store_order.h"
#include "pool/pool_impl.h"
#include "pool/store_client.h"
#include "base/banned.h"

enum {
    REPLICAS = 2,
    CONNECT_SECONDS = 3,
    SILENT_SECONDS = 60, /* without a byte: the store counts as gone */
};
/* A store that did not answer is asked after the others for so long. */
#define AVOID (10 * TSM_SEC)

struct stores {
    struct tsm_pool pool;
    bool learned;           /* which stores there are now */
    bool looked_after;      /* a daemon has told it */
    struct tsm_arena texts; /* of its lists */
    struct tsm_pool_options opt;
    struct tsm_store_settings settings;
    struct tsm_silent_stores own_table; /* if the options name none */
    struct tsm_buf secrets;
    char *place; /* the URL, cut into pieces */
    const char *urls[TSM_STORES_MOST];
    struct tsm_store_client *clients[TSM_STORES_MOST];
    int64_t silent[TSM_STORES_MOST]; /* monotonic time since which it does not answer; 0: it does */
    unsigned n, replicas;
    unsigned own;  /* the first ones, which get objects; the others are only asked */
    unsigned last; /* which has answered the last get() */
    pthread_mutex_t pace;
    int64_t due; /* for tsm_pool_keep_pace() */
};

static int pace(void *ctx, size_t n, struct tsm_err *err)
{
    struct stores *s = ctx;
    pthread_mutex_lock(&s->pace); /* while one waits because of the limit, all do */
    int rc = tsm_pool_keep_pace(&s->opt, &s->due, n, err);
    pthread_mutex_unlock(&s->pace);
    return rc;
}

/* The stores in the order in which they are asked for an object. s->own of them come first. */
static void order_for(const struct stores *s, const char *name, unsigned order[TSM_STORES_MOST])
{
    unsigned all[TSM_STORES_MOST], n = 0;
    int64_t now = tsm_monotonic();
    tsm_store_order(s->urls, s->own, name, all);
    for (int silent = 0; silent < 2; silent++)
        for (unsigned i = 0; i < s->own; i++)
            if ((s->silent[all[i]] && now - s->silent[all[i]] < AVOID) == silent)
                order[n++] = all[i];
    for (; n < s->n; n++)
        order[n] = n;
}

/* An object has so many copies, unless one of its stores is being replaced. So when fewer stores
 * are silent, another one has it. */
static unsigned copies_of(const struct stores *s)
{
    return s->replicas < s->own ? s->replicas : s->own;
}

/* To be called with the result of every request. */
static int heard(struct stores *s, unsigned i, int rc)
{
    s->silent[i] = rc == TSM_EBUSY ? tsm_monotonic() : 0;
    return rc;
}

/* ---- the list of stores ---------------------------------------------------------------------- */

/* Takes URLs, which must stay in place, separated by any of these characters. */
static int take_urls(struct stores *s, char *text, const char *separators, struct tsm_err *err)
{
    char *save;
    int rc = TSM_OK;
    for (char *url = strtok_r(text, separators, &save); url && rc == TSM_OK;
         url = strtok_r(NULL, separators, &save)) {
        if (s->n == TSM_STORES_MOST)
            return tsm_err_set(err, TSM_EUSAGE, "a pool has at most %d stores", TSM_STORES_MOST);
        s->urls[s->n] = url;
        s->silent[s->n] = 0;
        rc = tsm_store_client_new(&s->settings, url, &s->clients[s->n], err);
        s->n += rc == TSM_OK;
    }
    return rc;
}

static int add_bytes(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct tsm_buf *b = ctx;
    if (b->len + n > TSM_STORE_SECRETS_MAX)
        return tsm_err_set(err, TSM_ELIMIT, "the list of stores is too long");
    tsm_buf_add(b, p, n);
    return TSM_OK;
}

/* Goes on with the stores of a list: a URL on each line; behind an empty line those that leave.
 * Then come those of the present ones that are new. */
static void take_list(struct stores *s, char *list, const bool is_new[TSM_STORES_MOST])
{
    struct tsm_store_client *clients[TSM_STORES_MOST];
    const char *urls[TSM_STORES_MOST];
    char *leaving = strstr(list, "\n\n");
    unsigned n = s->n;
    memcpy(clients, s->clients, sizeof clients);
    memcpy(urls, s->urls, sizeof urls);
    if (leaving)
        *leaving = '\0';
    s->n = 0;
    (void)take_urls(s, list, "\n", NULL);
    s->own = s->n;
    if (leaving)
        (void)take_urls(s, leaving + 2, "\n", NULL);
    for (unsigned i = 0; i < n; i++) {
        bool keeps = is_new[i] && s->n < TSM_STORES_MOST;
        for (unsigned k = 0; k < s->n; k++)
            keeps = keeps && strcmp(urls[i], s->urls[k]) != 0;
        if (keeps) {
            s->urls[s->n] = urls[i];
            s->clients[s->n++] = clients[i];
        } else {
            tsm_store_client_free(clients[i]);
        }
    }
    memset(s->silent, 0, sizeof s->silent);
}

/* A daemon that looks after the stores tells them which ones there are. Whoever was given an old
 * list, as the tail of an evicted file was, goes on with the newest one. */
static void learn(struct stores *s)
{
    struct tsm_store_object best = {0}, o;
    struct tsm_buf list = {0};
    bool is_new[TSM_STORES_MOST];
    unsigned from = 0;
    unsigned long replicas;
    if (s->learned)
        return;
    s->learned = true;
    for (unsigned i = 0; i < s->n; i++) {
        int rc = heard(s, i, tsm_store_head(s->clients[i], TSM_STORE_LIST, &o, NULL));
        is_new[i] = rc == TSM_ENOTFOUND;
        if (rc == TSM_OK && o.version > best.version) {
            best = o;
            from = i;
        }
    }
    struct tsm_store_range all = {.size = TSM_POOL_TO_END, .take = add_bytes, .ctx = &list};
    if (best.version && tsm_store_get(s->clients[from], TSM_STORE_LIST, &all, NULL) == TSM_OK) {
        char *text = (char *)tsm_arena_str(&s->texts, tsm_buf_view(&list)).p,
             *urls = strchr(text, '\n');
        if (urls && strncmp(text, "replicas ", 9) == 0 && strstr(urls, "http") &&
            (replicas = strtoul(text + 9, NULL, 10)) > 0) {
            take_list(s, urls, is_new);
            s->looked_after = true;
            s->replicas = s->opt.replicas ? s->opt.replicas : (unsigned)replicas;
        }
    }
    tsm_buf_release(&list);
}

/* ---- the functions of a pool ----------------------------------------------------------------- */

/* An object on its way into several stores at the same time. */
struct putting {
    struct stores *s;
    const char *name;
    const struct tsm_map_file *m;
    struct tsm_store_object object;
    unsigned at[TSM_STORES_MOST]; /* numbers of the stores, and what becomes of each: */
    int codes[TSM_STORES_MOST];
    struct tsm_err errs[TSM_STORES_MOST];
    struct tsm_store_object there[TSM_STORES_MOST];
};

static int put_into(void *ctx, size_t i, unsigned thread, void **slot, struct tsm_err *err)
{
    struct putting *u = ctx;
    (void)thread, (void)slot, (void)err;
    u->there[i] = u->object;
    u->codes[i] = tsm_store_put(u->s->clients[u->at[i]], u->name, u->m, &u->there[i], &u->errs[i]);
    return TSM_OK;
}

/* Puts the object into the next stores of the order that do not have it, until there are enough
 * copies or no more stores. TSM_EBUSY: there are too few; `why` has the last reason. */
static int put_round(struct putting *u, bool has[TSM_STORES_MOST], unsigned *copies,
                     struct tsm_err *why)
{
    struct stores *s = u->s;
    unsigned order[TSM_STORES_MOST], i = 0;
    order_for(s, u->name, order);
    while (*copies < s->replicas && i < s->own) {
        unsigned n = 0;
        for (; i < s->own && n < s->replicas - *copies; i++)
            if (!has[order[i]])
                u->at[n++] = order[i];
        struct tsm_parallel all = {.jobs = n ? n : 1, .tasks = n, .ctx = u, .work = put_into};
        (void)tsm_parallel_run(&all, NULL);
        for (unsigned k = 0; k < n; k++) {
            int rc = heard(s, u->at[k], u->codes[k]);
            if (rc != TSM_OK)
                *why = u->errs[k];
            if (rc == TSM_ESTOP || rc == TSM_EACCESS)
                return rc;
            has[u->at[k]] = rc == TSM_OK;
            *copies += rc == TSM_OK;
            if (rc == TSM_EEXISTS && u->there[k].version >= u->object.version) {
                /* Another machine's clock is ahead: all copies need a higher version. */
                u->object.version = u->there[k].version + 1;
                memset(has, 0, TSM_STORES_MOST * sizeof *has);
                *copies = 0;
                return put_round(u, has, copies, why);
            }
        }
    }
    return *copies == s->replicas ? TSM_OK : TSM_EBUSY;
}

static int put(struct tsm_pool *p, const char *name, const struct tsm_map_file *m,
               struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    bool has[TSM_STORES_MOST] = {0};
    unsigned copies = 0;
    struct tsm_backoff backoff = tsm_pool_backoff(&s->opt);
    struct tsm_err why = {0};
    int rc;
    learn(s);
    /* A list that is just being made may have too few, and fewer copies would not be safe. */
    while (s->replicas > s->own) {
        if (!s->looked_after || !tsm_backoff_wait(&backoff, 0))
            return tsm_err_set(err, s->looked_after ? TSM_EBUSY : TSM_EUSAGE,
                               "%u copies need as many stores, and there are %u", s->replicas,
                               s->own);
        s->learned = false;
        learn(s);
    }
    struct putting *u = tsm_calloc(1, sizeof *u);
    *u = (struct putting){.s = s, .name = name, .m = m};
    u->object.version = (uint64_t)tsm_now();
    u->object.digest = tsm_map_digest(m);
    backoff = tsm_pool_backoff(&s->opt);
    do
        rc = put_round(u, has, &copies, &why);
    while (rc == TSM_EBUSY && tsm_backoff_wait(&backoff, 0));
    tsm_free(u);
    if (rc == TSM_EBUSY && !tsm_pool_must_stop(&s->opt, err))
        return tsm_err_set(err, rc, "%s: only %u of %u copies could be stored: %s", name, copies,
                           s->replicas, why.msg);
    if (rc != TSM_OK && rc != TSM_EBUSY && err)
        *err = why;
    return rc == TSM_EBUSY ? TSM_ESTOP : rc;
}

/* The newest version that any store has. *silent: how many do not answer. */
static struct tsm_store_object newest(struct stores *s, const char *name, unsigned *silent,
                                      struct tsm_err *err)
{
    struct tsm_store_object best = {0}, o;
    *silent = 0;
    for (unsigned i = 0; i < s->n; i++) {
        int rc = heard(s, i, tsm_store_head(s->clients[i], name, &o, err));
        if (rc != TSM_OK && rc != TSM_ENOTFOUND)
            *silent += i < s->own;
        else if (o.version > best.version)
            best = o;
    }
    return best;
}

static int not_there(const char *name, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ENOTFOUND, "%s: there is no such object", name);
}

/* Asks all stores once. TSM_ENOTFOUND: so many answer that one of them would have a copy. */
static int get_once(struct stores *s, const char *name, struct tsm_store_range *range,
                    uint64_t version, struct tsm_err *err)
{
    unsigned order[TSM_STORES_MOST], without = 0;
    struct tsm_err why = {0};
    int worst = TSM_ENOTFOUND;
    order_for(s, name, order);
    for (unsigned i = 0; i < s->n; i++) {
        struct tsm_store_client *c = s->clients[order[i]];
        struct tsm_store_object o;
        struct tsm_err own = {0};
        int rc = TSM_OK;
        if (version) {
            rc = tsm_store_head(c, name, &o, &own);
            if (rc == TSM_OK && o.version != version)
                rc = TSM_ENOTFOUND; /* this store has missed the newest version */
        }
        if (rc == TSM_OK)
            rc = tsm_store_get(c, name, range, &own);
        heard(s, order[i], rc);
        s->last = order[i];
        if (rc == TSM_OK || rc == TSM_ESTOP || range->refused) {
            if (err && rc != TSM_OK)
                *err = own;
            return rc;
        }
        if (order[i] >= s->own)
            continue;
        without += rc == TSM_ENOTFOUND;
        if (rc != TSM_ENOTFOUND) {
            why = own;
            worst = rc;
        }
    }
    if (worst == TSM_ENOTFOUND || s->own - without < copies_of(s))
        return not_there(name, err);
    if (err)
        *err = why;
    return worst;
}

static int get(struct tsm_pool *p, const char *name, uint64_t offset, uint64_t size,
               tsm_pool_take_fn *take, void *ctx, struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    struct tsm_store_range range = {.offset = offset, .size = size, .take = take, .ctx = ctx};
    struct tsm_backoff backoff = tsm_pool_backoff(&s->opt);
    uint64_t version = 0;
    if (size == 0)
        return TSM_OK;
    learn(s);
    /* Files never change. What is read as a whole may be a list, which does: a store that has been
     * away may have an old one. */
    if (size == TSM_POOL_TO_END && offset == 0) {
        unsigned silent;
        struct tsm_store_object o = newest(s, name, &silent, err);
        if ((!o.version && silent < copies_of(s)) || o.gone)
            return not_there(name, err);
        version = o.version;
    }
    for (;;) {
        uint64_t from = range.offset;
        int rc = get_once(s, name, &range, version, err);
        if (range.offset > from)
            backoff = tsm_pool_backoff(&s->opt);
        if (rc != TSM_EBUSY || range.refused || !tsm_backoff_wait(&backoff, 0))
            return rc;
    }
}

/* The store may have a damaged copy, and looks. */
static void distrust(struct tsm_pool *p, const char *name)
{
    struct stores *s = (struct stores *)p;
    s->silent[s->last] = tsm_monotonic();
    (void)tsm_store_check(s->clients[s->last], name, NULL);
}

static int head(struct tsm_pool *p, const char *name, uint64_t *size, struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    struct tsm_backoff backoff = tsm_pool_backoff(&s->opt);
    struct tsm_err why = {0};
    learn(s);
    for (unsigned silent;;) {
        struct tsm_store_object o = newest(s, name, &silent, &why);
        *size = o.size;
        if (o.version && !o.gone)
            return TSM_OK;
        if (o.gone || silent < copies_of(s))
            return not_there(name, err);
        if (!tsm_backoff_wait(&backoff, 0))
            return tsm_err_set(err, why.code, "%s", why.msg);
    }
}

/* First all stores mark the object as gone, then they forget it. If one of them misses the mark,
 * the others keep theirs. A daemon that looks after the stores tells that one, and it alone has the
 * marks forgotten (store_repair.h). */
static int remove_object(struct tsm_pool *p, const char *name, struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    struct tsm_err why = {0};
    struct tsm_backoff backoff = tsm_pool_backoff(&s->opt);
    learn(s);
    for (unsigned silent;;) {
        uint64_t version = newest(s, name, &silent, &why).version;
        if (!version && !silent)
            return TSM_OK;
        uint64_t now = (uint64_t)tsm_now();
        unsigned marked = 0, others = 0;
        version = version >= now ? version + 1 : now;
        for (unsigned i = 0; i < s->n; i++)
            if (heard(s, i, tsm_store_remove(s->clients[i], name, version, &why)) == TSM_OK)
                ++*(i < s->own ? &marked : &others);
        for (unsigned i = 0; i < s->n && marked + others == s->n && !s->looked_after; i++)
            (void)tsm_store_forget(s->clients[i], name, version, NULL);
        if (marked >= copies_of(s))
            return TSM_OK;
        if (tsm_pool_must_stop(&s->opt, err))
            return TSM_ESTOP;
        if (!tsm_backoff_wait(&backoff, 0))
            return tsm_err_set(err, why.code, "%s", why.msg);
    }
}

/* ---- lists ---- */

struct found {
    char *name;
    struct tsm_store_object object;
};

struct finds {
    struct found *items;
    size_t n, cap;
};

static int add_found(void *ctx, const char *name, const struct tsm_store_object *o,
                     struct tsm_err *err)
{
    struct finds *f = ctx;
    (void)err;
    if (strcmp(name, TSM_STORE_LIST) == 0)
        return TSM_OK;
    TSM_GROW(f->items, f->n + 1, f->cap);
    f->items[f->n++] = (struct found){tsm_strdup(name), *o};
    return TSM_OK;
}

/* By name; the newest version first. */
static int compare_found(const void *a, const void *b)
{
    const struct found *x = a, *y = b;
    int c = strcmp(x->name, y->name);
    return c ? c
             : (x->object.version < y->object.version) - (x->object.version > y->object.version);
}

static int list(struct tsm_pool *p, const char *prefix, struct tsm_pool_entries *out,
                struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    struct finds f = {0};
    struct tsm_err why = {0};
    unsigned silent = 0;
    int rc = TSM_OK;
    learn(s);
    for (unsigned i = 0; i < s->n && rc != TSM_ESTOP; i++) {
        rc = heard(s, i, tsm_store_list(s->clients[i], prefix, add_found, &f, &why));
        silent += rc != TSM_OK && i < s->own;
    }
    if (rc != TSM_ESTOP)
        rc = silent < copies_of(s) ? TSM_OK : why.code; /* else an object may be in these alone */
    tsm_sort(f.items, f.n, sizeof *f.items, compare_found);
    for (size_t i = 0, copies; i < f.n; i += copies) {
        const struct found *o = &f.items[i];
        unsigned same = 0;
        for (copies = 0; i + copies < f.n && strcmp(o->name, o[copies].name) == 0; copies++)
            same += o[copies].object.digest == o->object.digest;
        if (rc != TSM_OK || o->object.gone)
            continue;
        tsm_pool_add_entry(out, tsm_str_of(o->name), o->object.size, (int64_t)o->object.version);
        out->items[out->n - 1].few = same < s->replicas;
    }
    for (size_t i = 0; i < f.n; i++)
        tsm_free(f.items[i].name);
    tsm_free(f.items);
    if (rc == TSM_ESTOP || rc == TSM_OK) {
        if (err && rc != TSM_OK)
            *err = why;
        return rc;
    }
    return tsm_err_set(err, rc, "%u of %u stores do not answer, and may have files alone: %s",
                       silent, s->own, why.msg);
}

/* ---- questions ---- */

/* The stores in which all of these files belong come first. Those that do not answer are left out.
 * Returns how many there are. */
static unsigned order_for_all(const struct stores *s, const struct tsm_pool_question *q,
                              unsigned order[TSM_STORES_MOST])
{
    unsigned all[TSM_STORES_MOST], place[TSM_STORES_MOST] = {0}, n = 0;
    int64_t now = tsm_monotonic();
    for (size_t o = 0; o < q->nobjects; o++) {
        char *name = tsm_strndup(q->objects[o].p, q->objects[o].n);
        tsm_store_order(s->urls, s->n, name, all);
        for (unsigned i = 0; i < s->n; i++)
            place[all[i]] = place[all[i]] > i ? place[all[i]] : i;
        tsm_free(name);
    }
    for (unsigned p = 0; p < s->n; p++)
        for (unsigned i = 0; i < s->n; i++)
            if (place[i] == p && !(s->silent[i] && now - s->silent[i] < AVOID))
                order[n++] = i;
    return n;
}

/* Tries each store once, and as many as there are copies: the caller can also do without. */
static int ask(struct tsm_pool *p, const struct tsm_pool_question *q, struct tsm_buf *answer,
               struct tsm_err *err)
{
    struct stores *s = (struct stores *)p;
    unsigned order[TSM_STORES_MOST];
    struct tsm_buf body = {0};
    size_t before = answer->len;
    learn(s);
    tsm_pack_number(&body, q->most);
    tsm_pack_number(&body, q->nobjects);
    for (size_t i = 0; i < q->nobjects; i++)
        tsm_pack_text(&body, q->objects[i]);
    tsm_pack_text(&body, q->text);
    unsigned n = order_for_all(s, q, order);
    int rc = tsm_err_set(err, TSM_EBUSY, "no store answers");
    for (unsigned i = 0; i < n && i < s->replicas && (rc == TSM_EBUSY || rc == TSM_ENOTFOUND);
         i++) {
        answer->len = before;
        rc = heard(s, order[i],
                   tsm_store_ask(s->clients[order[i]], tsm_buf_view(&body), answer, err));
    }
    tsm_buf_release(&body);
    return rc;
}

/* ---- opening --------------------------------------------------------------------------------- */

static void free_stores(struct tsm_pool *p)
{
    struct stores *s = (struct stores *)p;
    for (unsigned i = 0; i < s->n; i++)
        tsm_store_client_free(s->clients[i]);
    tsm_arena_release(&s->texts);
    tsm_buf_release(&s->secrets);
    pthread_mutex_destroy(&s->pace);
    tsm_free(s->place);
    tsm_free(s);
}

/* Takes the parameters behind "?" where the options say nothing. */
static int take_parameters(struct stores *s, struct tsm_err *err)
{
    char *save, *end = strchr(s->place, '?');
    uint64_t replicas = s->opt.replicas;
    if (end)
        *end = '\0';
    for (char *p = end ? strtok_r(end + 1, "&", &save) : NULL; p; p = strtok_r(NULL, "&", &save)) {
        if (strncmp(p, "replicas=", 9) == 0 && !replicas)
            (void)tsm_parse_uint(tsm_str_of(p + 9), &replicas);
        else if (strncmp(p, "key=", 4) == 0 && !s->opt.key_file)
            s->opt.key_file = p + 4;
    }
    s->opt.replicas = (unsigned)replicas;
    s->replicas = replicas ? (unsigned)replicas : REPLICAS;
    const char *secret = getenv("TSM_JWT_SECRET");
    if (s->opt.key_file)
        return tsm_fs_read_file(s->opt.fs, s->opt.key_file, TSM_STORE_SECRETS_MAX, &s->secrets,
                                err);
    if (secret)
        tsm_buf_puts(&s->secrets, secret);
    return TSM_OK;
}

/* Appends the absolute path. The file may be a link that leads to another key later: it stays. */
static int add_key_path(struct tsm_buf *url, const char *path, struct tsm_err *err)
{
    const char *slash = strrchr(path, '/');
    char *given = slash ? tsm_strndup(path, (size_t)(slash - path) + 1) : tsm_strdup(".");
    char *folder = realpath(given, NULL);
    int rc = folder ? TSM_OK : tsm_err_sys(err, errno, "find '%s'", path);
    if (folder)
        tsm_buf_printf(url, "%s/%s", folder[1] ? folder : "", slash ? slash + 1 : path);
    free(folder);
    tsm_free(given);
    return rc;
}

/* With what another process needs to find the objects. */
static int set_url(struct stores *s, struct tsm_err *err)
{
    struct tsm_buf url = {0};
    int rc = TSM_OK;
    tsm_buf_puts(&url, s->place);
    if (s->opt.replicas)
        tsm_buf_printf(&url, "?replicas=%u", s->opt.replicas);
    if (s->opt.key_file) {
        tsm_buf_printf(&url, "%ckey=", s->opt.replicas ? '&' : '?');
        rc = add_key_path(&url, s->opt.key_file, err);
    }
    s->pool.url = tsm_buf_detach(&url, NULL);
    return rc;
}

int tsm_pool_open_stores(const struct tsm_pool_options *opt, struct tsm_pool **p,
                         struct tsm_err *err)
{
    struct stores *s = tsm_calloc(1, sizeof *s);
    s->pool = (struct tsm_pool){put, get,      head, remove_object, list, free_stores,
                                ask, distrust, NULL, NULL,          false};
    s->opt = *opt;
    s->place = tsm_strdup(opt->url);
    pthread_mutex_init(&s->pace, NULL);
    int rc = take_parameters(s, err);
    if (rc == TSM_OK)
        rc = set_url(s, err);
    s->opt.silent = opt->silent ? opt->silent : &s->own_table;
    unsigned patience = opt->patience;
    s->settings = (struct tsm_store_settings){
        .opt = &s->opt,
        .secrets = tsm_buf_view(&s->secrets),
        .connect_seconds = patience && patience < CONNECT_SECONDS ? patience : CONNECT_SECONDS,
        .silent_seconds = patience ? patience : SILENT_SECONDS,
        .pace = pace,
        .ctx = s,
    };
    if (rc == TSM_OK)
        rc = take_urls(s, s->place, ",", err);
    s->own = s->n;
    if (rc == TSM_OK)
        *p = &s->pool;
    else
        tsm_pool_free(&s->pool);
    return rc;
}
