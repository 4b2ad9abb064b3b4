/* ship/fetch.c: evicted files come back to the directory. */
#include "base/alloc.h"
#include "base/time.h"
#include "format/tsm_reader.h"
#include "ship/impl.h"
#include "store/disk/evict.h"
#include "store/inventory/inventory.h"
#include "base/banned.h"

/* In the folder of the shard, which may be on another disk than the directory. */
static const char *fetched_path(struct tsm_ship *s, const char *path)
{
    return tsm_arena_printf(&s->texts, "%.*s/" TSM_SHIP_FETCHED, (int)(strrchr(path, '/') - path),
                            path);
}

static int put_back(struct tsm_ship *s, const struct tsm_backup_file *f, const char *path,
                    struct tsm_err *err)
{
    const char *from = fetched_path(s, path);
    if (tsm_fs_exists(s->fs, path) && !tsm_content_is_at(s->fs, f, path))
        return tsm_err_set(err, TSM_ELOCKED, "%s: another file has taken this name", path);
    int rc = tsm_ship_note_release(s, f, TSM_FILE_RETURNED, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_inventory_install_file(s->fs, "fetch", from, path, err);
    return rc == TSM_OK ? tsm_evict_remove_tail(s->fs, "fetch", path, err) : rc;
}

int tsm_ship_fetch_file(struct tsm_ship *s, struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    const char *to = fetched_path(s, f->path);
    int rc = f->pool ? tsm_ship_renew(s, err) : tsm_ship_identify(s, f, err);
    s->content.first = s->pool;
    if (rc == TSM_OK)
        rc = tsm_content_save(&s->content, f, to, err);
    s->content.first = NULL;
    if (rc == TSM_OK)
        rc = tsm_ship_with_shard(s, f, true, put_back, err);
    tsm_fs_remove(s->fs, to, NULL); /* else the next run does */
    if (rc == TSM_ENOTFOUND && tsm_tail_stat(s->fs, f->path, &st) != 0)
        return TSM_OK; /* dropped meanwhile */
    if (rc != TSM_OK)
        return rc;
    f->state = TSM_FILE_RETURNED;
    s->totals.moved_files++;
    s->totals.moved_bytes += f->size;
    tsm_ship_say(s, TSM_SHIP_DETAIL, "fetched %s", f->path);
    return TSM_OK;
}

/* A damaged tail does not tell, and its file is wanted in any case. */
static bool is_older(const struct tsm_ship *s, const char *path, int64_t time)
{
    struct tsm_reader *r;
    if (time == INT64_MIN || tsm_reader_open_bare(s->fs, path, &r, NULL) != TSM_OK)
        return false;
    bool older = r->tmax < time;
    tsm_reader_close(r);
    return older;
}

static int report_shard(struct tsm_ship *s, const struct tsm_backup_file *shard,
                        struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_err fault;
    char *folder = tsm_backup_file_folder(s->data, shard);
    int rc = tsm_inventory_check(s->fs, folder, &v, err);
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++) {
        const struct tsm_listed_file *f = &v.files[i];
        if (f->state != TSM_LISTED_MISSING || tsm_file_kind(f->name) != TSM_KIND_TAIL)
            continue;
        rc = tsm_inventory_fault(&v, f, &fault);
        rc = tsm_ship_go_on(
            s, tsm_err_set(err, rc, "%s; see 'tsm-inspect repair --from'", fault.msg), err);
    }
    tsm_inventory_release(&v);
    tsm_free(folder);
    return rc;
}

/* Their files stay in the pool, which the operator may be about to give up. */
static int report_missing_tails(struct tsm_ship *s, struct tsm_err *err)
{
    struct tsm_meta meta;
    size_t n;
    int rc = tsm_meta_load(s->fs, s->data, &meta, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_backup_file *shards = tsm_backup_shards(&meta, &n);
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = report_shard(s, &shards[i], err);
    tsm_free(shards);
    tsm_meta_release(&meta);
    return rc;
}

int tsm_ship_fetch_present(struct tsm_ship *s, struct tsm_err *err)
{
    struct tsm_manifest tails = {0};
    int64_t oldest = INT64_MIN;
    if (s->newer_than && !tsm_parse_time(tsm_str_of(s->newer_than), &oldest))
        return tsm_err_set(err, TSM_EUSAGE, "--newer-than: '%s' is no time", s->newer_than);
    int rc = tsm_ship_ask_group(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_lock(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_tails(s, true, &tails, err);
    for (size_t i = 0; i < tails.n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &tails.files[i];
        if (is_older(s, f->path, oldest))
            continue;
        s->totals.files++;
        s->totals.bytes += f->size;
        if (tsm_ship_is_chosen(s, TSM_SHIP_FETCH, f))
            rc = tsm_ship_go_on(s, tsm_ship_fetch_file(s, f, err), err);
    }
    rc = tsm_ship_tell_group(s, rc, err);
    for (size_t i = 0; i < tails.n && *s->group && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &tails.files[i];
        if (f->state == TSM_FILE_RETURNED && !tsm_fs_exists(s->fs, f->path) &&
            tsm_tail_stat(s->fs, f->path, &(struct tsm_fs_stat){0}) == 0)
            rc = tsm_err_set(err, TSM_EBUSY, "%s: the group has kept its tail: run this again",
                             f->path);
    }
    tsm_manifest_release(&tails);
    return rc;
}

int tsm_ship_fetch(struct tsm_ship *s, struct tsm_err *err)
{
    int rc = tsm_ship_fetch_present(s, err);
    return rc == TSM_OK ? report_missing_tails(s, err) : rc;
}
