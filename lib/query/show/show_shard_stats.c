/* query/show/show_shard_stats.c: SHOW STATS FOR 'shard': the size of each shard on disk. */
#include "base/alloc.h"
#include "base/num.h"
#include "query/context/process_stats.h"
#include "query/show/show.h"
#include "query/show/show_impl.h"

#include "base/banned.h"

enum { SAMPLE = 64 }; /* blocks of a file */

/* How many bytes a value takes in the files, on average. This is an estimate: each block says how
 * many values it has, but asking all blocks would mean to read a large part of the files. */
static double value_bytes(const struct tsm_shard *s)
{
    uint64_t bytes = 0, values = 0;
    for (size_t f = 0; f < s->nfiles; f++) {
        const struct tsm_reader *r = s->files[f];
        for (size_t key = 0; key < r->nkeys; key += r->nkeys / SAMPLE + 1) {
            size_t n;
            if (tsm_reader_check_keys(r, key, key + 1, NULL) != TSM_OK)
                continue;
            struct tsm_entry e = tsm_reader_entry(r, key, tsm_reader_entries(r, key) / 2);
            if (tsm_reader_count(r, &e, &n, NULL) != TSM_OK)
                continue; /* a damaged block is reported when somebody reads its values */
            bytes += e.size;
            values += n;
        }
    }
    return values ? (double)bytes / (double)values : 0;
}

uint64_t tsm_show_disk_bytes(const struct tsm_shard *s)
{
    uint64_t bytes = 0;
    for (size_t f = 0; f < s->nfiles; f++)
        bytes += s->files[f]->map.size;
    return bytes;
}

static int give_shard(struct tsm_str database, struct tsm_str rp, const struct tsm_shard *s,
                      struct tsm_sink *sink, struct tsm_err *err)
{
    static const struct tsm_column_head columns[] = {
        {{"diskBytes", 9}, TSM_ROLE_OTHER},
        {{"numFiles", 8}, TSM_ROLE_OTHER},
        {{"valueBytes", 10}, TSM_ROLE_OTHER},
    };
    char id[TSM_NUM_MAX];
    int64_t bytes = (int64_t)tsm_show_disk_bytes(s), files = (int64_t)s->nfiles;
    double each = value_bytes(s);
    struct tsm_tag tags[] = {
        {TSM_STR("database"), database},
        {TSM_STR("id"), tsm_str(id, tsm_format_uint(id, s->id))},
        {TSM_STR("retentionPolicy"), rp},
    };
    struct tsm_cells cells[] = {
        {.type = TSM_INTEGER, .v.i = &bytes},
        {.type = TSM_INTEGER, .v.i = &files},
        {.type = TSM_FLOAT, .v.f = &each},
    };
    struct tsm_series_head head = {
        .name = TSM_STR("shard"), .tags = tags, .ntags = 3, .columns = columns, .ncolumns = 3};
    return tsm_stats_row(sink, &head, cells, err);
}

int tsm_show_shard_stats(struct tsm_query_ctx *q, struct tsm_sink *sink, struct tsm_err *err)
{
    int rc = tsm_query_ctx_meta(q, err);
    for (size_t i = 0; rc == TSM_OK && i < q->meta->ndatabases; i++) {
        const struct tsm_database *db = &q->meta->databases[i];
        for (size_t k = 0; k < db->nrps && rc == TSM_OK; k++) {
            struct tsm_shard **shards = NULL;
            size_t n = 0;
            rc = tsm_query_ctx_shards(q, db->name, db->rps[k].name, INT64_MIN, INT64_MAX, &shards,
                                      &n, err);
            for (size_t s = 0; s < n && rc == TSM_OK; s++)
                rc = give_shard(db->name, db->rps[k].name, shards[s], sink, err);
            tsm_free(shards);
        }
    }
    return rc;
}
