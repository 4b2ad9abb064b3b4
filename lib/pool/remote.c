/* pool/remote.c: the cache on disk, the connections to pools, and who fetches what at the moment.
 * */
#include "pool/remote.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "base/time.h"
#include "pool/pool.h"
#include "base/banned.h"

enum {
    FREE_SHARE = 20, /* when less than 1/20 of the disk is free, nothing is cached */
    AT_ONCE = 8,     /* ranges of a fetch */
};

struct connection {
    struct tsm_pool *pool;
    char *url; /* as in the object */
    struct connection *next;
};

/* A range that somebody fetches now. */
struct flight {
    uint64_t digest;
    struct tsm_range range;
    struct flight *next;
};

struct tsm_remote {
    struct tsm_remote_options opt;
    pthread_mutex_t mutex;   /* guards what follows */
    pthread_cond_t landed;   /* a flight has ended */
    struct connection *idle; /* between two requests */
    struct flight *flights;
    uint64_t cached; /* bytes in the cache, if `counted` */
    bool counted;
    int64_t silent_until; /* monotonic; a pool did not answer: others need not wait again */
    char silent_url[256];
    struct tsm_err silence;
    struct tsm_remote_figures figures;
};

struct tsm_remote *tsm_remote_new(const struct tsm_remote_options *opt)
{
    struct tsm_remote *r = tsm_calloc(1, sizeof *r);
    r->opt = *opt;
    r->opt.cache = opt->cache ? tsm_strdup(opt->cache) : NULL;
    r->opt.profile = opt->profile ? tsm_strdup(opt->profile) : NULL;
    r->opt.pool = opt->pool ? tsm_strdup(opt->pool) : NULL;
    pthread_mutex_init(&r->mutex, NULL);
    pthread_cond_init(&r->landed, NULL);
    return r;
}

void tsm_remote_free(struct tsm_remote *r)
{
    if (!r)
        return;
    for (struct connection *c = r->idle, *next; c; c = next) {
        next = c->next;
        tsm_pool_free(c->pool);
        tsm_free(c->url);
        tsm_free(c);
    }
    pthread_mutex_destroy(&r->mutex);
    pthread_cond_destroy(&r->landed);
    tsm_free((char *)r->opt.cache);
    tsm_free((char *)r->opt.profile);
    tsm_free((char *)r->opt.pool);
    tsm_free(r);
}

struct tsm_remote_figures tsm_remote_figures(struct tsm_remote *r)
{
    pthread_mutex_lock(&r->mutex);
    struct tsm_remote_figures f = r->figures;
    pthread_mutex_unlock(&r->mutex);
    return f;
}

/* ---- the cache ------------------------------------------------------------------------------- */

static char *path_of(const struct tsm_remote *r, const struct tsm_remote_object *o)
{
    struct tsm_buf path = {0};
    tsm_buf_printf(&path, "%s/%016" PRIx64, r->opt.cache, o->digest);
    return tsm_buf_detach(&path, NULL);
}

static bool look_into_cache(const struct tsm_remote *r, const struct tsm_remote_wish *w,
                            uint8_t *to)
{
    const struct tsm_fs *fs = r->opt.fs;
    if (!r->opt.cache)
        return false;
    char *path = path_of(r, w->object);
    int fd = fs->open(fs->ctx, path, O_RDONLY, 0);
    ssize_t n = fd < 0 ? -1 : fs->pread(fs->ctx, fd, to, w->range.size, (off_t)w->range.offset);
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_free(path);
    return n == (ssize_t)w->range.size && w->is_sound(w->ctx, to);
}

/* A descriptor for writing to the cache; -1: there is no room, or no right to. */
static int open_cache(const struct tsm_remote *r, const struct tsm_remote_object *o)
{
    const struct tsm_fs *fs = r->opt.fs;
    uint64_t room, total;
    if (!r->opt.cache || r->opt.cache_size == 0)
        return -1;
    if (!tsm_fs_exists(fs, r->opt.cache) && tsm_fs_make_dirs(fs, r->opt.cache, NULL) != TSM_OK)
        return -1;
    if (fs->space(fs->ctx, r->opt.cache, &room, &total) == 0 && room < total / FREE_SHARE)
        return -1;
    char *path = path_of(r, o);
    int fd = tsm_fs_open_data(fs, path, O_WRONLY | O_CREAT);
    tsm_free(path);
    return fd;
}

struct cached {
    const char *name;
    uint64_t bytes;
    int64_t written;
};

