/* backup_port/shard_archive.c: opens all files of the shard first, then sends them. Unpacks them,
 * too. */
#include "backup_port/shard_archive.h"

#include <fcntl.h>
#include <string.h>

#include "backup/intact.h"
#include "backup/pin.h"
#include "base/alloc.h"
#include "base/time.h"
#include "format/tsm_reader.h"
#include "format/tsm_writer.h"
#include "store/disk/data_dir.h"
#include "sys/space.h"
#include "base/banned.h"

enum { PIECE = 256 << 10 };

struct writer {
    const struct tsm_fs *fs;
    const struct tsm_archive_wish *wish;
    char *scratch; /* a folder for files that are made for the archive */
    int64_t since; /* that of the wish, by the clock of the file system */
    struct tsm_archive api;
    struct archive *archive;
    struct tsm_manifest list;
    struct tsm_content content;
    tsm_put_fn *put;
    void *ctx;
    struct tsm_err *err;
    int rc;
};

static bool belongs(struct tsm_str name)
{
    struct tsm_file_name parsed;
    return tsm_file_name_parse(name, ".tsm", &parsed) ||
           tsm_file_name_parse(name, ".tombstone", &parsed);
}

static int copy_to_scratch(struct writer *w, const struct tsm_backup_file *f, const char *path,
                           struct tsm_err *err)
{
    uint64_t room, total;
    int rc = tsm_fs_make_dirs(w->fs, w->scratch, err);
    if (rc != TSM_OK || tsm_pin_link(w->fs, f, path))
        return rc;
    if (tsm_fs_free_space(w->fs, w->scratch, &room, &total) == 0 &&
        room < 2 * f->size + tsm_reserve_bytes(w->wish->reserve, total))
        return tsm_err_set(err, TSM_ENOSPC, "%s: no room for a copy of %s", w->scratch, f->name);
    return tsm_content_save(&w->content, f, path, err);
}

/* ---- -since: in doubt a file is included ----------------------------------------------------- */

#define FIRST_TSM (1420070400 * TSM_SEC) /* 2015: an earlier time of a file was reset */
#define TICK (10 * TSM_MSEC)             /* of the kernel's clock for files */
#define COARSE_TICK (2 * TSM_SEC)        /* of FAT */

/* A new file in the shard shows how far the clock of its file system is behind. One that stands
 * still is behind by so much that every file counts. */
static int64_t find_since(const struct writer *w, const char *dir, const struct tsm_backup_file *s)
{
    const struct tsm_fs *fs = w->fs;
    struct tsm_fs_stat st;
    if (w->wish->since < FIRST_TSM)
        return INT64_MIN;
    char *folder = tsm_path_shard(dir, s->db, s->rp, s->shard),
         *path = tsm_path_join(folder, "clock.tmp");
    int fd = tsm_fs_open_data(fs, path, O_WRONLY | O_CREAT | O_TRUNC);
    bool known = fd >= 0 && fs->fstat(fs->ctx, fd, &st) == 0 && st.mtime >= FIRST_TSM;
    int64_t now = tsm_now(), since = w->wish->since;
    if (fd >= 0) {
        fs->close(fs->ctx, fd);
        fs->unlink(fs->ctx, path);
    }
    tsm_free(folder);
    tsm_free(path);
    if (!known)
        return INT64_MIN;
    return since - (now > st.mtime ? now - st.mtime : 0) - (st.mtime % TICK ? TICK : COARSE_TICK);
}

static bool is_new(const struct writer *w, const struct tsm_backup_file *f)
{
    return f->mtime >= w->since || f->mtime < FIRST_TSM;
}

/* A file does not come without its tombstones. */
static bool is_wanted(const struct writer *w, const struct tsm_backup_file *f)
{
    return is_new(w, f) || is_new(w, tsm_manifest_main_file(&w->list, f));
}

/* In seconds. A restore takes an archive with an old file for a full backup. */
static int64_t time_in_archive(const struct writer *w, const struct tsm_backup_file *f)
{
    int64_t own = f->mtime / TSM_SEC, least = w->wish->since / TSM_SEC + 1;
    return own > least ? own : least;
}

/* ---- a range of time, and dense files -------------------------------------------------------- */

/* Copies the blocks that have points in the range to the TSM file at path. It may have more
 * than TSM_MAX_FILE_SIZE, which influxd reads all the same. */
