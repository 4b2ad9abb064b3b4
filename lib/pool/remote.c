/* pool/remote.c: the cache on disk, the connections to pools, and the requests of a fetch. */
#include "pool/remote.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "base/time.h"
#include "pool/pool.h"
#include "pool/s3_process.h"
#include "pool/spill.h"
#include "pool/store_client.h"
#include "pool/waiters.h"
#include "base/banned.h"

enum {
    FREE_SHARE = 20,                /* when less than 1/20 of the disk is free, nothing is cached */
    AT_ONCE = 16,                   /* requests of a fetch */
    CONNECTIONS = 64,               /* requests of all fetches at a time */
    CLAIMS = 2 * TSM_REMOTE_RANGES, /* of a fetch: bytes that are there already split its ranges */
    PROBE_PATIENCE = 1,             /* seconds, for a pool that was silent */
};

struct connection {
    struct tsm_pool *pool;
    char *url;  /* as in the object */
    bool probe; /* has PROBE_PATIENCE, and serves one request */
    struct connection *next;
};

struct tsm_remote {
    struct tsm_remote_options opt;
    struct tsm_spill *spill;
    struct tsm_silent_stores stores;
    struct tsm_s3_key_cache keys;
    struct tsm_waiters waiters;
    pthread_mutex_t mutex;   /* guards what follows */
    pthread_cond_t ended;    /* a request has ended */
    struct connection *idle; /* between two requests */
    unsigned requests;       /* under way */
    uint64_t cached;         /* bytes in the cache, if `counted` */
    bool counted;
    int64_t silent_until; /* monotonic; a pool did not answer: others need not wait again */
    char *silent_url;
    bool may_probe, probing; /* whether that pool is back */
    struct tsm_err silence;
};

struct tsm_remote *tsm_remote_new(const struct tsm_remote_options *opt)
{
    struct tsm_remote *r = tsm_calloc(1, sizeof *r);
    r->opt = *opt;
    r->opt.cache = opt->cache ? tsm_strdup(opt->cache) : NULL;
    r->opt.profile = opt->profile ? tsm_strdup(opt->profile) : NULL;
    r->opt.pool = opt->pool ? tsm_strdup(opt->pool) : NULL;
    pthread_mutex_init(&r->mutex, NULL);
    pthread_mutex_init(&r->waiters.mutex, NULL);
    pthread_cond_init(&r->ended, NULL);
    r->spill = tsm_spill_new(opt->fs, r->opt.cache);
    return r;
}

/* Closes a list of connections. */
static void disconnect(struct connection *c)
{
    for (struct connection *next; c; c = next) {
        next = c->next;
        tsm_pool_free(c->pool);
        tsm_free(c->url);
        tsm_free(c);
    }
}

void tsm_remote_free(struct tsm_remote *r)
{
    if (!r)
        return;
    disconnect(r->idle);
    tsm_waiters_release(&r->waiters);
    tsm_s3_key_cache_release(&r->keys);
    pthread_mutex_destroy(&r->mutex);
    pthread_cond_destroy(&r->ended);
    tsm_spill_free(r->spill);
    tsm_free(r->silent_url);
    tsm_free((char *)r->opt.cache);
    tsm_free((char *)r->opt.profile);
    tsm_free((char *)r->opt.pool);
    tsm_free(r);
}

struct tsm_s3_key_cache *tsm_remote_keys(struct tsm_remote *r)
{
    return &r->keys;
}

struct tsm_waiters *tsm_remote_waiters(struct tsm_remote *r)
{
    return &r->waiters;
}

void tsm_remote_hold(struct tsm_remote *r)
{
    if (r)
        tsm_spill_hold(r->spill);
}

void tsm_remote_release(struct tsm_remote *r)
{
    if (r)
        tsm_spill_release(r->spill);
}

/* ---- the cache ------------------------------------------------------------------------------- */