static int by_time(const void *a, const void *b)
{
    const struct cached *x = a, *y = b;
    return (x->written > y->written) - (x->written < y->written);
}

/* Counts the bytes of the cache, and removes files until it is small enough. */
static uint64_t trim_cache(const struct tsm_remote *r)
{
    const struct tsm_fs *fs = r->opt.fs;
    struct tsm_names names;
    if (tsm_fs_list(fs, r->opt.cache, &names, NULL) != TSM_OK)
        return 0;
    struct cached *files = tsm_calloc(names.n, sizeof *files);
    uint64_t total = 0;
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_fs_stat st = {0};
        struct tsm_buf path = {0};
        tsm_buf_printf(&path, "%s/%s", r->opt.cache, names.names[i]);
        fs->stat(fs->ctx, tsm_buf_cstr(&path), &st);
        files[i] = (struct cached){names.names[i], st.used, st.mtime};
        total += st.used;
        tsm_buf_release(&path);
    }
    tsm_sort(files, names.n, sizeof *files, by_time);
    for (size_t i = 0; i < names.n && total > r->opt.cache_size; i++) {
        struct tsm_buf path = {0};
        tsm_buf_printf(&path, "%s/%s", r->opt.cache, files[i].name);
        tsm_fs_remove(fs, tsm_buf_cstr(&path), NULL);
        total -= files[i].bytes;
        tsm_buf_release(&path);
    }
    tsm_free(files);
    tsm_names_release(&names);
    return total;
}

/* ---- connections ----------------------------------------------------------------------------- */

/* The URL to use for an object whose tail names `pool`. */
static struct tsm_str url_of(const struct tsm_remote *r, struct tsm_str pool)
{
    return r && r->opt.pool ? tsm_str_of(r->opt.pool) : pool;
}

static int connect_pool(struct tsm_remote *r, struct tsm_str url, struct connection **out,
                        struct tsm_err *err)
{
    pthread_mutex_lock(&r->mutex);
    struct connection **at = &r->idle;
    while (*at && !tsm_str_eq(tsm_str_of((*at)->url), url))
        at = &(*at)->next;
    struct connection *c = *at;
    if (c)
        *at = c->next;
    pthread_mutex_unlock(&r->mutex);
    *out = c;
    if (c)
        return TSM_OK;
    c = tsm_calloc(1, sizeof *c);
    c->url = tsm_strndup(url.p, url.n);
    struct tsm_pool_options opt = {
        .fs = r->opt.fs, .url = c->url, .profile = r->opt.profile, .patience = TSM_REMOTE_PATIENCE};
    int rc = tsm_pool_open(&opt, &c->pool, err);
    if (rc != TSM_OK) {
        tsm_free(c->url);
        tsm_free(c);
        return rc;
    }
    *out = c;
    return TSM_OK;
}

static void give_back(struct tsm_remote *r, struct connection *c)
{
    pthread_mutex_lock(&r->mutex);
    c->next = r->idle;
    r->idle = c;
    pthread_mutex_unlock(&r->mutex);
}

/* ---- fetching -------------------------------------------------------------------------------- */

struct transfer {
    struct tsm_remote *r;
    const struct tsm_remote_wish *wish;
    uint8_t *to;       /* of the wish; NULL: for the cache alone */
    uint64_t at;       /* offset of the next byte */
    int fd;            /* of the cache, or negative */
    uint64_t received; /* bytes */
};

static int take(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct transfer *t = ctx;
    const struct tsm_fs *fs = t->r->opt.fs;
    const struct tsm_range *w = &t->wish->range;
    uint64_t from = t->at > w->offset ? t->at : w->offset, end = t->at + n;
    end = end < w->offset + w->size ? end : w->offset + w->size;
    (void)err;
    if (t->to && from < end)
        memcpy(t->to + (from - w->offset), p + (from - t->at), end - from);
    for (size_t done = 0; t->fd >= 0 && done < n;) {
        ssize_t written = fs->pwrite(fs->ctx, t->fd, p + done, n - done, (off_t)(t->at + done));
        if (written <= 0) { /* the disk is full: then it is not cached */
            fs->close(fs->ctx, t->fd);
            t->fd = -1;
        } else {
            done += (size_t)written;
        }
    }
    t->at += n;
    t->received += n;
    return TSM_OK;
}

