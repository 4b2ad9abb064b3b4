/* client/remote_copy.c: the client of /cluster/backup. */
#include "client/remote_copy.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/folder.h"
#include "backup/nested.h"
#include "backup/pin.h"
#include "backup/reserve.h"
#include "base/alloc.h"
#include "base/bytes.h"
#include "base/time.h"
#include "base/wait.h"
#include "base/banned.h"

enum { NUMBER = 8, PATH_SIZE = 192, TRIES = 100 };

/* A load balancer may choose a member that lacks the copy, or is down. Then the request is repeated
 * on a new connection, as some balancers choose only once for each. */
static int call(const struct tsm_remote_copy *c, struct tsm_client_request r, struct tsm_buf *out,
                struct tsm_err *err)
{
    struct tsm_response head;
    r.response = &head;
    for (int i = 0; i < TRIES; i++, r.once = true) {
        int rc = tsm_target_call(c->member, &r, out, err);
        bool lacks = (head.status == 404 || head.status == 503) &&
                     tsm_reason_of_text(err->msg) == TSM_REASON_EXISTENCE;
        if (rc == TSM_OK || !c->number[0] || (head.status != 502 && !lacks))
            return rc;
    }
    return tsm_err_wrap(err, TSM_EBUSY,
                        "the member has restarted, or a load balancer no longer leads to it");
}

static int ask(const struct tsm_remote_copy *c, const char *path, struct tsm_buf *out,
               struct tsm_err *err)
{
    struct tsm_client_request r = {
        .path = path, .expected = {TSM_EUNKNOWN}, .otherwise = TSM_EIO, .named = true};
    return call(c, r, out, err);
}

/* If this fails, the node drops the copy after a while, and the next read says so. */
static void tell(const struct tsm_remote_copy *c, const char *what)
{
    struct tsm_err err;
    struct tsm_client_parameter p = {what, tsm_str_of(c->number)};
    struct tsm_client_request r = {
        .path = "/cluster/copy", .parameters = &p, .nparameters = 1, .timeout = 10 * TSM_SEC};
    (void)call(c, r, NULL, &err);
}

static void *keep(void *copy)
{
    struct tsm_remote_copy *c = copy;
    while (tsm_job_wait(&c->keeper, TSM_MINUTE))
        tell(c, "keep");
    return NULL;
}

void tsm_remote_copy_close(struct tsm_remote_copy *c)
{
    tsm_job_stop(&c->keeper);
    if (c->number[0])
        tell(c, "done");
    tsm_target_free(c->member);
    tsm_manifest_release(&c->m);
    *c = (struct tsm_remote_copy){0};
}

static int take(struct tsm_remote_copy *c, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    struct tsm_snapshot s = {0};
    int rc = ask(c, "/cluster/backup", &out, err);
    if (rc == TSM_OK && out.len > NUMBER) {
        snprintf(c->number, sizeof c->number, "%" PRIu64, tsm_get_be64(out.data));
        rc = tsm_snapshot_decode(out.data + NUMBER, out.len - NUMBER, &s, err);
    } else if (rc == TSM_OK) {
        rc = tsm_err_set(err, TSM_EIO, "%s: its answer is no copy", tsm_target_name(c->member));
    }
    if (rc == TSM_OK)
        rc = tsm_manifest_from_copy(&s, &c->m, err);
    tsm_snapshot_release(&s);
    tsm_buf_release(&out);
    return rc == TSM_OK ? tsm_job_start(&c->keeper, keep, c, err) : rc;
}

int tsm_remote_copy_open(struct tsm_remote_copy *c, const struct tsm_group_map *map,
                         const struct tsm_group_entry *g, const struct tsm_client_options *opt,
                         struct tsm_err *err)
{
    int rc = tsm_err_set(err, TSM_EBUSY, "no member is known");
    for (size_t i = 0; i < g->nmembers && rc != TSM_OK; i++) {
        const struct tsm_group_entry one = {.id = g->id, .members = g->members + i, .nmembers = 1};
        rc = tsm_target_of_group(map, &one, opt, NULL, &c->member, err);
        if (rc == TSM_OK)
            rc = take(c, err);
        if (rc != TSM_OK)
            tsm_remote_copy_close(c);
    }
    return rc;
}

/* ---- files ----------------------------------------------------------------------------------- */

/* offset NULL: the digest. */
static int read_piece(const struct tsm_remote_copy *c, const struct tsm_backup_file *f,
                      const uint64_t *offset, struct tsm_buf *out, struct tsm_err *err)
{
    char path[PATH_SIZE];
    int n = snprintf(path, sizeof path, "/cluster/backup?copy=%s&file=%td&time=%" PRIu64, c->number,
                     f - c->m.files, (uint64_t)f->mtime);
    if (offset)
        snprintf(path + n, sizeof path - (size_t)n, "&offset=%" PRIu64 "&size=%" PRIu64, *offset,
                 c->io_limit);
    tsm_buf_reset(out);
    int rc = ask(c, path, out, err);
    if (rc == TSM_OK && (offset ? !out->len : out->len != NUMBER))
        rc = tsm_err_set(err, TSM_EIO, "%s: %s is cut short", tsm_target_name(c->member), f->name);
    return rc;
}

