/*
 * cluster/inventory/files_pool.c: fetches a file from the pool when no member has a copy.
 *
 * A daemon has no setting for its pool, so it reads the URL from the tails of evicted files.
 */
#include "backup/content.h"
#include "base/alloc.h"
#include "cluster/inventory/files_impl.h"
#include "format/tail.h"
#include "pool/remote.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

/* NULL: the shard has no tail that can be read. Release it with tsm_free. */
static char *find_url_in(const struct tsm_fs *fs, const char *folder)
{
    struct tsm_inventory v;
    char *url = NULL;
    (void)tsm_inventory_load(fs, folder, &v, NULL);
    for (size_t i = 0; i < v.n && !url; i++) {
        struct tsm_map_file map;
        struct tsm_tail tail;
        if (tsm_file_kind(v.files[i].name) != TSM_KIND_TAIL ||
            tsm_map_open(fs, tsm_inventory_path(&v, v.files[i].name), &map, NULL) != TSM_OK)
            continue;
        if (tsm_tail_get_head(map.data, map.size, &tail))
            url = tsm_strndup(tail.object.pool.p, tail.object.pool.n);
        tsm_map_close(&map);
    }
    tsm_inventory_release(&v);
    return url;
}

static char *find_url(const struct tsm_data_node *n)
{
    const struct tsm_meta *m;
    char *url = NULL;
    size_t count;
    if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return NULL;
    struct tsm_backup_file *shards = tsm_backup_shards(m, &count);
    for (size_t i = 0; i < count && !url; i++) {
        char *folder = tsm_backup_file_folder(n->dir, &shards[i]);
        url = find_url_in(n->fs, folder);
        tsm_free(folder);
    }
    tsm_free(shards);
    tsm_meta_unref(m);
    return url;
}

int tsm_files_read_pool(const struct tsm_data_node *n, const struct tsm_backup_file *file,
                        tsm_pool_take_fn *take, void *ctx, struct tsm_err *err)
{
    struct tsm_buf name = {0};
    struct tsm_pool *pool = NULL;
    char *url = find_url(n);
    const struct tsm_pool_options opt = {.fs = n->fs, .url = url, .patience = TSM_REMOTE_PATIENCE};
    int rc = url ? tsm_pool_open(&opt, &pool, err)
                 : tsm_err_set(err, TSM_ENOTFOUND, "no member has the file");
    if (url && rc == TSM_OK)
        rc = pool->get(pool, tsm_object_name(&name, file), 0, file->size, take, ctx, err);
    tsm_pool_free(pool);
    tsm_buf_release(&name);
    tsm_free(url);
    return rc;
}
