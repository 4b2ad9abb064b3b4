/* tsm-inspect/influx_backup.c: the parts of influxd's backups, by their manifests or their
 * numbers. */
#include "tsm-inspect/influx_backup.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/sort.h"
#include "tsm-inspect/buckets_manifest.h"
#include "tsm-inspect/inspect.h"
#include "store/inspect/verify_tsm.h"
#include "base/banned.h"

enum { MANIFEST_MOST = 1 << 30 };

struct listing {
    struct tsm_verify *v;
    const char *dir;
    struct tsm_names names;
    bool *listed; /* for each name: a manifest has it */
    struct tsm_influx_backup *b;
    size_t manifest; /* of InfluxDB 2: the number of the one that is being read */
};

/* ---- names ----------------------------------------------------------------------------------- */

static bool cut_end(struct tsm_str *s, const char *end)
{
    size_t n = strlen(end);
    bool has = s->n > n && memcmp(s->p + s->n - n, end, n) == 0;
    s->n -= has ? n : 0;
    return has;
}

/* Cuts off `mark` and a number of at least so many digits. */
static bool cut_number(struct tsm_str *s, const char *mark, size_t digits, uint64_t *number)
{
    size_t n = 0;
    for (; s->n > 0 && s->p[s->n - 1] >= '0' && s->p[s->n - 1] <= '9'; s->n--)
        n++;
    return n >= digits && tsm_parse_uint(tsm_str(s->p + s->n, n), number) && cut_end(s, mark);
}

static bool parse_legacy(const char *name, struct tsm_influx_part *part)
{
    struct tsm_str s = tsm_str_of(name);
    *part = (struct tsm_influx_part){0};
    return cut_number(&s, ".", 2, &part->backup) &&
           (tsm_str_eq(s, TSM_STR("meta")) || cut_number(&s, ".", 5, &part->shard));
}

static bool is_portable_archive(const char *name)
{
    uint64_t shard;
    struct tsm_str s = tsm_str_of(name);
    return cut_end(&s, ".tar.gz") && cut_number(&s, ".s", 1, &shard);
}

static bool is_bucket_archive(const char *name)
{
    return fnmatch("[0-9]*T[0-9]*Z.[0-9]*.tar", name, 0) == 0 ||
           fnmatch("[0-9]*T[0-9]*Z.[0-9]*.tar.gz", name, 0) == 0;
}

static bool has_buckets(const struct tsm_names *names)
{
    for (size_t i = 0; i < names->n; i++)
        if (is_bucket_archive(names->names[i]) ||
            fnmatch("[0-9]*T[0-9]*Z.bolt*", names->names[i], 0) == 0)
            return true;
    return false;
}

static bool has_backup(const struct tsm_names *names, bool *portable)
{
    struct tsm_influx_part part;
    bool legacy = false, archives = false;
    *portable = has_buckets(names);
    for (size_t i = 0; i < names->n; i++) {
        *portable |= tsm_has_suffix(names->names[i], ".manifest");
        archives |= is_portable_archive(names->names[i]);
        legacy |= parse_legacy(names->names[i], &part);
    }
    *portable |= archives && !legacy;
    return *portable || legacy;
}

bool tsm_inspect_is_influx_backup(const struct tsm_fs *fs, const char *path)
{
    struct tsm_names names;
    bool portable;
    if (tsm_is_data_dir(fs, path) || tsm_fs_list(fs, path, &names, NULL) != TSM_OK)
        return false;
    bool is = has_backup(&names, &portable);
    tsm_names_release(&names);
    return is;
}

static const char *path_of(struct listing *l, const char *name)
{
    return tsm_arena_printf(&l->b->arena, "%s/%s", l->dir, name);
}

static void add_part(struct listing *l, const char *name, struct tsm_influx_part part)
{
    part.path = path_of(l, name);
    TSM_GROW(l->b->parts, l->b->n + 1, l->b->cap);
    l->b->parts[l->b->n++] = part;
}

void tsm_influx_backup_add_gap(struct tsm_influx_backup *b, uint64_t shard)
{
    struct tsm_backup_file gap = {
        .db = TSM_STR("?"), .rp = TSM_STR("?"), .shard = shard, .name = TSM_WHOLE_SHARD};
    if (shard && !tsm_manifest_gap(&b->found, &gap))
        tsm_manifest_add_gap(&b->found, &gap);
}