/* Asks for the digest of the bytes that the node has; 0: it cannot read them. */
static int find_digest(const struct tsm_remote_copy *c, struct tsm_backup_file *f, uint64_t *digest,
                       struct tsm_err *err)
{
    struct tsm_buf out = {0};
    *digest = 0;
    if (f->fault && !f->found)
        return TSM_OK;
    int rc = read_piece(c, f, NULL, &out, err);
    if (rc == TSM_OK)
        *digest = tsm_get_be64(out.data);
    if (rc == TSM_OK && !f->fault && (!*digest || (f->digest && f->digest != *digest))) {
        f->fault = *digest ? TSM_FAULT_CHANGED : TSM_FAULT_UNREADABLE;
        f->found = f->size;
    }
    tsm_buf_release(&out);
    return rc;
}

/* bytes: f with the size and the digest that it has on the node. */
static int download(struct tsm_remote_copy *c, const struct tsm_backup_file *f,
                    const struct tsm_backup_file *bytes, const char *path, struct tsm_err *err)
{
    struct tsm_file file = {0};
    struct tsm_buf piece = {0};
    int rc = tsm_backup_check_room(c->m.fs, bytes, path, c->reserve, err);
    if (rc == TSM_OK)
        rc = tsm_file_create(c->m.fs, path, &file, err);
    for (uint64_t at = 0; at < bytes->size && rc == TSM_OK; at += piece.len) {
        rc = read_piece(c, f, &at, &piece, err);
        if (rc == TSM_OK)
            rc = tsm_file_write(&file, piece.data, piece.len, err);
        tsm_sleep(tsm_rate_delay(&c->due, c->io_limit, piece.len), NULL);
    }
    if (rc == TSM_OK)
        rc = tsm_file_finish(&file, err);
    if (rc == TSM_OK && !tsm_content_is_at(c->m.fs, bytes, path))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: shard %" PRIu64 ": %s has a wrong digest",
                         tsm_target_name(c->member), f->shard, f->name);
    tsm_file_abandon(&file);
    tsm_buf_release(&piece);
    return rc;
}

static int pin_file(struct tsm_remote_copy *c, struct tsm_backup_file *f,
                    const struct tsm_manifest *earlier, const char *folder, const char *scratch,
                    struct tsm_err *err)
{
    struct tsm_fs_stat st;
    const struct tsm_backup_file *known = tsm_manifest_find_same(earlier, f);
    char *old = tsm_stored_path(folder, earlier->nested, f);
    const char *new = scratch ? tsm_arena_printf(&c->m.arena, "%s/%td", scratch, f - c->m.files)
                              : NULL;
    struct tsm_backup_file bytes = *f;
    /* After another time, the node looks for damage. */
    bool untouched = known && !f->fault && known->mtime == f->mtime &&
                     tsm_file_kind(f->name) == TSM_KIND_TSM;
    bytes.size = f->fault ? f->found : f->size;
    bool there = untouched && tsm_content_is_at(c->m.fs, &bytes, old);
    int rc = there ? TSM_OK : find_digest(c, f, &bytes.digest, err);
    there = there || !bytes.digest || tsm_content_is_at(c->m.fs, &bytes, old);
    c->fetched += !there;
    c->fetched_bytes += there ? 0 : bytes.size;
    if (rc == TSM_OK && new && !there)
        rc = download(c, f, &bytes, new, err);
    if (rc == TSM_OK && new &&bytes.digest)
        rc = tsm_pin_open(&c->m, f, there ? old : new, &st, err);
    tsm_free(old);
    return rc;
}

/* A shard that has lost all its files may be on a disk that is not mounted. Only the node knows. */
static int check_shard(const struct tsm_remote_copy *c, const struct tsm_backup_file *f,
                       struct tsm_err *err)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "/cluster/backup?copy=%s&shard=%" PRIu64, c->number, f->shard);
    return ask(c, path, NULL, err);
}

int tsm_remote_copy_fetch(struct tsm_remote_copy *c, const struct tsm_fs *fs, const char *folder,
                          const char *scratch, struct tsm_err *err)
{
    struct tsm_manifest earlier;
    uint64_t asked = 0; /* shard */
    int rc = scratch ? tsm_fs_make_dirs(fs, scratch, err) : TSM_OK;
    c->m.fs = fs;
    (void)tsm_backup_load(fs, folder, &earlier, NULL); /* without one, the node reads each file */
    for (size_t i = 0; i < c->m.n && rc == TSM_OK; i++)
        rc = pin_file(c, &c->m.files[i], &earlier, folder, scratch, err);
    tsm_manifest_sort(&c->m);
    for (size_t i = 0; i < earlier.n && scratch && rc == TSM_OK; i++) {
        const struct tsm_backup_file *f = &earlier.files[i];
        if (f->shard != asked && tsm_pin_lacks(&c->m, scratch, &earlier, f)) {
            asked = f->shard;
            rc = check_shard(c, f, err);
        }
    }
    c->m.mounted = rc == TSM_OK;
    tsm_manifest_release(&earlier);
    return rc;
}
