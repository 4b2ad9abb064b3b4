/* ship/tails.c: the tails of a directory: finding them, making them again, and changing their
 * URL. */
#include <inttypes.h>

#include "base/alloc.h"
#include "ship/impl.h"
#include "store/disk/evict.h"
#include "store/disk/shard_lock.h"
#include "store/inventory/listing.h"
#include "store/read/sources.h"
#include "base/banned.h"

enum { LOCK_WAIT_MS = 1000 };

/* Maps the tail of a file. *head is zeroed when it is damaged. */
static int open_tail(const struct tsm_fs *fs, const char *path, struct tsm_map_file *map,
                     struct tsm_tail *head, struct tsm_err *err)
{
    char *tail = tsm_tail_path(path);
    int rc = tsm_map_open(fs, tail, map, err);
    if (rc != TSM_OK || !tsm_tail_get_head(map->data, map->size, head))
        *head = (struct tsm_tail){0};
    tsm_free(tail);
    return rc;
}

static int add_tail(struct tsm_ship *s, const struct tsm_shard_source *shard, const char *name,
                    struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_map_file map;
    struct tsm_tail head;
    const char *path = tsm_arena_printf(&m->arena, "%s/%s", shard->path, name);
    int rc = open_tail(s->fs, path, &map, &head, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc; /* dropped meanwhile */
    struct tsm_backup_file file = {.db = shard->db,
                                   .rp = shard->rp,
                                   .shard = shard->id,
                                   .name = name,
                                   .size = head.object.size,
                                   .digest = head.object.digest,
                                   .state = TSM_FILE_EVICTED};
    struct tsm_backup_file *f = tsm_manifest_add(m, &file);
    f->path = path;
    f->pool = head.head ? tsm_arena_str(&m->arena, head.object.pool).p : NULL;
    f->object = head.head ? tsm_arena_str(&m->arena, head.object.name).p : NULL;
    tsm_map_close(&map);
    return TSM_OK;
}

static int add_shard(struct tsm_ship *s, const struct tsm_shard_source *shard,
                     struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_shard_listing l = {0};
    int rc = tsm_inventory_list(s->fs, shard->path, TSM_LIST_UNCHECKED, &l, err);
    for (size_t i = 0; i < l.entries.n && rc == TSM_OK; i++) {
        const char *name = l.entries.names[i];
        if (s->lock.fs && strcmp(name, TSM_SHIP_FETCHED) == 0) /* of a killed run */
            rc = tsm_fs_remove(s->fs, tsm_arena_printf(&m->arena, "%s/%s", shard->path, name), err);
        if (tsm_file_kind(name) != TSM_KIND_TAIL)
            continue;
        struct tsm_str file = tsm_str(name, strlen(name) - strlen(TSM_TAIL_SUFFIX));
        rc = add_tail(s, shard, tsm_arena_str(&m->arena, file).p, m, err);
    }
    tsm_shard_listing_release(&l);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_ship_tails(struct tsm_ship *s, bool settle, struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_sources shards = {0};
    int rc = tsm_sources_add(s->fs, s->data, tsm_str(NULL, 0), tsm_str(NULL, 0), &shards, err);
    for (size_t i = 0; i < shards.n && rc == TSM_OK; i++) {
        if (settle && !s->plan)
            rc = tsm_ship_go_on(
                s, tsm_evict_settle(s->fs, shards.items[i].path, TSM_SHIP_HOLDER, err), err);
        if (rc == TSM_OK)
            rc = add_shard(s, &shards.items[i], m, err);
    }
    tsm_manifest_sort(m);
    tsm_sources_release(&shards);
    return rc;
}

/* *is: the tail is there, and does not say that it is that of another file. */
static int look_at_tail(const struct tsm_fs *fs, const struct tsm_backup_file *f, const char *path,
                        bool *is, struct tsm_err *err)
{
    struct tsm_map_file map;
    struct tsm_tail head;
    int rc = open_tail(fs, path, &map, &head, err);
    *is = rc == TSM_OK && (!head.head || head.object.digest == f->digest);
    tsm_map_close(&map);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_ship_with_shard(struct tsm_ship *s, const struct tsm_backup_file *f, bool is_tail,
                        tsm_ship_work_fn *work, struct tsm_err *err)
{
    struct tsm_shard_lock lock = {0};
    char *folder = tsm_backup_file_folder(s->data, f), *path = tsm_backup_file_path(s->data, f);
    bool wanted = true;
    int rc = tsm_shard_lock_take(s->fs, folder, TSM_SHIP_HOLDER, LOCK_WAIT_MS, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_evict_settle_locked(s->fs, folder, err);
    if (rc == TSM_OK && is_tail)
        rc = look_at_tail(s->fs, f, path, &wanted, err);
    if (rc == TSM_OK && wanted)
        rc = work(s, f, path, err);
    s->changed |= rc == TSM_OK && wanted;
    if (rc == TSM_OK)
        rc = tsm_evict_settle_locked(s->fs, folder, err);
    if (rc == TSM_ENOTFOUND && !tsm_fs_exists(s->fs, folder))
        rc = TSM_OK;
    tsm_shard_lock_release(&lock);
    tsm_free(folder);
    tsm_free(path);
    return rc;
}

struct tsm_remote_object tsm_ship_remote(struct tsm_ship *s, const struct tsm_backup_file *f)
{
    return (struct tsm_remote_object){.pool = tsm_str_of(s->pool->url),
                                      .name = tsm_str_of(tsm_ship_object(s, f)),
                                      .size = f->size,
                                      .digest = f->digest};
}

/* ---- damage ---------------------------------------------------------------------------------- */

int tsm_ship_identify(struct tsm_ship *s, struct tsm_backup_file *f, struct tsm_err *err)
{
    int rc = s->pool && !s->lists ? tsm_ship_load(s, err) : TSM_OK;
    const struct tsm_backup_file *listed = tsm_manifest_find(
        tsm_ship_manifest(s, TSM_SHIP_FINISHED), f);
    if (rc != TSM_OK)
        return rc;
    if (!listed || listed->state == TSM_FILE_LOCAL)
        return tsm_err_set(err, TSM_ECORRUPT, "%s" TSM_TAIL_SUFFIX ": its head is damaged, %s",
                           f->path,
                           s->pool ? "and the pool's list 'finished' does not name the file"
                                   : "so name its pool by option --to");
    f->size = listed->size;
    f->digest = listed->digest;
    return TSM_OK;
}

static int make_tail(struct tsm_ship *s, const struct tsm_backup_file *f, const char *path,
                     struct tsm_err *err)
{
    struct tsm_remote_object object = tsm_ship_remote(s, f);
    bool made = false;
    int rc = tsm_evict_make_tail(s->fs, s->pool, path, &object, &made, err);
    if (rc == TSM_OK && !made)
        rc = tsm_err_set(err, TSM_ECORRUPT, "use --fetch");
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc == TSM_ENOTFOUND ? TSM_ECORRUPT : rc,
                            "%s" TSM_TAIL_SUFFIX ": is damaged, and cannot be made again", path);
    tsm_ship_say(s, TSM_SHIP_PROBLEM,
                 "%s" TSM_TAIL_SUFFIX ": was damaged, and is made again from its object", path);
    return TSM_OK;
}

int tsm_ship_mend(struct tsm_ship *s, struct tsm_manifest *tails, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < tails->n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &tails->files[i];
        if (f->pool && !tsm_evict_is_damaged(s->fs, f->path))
            continue;
        rc = f->pool ? TSM_OK : tsm_ship_identify(s, f, err);
        if (rc == TSM_OK)
            rc = tsm_ship_with_shard(s, f, true, make_tail, err);
        rc = tsm_ship_go_on(s, rc, err);
    }
    return rc;
}

/* ---- a pool that has moved ------------------------------------------------------------------- */

static int change_head(struct tsm_ship *s, const struct tsm_backup_file *f, const char *path,
                       struct tsm_err *err)
{
    struct tsm_map_file map;
    struct tsm_tail head;
    int rc = open_tail(s->fs, path, &map, &head, err);
    if (rc == TSM_OK && head.head) {
        head.object = tsm_ship_remote(s, f);
        rc = tsm_evict_write_tail(s->fs, path, &head,
                                  tsm_str((const char *)map.data + head.head, map.size - head.head),
                                  err);
    }
    tsm_map_close(&map);
    return rc;
}

int tsm_ship_repoint(struct tsm_ship *s, const struct tsm_manifest *m, struct tsm_err *err)
{
    uint64_t n = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &m->files[i];
        struct tsm_pool_entry e;
        if (!f->pool || f->fault ||
            (strcmp(f->pool, s->pool->url) == 0 && strcmp(f->object, tsm_ship_object(s, f)) == 0))
            continue;
        rc = tsm_ship_look(s, f, &e, err);
        if (rc != TSM_OK || !e.name || e.size != f->size || e.archived)
            continue; /* tsm_ship_send_all() has said so */
        rc = tsm_ship_renew(s, err);
        if (rc == TSM_OK && (rc = tsm_ship_ask_readers(s, f, n == 0, err)) == TSM_EACCESS)
            tsm_err_wrap(err, rc, "evicted files keep the earlier URL of the pool");
        if (rc == TSM_OK)
            rc = tsm_ship_with_shard(s, f, true, change_head, err);
        n += rc == TSM_OK;
        rc = tsm_ship_go_on(s, rc, err);
    }
    if (n)
        tsm_ship_say(s, TSM_SHIP_NOTICE,
                     "evicted files that are read from %s from now on: %" PRIu64, s->pool->url, n);
    return rc;
}
