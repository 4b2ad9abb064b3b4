/* objects/object_dir.c: the objects of a store, on its disk. */
#include "objects/object_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

enum {
    FILE_NAME = 40, /* "=", 16 digits, "-", 16 digits */
    DEPTH_MAX = 16,
    TRIES = 100, /* to open an object while others replace it */
};

struct tsm_object_dir {
    const struct tsm_fs *fs;
    char *dir, *objects; /* DIR, DIR/objects */
    struct tsm_reserve reserve;
    struct tsm_lock lock;
    pthread_mutex_t change; /* held while an object gets another version */
    atomic_ullong incoming; /* numbers for files */
};

struct tsm_object_new {
    struct tsm_object_dir *d;
    struct tsm_file file;
    XXH3_state_t *digest;
    char *name;
};

/* ---- names ----------------------------------------------------------------------------------- */

bool tsm_object_name_is_good(struct tsm_str name)
{
    static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                  "-._~/";
    unsigned depth = 0;
    for (size_t i = 0, begin = 0; i <= name.n; i++) {
        if (i < name.n && (!name.p[i] || !strchr(allowed, name.p[i])))
            return false;
        if (i < name.n && name.p[i] != '/')
            continue;
        struct tsm_str part = tsm_str(name.p + begin, i - begin);
        if (!part.n || tsm_str_eq(part, TSM_STR(".")) || tsm_str_eq(part, TSM_STR("..")) ||
            part.n > 255 || ++depth == DEPTH_MAX)
            return false;
        begin = i + 1;
    }
    return name.n < 2000;
}

static void file_name(char text[FILE_NAME], const struct tsm_object *o)
{
    if (o->gone)
        snprintf(text, FILE_NAME, "=%016" PRIx64 "-gone", o->version);
    else
        snprintf(text, FILE_NAME, "=%016" PRIx64 "-%016" PRIx64, o->version, o->digest);
}

static bool read_file_name(const char *text, struct tsm_object *o)
{
    char again[FILE_NAME], *end;
    if (*text != '=')
        return false;
    *o = (struct tsm_object){.version = strtoull(text + 1, &end, 16)};
    o->gone = strcmp(end, "-gone") == 0;
    if (!o->gone)
        o->digest = strtoull(*end ? end + 1 : end, NULL, 16);
    file_name(again, o);
    return strcmp(text, again) == 0;
}

static char *folder_of(const struct tsm_object_dir *d, struct tsm_str name)
{
    return tsm_asprintf("%s/%.*s", d->objects, (int)name.n, name.p);
}

/* DIR/objects/NAME/=VERSION-DIGEST */
static char *path_of(const char *folder, const struct tsm_object *o)
{
    char name[FILE_NAME];
    file_name(name, o);
    return tsm_asprintf("%s/%s", folder, name);
}

/* ---- versions -------------------------------------------------------------------------------- */

static bool is_newer(const struct tsm_object *a, const struct tsm_object *b)
{
    return a->version != b->version ? a->version > b->version : a->digest > b->digest;
}

struct versions {
    struct tsm_object *items; /* the newest one first */
    size_t n, cap;
};

static int add_version(void *ctx, const char *name)
{
    struct versions *v = ctx;
    struct tsm_object o;
    if (!read_file_name(name, &o))
        return 0;
    TSM_GROW(v->items, v->n + 1, v->cap);
    v->items[v->n++] = o;
    if (is_newer(&o, &v->items[0])) {
        v->items[v->n - 1] = v->items[0];
        v->items[0] = o;
    }
    return 0;
}

/* There are several versions only after a crash, or at the moment in which one replaces another. */
static struct versions versions_of(const struct tsm_object_dir *d, const char *folder)
{
    struct versions v = {0};
    (void)d->fs->list(d->fs->ctx, folder, add_version, &v);
    return v;
}

/* Removes all versions up to `last` but `kept` (NULL: none). */
static int remove_versions(const struct tsm_object_dir *d, const char *folder, uint64_t last,
                           const struct tsm_object *kept, struct tsm_err *err)
{
    struct versions v = versions_of(d, folder);
    int rc = TSM_OK;
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++) {
        const struct tsm_object *o = &v.items[i];
        if (o->version > last || (kept && o->version == kept->version && o->gone == kept->gone &&
                                  o->digest == kept->digest))
            continue;
        char *path = path_of(folder, o);
        rc = tsm_fs_remove(d->fs, path, err);
        tsm_free(path);
    }
    tsm_free(v.items);
    return rc;
}