static int transfer(struct transfer *t, const struct tsm_range *range, struct tsm_err *err)
{
    const struct tsm_remote_object *o = t->wish->object;
    struct connection *c;
    int rc = connect_pool(t->r, url_of(t->r, o->pool), &c, err);
    if (rc != TSM_OK)
        return rc;
    char *name = tsm_strndup(o->name.p, o->name.n);
    t->at = range->offset;
    rc = c->pool->get(c->pool, name, range->offset, range->size, take, t, err);
    if (rc == TSM_OK && t->to && !t->wish->is_sound(t->wish->ctx, t->to)) { /* once more */
        if (c->pool->distrust)
            c->pool->distrust(c->pool, name);
        t->at = range->offset;
        rc = c->pool->get(c->pool, name, range->offset, range->size, take, t, err);
    }
    give_back(t->r, c);
    tsm_free(name);
    return rc;
}

struct fetching {
    struct tsm_remote *r;
    const struct tsm_remote_wish *wish;
    struct tsm_range ranges[TSM_REMOTE_RANGES];
    struct flight flights[TSM_REMOTE_RANGES];
    size_t n;
    uint8_t *to;
    int code; /* of the first range, which is the one that is wanted now */
    struct tsm_err err;
};

static int fetch_one(void *ctx, size_t i, unsigned thread, void **slot, struct tsm_err *err)
{
    struct fetching *f = ctx;
    struct tsm_remote *r = f->r;
    struct transfer t = {.r = r, .wish = f->wish, .to = i == 0 ? f->to : NULL};
    struct tsm_err local;
    (void)thread, (void)slot, (void)err;
    t.fd = open_cache(r, f->wish->object);
    int rc = t.fd < 0 && i > 0 ? TSM_OK : transfer(&t, &f->ranges[i], i == 0 ? &f->err : &local);
    if (t.fd >= 0)
        r->opt.fs->close(r->opt.fs->ctx, t.fd);
    if (i == 0)
        f->code = rc;
    pthread_mutex_lock(&r->mutex);
    r->figures.requests++;
    r->figures.bytes += t.received;
    r->cached += t.received;
    if (t.fd >= 0 && (!r->counted || r->cached > r->opt.cache_size)) {
        r->cached = trim_cache(r);
        r->counted = true;
    }
    pthread_mutex_unlock(&r->mutex);
    return TSM_OK; /* what was only for later may fail */
}

/* The caller has the mutex. */
static bool is_in_flight(const struct tsm_remote *r, const struct tsm_remote_object *o,
                         const struct tsm_range *range)
{
    for (const struct flight *f = r->flights; f; f = f->next)
        if (f->digest == o->digest && f->range.offset <= range->offset &&
            range->offset + range->size <= f->range.offset + f->range.size)
            return true;
    return false;
}

/* Waits while somebody fetches the wanted bytes. False: nobody does. */
static bool wait_for_others(struct tsm_remote *r, const struct tsm_remote_wish *w)
{
    pthread_mutex_lock(&r->mutex);
    bool waited = is_in_flight(r, w->object, &w->range);
    while (is_in_flight(r, w->object, &w->range))
        pthread_cond_wait(&r->landed, &r->mutex);
    pthread_mutex_unlock(&r->mutex);
    return waited;
}

/* Leaves out what is only for later and seems to be there: what was never read is zeros. When that
 * is wrong, it is fetched later. */
static void leave_out_cached(struct fetching *f)
{
    const struct tsm_fs *fs = f->r->opt.fs;
    char *path = f->n > 1 ? path_of(f->r, f->wish->object) : NULL;
    int fd = path ? fs->open(fs->ctx, path, O_RDONLY, 0) : -1;
    size_t n = 1;
    for (size_t i = 1; i < f->n; i++) {
        uint32_t first = 0;
        if (fd >= 0)
            (void)fs->pread(fs->ctx, fd, &first, sizeof first, (off_t)f->ranges[i].offset);
        if (!first)
            f->ranges[n++] = f->ranges[i];
    }
    f->n = n;
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_free(path);
}

/* Other threads read the same file: what one of them fetches just now is left out, too. */
static void take_off(struct fetching *f)
{
    struct tsm_remote *r = f->r;
    size_t n = 1;
    pthread_mutex_lock(&r->mutex);
    for (size_t i = 1; i < f->n; i++)
        if (!is_in_flight(r, f->wish->object, &f->ranges[i]))
            f->ranges[n++] = f->ranges[i];
    f->n = n;
    for (size_t i = 0; i < f->n; i++) {
        f->flights[i] = (struct flight){f->wish->object->digest, f->ranges[i], r->flights};
        r->flights = &f->flights[i];
    }
    pthread_mutex_unlock(&r->mutex);
}

