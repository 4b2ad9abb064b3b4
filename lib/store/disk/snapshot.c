/* store/disk/snapshot.c: meta.db and the list of files. */
#include "store/disk/snapshot.h"

#include "base/alloc.h"
#include "base/pack.h"
#include "format/tail.h"
#include "store/disk/data_dir.h"
#include "store/inventory/listing.h"
#include "base/banned.h"

enum {
    VERSION = 1,
    WITH_SENDERS = 2, /* the levels from which a snapshot has these parts */
    WITH_INVENTORY = 5,
    SHARD_MIN = 4, /* bytes of the smallest shard and file, which bound how many there can be */
    FILE_MIN = 11,
};

void tsm_snapshot_release(struct tsm_snapshot *s)
{
    for (size_t i = 0; i < s->n; i++)
        tsm_free(s->shards[i].files);
    tsm_free(s->shards);
    tsm_arena_release(&s->arena);
    *s = (struct tsm_snapshot){0};
}

static struct tsm_snapshot_shard *add_shard(struct tsm_snapshot *s)
{
    TSM_GROW(s->shards, s->n + 1, s->cap);
    s->shards[s->n] = (struct tsm_snapshot_shard){0};
    return &s->shards[s->n++];
}

void tsm_snapshot_add_shard(struct tsm_snapshot *s, const struct tsm_snapshot_shard *shard)
{
    struct tsm_snapshot_shard *to = add_shard(s);
    *to = *shard;
    to->files = NULL;
    to->cap = 0;
    TSM_GROW(to->files, shard->n, to->cap);
    for (size_t i = 0; i < shard->n; i++)
        to->files[i] = shard->files[i];
}

/* ---- bytes ---- */

#define WRAPPED TSM_STR("\0\0\0\0\0\0\0\0") /* the id of no sender */

static void put_wrapped(const struct tsm_snapshot *s, struct tsm_buf *out)
{
    struct tsm_buf all = {0};
    tsm_buf_str(&all, WRAPPED);
    tsm_pack_text(&all, s->senders);
    tsm_pack_text(&all, s->runs);
    tsm_pack_text(&all, s->inventory);
    if (s->unsent.n)
        tsm_pack_text(&all, s->unsent);
    tsm_pack_text(out, tsm_buf_view(&all));
    tsm_buf_release(&all);
}

void tsm_snapshot_encode(const struct tsm_snapshot *s, struct tsm_buf *out)
{
    tsm_buf_byte(out, VERSION);
    tsm_pack_number(out, s->index);
    tsm_pack_text(out, s->meta);
    tsm_pack_number(out, s->n);
    for (size_t i = 0; i < s->n; i++) {
        const struct tsm_snapshot_shard *shard = &s->shards[i];
        tsm_pack_text(out, shard->db);
        tsm_pack_text(out, shard->rp);
        tsm_pack_number(out, shard->shard);
        tsm_pack_number(out, shard->n);
        for (size_t j = 0; j < shard->n; j++) {
            const struct tsm_snapshot_file *f = &shard->files[j];
            tsm_pack_text(out, f->name);
            tsm_pack_number(out, f->size);
            tsm_pack_number(out, tsm_zigzag(f->mtime));
            tsm_pack_be64(out, f->digest);
        }
    }
    if (s->level >= WITH_SENDERS)
        tsm_pack_number(out, s->level);
    if (s->level >= WITH_INVENTORY && (s->inventory.n || s->unsent.n)) {
        put_wrapped(s, out);
        return;
    }
    if (s->level >= WITH_SENDERS && (s->senders.n || s->runs.n))
        tsm_pack_text(out, s->senders);
    if (s->level >= WITH_SENDERS && s->runs.n)
        tsm_pack_text(out, s->runs);
}

static bool get_file(struct tsm_unpacker *u, struct tsm_snapshot_file *f)
{
    uint64_t mtime;
    const uint8_t *digest;
    if (!tsm_unpack_text(u, &f->name) || !tsm_unpack_number(u, UINT64_MAX, &f->size) ||
        !tsm_unpack_number(u, UINT64_MAX, &mtime) || !tsm_unpack_bytes(u, 8, &digest))
        return false;
    f->mtime = tsm_unzigzag(mtime);
    f->digest = tsm_get_be64(digest);
    return true;
}

static bool get_shard(struct tsm_unpacker *u, struct tsm_snapshot_shard *s)
{
    size_t n;
    if (!tsm_unpack_text(u, &s->db) || !tsm_unpack_text(u, &s->rp) ||
        !tsm_unpack_number(u, UINT64_MAX, &s->shard) || !tsm_unpack_count(u, FILE_MIN, &n))
        return false;
    TSM_GROW(s->files, n, s->cap);
    while (s->n < n && get_file(u, &s->files[s->n]))
        s->n++;
    return s->n == n;
}