static int copy_blocks(struct writer *w, const struct tsm_reader *r, const char *path,
                       struct tsm_err *err)
{
    enum { INDEX_MEMORY = 32 << 20 };
    struct tsm_writer *out;
    struct tsm_key_room key = {0};
    struct tsm_buf room = {0};
    int rc = tsm_writer_open(w->fs, path, &out, err);
    if (rc != TSM_OK)
        return rc;
    tsm_writer_limit_memory(out, INDEX_MEMORY);
    for (size_t i = 0; i < r->nkeys && rc == TSM_OK; i++) {
        size_t n = tsm_reader_entries(r, i);
        for (size_t k = tsm_reader_entry_at(r, i, 0, w->wish->tmin); k < n && rc == TSM_OK; k++) {
            struct tsm_entry e = tsm_reader_entry(r, i, k);
            struct tsm_summary summary;
            if (e.tmin > w->wish->tmax)
                break;
            const uint8_t *p;
            size_t len;
            rc = tsm_reader_load(r, &e, NULL, &room, &p, &len, err);
            if (rc == TSM_OK)
                rc = tsm_writer_block(out, tsm_reader_key_in(r, i, &key), tsm_reader_type(r, i),
                                      e.tmin, e.tmax, p, len, err);
            if (rc == TSM_OK && tsm_reader_summary(r, i, k, &summary))
                tsm_writer_summary(out, &summary);
        }
    }
    tsm_key_room_release(&key);
    tsm_buf_release(&room);
    if (rc == TSM_OK && !tsm_writer_empty(out))
        return tsm_writer_install(out, err);
    tsm_writer_abandon(out);
    return rc;
}

/* The times of a file. All times if it is evicted, and its path no longer leads to its tail. */
static void find_times(const struct writer *w, const struct tsm_backup_file *f, int64_t *tmin,
                       int64_t *tmax)
{
    struct tsm_reader *r = NULL;
    struct tsm_map_file map = {0};
    struct tsm_tail tail;
    bool known = f->fd >= 0 ? tsm_pin_map(w->fs, f, &map, NULL) == TSM_OK
                            : tsm_map_open(w->fs, f->path, &map, NULL) == TSM_OK &&
                                  tsm_tail_get_head(map.data, map.size, &tail) &&
                                  tail.object.digest == f->digest;
    known = known && tsm_reader_open_map(f->path, &map, &r, NULL) == TSM_OK;
    *tmin = known ? r->tmin : INT64_MIN;
    *tmax = known ? r->tmax : INT64_MAX;
    tsm_reader_close(r);
    tsm_map_close(&map);
}

/* Makes f a TSM file with the blocks that have points in the range; its size is 0 when none has. */
static int rewrite(struct writer *w, struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_reader *r = NULL;
    struct tsm_fs_stat st = {0};
    char *whole = tsm_path_join(w->scratch, "whole"), *part = tsm_path_join(w->scratch, f->name);
    int rc = copy_to_scratch(w, f, whole, err);
    if (rc == TSM_OK)
        rc = tsm_reader_open_bare(w->fs, whole, &r, err);
    tsm_manifest_close(&w->list, f);
    if (rc == TSM_OK) /* an evicted file was fetched to there */
        rc = tsm_fs_remove(w->fs, part, err);
    if (rc == TSM_OK)
        rc = tsm_reader_check(r, copy_blocks(w, r, part, err), err);
    if (rc == TSM_OK && tsm_fs_exists(w->fs, part))
        rc = tsm_pin_open(&w->list, f, part, &st, err);
    f->size = st.size;
    f->digest = 0;
    tsm_reader_close(r);
    if (rc == TSM_OK)
        rc = tsm_fs_remove(w->fs, whole, err);
    tsm_free(whole);
    tsm_free(part);
    return rc;
}

/* The same if some of its times are outside the range. */
static int cut(struct writer *w, struct tsm_backup_file *f, struct tsm_err *err)
{
    int64_t tmin, tmax;
    find_times(w, f, &tmin, &tmax);
    if (tmin > w->wish->tmax || tmax < w->wish->tmin)
        f->size = 0;
    if (!f->size || (tmin >= w->wish->tmin && tmax <= w->wish->tmax))
        return TSM_OK;
    return rewrite(w, f, err);
}

/* The same if it is dense. f is open. */
static int make_tsm(struct writer *w, struct tsm_backup_file *f, struct tsm_err *err)
{
    uint8_t magic[4] = {0};
    int fd, rc = tsm_backup_file_borrow(w->fs, f, &fd, err);
    if (rc != TSM_OK)
        return rc;
    ssize_t n = w->fs->pread(w->fs->ctx, fd, magic, sizeof magic, 0);
    tsm_backup_file_return(w->fs, f, fd);
    if (n < 0)
        return tsm_err_sys(err, (int)-n, "read %s", f->name);
    return tsm_get_be32(magic) == TSM_DENSE_MAGIC ? rewrite(w, f, err) : TSM_OK;
}