/* Removes folders that have become empty. */
static void remove_folders(const struct tsm_object_dir *d, char *folder)
{
    while (strlen(folder) > strlen(d->objects) && d->fs->rmdir(d->fs->ctx, folder) == 0)
        *strrchr(folder, '/') = '\0';
}

/* ---- reading --------------------------------------------------------------------------------- */

int tsm_object_open(const struct tsm_object_dir *d, struct tsm_str name, struct tsm_object *o,
                    int *fd, struct tsm_err *err)
{
    char *folder = folder_of(d, name);
    int rc = TSM_EBUSY;
    for (unsigned i = 0; i < TRIES && rc == TSM_EBUSY; i++) {
        struct versions v = versions_of(d, folder);
        struct tsm_fs_stat st = {0};
        if (v.n)
            *o = v.items[0];
        tsm_free(v.items);
        if (!v.n || (o->gone && fd)) {
            rc = tsm_err_set(err, TSM_ENOTFOUND, "there is no such object");
            break;
        }
        char *path = path_of(folder, o);
        int e = fd ? *fd = d->fs->open(d->fs->ctx, path, O_RDONLY, 0) : 0;
        if (e >= 0)
            e = fd ? d->fs->fstat(d->fs->ctx, *fd, &st) : d->fs->stat(d->fs->ctx, path, &st);
        tsm_free(path);
        o->size = o->gone ? 0 : st.size;
        if (e < 0 && fd && *fd >= 0)
            d->fs->close(d->fs->ctx, *fd);
        if (e >= 0)
            rc = TSM_OK;
        else if (e != -ENOENT) /* another version has replaced it meanwhile: look again */
            rc = tsm_err_sys(err, -e, "%.*s", (int)name.n, name.p);
    }
    if (rc == TSM_EBUSY)
        tsm_err_set(err, rc, "the object changes all the time");
    tsm_free(folder);
    return rc;
}

int tsm_object_path(const struct tsm_object_dir *d, struct tsm_str name, char **path,
                    struct tsm_err *err)
{
    char *folder = folder_of(d, name);
    struct versions v = versions_of(d, folder);
    int rc = v.n && !v.items[0].gone ? TSM_OK
                                     : tsm_err_set(err, TSM_ENOTFOUND, "there is no such object");
    *path = rc == TSM_OK ? path_of(folder, &v.items[0]) : NULL;
    tsm_free(v.items);
    tsm_free(folder);
    return rc;
}

struct walk {
    const struct tsm_object_dir *d;
    struct tsm_str prefix;
    tsm_object_each_fn *each;
    void *ctx;
};

/* Whether names that begin with `name` may begin with the prefix. */
static bool may_fit(struct tsm_str name, struct tsm_str prefix)
{
    return name.n < prefix.n ? tsm_str_starts(prefix, name) : tsm_str_starts(name, prefix);
}

/* name: of the folder in DIR/objects, "" for that one itself. */
static int walk_folder(const struct walk *w, struct tsm_buf *name, unsigned depth,
                       struct tsm_err *err)
{
    char *folder = folder_of(w->d, tsm_buf_view(name));
    struct tsm_names names = {0};
    struct versions v = {0};
    size_t len = name->len;
    int rc = tsm_fs_list(w->d->fs, folder, &names, err);
    if (rc == TSM_ENOTFOUND && len)
        rc = TSM_OK; /* it has just been removed */
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        if (*names.names[i] == '=') {
            add_version(&v, names.names[i]);
            continue;
        }
        if (!tsm_object_name_is_good(tsm_str_of(names.names[i])))
            continue; /* lost+found */
        tsm_buf_printf(name, "%s%s", len ? "/" : "", names.names[i]);
        if (depth < DEPTH_MAX && may_fit(tsm_buf_view(name), w->prefix))
            rc = walk_folder(w, name, depth + 1, err);
        name->len = len;
    }
    if (v.n && rc == TSM_OK && tsm_str_starts(tsm_buf_view(name), w->prefix)) {
        struct tsm_fs_stat st = {0};
        bool there;
        char *path = path_of(folder, &v.items[0]);
        rc = tsm_fs_look(w->d->fs, path, &st, &there, err);
        if (rc == TSM_OK && there) {
            v.items[0].size = v.items[0].gone ? 0 : st.size;
            rc = w->each(w->ctx, tsm_buf_view(name), &v.items[0]);
        }
        tsm_free(path);
    }
    tsm_free(v.items);
    tsm_names_release(&names);
    tsm_free(folder);
    return rc;
}

