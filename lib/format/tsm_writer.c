/*
 * format/tsm_writer.c: writing one TSM file.
 *
 * Blocks go straight to the file; the index is built in memory in the very bytes that it has on
 * disk, and so are the summaries of the blocks and the list of keys. When they get too long, what
 * is finished of them goes to temporary files (format/spool.h). Invariants: w->index ends with the
 * record of the current key, whose count of entries is kept up to date in place; w->summaries ends
 * with the record of the last block, which is empty until a summary comes; w->file.size is where
 * the next block goes.
 *
 * In a dense file, format/dense_writer.h writes the blocks and fills the first two of these spools.
 */
#include "format/tsm_writer.h"

#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/buf.h"
#include "base/pack.h"
#include "codec/block.h"
#include "format/dense_index.h"
#include "format/dense_summary.h"
#include "format/dense_writer.h"
#include "format/key_list.h"
#include "format/section.h"
#include "format/series_key.h"
#include "format/summary_record.h"
#include "format/tag_index_make.h"
#include "base/banned.h"

enum {
    KEY_OVERHEAD = 2 + 1 + 2, /* length, type, count */
    CRC_SIZE = 4,
    DENSE_ROWS = 1024,
};

/* InfluxDB keeps 32-bit signed offsets into the index. */
#define MAX_INDEX_SIZE ((size_t)INT32_MAX)

struct tsm_writer {
    struct tsm_file file;
    char *path, *tmp;
    struct tsm_dense_writer *dense; /* NULL: the file is TSM, or finished */
    struct tsm_buf converted;       /* a block that came in the other format */
    struct tsm_values points;       /* … */
    uint64_t tsm_index;             /* bytes that the index has, or would have in TSM */
    enum tsm_type type;             /* of the current key */
    struct tsm_spool index;
    struct tsm_spool summaries; /* a record for each block */
    struct tsm_spool keys;      /* their places, then what completes their list */
    struct tsm_spool series;    /* the index of series, when the file is finished */
    struct tsm_key_list_end all;
    struct tsm_buf key_digests;
    size_t group;           /* where the records of the last group of keys begin in index */
    size_t series_len;      /* of the current key, with the separator; 0: it has none */
    uint64_t series_due;    /* bytes that the index of series may have */
    bool summarized;        /* a summary was given */
    size_t limit;           /* of the memory for all of these */
    uint64_t max_size;      /* of the file */
    struct tsm_buf origins; /* in the bytes that they have on disk */
    size_t record;          /* where the current key's record starts in index */
    uint32_t nentries;      /* of the current key */
    bool any;               /* a key was given */
    bool finished;          /* the file is closed, under its temporary name */
    int64_t tmax;           /* of the current key's last block */
    uint64_t block;         /* offset of the last block */
};

int tsm_writer_open(const struct tsm_fs *fs, const char *path, struct tsm_writer **out,
                    struct tsm_err *err)
{
    return tsm_writer_open_as(false, fs, path, out, err);
}

int tsm_writer_open_as(bool dense, const struct tsm_fs *fs, const char *path,
                       struct tsm_writer **out, struct tsm_err *err)
{
    *out = NULL;
    char *tmp = tsm_asprintf("%s.tmp", path);
    struct tsm_writer *w = tsm_calloc(1, sizeof *w);
    int r = tsm_file_create(fs, tmp, &w->file, err);
    tsm_free(tmp);
    if (r != TSM_OK) {
        tsm_free(w);
        return r;
    }
    w->path = tsm_strdup(path);
    w->tmp = tsm_strdup(w->file.path);
    w->limit = SIZE_MAX;
    w->max_size = TSM_MAX_FILE_SIZE;
    w->index.fs = w->summaries.fs = w->keys.fs = w->series.fs = fs;
    w->all = (struct tsm_key_list_end){.tmin = INT64_MAX, .tmax = INT64_MIN};
    w->dense = dense ? tsm_dense_writer_new(&w->index, &w->summaries, w->path) : NULL;

    uint8_t header[TSM_HEADER_SIZE];
    tsm_put_be32(header, dense ? TSM_DENSE_MAGIC : TSM_MAGIC);
    header[4] = TSM_VERSION;
    r = tsm_file_write(&w->file, header, sizeof header, err);
    if (r != TSM_OK) {
        tsm_writer_abandon(w);
        return r;
    }
    *out = w;
    return TSM_OK;
}