static int by_shard(const void *a, const void *b)
{
    const struct tsm_influx_part *x = a, *y = b;
    if (x->shard != y->shard)
        return x->shard < y->shard ? -1 : 1;
    return (x->backup > y->backup) - (x->backup < y->backup);
}

/* ---- portable -------------------------------------------------------------------------------- */

/* names.n: there is no such file. */
static size_t find_name(const struct listing *l, const char *name)
{
    size_t i = 0;
    while (i < l->names.n && strcmp(l->names.names[i], name) != 0)
        i++;
    return i;
}

/* manifest: its number among the names. */
static int add_entry(struct listing *l, size_t manifest, const json_t *entry, bool is_shard,
                     struct tsm_err *err)
{
    const char *from = l->names.names[manifest];
    const char *name = json_string_value(json_object_get(entry, "fileName"));
    json_int_t shard = is_shard ? json_integer_value(json_object_get(entry, "shardID")) : 0;
    if (!name || (is_shard && shard <= 0))
        return tsm_verify_report(l->v, TSM_FINDING_FAULT, err, "%s/%s: %s has no valid %s", l->dir,
                                 from, is_shard ? "an entry of 'files'" : "'meta'",
                                 name ? "shardID" : "fileName");
    size_t i = find_name(l, name);
    if (i == l->names.n) {
        tsm_influx_backup_add_gap(l->b, (uint64_t)shard);
        return tsm_verify_report(l->v, TSM_FINDING_FAULT, err, "%s/%s: is missing; %s lists it",
                                 l->dir, name, from);
    }
    l->listed[i] = true;
    add_part(l, name, (struct tsm_influx_part){.shard = (uint64_t)shard, .backup = manifest});
    return TSM_OK;
}

static int read_manifest(struct listing *l, const char *path, json_t **manifest,
                         struct tsm_err *err)
{
    json_error_t e;
    struct tsm_buf text = {0};
    int rc = tsm_fs_read_file(l->v->fs, path, MANIFEST_MOST, &text, err);
    if (rc == TSM_OK) {
        size_t mark = tsm_str_starts(tsm_buf_view(&text), TSM_STR("\xef\xbb\xbf")) ? 3 : 0;
        json_set_alloc_funcs(tsm_alloc, tsm_free); /* else no memory looks like damage */
        *manifest = json_loadb(tsm_buf_cstr(&text) + mark, text.len - mark, 0, &e);
        const json_t *files = json_object_get(*manifest, "files");
        if (!*manifest)
            rc = tsm_err_set(err, TSM_ECORRUPT, "%s: line %d: %s", path, e.line, e.text);
        else if (!l->b->of_buckets && !json_is_array(files) &&
                 !json_is_null(files)) /* null: there was no shard */
            rc = tsm_err_set(err, TSM_ECORRUPT, "%s: has no list 'files'", path);
    }
    tsm_buf_release(&text);
    return rc;
}

static int add_manifest(struct listing *l, size_t number, struct tsm_err *err)
{
    struct tsm_err failure;
    json_t *manifest = NULL;
    int rc = read_manifest(l, path_of(l, l->names.names[number]), &manifest, &failure) == TSM_OK
                 ? add_entry(l, number, json_object_get(manifest, "meta"), false, err)
                 : tsm_verify_failure(l->v, &failure, err);
    const json_t *files = json_object_get(manifest, "files");
    for (size_t i = 0; i < json_array_size(files) && rc == TSM_OK; i++)
        rc = add_entry(l, number, json_array_get(files, i), true, err);
    json_decref(manifest);
    return rc;
}

/* Names begin with the time. So an archive behind the last manifest is of the newest backup, or of
 * a later one whose manifest was lost or never written. One from `needed` on is a fault. */
static int report_unlisted(struct listing *l, size_t needed, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < l->names.n && rc == TSM_OK; i++)
        if (!l->listed[i] &&
            (l->b->of_buckets ? is_bucket_archive : is_portable_archive)(l->names.names[i]))
            rc = tsm_verify_report(l->v, i >= needed ? TSM_FINDING_FAULT : TSM_FINDING_NOTE, err,
                                   "%s/%s: no manifest lists it", l->dir, l->names.names[i]);
    return rc;
}