static void land(struct fetching *f)
{
    struct tsm_remote *r = f->r;
    pthread_mutex_lock(&r->mutex);
    for (struct flight **at = &r->flights; *at;)
        if (*at >= f->flights && *at < f->flights + f->n)
            *at = (*at)->next;
        else
            at = &(*at)->next;
    pthread_cond_broadcast(&r->landed);
    pthread_mutex_unlock(&r->mutex);
}

static int fetch(struct tsm_remote *r, const struct tsm_remote_wish *w, uint8_t *to,
                 struct tsm_err *err)
{
    struct fetching f = {.r = r, .wish = w, .n = 1, .to = to};
    f.ranges[0] = w->range;
    if (w->plan && r->opt.cache && r->opt.cache_size)
        f.n = w->plan->ranges(w->plan->ctx, f.ranges);
    leave_out_cached(&f);
    take_off(&f);
    struct tsm_parallel p = {.jobs = f.n < AT_ONCE ? (unsigned)f.n : AT_ONCE,
                             .tasks = f.n,
                             .ctx = &f,
                             .work = fetch_one};
    tsm_parallel_run(&p, NULL);
    land(&f);
    if (f.code != TSM_OK && err)
        *err = f.err;
    return f.code;
}

/* ---- silence --------------------------------------------------------------------------------- */

static bool is_silent(struct tsm_remote *r, const struct tsm_remote_object *o, struct tsm_err *err)
{
    pthread_mutex_lock(&r->mutex);
    bool silent = tsm_monotonic() < r->silent_until &&
                  tsm_str_eq(o->pool, tsm_str_of(r->silent_url));
    if (silent && err)
        *err = r->silence;
    pthread_mutex_unlock(&r->mutex);
    return silent;
}

static void note_silence(struct tsm_remote *r, const struct tsm_remote_object *o,
                         const struct tsm_err *err)
{
    pthread_mutex_lock(&r->mutex);
    r->silent_until = tsm_monotonic() + TSM_REMOTE_PATIENCE * TSM_SEC;
    snprintf(r->silent_url, sizeof r->silent_url, "%.*s", (int)o->pool.n, o->pool.p);
    r->silence = *err;
    pthread_mutex_unlock(&r->mutex);
}

/* The URL without its parameters, for messages. */
static struct tsm_str short_url(struct tsm_str url)
{
    const char *end = memchr(url.p, '?', url.n);
    return tsm_str(url.p, end ? (size_t)(end - url.p) : url.n);
}

int tsm_remote_read(struct tsm_remote *r, const struct tsm_remote_wish *w, uint8_t *to,
                    struct tsm_err *err)
{
    const struct tsm_remote_object *o = w->object;
    struct tsm_str url = short_url(url_of(r, o->pool));
    struct tsm_err local;
    if (!r)
        return tsm_err_set(err, TSM_EAWAY, "is in %.*s, and this program reads no pool", (int)url.n,
                           url.p);
    if (look_into_cache(r, w, to) || (wait_for_others(r, w) && look_into_cache(r, w, to)))
        return TSM_OK;
    if (is_silent(r, o, err))
        return TSM_EAWAY;
    int rc = fetch(r, w, to, &local);
    if (rc == TSM_OK)
        return w->is_sound(w->ctx, to)
                   ? TSM_OK
                   : tsm_err_set(err, TSM_ECORRUPT, "%.*s: wrong bytes", (int)o->name.n, o->name.p);
    bool silent = rc == TSM_EBUSY;
    tsm_err_wrap(&local, TSM_EAWAY, "cannot be read from %.*s", (int)url.n, url.p);
    if (silent)
        note_silence(r, o, &local);
    if (err)
        *err = local;
    return TSM_EAWAY;
}

int tsm_remote_ask(struct tsm_remote *r, struct tsm_str pool, const struct tsm_pool_question *q,
                   struct tsm_buf *answer, struct tsm_err *err)
{
    struct connection *c;
    size_t before = answer->len;
    int rc = connect_pool(r, url_of(r, pool), &c, err);
    if (rc != TSM_OK)
        return rc;
    rc = c->pool->ask ? c->pool->ask(c->pool, q, answer, err)
                      : tsm_err_set(err, TSM_EUSAGE, "the pool answers no questions");
    pthread_mutex_lock(&r->mutex);
    r->figures.requests += c->pool->ask != NULL;
    r->figures.bytes += answer->len - before;
    pthread_mutex_unlock(&r->mutex);
    give_back(r, c);
    return rc;
}