void tsm_writer_limit_memory(struct tsm_writer *w, size_t bytes)
{
    w->limit = bytes / 2; /* the buffer doubles as it grows */
    if (w->dense)
        tsm_dense_writer_limit(w->dense, w->limit / 2);
}

void tsm_writer_limit_size(struct tsm_writer *w, uint64_t bytes)
{
    w->max_size = bytes < TSM_MAX_FILE_SIZE ? bytes : TSM_MAX_FILE_SIZE;
}

void tsm_writer_origins(struct tsm_writer *w, const struct tsm_origin *origins, size_t n,
                        struct tsm_part part)
{
    bool only = part.number == 1 && part.last;
    tsm_buf_reset(&w->origins);
    if (n == 0)
        return;
    tsm_buf_add(&w->origins, only ? TSM_ORIGINS_MAGIC : TSM_PART_MAGIC, 8);
    tsm_pack_be32(&w->origins, (uint32_t)n);
    if (!only) {
        tsm_pack_be32(&w->origins, part.number);
        tsm_pack_be32(&w->origins, part.last);
    }
    for (size_t i = 0; i < n; i++) {
        tsm_pack_be32(&w->origins, origins[i].name.generation);
        tsm_pack_be32(&w->origins, origins[i].name.level);
        tsm_pack_be64(&w->origins, origins[i].size);
        tsm_pack_be64(&w->origins, origins[i].digest);
    }
    tsm_pack_be64(&w->origins, XXH3_64bits(w->origins.data, w->origins.len));
}

/* The keys since the last group are complete. */
static void end_group(struct tsm_writer *w)
{
    size_t n = (w->all.nkeys - 1) % TSM_KEY_GROUP + 1;
    const struct tsm_buf *index = &w->index.bytes, *keys = &w->keys.bytes;
    uint8_t *p = tsm_buf_room(&w->key_digests, TSM_KEY_DIGEST);
    tsm_put_be64(p, tsm_key_group_digest((w->all.nkeys - 1) / TSM_KEY_GROUP,
                                         keys->data + keys->len - n * TSM_KEY_PLACE, n,
                                         index->data + w->group, index->len - w->group));
    w->key_digests.len += TSM_KEY_DIGEST;
    w->group = index->len;
}

/* Gives back memory when it is over its limit. A group of keys has just been completed. */
static int spill(struct tsm_writer *w, struct tsm_err *err)
{
    if (w->index.bytes.len + w->summaries.bytes.len + w->keys.bytes.len <= w->limit)
        return TSM_OK;
    w->group = 0;
    int rc = tsm_spool_spill(&w->index, w->path, ".index.tmp", err);
    if (rc == TSM_OK)
        rc = tsm_spool_spill(&w->summaries, w->path, ".summary.tmp", err);
    return rc == TSM_OK ? tsm_spool_spill(&w->keys, w->path, ".keys.tmp", err) : rc;
}

/* ---- keys and blocks ---- */

static struct tsm_str current_key(const struct tsm_writer *w)
{
    if (w->dense)
        return tsm_dense_writer_last_key(w->dense);
    const uint8_t *p = w->index.bytes.data + w->record;
    return tsm_str((const char *)p + 2, tsm_get_be16(p));
}

/* Counts what the index of series needs for a key. Its names are only counted once, as they mostly
 * are the same for all series. */
static void count_series(struct tsm_writer *w, struct tsm_str key)
{
    enum { NAMES = 64, SERIES = 4, TAG = 8 };
    struct tsm_str series, field;
    if (w->any && w->series_len && tsm_str_starts(key, tsm_str(current_key(w).p, w->series_len)))
        return;
    bool has = tsm_key_split(key, &series, &field);
    w->series_len = has ? series.n + TSM_FIELD_SEPARATOR.n : 0;
    if (!has)
        return;
    if (!w->series_due)
        w->series_due = NAMES + 4 * key.n;
    w->series_due += SERIES;
    for (size_t i = 0; i < series.n; i++)
        w->series_due += series.p[i] == ',' ? TAG : 0;
}

