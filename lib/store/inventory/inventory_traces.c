/*
 * store/inventory/inventory_traces.c: detects that influxd or an older release has worked on a
 * shard, by the files that these programs write ("traces"). The journal has their digests as of its
 * last line. A missing trace proves nothing, as tsmkit removes these files too.
 */
#include "store/inventory/inventory_impl.h"

#include <inttypes.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "format/influx_wal.h"
#include "base/banned.h"

enum { LOCK_MOST = 4096, PAGE = 4096, PARTITIONS = 8 };
#define UNKNOWN UINT64_MAX

/* The digest of what could not be read. */
static uint64_t failed(int rc)
{
    return rc == TSM_ENOTFOUND ? 0 : UNKNOWN;
}

/* Segments of a series file are made in their full size, and filled from the start. */
static size_t used_bytes(const struct tsm_map_file *m)
{
    static const uint8_t zeros[PAGE];
    size_t from = 0, to = m->size / PAGE;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (memcmp(m->data + middle * PAGE, zeros, PAGE) != 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from == m->size / PAGE ? m->size : from * PAGE;
}

/* Of the name, the length and the last bytes. 0: there is no such file. */
static uint64_t digest_of(struct tsm_inventory *v, const char *folder, const char *name,
                          bool padded)
{
    struct tsm_map_file m;
    int rc = tsm_map_open(v->fs, tsm_arena_printf(&v->arena, "%s/%s", folder, name), &m, NULL);
    if (rc != TSM_OK)
        return failed(rc);
    size_t end = padded ? used_bytes(&m) : m.size, n = end < PAGE ? end : PAGE;
    uint64_t digest = XXH3_64bits(name, strlen(name)) + end;
    digest += n ? XXH3_64bits(m.data + end - n, n) : 0;
    digest = tsm_map_check(&m, TSM_OK, NULL) == TSM_OK ? digest : UNKNOWN;
    tsm_map_close(&m);
    return digest;
}

/* Of the last segment in a log's folder, or in a partition of a series file. */
static uint64_t last_segment(struct tsm_inventory *v, const char *folder, bool series)
{
    struct tsm_names names = {0};
    const char *last = NULL;
    int rc = tsm_fs_list(v->fs, folder, &names, NULL);
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        const char *name = names.names[i];
        if (series ? !name[strspn(name, "0123456789abcdef")]
                   : tsm_influx_wal_name(tsm_str_of(name), NULL))
            last = name;
    }
    uint64_t digest = last ? digest_of(v, folder, last, series) : 0;
    tsm_names_release(&names);
    return rc == TSM_OK ? digest : failed(rc);
}

static uint64_t old_lock(struct tsm_inventory *v)
{
    struct tsm_buf text = {0};
    const char *path = tsm_inventory_path(v, "delete.lock");
    int rc = tsm_fs_read_file(v->fs, path, LOCK_MOST, &text, NULL);
    bool old = text.len && !strstr(tsm_buf_cstr(&text), TSM_LOCK_MARK);
    uint64_t digest = old ? XXH3_64bits(text.data, text.len) : 0;
    tsm_buf_release(&text);
    return rc == TSM_OK ? digest : failed(rc);
}

static uint64_t series_file(struct tsm_inventory *v, const char *shard)
{
    const char *folder = tsm_arena_printf(&v->arena, "%s/data/%.*s/_series", v->dir,
                                          (int)strcspn(shard, "/"), shard);
    uint64_t sum = 0;
    if (!tsm_fs_exists(v->fs, folder))
        return 0;
    for (int i = 0; i < PARTITIONS; i++) {
        uint64_t one = last_segment(v, tsm_arena_printf(&v->arena, "%s/%02d", folder, i), true);
        if (one == UNKNOWN)
            return one;
        sum += one;
    }
    return sum;
}

static uint64_t digest_trace(struct tsm_inventory *v, enum tsm_trace trace)
{
    const char *shard = v->path + strlen(v->dir) + strlen("/" TSM_INVENTORY_FOLDER "/");
    switch (trace) {
    case TSM_TRACE_LOCK:
        return old_lock(v);
    case TSM_TRACE_FIELDS:
        return digest_of(v, v->folder, "fields.idx", false);
    case TSM_TRACE_FIELD_LOG:
        return digest_of(v, v->folder, "fields.idxl", false);
    case TSM_TRACE_LOG:
        return last_segment(v, tsm_arena_printf(&v->arena, "%s/wal/%s", v->dir, shard), false);
    case TSM_TRACE_BACKUP: /* older releases renew a backup folder, but not its inventory */
        return tsm_fs_exists(v->fs, tsm_arena_printf(&v->arena, "%s/backup.lock", v->dir))
                   ? digest_of(v, v->dir, "backup", false)
                   : 0;
    default:
        return series_file(v, shard);
    }
}

/* A failure is no evidence, now or when the file can be read again. */
static uint64_t read_trace(struct tsm_inventory *v, enum tsm_trace trace)
{
    /* With an arena of its own, as v may serve very many edits. */
    struct tsm_inventory paths = {.fs = v->fs, .folder = v->folder, .dir = v->dir, .path = v->path};
    uint64_t now = digest_trace(&paths, trace);
    tsm_inventory_release(&paths);
    return now == UNKNOWN ? v->traces[trace] : now;
}

static bool is_new(struct tsm_inventory *v, enum tsm_trace trace)
{
    uint64_t now = read_trace(v, trace);
    return now && now != v->traces[trace];
}

bool tsm_inventory_has_external_change(struct tsm_inventory *v)
{
    for (enum tsm_trace i = 0; v->id && i < TSM_TRACE_SERIES; i++)
        if (is_new(v, i))
            return tsm_fs_exists(v->fs, v->folder);
    return false;
}

bool tsm_inventory_series_changed(struct tsm_inventory *v)
{
    return v->id && v->n && is_new(v, TSM_TRACE_SERIES);
}

bool tsm_inventory_was_emptied(struct tsm_inventory *v)
{
    return v->damaged == v->n && tsm_fs_exists(v->fs, v->folder) && tsm_inventory_series_changed(v);
}

bool tsm_inventory_traces_differ(struct tsm_inventory *v)
{
    for (enum tsm_trace i = 0; v->id && i < TSM_TRACE_SERIES; i++)
        if (read_trace(v, i) != v->traces[i])
            return true;
    return false;
}

void tsm_inventory_put_traces(struct tsm_buf *items, struct tsm_inventory *v, bool all)
{
    for (enum tsm_trace i = 0; i < (all ? TSM_TRACES : TSM_TRACE_SERIES); i++) {
        uint64_t now = read_trace(v, i);
        if (now == v->traces[i])
            continue;
        tsm_buf_printf(items, " trace:%u:%" PRIu64, (unsigned)i, now);
        all = true;
    }
}