/* An archive cannot say that it lacks a file, so a damaged shard gives none. */
static int check_files(struct writer *w, struct tsm_err *err)
{
    int rc = tsm_pin_check_faults(&w->list, err);
    for (size_t i = 0; i < w->list.n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &w->list.files[i];
        int64_t tmin = INT64_MIN, tmax = INT64_MAX;
        if (!is_wanted(w, f))
            continue;
        if (w->wish->tmin != INT64_MIN || w->wish->tmax != INT64_MAX)
            find_times(w, f, &tmin, &tmax);
        if (tmin <= w->wish->tmax && tmax >= w->wish->tmin)
            rc = tsm_intact_check(w->fs, f, err);
    }
    return rc == TSM_OK ? tsm_pin_check_faults(&w->list, err) : rc;
}

/* All files are on this disk before the first byte is sent. influxd asks again after a failure, and
 * appends the second answer to what it has of the first one. */
static int gather(struct writer *w, struct tsm_err *err)
{
    bool all = w->wish->tmin == INT64_MIN && w->wish->tmax == INT64_MAX;
    int rc = tsm_fs_exists(w->fs, w->scratch) ? tsm_fs_remove_tree(w->fs, w->scratch, err) : TSM_OK;
    for (size_t i = 0; i < w->list.n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &w->list.files[i];
        struct tsm_fs_stat st;
        if (!is_wanted(w, f) || tsm_file_kind(f->name) != TSM_KIND_TSM)
            continue;
        rc = all ? TSM_OK : cut(w, f, err);
        if (rc == TSM_OK && f->fd < 0 && f->size) {
            const char *path = tsm_arena_printf(&w->list.arena, "%s/%s", w->scratch, f->name);
            rc = copy_to_scratch(w, f, path, err);
            if (rc == TSM_OK)
                rc = tsm_pin_open(&w->list, f, path, &st, err);
        }
        if (rc == TSM_OK && f->size)
            rc = make_tsm(w, f, err);
    }
    return rc;
}

/* ---- the archive ----------------------------------------------------------------------------- */

static la_ssize_t on_write(struct archive *archive, void *ctx, const void *p, size_t n)
{
    struct writer *w = ctx;
    (void)archive;
    if (w->rc == TSM_OK)
        w->rc = w->put(w->ctx, p, n, w->err);
    return w->rc == TSM_OK ? (la_ssize_t)n : -1;
}

/* What on_write() said, or what libarchive says. */
static int failure(struct writer *w)
{
    if (w->rc == TSM_OK)
        w->rc = tsm_err_set(w->err, TSM_EIO, "%s", w->api.error_string(w->archive));
    return w->rc;
}

static int write_piece(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct writer *w = ctx;
    (void)err; /* is w->err */
    return w->api.write_data(w->archive, p, n) >= 0 ? TSM_OK : failure(w);
}

static int write_member(struct writer *w, const struct tsm_backup_file *f)
{
    struct archive_entry *e = w->api.entry_new();
    w->api.entry_set_pathname(e, tsm_arena_printf(&w->list.arena, "%s/%s/%llu/%s", f->db.p, f->rp.p,
                                                  (unsigned long long)f->shard, f->name));
    w->api.entry_set_filetype(e, AE_IFREG);
    w->api.entry_set_perm(e, 0644);
    w->api.entry_set_size(e, (la_int64_t)f->size);
    w->api.entry_set_mtime(e, time_in_archive(w, f), 0);
    int rc = w->api.write_header(w->archive, e) == ARCHIVE_OK ? TSM_OK : failure(w);
    w->api.entry_free(e);
    return rc == TSM_OK ? tsm_content_read(&w->content, f, write_piece, w, w->err) : rc;
}

/* From the end, so that a file comes before its tombstones. */
static int write_archive(struct writer *w)
{
    w->archive = w->api.write_new();
    w->api.write_set_format_gnutar(w->archive);
    if (w->api.write_open(w->archive, w, NULL, on_write, NULL) != ARCHIVE_OK)
        failure(w);
    for (size_t i = w->list.n; i-- > 0 && w->rc == TSM_OK;) {
        struct tsm_backup_file *f = &w->list.files[i];
        if (is_wanted(w, f) && tsm_manifest_main_file(&w->list, f)->size)
            w->rc = write_member(w, f);
        tsm_manifest_close(&w->list, f);
    }
    if (w->rc == TSM_OK && w->api.write_close(w->archive) != ARCHIVE_OK)
        failure(w);
    w->api.write_free(w->archive);
    return w->rc;
}