static int start_key(struct tsm_writer *w, struct tsm_str key, enum tsm_type type,
                     struct tsm_err *err)
{
    if (key.n > TSM_KEY_MAX)
        return tsm_err_set(err, TSM_ELIMIT, "%s: key of %zu bytes, more than %d", w->path, key.n,
                           TSM_KEY_MAX);
    if (key.n == 0)
        return tsm_err_set(err, TSM_ELIMIT, "%s: empty key", w->path);
    if (w->any && tsm_str_cmp(current_key(w), key) > 0)
        return tsm_err_set(err, TSM_ECORRUPT, "%s: key '%.*s' is not after the one before", w->path,
                           (int)(key.n < 200 ? key.n : 200), key.p);
    count_series(w, key);
    w->any = true;
    w->nentries = 0;
    w->type = type;
    if (w->dense) {
        tsm_dense_writer_key(w->dense, key, type);
        return TSM_OK;
    }
    if (w->all.nkeys && w->all.nkeys % TSM_KEY_GROUP == 0) {
        end_group(w);
        int rc = spill(w, err);
        if (rc != TSM_OK)
            return rc;
    }
    tsm_key_place_add(&w->keys.bytes,
                      (struct tsm_key_place){(uint32_t)tsm_spool_size(&w->index), w->all.nblocks});
    w->all.nkeys++;
    struct tsm_buf *index = &w->index.bytes;
    w->record = index->len;
    uint8_t *p = tsm_buf_room(index, key.n + KEY_OVERHEAD);
    tsm_put_be16(p, (uint16_t)key.n);
    memcpy(p + 2, key.p, key.n);
    p[2 + key.n] = (uint8_t)type;
    tsm_put_be16(p + 3 + key.n, 0);
    index->len += key.n + KEY_OVERHEAD;
    return TSM_OK;
}

/* Checks that a block of size bytes (with its CRC) may come next, and counts it. */
static int admit(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                 int64_t tmax, size_t size, struct tsm_err *err)
{
    if (tmin > tmax || size > UINT32_MAX || size <= CRC_SIZE)
        return tsm_err_set(err, TSM_ELIMIT, "%s: block of %zu bytes from %lld to %lld", w->path,
                           size, (long long)tmin, (long long)tmax);
    if (w->tsm_index + KEY_OVERHEAD + key.n + TSM_ENTRY_SIZE > MAX_INDEX_SIZE)
        return tsm_err_set(err, TSM_ELIMIT, "%s: index of more than 2 GiB", w->path);
    if (!w->any || !tsm_str_eq(current_key(w), key)) {
        int r = start_key(w, key, type, err);
        if (r != TSM_OK)
            return r;
    } else if (tmin <= w->tmax) {
        return tsm_err_set(err, TSM_ECORRUPT, "%s: block of key '%.*s' is not after the one before",
                           w->path, (int)(key.n < 200 ? key.n : 200), key.p);
    } else if (w->type != type) {
        return tsm_err_set(err, TSM_ECONFLICT, "%s: two types for key '%.*s'", w->path,
                           (int)(key.n < 200 ? key.n : 200), key.p);
    } else if (w->nentries == TSM_MAX_ENTRIES) {
        return tsm_err_set(err, TSM_ELIMIT, "%s: more than %d blocks for one key", w->path,
                           TSM_MAX_ENTRIES);
    }
    w->tsm_index += (w->nentries ? 0 : KEY_OVERHEAD + key.n) + TSM_ENTRY_SIZE;
    w->nentries++;
    w->tmax = tmax;
    return TSM_OK;
}

