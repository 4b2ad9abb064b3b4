/* store/compact/compaction_output.c: the files that one merge writes. */
#include "store/compact/compaction_output.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

static struct tsm_output_file *last_file(const struct tsm_merge_outputs *o)
{
    return &o->files[o->n - 1];
}

/* The number of parts is known at the end only, so the last one alone says that it is the last. */
static void name_origins(const struct tsm_merge_outputs *o, bool last)
{
    tsm_writer_origins(last_file(o)->writer, o->origins, o->norigins,
                       (struct tsm_part){(uint32_t)o->n, last});
}

static int begin_file(struct tsm_merge_outputs *o, struct tsm_err *err)
{
    char text[TSM_NAME_MAX];
    struct tsm_output_file f = {.name = o->first};
    TSM_ASSERT(o->n == 0 || last_file(o)->tmp); /* the previous file is finished */
    if (o->n >= TSM_LAST_LEVEL - o->first.level)
        return tsm_err_set(err, TSM_ELIMIT, "%s: no level is left for another output", o->dir);
    f.name.level += (uint32_t)o->n;
    tsm_file_name_format(text, f.name, ".tsm");
    f.path = tsm_path_join(o->dir, text);
    int rc = tsm_writer_open_as(o->dense, o->fs, f.path, &f.writer, err);
    if (rc != TSM_OK) {
        tsm_free(f.path);
        return rc;
    }
    tsm_writer_limit_memory(f.writer, o->index_memory);
    if (o->max_size)
        tsm_writer_limit_size(f.writer, o->max_size);
    TSM_GROW(o->files, o->n + 1, o->cap);
    o->files[o->n++] = f;
    name_origins(o, false); /* they count in its size */
    return TSM_OK;
}

static int end_file(struct tsm_merge_outputs *o, bool last, struct tsm_err *err)
{
    struct tsm_output_file *f = last_file(o);
    TSM_ASSERT(f->writer && !f->tmp);
    name_origins(o, last);
    int rc = tsm_writer_finish(f->writer, &f->tmp, err);
    f->size = tsm_writer_size(f->writer);
    return rc == TSM_OK ? o->check(o->ctx, f->tmp, err) : rc;
}

int tsm_outputs_block(struct tsm_merge_outputs *o, struct tsm_str key, enum tsm_type type,
                      int64_t tmin, int64_t tmax, const uint8_t *block, size_t len,
                      const struct tsm_summary *summary, struct tsm_err *err)
{
    int rc = TSM_OK;
    bool fits = o->n > 0 && tsm_writer_fits(last_file(o)->writer, key, len);
    if (o->n > 0 && !fits)
        rc = end_file(o, false, err);
    if (rc == TSM_OK && !fits)
        rc = begin_file(o, err);
    if (rc == TSM_OK)
        rc = tsm_writer_copy(last_file(o)->writer, key, type, tmin, tmax, block, len, err);
    if (rc == TSM_OK)
        tsm_writer_summary(last_file(o)->writer, summary);
    return rc;
}

int tsm_outputs_end(struct tsm_merge_outputs *o, struct tsm_err *err)
{
    return o->n ? end_file(o, true, err) : TSM_OK;
}

int tsm_outputs_install(struct tsm_merge_outputs *o, struct tsm_err *err)
{
    int rc = TSM_OK;
    TSM_ASSERT(o->n == 0 || (last_file(o)->writer && last_file(o)->tmp)); /* all are finished */
    for (size_t i = 0; i < o->n && rc == TSM_OK; i++) {
        rc = tsm_writer_install(o->files[i].writer, err);
        o->files[i].writer = NULL;
    }
    return rc;
}

void tsm_outputs_release(struct tsm_merge_outputs *o)
{
    for (size_t i = 0; i < o->n; i++) {
        tsm_writer_abandon(o->files[i].writer);
        tsm_free(o->files[i].path);
    }
    tsm_free(o->files);
    o->files = NULL;
    o->n = o->cap = 0;
}