static bool is_wrapped(const struct tsm_snapshot *s)
{
    return s->level >= WITH_INVENTORY && tsm_str_starts(s->senders, WRAPPED);
}

static bool get_all(struct tsm_unpacker *u, struct tsm_snapshot *s)
{
    size_t n;
    if (!tsm_unpack_number(u, UINT64_MAX, &s->index) || !tsm_unpack_text(u, &s->meta) ||
        !tsm_unpack_count(u, SHARD_MIN, &n))
        return false;
    for (size_t i = 0; i < n; i++)
        if (!get_shard(u, add_shard(s)))
            return false;
    s->level = 1;
    if (u->p < u->end && (!tsm_unpack_number(u, UINT64_MAX, &s->level) || s->level < WITH_SENDERS))
        return false;
    if (u->p < u->end && !tsm_unpack_text(u, &s->senders))
        return false;
    if (u->p < u->end)
        return tsm_unpack_text(u, &s->runs) && u->p == u->end;
    if (!is_wrapped(s))
        return true;
    u->p = (const uint8_t *)s->senders.p + WRAPPED.n; /* a later level may add more texts */
    return tsm_unpack_text(u, &s->senders) && tsm_unpack_text(u, &s->runs) &&
           tsm_unpack_text(u, &s->inventory) && (u->p == u->end || tsm_unpack_text(u, &s->unsent));
}

int tsm_snapshot_decode(const uint8_t *p, size_t len, struct tsm_snapshot *s, struct tsm_err *err)
{
    *s = (struct tsm_snapshot){0};
    if (len == 0 || *p != VERSION)
        return tsm_err_set(err, TSM_ECORRUPT, "snapshot: unknown version");
    struct tsm_unpacker u = {p + 1, p + len};
    if (get_all(&u, s) && !is_wrapped(s))
        return TSM_OK;
    tsm_snapshot_release(s);
    return tsm_err_set(err, TSM_ECORRUPT, "snapshot: bad bytes at offset %zu", (size_t)(u.p - p));
}

/* ---- files ---- */

static bool is_wanted(const char *name)
{
    return tsm_has_suffix(name, ".tsm") || tsm_has_suffix(name, ".tsm" TSM_TAIL_SUFFIX) ||
           tsm_has_suffix(name, ".tombstone");
}

int tsm_snapshot_list_shard(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                            struct tsm_str rp, uint64_t id, struct tsm_snapshot *out,
                            struct tsm_err *err)
{
    char *path = tsm_path_shard(dir, db, rp, id);
    struct tsm_shard_listing l = {0};
    int rc = tsm_inventory_list(fs, path, TSM_LIST_UNCHECKED, &l, err);
    struct tsm_snapshot_shard *s = NULL;
    for (size_t i = 0; i < l.entries.n && rc == TSM_OK; i++) {
        struct tsm_str name = tsm_str_of(l.entries.names[i]);
        if (!is_wanted(name.p))
            continue;
        struct tsm_fs_stat st;
        bool there;
        char *file = tsm_path_join(path, l.entries.names[i]);
        rc = tsm_fs_look(fs, file, &st, &there, err);
        if (rc == TSM_OK && there && !st.is_dir && !st.is_special) {
            if (!s) {
                s = add_shard(out);
                s->db = tsm_arena_str(&out->arena, db);
                s->rp = tsm_arena_str(&out->arena, rp);
                s->shard = id;
            }
            TSM_GROW(s->files, s->n + 1, s->cap);
            s->files[s->n++] = (struct tsm_snapshot_file){tsm_arena_str(&out->arena, name), st.size,
                                                          0, st.mtime};
        }
        tsm_free(file);
    }
    tsm_shard_listing_release(&l);
    tsm_free(path);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_snapshot_list(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *meta,
                      struct tsm_snapshot *s, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < meta->ndatabases; i++) {
        const struct tsm_database *db = &meta->databases[i];
        for (size_t j = 0; j < db->nrps; j++) {
            const struct tsm_rp *rp = &db->rps[j];
            for (size_t k = 0; k < rp->ngroups; k++) {
                if (rp->groups[k].deleted_at)
                    continue;
                for (size_t m = 0; m < rp->groups[k].nshards; m++) {
                    int listed = tsm_snapshot_list_shard(fs, dir, db->name, rp->name,
                                                         rp->groups[k].shards[m], s,
                                                         rc == TSM_OK ? err : NULL);
                    rc = rc == TSM_OK ? listed : rc; /* the other shards are listed all the same */
                }
            }
        }
    }
    return rc;
}