int tsm_shard_archive_write(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                            struct tsm_str rp, uint64_t shard, const struct tsm_archive_wish *wish,
                            tsm_put_fn *put, void *ctx, struct tsm_err *err)
{
    struct tsm_backup_file wanted = {.db = db, .rp = rp, .shard = shard};
    struct writer w = {.fs = fs,
                       .wish = wish,
                       .content.opt = {.fs = fs, .patience = TSM_REMOTE_PATIENCE},
                       .put = put,
                       .ctx = ctx,
                       .err = err};
    w.scratch = tsm_path_join(dir, "tsmkit-backup.tmp");
    w.since = find_since(&w, dir, &wanted);
    int rc = tsm_archive_load(&w.api, err);
    if (rc == TSM_OK)
        rc = tsm_pin_shard(fs, dir, &wanted, false, &w.list, err);
    if (rc == TSM_OK)
        rc = check_files(&w, err);
    if (rc == TSM_OK)
        rc = tsm_pin_resolve(&w.list, err);
    if (rc == TSM_OK)
        rc = gather(&w, err);
    if (rc == TSM_OK)
        rc = write_archive(&w);
    tsm_manifest_release(&w.list);
    tsm_content_release(&w.content);
    tsm_fs_remove_tree(fs, w.scratch, NULL);
    tsm_free(w.scratch);
    return rc;
}

/* ---- unpacking ------------------------------------------------------------------------------- */

/* Whether name is db/rp/shard/FILE with a file that belongs into a shard, and leads nowhere
 * else. */
static bool is_in_shard(const char *name)
{
    const char *parts[4] = {name};
    size_t n = 1;
    for (const char *p = name; (p = strchr(p, '/')) != NULL; n++) {
        if (n == 4)
            return false;
        parts[n] = ++p;
    }
    if (n != 4)
        return false;
    for (size_t i = 0; i < 3; i++) {
        struct tsm_str part = tsm_str(parts[i], (size_t)(parts[i + 1] - parts[i] - 1));
        if (part.n == 0 || tsm_str_eq(part, tsm_str_of(".")) || tsm_str_eq(part, tsm_str_of("..")))
            return false;
    }
    return belongs(tsm_str_of(parts[3]));
}

static int read_member(const struct tsm_fs *fs, const struct tsm_archive *api, struct archive *a,
                       const char *dir, const char *name, struct tsm_unpacked *u,
                       struct tsm_err *err)
{
    struct tsm_file f = {0};
    char *data = tsm_path_join(dir, "data"), *path = tsm_path_join(data, name);
    char *slash = strrchr(path, '/');
    *slash = '\0';
    int rc = tsm_data_make_shard(fs, path, err);
    *slash = '/';
    char *temporary = tsm_asprintf("%s.tmp", path);
    if (rc == TSM_OK)
        rc = tsm_file_create(fs, temporary, &f, err);
    uint8_t *piece = tsm_alloc(PIECE);
    while (rc == TSM_OK) {
        la_ssize_t n = api->read_data(a, piece, PIECE);
        if (n == 0)
            break;
        rc = n < 0 ? tsm_err_set(err, TSM_ARCHIVE_FAULT, "%s: %s", name, api->error_string(a))
                   : tsm_file_write(&f, piece, (size_t)n, err);
    }
    u->bytes += f.size;
    if (rc == TSM_OK)
        rc = tsm_file_install(&f, path, err);
    tsm_file_abandon(&f);
    tsm_free(temporary);
    tsm_free(piece);
    tsm_free(path);
    tsm_free(data);
    return rc;
}

int tsm_shard_archive_read(const struct tsm_fs *fs, const struct tsm_archive *api,
                           struct archive *archive, const char *dir, struct tsm_unpacked *u,
                           struct tsm_err *err)
{
    struct archive_entry *e;
    int c = ARCHIVE_OK, rc = TSM_OK;
    while (rc == TSM_OK && (c = api->read_next_header(archive, &e)) == ARCHIVE_OK) {
        const char *name = api->entry_pathname(e);
        if (api->entry_filetype(e) != AE_IFREG)
            continue;
        if (!name || !is_in_shard(name)) {
            if (u->left_out)
                u->left_out(u->ctx, name ? name : "");
            continue;
        }
        if (u->policy) {
            char *renamed = tsm_path_join(u->policy, strchr(strchr(name, '/') + 1, '/') + 1);
            api->entry_set_pathname(e, renamed);
            tsm_free(renamed);
            name = api->entry_pathname(e);
        }
        rc = read_member(fs, api, archive, dir, name, u, err);
        u->files += rc == TSM_OK;
        if (rc == TSM_OK && u->unpacked)
            rc = u->unpacked(u->ctx, e, err);
        tsm_buf_reset(&u->shard);
        tsm_buf_add(&u->shard, name, (size_t)(strrchr(name, '/') - name));
    }
    if (rc == TSM_OK && c != ARCHIVE_EOF)
        rc = tsm_err_set(err, TSM_ARCHIVE_FAULT, "%s", api->error_string(archive));
    return rc;
}