int tsm_object_list(const struct tsm_object_dir *d, struct tsm_str prefix, tsm_object_each_fn *each,
                    void *ctx, struct tsm_err *err)
{
    struct walk w = {d, prefix, each, ctx};
    struct tsm_buf name = {0};
    int rc = walk_folder(&w, &name, 0, err);
    tsm_buf_release(&name);
    return rc;
}

/* ---- writing --------------------------------------------------------------------------------- */

int tsm_object_dir_room(const struct tsm_object_dir *d, uint64_t *room, uint64_t *total,
                        struct tsm_err *err)
{
    int e = d->fs->space(d->fs->ctx, d->dir, room, total);
    if (e < 0)
        return tsm_err_sys(err, -e, "%s", d->dir);
    uint64_t reserve = tsm_reserve_bytes(d->reserve, *total);
    *room = *room > reserve ? *room - reserve : 0;
    return TSM_OK;
}

int tsm_object_begin(struct tsm_object_dir *d, struct tsm_str name, uint64_t size,
                     struct tsm_object_new **out, struct tsm_err *err)
{
    uint64_t room, total;
    int rc = tsm_object_dir_room(d, &room, &total, err);
    if (rc == TSM_OK && size > room)
        rc = tsm_err_set(err, TSM_ENOSPC, "the store is full (--reserve)");
    if (rc != TSM_OK)
        return rc;
    struct tsm_object_new *n = tsm_calloc(1, sizeof *n);
    n->d = d;
    n->name = tsm_strndup(name.p, name.n);
    n->digest = XXH3_createState();
    XXH3_64bits_reset(n->digest);
    char *path = tsm_asprintf("%s/incoming/%llu", d->dir, atomic_fetch_add(&d->incoming, 1));
    rc = tsm_file_create(d->fs, path, &n->file, err);
    n->file.sync_once = true;
    if (rc == TSM_OK && size) {
        int e = d->fs->allocate(d->fs->ctx, n->file.fd, (off_t)size);
        if (e == -ENOSPC || e == -EDQUOT)
            rc = tsm_err_set(err, TSM_ENOSPC, "the store is full");
    }
    tsm_free(path);
    if (rc == TSM_OK)
        *out = n;
    else
        tsm_object_abandon(n);
    return rc;
}

int tsm_object_add(struct tsm_object_new *n, const void *p, size_t size, struct tsm_err *err)
{
    XXH3_64bits_update(n->digest, p, size);
    return tsm_file_write(&n->file, p, size, err);
}

void tsm_object_abandon(struct tsm_object_new *n)
{
    if (!n)
        return;
    tsm_file_abandon(&n->file);
    XXH3_freeState(n->digest);
    tsm_free(n->name);
    tsm_free(n);
}

/* Gives the object the version o, whose content is in `file`. */
static int replace(struct tsm_object_dir *d, const char *name, struct tsm_file *file,
                   struct tsm_object *o, struct tsm_err *err)
{
    char *folder = folder_of(d, tsm_str_of(name)), *path = NULL;
    pthread_mutex_lock(&d->change);
    struct versions v = versions_of(d, folder);
    const struct tsm_object *old = v.n ? &v.items[0] : NULL;
    int rc = TSM_OK;
    if (!o->version) {
        o->version = (uint64_t)tsm_now();
        if (old && old->version >= o->version)
            o->version = old->version + 1;
    }
    if (old && !is_newer(o, old)) {
        /* The same again is a success. */
        if (old->gone != o->gone || old->digest != o->digest)
            rc = tsm_err_set(err, TSM_EEXISTS, "there is a newer version of the object");
        *o = *old;
    } else {
        path = path_of(folder, o);
        rc = tsm_fs_make_dirs(d->fs, folder, err);
        if (rc == TSM_OK)
            rc = tsm_file_install(file, path, err);
        if (rc == TSM_OK)
            rc = remove_versions(d, folder, o->version, o, err);
    }
    pthread_mutex_unlock(&d->change);
    tsm_free(v.items);
    tsm_free(path);
    tsm_free(folder);
    return rc;
}

int tsm_object_install(struct tsm_object_new *n, struct tsm_object *o, struct tsm_err *err)
{
    uint64_t digest = XXH3_64bits_digest(n->digest);
    /* Other objects do not have to wait for this fsync. */
    int rc = o->digest && o->digest != digest
                 ? tsm_err_set(err, TSM_ECORRUPT, "other bytes have come than were sent")
                 : tsm_file_sync(&n->file, err);
    o->digest = digest;
    o->size = n->file.size;
    if (rc == TSM_OK)
        rc = replace(n->d, n->name, &n->file, o, err);
    tsm_object_abandon(n);
    return rc;
}