/* Adds the index entry of such a block, which goes to the end of a TSM file. */
static int add_entry(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                     int64_t tmax, size_t size, struct tsm_err *err)
{
    int r = admit(w, key, type, tmin, tmax, size, err);
    if (r != TSM_OK)
        return r;
    struct tsm_buf *index = &w->index.bytes;
    uint8_t *p = tsm_buf_room(index, TSM_ENTRY_SIZE);
    tsm_put_be64(p, (uint64_t)tmin);
    tsm_put_be64(p + 8, (uint64_t)tmax);
    tsm_put_be64(p + 16, w->file.size);
    tsm_put_be32(p + 24, (uint32_t)size);
    index->len += TSM_ENTRY_SIZE;
    tsm_put_be16(index->data + w->record + 3 + key.n, (uint16_t)w->nentries);
    w->all.nblocks++;
    w->all.tmin = tmin < w->all.tmin ? tmin : w->all.tmin;
    w->all.tmax = tmax > w->all.tmax ? tmax : w->all.tmax;
    w->block = w->file.size;
    tsm_summary_put(tsm_buf_room(&w->summaries.bytes, TSM_SUMMARY_RECORD), &(struct tsm_summary){0},
                    w->block);
    w->summaries.bytes.len += TSM_SUMMARY_RECORD;
    return TSM_OK;
}

static int add_dense(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                     int64_t tmax, const uint8_t *block, size_t len, struct tsm_err *err)
{
    struct tsm_block_parts b;
    int r = tsm_dense_split(block, len, &b, err);
    if (r == TSM_OK && (b.type != type || b.tmin != tmin || b.tmax != tmax))
        r = tsm_err_set(err, TSM_ECORRUPT, "type, first or last time differs from the index");
    if (r != TSM_OK)
        return tsm_err_wrap(err, r, "%s: block", w->path);
    r = admit(w, key, type, tmin, tmax, len + CRC_SIZE, err);
    return r != TSM_OK ? r : tsm_dense_writer_block(w->dense, &w->file, &b, err);
}

int tsm_writer_block(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                     int64_t tmax, const uint8_t *block, size_t len, struct tsm_err *err)
{
    if (tsm_block_is_dense(block, len) != (w->dense != NULL)) {
        tsm_buf_reset(&w->converted);
        int c = tsm_block_convert(&w->converted, block, len, &w->points, err);
        if (c != TSM_OK)
            return tsm_err_wrap(err, c, "%s: block", w->path);
        block = w->converted.data;
        len = w->converted.len;
    }
    if (w->dense)
        return add_dense(w, key, type, tmin, tmax, block, len, err);
    int r = add_entry(w, key, type, tmin, tmax, len + CRC_SIZE, err);
    if (r != TSM_OK)
        return r;
    uint8_t crc[CRC_SIZE];
    tsm_put_be32(crc, tsm_block_crc(block, len));
    r = tsm_file_write(&w->file, crc, sizeof crc, err);
    return r != TSM_OK ? r : tsm_file_write(&w->file, block, len, err);
}

int tsm_writer_copy(struct tsm_writer *w, struct tsm_str key, enum tsm_type type, int64_t tmin,
                    int64_t tmax, const uint8_t *crc_and_block, size_t len, struct tsm_err *err)
{
    const uint8_t *block = crc_and_block + CRC_SIZE;
    /* The block gets new checksums, which must not hide damage. */
    if (len > CRC_SIZE && (w->dense || tsm_block_is_dense(block, len - CRC_SIZE)))
        return tsm_get_be32(crc_and_block) == tsm_block_crc(block, len - CRC_SIZE)
                   ? tsm_writer_block(w, key, type, tmin, tmax, block, len - CRC_SIZE, err)
                   : tsm_err_set(err, TSM_ECORRUPT, "%s: block: checksum mismatch", w->path);
    int r = add_entry(w, key, type, tmin, tmax, len, err);
    return r != TSM_OK ? r : tsm_file_write(&w->file, crc_and_block, len, err);
}

void tsm_writer_summary(struct tsm_writer *w, const struct tsm_summary *s)
{
    struct tsm_buf *all = &w->summaries.bytes;
    if (w->dense)
        tsm_dense_writer_summary(w->dense, s);
    else
        tsm_summary_put(all->data + all->len - TSM_SUMMARY_RECORD, s, w->block);
    w->summarized = true;
}

/* What a section of this size needs. */
static uint64_t section_size(uint64_t content)
{
    return content ? TSM_SECTION_HEAD + content : 0;
}