static char *path_of(const struct tsm_remote *r, const struct tsm_remote_object *o)
{
    return tsm_asprintf("%s/%016" PRIx64, r->opt.cache, o->digest);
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

/* The folder may also have files of others. */
static void keep_own_names(struct tsm_names *l)
{
    size_t n = 0;
    for (size_t i = 0; i < l->n; i++)
        if ((strspn(l->names[i], "0123456789abcdef") == 16 && !l->names[i][16]) ||
            tsm_str_starts(tsm_str_of(l->names[i]), TSM_STR("spill-")))
            l->names[n++] = l->names[i];
        else
            tsm_free(l->names[i]);
    l->n = n;
}

/* Counts the bytes of the cache, and removes files until it is small enough. */
static uint64_t trim_cache(const struct tsm_remote *r)
{
    const struct tsm_fs *fs = r->opt.fs;
    struct tsm_names names;
    if (tsm_fs_list(fs, r->opt.cache, &names, NULL) != TSM_OK)
        return 0;
    keep_own_names(&names);
    struct cached *files = tsm_calloc(names.n, sizeof *files);
    uint64_t total = 0;
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_fs_stat st = {0};
        char *path = tsm_asprintf("%s/%s", r->opt.cache, names.names[i]);
        fs->stat(fs->ctx, path, &st);
        st.used = st.used ? st.used : st.size; /* not every disk tells */
        files[i] = (struct cached){names.names[i], st.used, st.mtime};
        total += st.used;
        tsm_free(path);
    }
    tsm_sort(files, names.n, sizeof *files, by_time);
    for (size_t i = 0; i < names.n && total > r->opt.cache_size; i++) {
        char *path = tsm_asprintf("%s/%s", r->opt.cache, files[i].name);
        tsm_fs_remove(fs, path, NULL);
        total -= files[i].bytes;
        tsm_free(path);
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

static int connect_pool(struct tsm_remote *r, struct tsm_str url, bool probe,
                        struct connection **out, struct tsm_err *err)
{
    pthread_mutex_lock(&r->mutex);
    struct connection **at = &r->idle;
    while (*at && !tsm_str_eq(tsm_str_of((*at)->url), url))
        at = &(*at)->next;
    struct connection *c = probe ? NULL : *at;
    if (c)
        *at = c->next;
    pthread_mutex_unlock(&r->mutex);
    *out = c;
    if (c)
        return TSM_OK;
    c = tsm_calloc(1, sizeof *c);
    c->url = tsm_strndup(url.p, url.n);
    c->probe = probe;
    struct tsm_pool_options opt = {.fs = r->opt.fs,
                                   .url = c->url,
                                   .profile = r->opt.profile,
                                   .keys = &r->keys,
                                   .silent = probe ? NULL : &r->stores,
                                   .patience = probe ? PROBE_PATIENCE : TSM_REMOTE_PATIENCE};
    int rc = tsm_pool_open(&opt, &c->pool, err);
    if (rc == TSM_OK)
        *out = c;
    else
        disconnect(c);
    return rc;
}

/* After a failure all idle connections to the pool are closed: their sockets may be dead, and they
 * may remember old keys or addresses. */
static void give_back(struct tsm_remote *r, struct connection *c, bool failed)
{
    struct connection *closed = NULL;
    bool close_all = failed || c->probe;
    pthread_mutex_lock(&r->mutex);
    c->next = r->idle;
    r->idle = c;
    for (struct connection **at = &r->idle; close_all && *at;) {
        struct connection *idle = *at;
        if (strcmp(idle->url, c->url) != 0) {
            at = &idle->next;
            continue;
        }
        *at = idle->next;
        idle->next = closed;
        closed = idle;
    }
    pthread_mutex_unlock(&r->mutex);
    disconnect(closed);
}

/* ---- admission of requests ------------------------------------------------------------------- */

void tsm_remote_retry(struct tsm_remote *r)
{
    pthread_mutex_lock(&r->mutex);
    r->may_probe = true;
    pthread_mutex_unlock(&r->mutex);
}

/* The caller has the mutex. */
static bool is_silent(const struct tsm_remote *r, struct tsm_str url)
{
    return tsm_monotonic() < r->silent_until && tsm_str_eq(url, tsm_str_of(r->silent_url));
}

/* Waits until a request may begin. TSM_EBUSY: the pool is silent. *probe: this request finds out
 * whether it still is, and the others wait for the result. */
static int begin_request(struct tsm_remote *r, struct tsm_str url, bool *probe, struct tsm_err *err)
{
    pthread_mutex_lock(&r->mutex);
    while (is_silent(r, url) ? r->probing : r->requests >= CONNECTIONS)
        pthread_cond_wait(&r->ended, &r->mutex);
    bool silent = is_silent(r, url), refused = silent && !r->may_probe;
    *probe = silent && r->may_probe;
    if (*probe) {
        r->probing = true;
        r->may_probe = false;
    }
    if (refused)
        *err = r->silence;
    else
        r->requests++;
    pthread_mutex_unlock(&r->mutex);
    return refused ? TSM_EBUSY : TSM_OK;
}

/* silence: why the pool has not answered; NULL: it has. A failed probe does not prolong the
 * silence, so a slow pool gets the whole patience again. */
static void end_request(struct tsm_remote *r, struct tsm_str url, bool probe,
                        const struct tsm_err *silence)
{
    pthread_mutex_lock(&r->mutex);
    if (silence && !probe) {
        r->silent_until = tsm_monotonic() + TSM_REMOTE_PATIENCE * TSM_SEC;
        tsm_free(r->silent_url);
        r->silent_url = tsm_strndup(url.p, url.n);
        r->silence = *silence;
    } else if (!silence && is_silent(r, url)) {
        r->silent_until = 0;
    }
    if (probe)
        r->probing = false;
    r->requests--;
    pthread_cond_broadcast(&r->ended);
    pthread_mutex_unlock(&r->mutex);
}

/* ---- fetching -------------------------------------------------------------------------------- */

struct transfer {
    struct tsm_remote *r;
    const struct tsm_remote_wish *wish;
    const struct tsm_spill_claim *claim; /* NULL: the bytes are not for the spill */
    uint8_t *to;                         /* of the wish; NULL: the bytes are for later */
    uint64_t at;                         /* offset of the next byte */
    int fd;                              /* of the cache, or negative */
    uint64_t received;                   /* bytes */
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
    if (t->claim)
        tsm_spill_write(t->r->spill, t->claim, t->at, p, n);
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
    atomic_store(&t->r->waiters.heard, tsm_monotonic());
    return TSM_OK;
}

static int get(struct transfer *t, struct tsm_pool *pool, struct tsm_range range,
               struct tsm_err *err)
{
    const struct tsm_remote_object *o = t->wish->object;
    char *name = tsm_strndup(o->name.p, o->name.n);
    t->at = range.offset;
    int rc = pool->get(pool, name, range.offset, range.size, take, t, err);
    if (rc == TSM_OK && t->to && !t->wish->is_sound(t->wish->ctx, t->to)) { /* once more */
        if (pool->distrust)
            pool->distrust(pool, name);
        t->at = range.offset;
        rc = pool->get(pool, name, range.offset, range.size, take, t, err);
    }
    tsm_free(name);
    return rc;
}

/* Closes the file in the cache, counts the bytes, and trims the cache. */
static void finish(const struct transfer *t)
{
    struct tsm_remote *r = t->r;
    if (t->fd >= 0)
        r->opt.fs->close(r->opt.fs->ctx, t->fd);
    pthread_mutex_lock(&r->mutex);
    r->cached += t->received;
    if (t->fd >= 0 && (!r->counted || r->cached > r->opt.cache_size)) {
        r->cached = trim_cache(r);
        r->counted = true;
    }
    pthread_mutex_unlock(&r->mutex);
}

static int transfer(struct transfer *t, struct tsm_range range, struct tsm_err *err)
{
    struct tsm_remote *r = t->r;
    struct tsm_str url = url_of(r, t->wish->object->pool);
    struct connection *c;
    bool probe;
    int rc = begin_request(r, url, &probe, err);
    if (rc != TSM_OK)
        return rc;
    rc = connect_pool(r, url, probe, &c, err);
    if (rc == TSM_OK) {
        t->fd = open_cache(r, t->wish->object);
        rc = get(t, c->pool, range, err);
        give_back(r, c, rc != TSM_OK);
        finish(t);
    }
    end_request(r, url, probe, rc == TSM_EBUSY ? err : NULL);
    return rc;
}

struct fetching {
    struct tsm_remote *r;
    const struct tsm_remote_wish *wish;
    struct tsm_spill_claim claims[CLAIMS];
    size_t n;
    uint8_t *to;
    /* The first claim had the wanted bytes. Its request has set code and *err. */
    bool served;
    int code;
    struct tsm_err *err;
};

static int fetch_claim(void *ctx, size_t i, unsigned thread, void **slot, struct tsm_err *err)
{
    struct fetching *f = ctx;
    struct tsm_range range = f->claims[i].range, w = f->wish->range;
    bool wanted = i == 0 && range.offset <= w.offset &&
                  w.offset + w.size <= range.offset + range.size;
    struct transfer t = {
        .r = f->r, .wish = f->wish, .claim = &f->claims[i], .to = wanted ? f->to : NULL};
    (void)thread, (void)slot;
    int rc = transfer(&t, range, wanted ? f->err : err);
    tsm_spill_land(f->r->spill, t.claim, rc == TSM_OK);
    if (wanted) {
        f->served = true;
        f->code = rc;
    }
    return TSM_OK; /* what was only for later may fail */
}

/* Claims the ranges of the plan. Leaves out what is only for later and seems to be in the cache:
 * what was never read is zeros. When that is wrong, it is fetched later. */
static void claim_ranges(struct fetching *f)
{
    const struct tsm_remote_wish *w = f->wish;
    const struct tsm_fs *fs = f->r->opt.fs;
    struct tsm_spill *spill = f->r->spill;
    struct tsm_range ranges[TSM_REMOTE_RANGES] = {w->range};
    size_t n = w->plan ? w->plan->ranges(w->plan->ctx, tsm_spill_room(spill), ranges) : 1;
    char *path = n > 1 && f->r->opt.cache ? path_of(f->r, w->object) : NULL;
    int fd = path ? fs->open(fs->ctx, path, O_RDONLY, 0) : -1;
    for (size_t i = 0; i < n; i++) {
        uint32_t first = 0;
        if (i > 0 && fd >= 0)
            (void)fs->pread(fs->ctx, fd, &first, sizeof first, (off_t)ranges[i].offset);
        if (!first)
            f->n += tsm_spill_claim(spill, w->object, ranges[i], f->claims + f->n, CLAIMS - f->n);
    }
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_free(path);
}

static bool look_into_spill(struct tsm_remote *r, const struct tsm_remote_wish *w, uint8_t *to)
{
    return tsm_spill_read(r->spill, w->object, w->range, to) && w->is_sound(w->ctx, to);
}

static int fetch(struct tsm_remote *r, const struct tsm_remote_wish *w, uint8_t *to,
                 struct tsm_err *err)
{
    struct fetching f = {.r = r, .wish = w, .to = to, .err = err};
    claim_ranges(&f);
    struct tsm_parallel p = {.jobs = AT_ONCE, .tasks = f.n, .ctx = &f, .work = fetch_claim};
    tsm_parallel_run(&p, NULL);
    if (f.served)
        return f.code;
    if (look_into_spill(r, w, to)) /* another thread has claimed the bytes, or a part of them */
        return TSM_OK;
    struct transfer alone = {.r = r, .wish = w, .to = to};
    return transfer(&alone, w->range, err);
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
    if (look_into_cache(r, w, to))
        return TSM_OK;
    int rc = tsm_waiters_enter(&r->waiters, &local);
    if (rc == TSM_OK) {
        bool found = look_into_spill(r, w, to); /* waits for the fetch of another thread */
        rc = found ? TSM_OK : fetch(r, w, to, &local);
        tsm_waiters_leave(&r->waiters);
        if (found)
            return TSM_OK;
    }
    if (rc == TSM_OK)
        return w->is_sound(w->ctx, to)
                   ? TSM_OK
                   : tsm_err_set(err, TSM_ECORRUPT, "%.*s: wrong bytes", (int)o->name.n, o->name.p);
    return tsm_err_set(err, TSM_EAWAY, "cannot be read from %.*s: %s", (int)url.n, url.p,
                       local.msg);
}

int tsm_remote_ask(struct tsm_remote *r, struct tsm_str pool, const struct tsm_pool_question *q,
                   struct tsm_buf *answer, struct tsm_err *err)
{
    struct connection *c;
    int rc = tsm_waiters_enter(&r->waiters, err);
    if (rc != TSM_OK)
        return rc;
    rc = connect_pool(r, url_of(r, pool), false, &c, err);
    if (rc == TSM_OK) {
        rc = c->pool->ask ? c->pool->ask(c->pool, q, answer, err)
                          : tsm_err_set(err, TSM_EUSAGE, "the pool answers no questions");
        give_back(r, c, rc == TSM_EBUSY || rc == TSM_EACCESS);
    }
    if (rc == TSM_OK)
        atomic_store(&r->waiters.heard, tsm_monotonic());
    tsm_waiters_leave(&r->waiters);
    return rc;
}