int tsm_object_remove(struct tsm_object_dir *d, struct tsm_str name, uint64_t version,
                      struct tsm_err *err)
{
    struct tsm_object_new *n;
    struct tsm_object mark = {.version = version, .gone = true};
    int rc = tsm_object_begin(d, name, 0, &n, err);
    if (rc == TSM_OK) {
        rc = replace(d, n->name, &n->file, &mark, err);
        tsm_object_abandon(n);
    }
    return rc;
}

int tsm_object_forget(struct tsm_object_dir *d, struct tsm_str name, uint64_t version,
                      struct tsm_err *err)
{
    char *folder = folder_of(d, name);
    pthread_mutex_lock(&d->change);
    int rc = remove_versions(d, folder, version, NULL, err);
    if (rc == TSM_OK)
        remove_folders(d, folder);
    pthread_mutex_unlock(&d->change);
    tsm_free(folder);
    return rc;
}

/* ---- damage ---------------------------------------------------------------------------------- */

/* Moves a file to DIR/damaged, where its name has = for each slash. */
static void set_aside(struct tsm_object_dir *d, struct tsm_str name, const char *path)
{
    struct tsm_buf to = {0};
    tsm_buf_printf(&to, "%s/damaged/", d->dir);
    for (size_t i = 0; i < name.n; i++)
        tsm_buf_byte(&to, (uint8_t)(name.p[i] == '/' ? '=' : name.p[i]));
    tsm_buf_puts(&to, strrchr(path, '/') + 1);
    if (d->fs->rename(d->fs->ctx, path, tsm_buf_cstr(&to)) < 0)
        (void)tsm_fs_remove(d->fs, path, NULL); /* the name is too long */
    (void)tsm_fs_sync_parent(d->fs, path, NULL);
    tsm_buf_release(&to);
}

int tsm_object_check(struct tsm_object_dir *d, struct tsm_str name, struct tsm_err *err)
{
    struct tsm_object o;
    struct tsm_map_file m;
    int rc = tsm_object_open(d, name, &o, NULL, err);
    if (rc != TSM_OK || o.gone)
        return rc;
    char *folder = folder_of(d, name), *path = path_of(folder, &o);
    rc = tsm_map_open(d->fs, path, &m, err);
    if (rc == TSM_OK) {
        if (tsm_map_digest(&m) != o.digest) {
            set_aside(d, name, path);
            rc = tsm_err_set(err, TSM_ECORRUPT, "%.*s: does not fit its digest", (int)name.n,
                             name.p);
        }
        tsm_map_close(&m);
    }
    tsm_free(path);
    tsm_free(folder);
    return rc;
}

/* ---- the directory --------------------------------------------------------------------------- */

int tsm_object_dir_open(const struct tsm_fs *fs, const char *dir, struct tsm_reserve reserve,
                        struct tsm_object_dir **out, struct tsm_err *err)
{
    struct tsm_object_dir *d = tsm_calloc(1, sizeof *d);
    char *lock = tsm_asprintf("%s/lock", dir), *incoming = tsm_asprintf("%s/incoming", dir);
    char *damaged = tsm_asprintf("%s/damaged", dir);
    char holder[64];
    d->fs = fs;
    d->dir = tsm_strdup(dir);
    d->reserve = reserve;
    pthread_mutex_init(&d->change, NULL);
    d->objects = tsm_asprintf("%s/objects", dir);
    snprintf(holder, sizeof holder, "tsm-raftd, process %d", (int)getpid());
    int rc = tsm_fs_make_dirs(fs, dir, err);
    if (rc == TSM_OK)
        rc = tsm_lock_take(fs, lock, holder, &d->lock, err);
    if (rc == TSM_OK)
        rc = tsm_fs_remove_tree(fs, incoming, err);
    if (rc == TSM_OK)
        rc = tsm_fs_make_dirs(fs, incoming, err);
    if (rc == TSM_OK)
        rc = tsm_fs_make_dirs(fs, d->objects, err);
    if (rc == TSM_OK)
        rc = tsm_fs_make_dirs(fs, damaged, err);
    tsm_free(lock);
    tsm_free(incoming);
    tsm_free(damaged);
    if (rc == TSM_OK)
        *out = d;
    else
        tsm_object_dir_close(d);
    return rc;
}

void tsm_object_dir_close(struct tsm_object_dir *d)
{
    if (!d)
        return;
    tsm_lock_release(&d->lock);
    pthread_mutex_destroy(&d->change);
    tsm_free(d->objects);
    tsm_free(d->dir);
    tsm_free(d);
}