/* After a fault, the names of the files stand in for their manifest. */
static void take_unlisted(struct listing *l)
{
    for (size_t i = 0; i < l->names.n && l->b->rescue && l->v->stats.faults; i++) {
        struct tsm_influx_part part = {.backup = i};
        struct tsm_str s = tsm_str_of(l->names.names[i]);
        const char *mark = is_portable_archive(s.p) ? ".s" : ".";
        cut_end(&s, ".gz");
        if (!l->listed[i] &&
            (cut_end(&s, ".meta") || (cut_end(&s, ".tar") && cut_number(&s, mark, 1, &part.shard))))
            add_part(l, s.p, part);
    }
    tsm_sort(l->b->parts, l->b->n, sizeof *l->b->parts, by_shard);
}

static int list_portable(struct listing *l, bool incremental, struct tsm_err *err)
{
    int rc = TSM_OK;
    size_t last = 0;
    for (size_t i = 0; i < l->names.n && rc == TSM_OK; i++)
        if (tsm_has_suffix(l->names.names[i], ".manifest")) {
            last = i;
            rc = add_manifest(l, i, err);
        }
    if (rc == TSM_OK)
        rc = report_unlisted(l, incremental ? 0 : last, err);
    take_unlisted(l);
    return rc;
}

/* ---- InfluxDB 2 ------------------------------------------------------------------------------ */

static int add_shard(void *ctx, const char *bucket, uint64_t shard, const char *file,
                     struct tsm_err *err)
{
    struct listing *l = ctx;
    size_t i = find_name(l, file);
    struct tsm_influx_part part = {.shard = shard, .backup = l->manifest, .bucket = bucket};
    (void)err;
    l->listed[i] = true;
    if (i == l->names.n)
        part.missing_in = path_of(l, l->names.names[l->manifest]);
    if (bucket)
        add_part(l, file, part);
    return TSM_OK;
}

/* The file has tokens, so its owner may well have removed it. */
static int add_mappings(struct listing *l, const json_t *manifest, struct tsm_err *err)
{
    struct tsm_err failure;
    const char *name = json_string_value(
        json_object_get(json_object_get(manifest, "kv"), "fileName"));
    if (!name || find_name(l, name) == l->names.n)
        return tsm_verify_report(l->v, TSM_FINDING_NOTE, err,
                                 "%s/%s: is missing, so mappings to databases are not known",
                                 l->dir, name ? name : "*.bolt");
    return tsm_buckets_read_mappings(path_of(l, name), &l->b->buckets, &failure) == TSM_OK
               ? TSM_OK
               : tsm_verify_failure(l->v, &failure, err);
}

static int add_buckets(struct listing *l, const char *path, const json_t *manifest,
                       struct tsm_err *err)
{
    const json_t *version = json_object_get(manifest, "manifestVersion"),
                 *buckets = json_object_get(manifest, "buckets");
    if (!version && json_object_get(manifest, "meta"))
        return tsm_verify_report(l->v, TSM_FINDING_NOTE, err,
                                 "%s: left out: a backup of 1.x needs a folder of its own", path);
    if (json_integer_value(version) != 2 || !json_is_array(buckets))
        return tsm_verify_report(l->v, TSM_FINDING_UNREADABLE, err,
                                 "%s: is no manifest of version 2, which 'influx backup' writes "
                                 "from 2.1 on; the directory of 2.0 can be restored instead",
                                 path);
    int rc = l->b->buckets.n ? TSM_OK : add_mappings(l, manifest, err);
    for (size_t i = 0; i < json_array_size(buckets) && rc == TSM_OK; i++) {
        struct tsm_err failure;
        if (tsm_buckets_add_item(&l->b->buckets, json_array_get(buckets, i), add_shard, l,
                                 &failure) != TSM_OK)
            rc = tsm_verify_report(l->v, TSM_FINDING_FAULT, err, "%s: %s", path, failure.msg);
    }
    return rc;
}