/* The bytes behind the last block, without seal and footer. */
static uint64_t tail_size(const struct tsm_writer *w)
{
    uint64_t series = section_size(w->series_due + w->series_due / (TSM_PAGE_SIZE / 16));
    if (w->dense)
        return section_size(tsm_dense_writer_size(w->dense)) + series + w->origins.len;
    uint64_t n = w->origins.len + tsm_spool_size(&w->index);
    if (w->summarized)
        n += section_size(tsm_spool_size(&w->summaries));
    return n + section_size(tsm_key_list_size(w->all.nkeys)) + series;
}

uint64_t tsm_writer_size(const struct tsm_writer *w)
{
    if (w->finished)
        return w->file.size;
    return w->file.size + tail_size(w) + TSM_SEAL_SIZE + TSM_FOOTER_SIZE;
}

bool tsm_writer_fits(const struct tsm_writer *w, struct tsm_str key, size_t len)
{
    if (!w->any)
        return true;
    if (w->nentries == TSM_MAX_ENTRIES && tsm_str_eq(current_key(w), key))
        return false;
    size_t more = KEY_OVERHEAD + key.n + TSM_ENTRY_SIZE + (w->summarized ? TSM_SUMMARY_RECORD : 0);
    more += TSM_KEY_PLACE + TSM_KEY_DIGEST + key.n;
    /* A backup makes one TSM file of a dense one, whose index must not be too large. */
    if (w->dense && w->tsm_index + more > MAX_INDEX_SIZE)
        return false;
    if (w->dense) /* new rows and heads in all tables; the parity may double the index */
        more = 4 * key.n + DENSE_ROWS;
    return tsm_writer_size(w) + more + len <= w->max_size;
}

size_t tsm_writer_memory(const struct tsm_writer *w)
{
    return w->index.bytes.cap + w->summaries.bytes.cap + w->keys.bytes.cap + w->key_digests.cap +
           w->file.buf.cap + (w->dense ? tsm_dense_writer_memory(w->dense) : 0);
}

bool tsm_writer_empty(const struct tsm_writer *w)
{
    return !w->any;
}

/* What is not needed any more when the file is complete. */
static void release_tail(struct tsm_writer *w)
{
    tsm_dense_writer_free(w->dense);
    w->dense = NULL;
    tsm_buf_release(&w->converted);
    tsm_values_release(&w->points);
    tsm_spool_release(&w->index);
    tsm_spool_release(&w->summaries);
    tsm_spool_release(&w->keys);
    tsm_spool_release(&w->series);
    tsm_buf_release(&w->key_digests);
    tsm_buf_release(&w->origins);
}

static void free_writer(struct tsm_writer *w)
{
    release_tail(w);
    tsm_free(w->path);
    tsm_free(w->tmp);
    tsm_free(w);
}