static int list_buckets(struct listing *l, struct tsm_err *err)
{
    int rc = TSM_OK;
    size_t last = 0;
    for (l->manifest = l->names.n; rc == TSM_OK && l->manifest-- > 0;) {
        struct tsm_err failure;
        json_t *manifest = NULL;
        if (!tsm_has_suffix(l->names.names[l->manifest], ".manifest"))
            continue;
        const char *path = path_of(l, l->names.names[l->manifest]);
        last = last > l->manifest ? last : l->manifest;
        rc = read_manifest(l, path, &manifest, &failure) == TSM_OK
                 ? add_buckets(l, path, manifest, err)
                 : tsm_verify_failure(l->v, &failure, err);
        json_decref(manifest);
    }
    if (rc == TSM_OK && l->b->buckets.n == 0 && l->b->rescue) {
        rc = tsm_verify_report(l->v, TSM_FINDING_FAULT, err,
                               "%s: without a manifest, databases get the ids of their buckets as "
                               "names",
                               l->dir);
        l->b->of_buckets = false;
        take_unlisted(l);
        return rc;
    }
    if (rc == TSM_OK && l->b->buckets.n == 0)
        return tsm_err_set(err, l->v->stats.faults ? TSM_ECORRUPT : TSM_ENOTFOUND,
                           "%s: has no manifest with a bucket", l->dir);
    tsm_sort(l->b->parts, l->b->n, sizeof *l->b->parts, by_shard);
    for (size_t i = 1; i < l->b->n && rc == TSM_OK; i++)
        if (l->b->parts[i - 1].shard == l->b->parts[i].shard)
            rc = tsm_err_set(err, TSM_EUSAGE,
                             "%s and %s are the same shard: move the backups of each server to a "
                             "folder of their own",
                             l->b->parts[i - 1].path, l->b->parts[i].path);
    return rc == TSM_OK ? report_unlisted(l, last, err) : rc;
}

/* ---- legacy ---------------------------------------------------------------------------------- */

static int list_legacy(struct listing *l, struct tsm_err *err)
{
    struct tsm_influx_part part;
    int rc = TSM_OK;
    for (size_t i = 0; i < l->names.n; i++)
        if (parse_legacy(l->names.names[i], &part))
            add_part(l, l->names.names[i], part);
    tsm_sort(l->b->parts, l->b->n, sizeof *l->b->parts, by_shard);
    for (size_t i = 0; i < l->b->n && rc == TSM_OK; i++) {
        const struct tsm_influx_part *p = &l->b->parts[i];
        uint64_t due = i > 0 && p[-1].shard == p->shard ? p[-1].backup + 1 : 0;
        if (p->backup > due)
            tsm_influx_backup_add_gap(l->b, p->shard);
        if (p->shard && p->backup > due)
            rc = tsm_verify_report(l->v, TSM_FINDING_FAULT, err,
                                   "%.*s.%02" PRIu64 ": is missing; the next one is %s",
                                   (int)(strrchr(p->path, '.') - p->path), p->path, due, p->path);
    }
    return rc;
}

int tsm_influx_backup_list(struct tsm_verify *v, const char *dir, bool incremental,
                           struct tsm_influx_backup *b, struct tsm_err *err)
{
    struct listing l = {.v = v, .dir = dir, .b = b};
    int rc = tsm_fs_list(v->fs, dir, &l.names, err);
    if (rc == TSM_OK && !has_backup(&l.names, &b->portable))
        rc = tsm_err_set(err, TSM_ENOTFOUND,
                         "%s: is not a backup of influxd, nor a directory of InfluxDB 2", dir);
    b->of_buckets = has_buckets(&l.names);
    l.listed = tsm_calloc(l.names.n + 1, sizeof *l.listed);
    /* A failed backup of one database has a manifest, too. Only this file gives it away. */
    for (size_t i = 0; i < l.names.n && rc == TSM_OK && !b->of_buckets; i++)
        if (tsm_has_suffix(l.names.names[i], ".pending"))
            rc = tsm_verify_report(v, TSM_FINDING_FAULT, err,
                                   "%s/%s: influxd backup did not finish", dir, l.names.names[i]);
    if (rc == TSM_OK)
        rc = b->of_buckets ? list_buckets(&l, err)
             : b->portable ? list_portable(&l, incremental, err)
                           : list_legacy(&l, err);
    tsm_free(l.listed);
    tsm_names_release(&l.names);
    return rc;
}

void tsm_influx_backup_release(struct tsm_influx_backup *b)
{
    tsm_free(b->parts);
    tsm_manifest_release(&b->found);
    tsm_buckets_release(&b->buckets);
    tsm_arena_release(&b->arena);
    *b = (struct tsm_influx_backup){0};
}