/* Makes the index of series out of the complete index. */
static int make_series(struct tsm_writer *w, struct tsm_err *err)
{
    struct tsm_key_texts keys = {.n = w->all.nkeys};
    struct tsm_page_writer to = {
        .to = &w->series, .beside = w->path, .limit = w->limit, .err = err};
    int rc = tsm_spool_view(&w->index, &keys.index, err);
    if (rc == TSM_OK)
        rc = tsm_spool_view(&w->keys, &keys.places, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_dense_index *x = NULL;
    if (w->dense) {
        keys.dense = x = tsm_dense_index_open(keys.index, tsm_spool_size(&w->index));
        keys.n = x ? x->tables[TSM_KEYS].rows : 0;
        if (!x || tsm_dense_index_check(x, 0, keys.n)) {
            tsm_dense_index_close(x);
            return tsm_err_set(err, TSM_EIO, "%s: the index reads back differently", w->path);
        }
    }
    tsm_tag_index_make_mapped(&keys, w->index.view.data ? &w->index.view : NULL, w->limit, &to);
    tsm_dense_index_close(x);
    return tsm_page_writer_end(&to);
}

static void end_key_list(struct tsm_writer *w)
{
    struct tsm_buf *b = &w->keys.bytes;
    tsm_buf_add(b, w->key_digests.data, w->key_digests.len);
    tsm_key_list_put(tsm_buf_room(b, TSM_KEY_LIST_END), &w->all);
    b->len += TSM_KEY_LIST_END;
}

static int write_section(struct tsm_writer *w, const char *name, struct tsm_spool *content,
                         struct tsm_err *err)
{
    struct tsm_section s = {.size = tsm_spool_size(content)};
    uint8_t head[TSM_SECTION_HEAD];
    memcpy(s.name, name, sizeof s.name);
    s.digest = tsm_spool_digest(content);
    tsm_section_put(head, &s);
    int rc = tsm_file_write(&w->file, head, sizeof head, err);
    return rc == TSM_OK ? tsm_spool_write(content, &w->file, err) : rc;
}

static int write_tsm_sections(struct tsm_writer *w, struct tsm_err *err)
{
    int rc = w->summarized ? write_section(w, TSM_SUMMARY_SECTION, &w->summaries, err) : TSM_OK;
    end_group(w);
    if (rc == TSM_OK)
        rc = make_series(w, err);
    if (rc != TSM_OK)
        return rc;
    end_key_list(w);
    return write_section(w, TSM_KEY_LIST_SECTION, &w->keys, err);
}

static int write_dense_sections(struct tsm_writer *w, struct tsm_err *err)
{
    int rc = tsm_dense_writer_end(w->dense, w->file.size, err);
    if (rc == TSM_OK)
        rc = write_section(w, TSM_DENSE_SUMMARY_SECTION, &w->summaries, err);
    return rc == TSM_OK ? make_series(w, err) : rc;
}

/* An index of series that is larger than expected is left out when the file would be too large. */
static int write_sections(struct tsm_writer *w, struct tsm_err *err)
{
    int rc = w->dense ? write_dense_sections(w, err) : write_tsm_sections(w, err);
    uint64_t size = w->file.size + section_size(tsm_spool_size(&w->series)) + w->origins.len +
                    TSM_SEAL_SIZE + tsm_spool_size(&w->index) + TSM_FOOTER_SIZE;
    return rc == TSM_OK && size <= w->max_size
               ? write_section(w, TSM_TAG_INDEX_SECTION, &w->series, err)
               : rc;
}

/* Sections, origins, seal, index and footer behind the blocks. */
static int write_tail(struct tsm_writer *w, struct tsm_err *err)
{
    int rc = write_sections(w, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t index = w->file.size + w->origins.len + TSM_SEAL_SIZE;
    tsm_pack_be64(&w->index.bytes, index);
    uint8_t seal[TSM_SEAL_SIZE];
    memcpy(seal, TSM_SEAL_MAGIC, 8);
    tsm_put_be64(seal + 8, tsm_spool_digest(&w->index));
    rc = tsm_file_write(&w->file, w->origins.data, w->origins.len, err);
    if (rc == TSM_OK)
        rc = tsm_file_write(&w->file, seal, sizeof seal, err);
    return rc == TSM_OK ? tsm_spool_write(&w->index, &w->file, err) : rc;
}

int tsm_writer_finish(struct tsm_writer *w, const char **tmp, struct tsm_err *err)
{
    if (!w->any)
        return tsm_err_set(err, TSM_ELIMIT, "%s: nothing to write", w->path);
    int rc = write_tail(w, err);
    if (rc != TSM_OK)
        return rc;
    release_tail(w);
    w->finished = true;
    if (tmp)
        *tmp = w->tmp;
    return tsm_file_finish(&w->file, err);
}

int tsm_writer_install(struct tsm_writer *w, struct tsm_err *err)
{
    const struct tsm_fs *fs = w->file.fs;
    int rc = w->finished ? TSM_OK : tsm_writer_finish(w, NULL, err);
    if (rc == TSM_OK) {
        int m = fs->rename(fs->ctx, w->tmp, w->path);
        if (m < 0)
            rc = tsm_err_sys(err, -m, "rename %s to %s", w->tmp, w->path);
    }
    if (rc != TSM_OK) {
        tsm_writer_abandon(w);
        return rc;
    }
    rc = tsm_fs_sync_parent(fs, w->path, err);
    free_writer(w);
    return rc;
}

void tsm_writer_abandon(struct tsm_writer *w)
{
    if (!w)
        return;
    const struct tsm_fs *fs = w->file.fs;
    tsm_file_abandon(&w->file);
    if (w->finished)
        fs->unlink(fs->ctx, w->tmp);
    free_writer(w);
}
