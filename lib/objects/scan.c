/* objects/scan.c: opens the files, and lets the executor read them. */
#include "objects/scan.h"

#include "base/alloc.h"
#include "base/pack.h"
#include "base/time.h"
#include "query/context/options.h"
#include "query/exec/source.h"
#include "sys/machine.h"
#include "base/banned.h"

enum { MEMORY = 256 << 20 }; /* bytes, for one question; less on a small machine */

struct scan {
    size_t most; /* bytes of the answer */
    char **paths;
    size_t npaths;
    struct tsm_str question;
    struct tsm_buf *answer;
};

static int find_files(const struct tsm_object_dir *d, struct tsm_str text, struct scan *s,
                      struct tsm_err *err)
{
    struct tsm_unpacker u = {(const uint8_t *)text.p, (const uint8_t *)text.p + text.n};
    uint64_t most;
    size_t n = 0;
    bool good = tsm_unpack_number(&u, SIZE_MAX, &most) && tsm_unpack_count(&u, 1, &n) && n;
    s->paths = tsm_calloc(n + 1, sizeof *s->paths);
    for (size_t i = 0; i < n && good; i++) {
        struct tsm_str name;
        good = tsm_unpack_text(&u, &name) && tsm_object_name_is_good(name);
        int rc = good ? tsm_object_path(d, name, &s->paths[i], err) : TSM_OK;
        if (rc != TSM_OK)
            return rc;
        s->npaths = i + 1;
    }
    if (!good || !tsm_unpack_text(&u, &s->question) || u.p != u.end)
        return tsm_err_set(err, TSM_ECORRUPT, "the question cannot be read");
    s->most = (size_t)most;
    return TSM_OK;
}

static int put(void *ctx, const void *p, size_t n, struct tsm_err *err)
{
    struct scan *s = ctx;
    if (s->answer->len + n > s->most)
        return tsm_err_set(err, TSM_ELIMIT, "the answer has more than %zu bytes", s->most);
    tsm_buf_add(s->answer, p, n);
    return TSM_OK;
}

int tsm_objects_scan(const struct tsm_fs *fs, const struct tsm_object_dir *d,
                     struct tsm_str question, struct tsm_query_control *control,
                     struct tsm_buf *answer, struct tsm_err *err)
{
    struct scan s = {.answer = answer};
    struct tsm_output out;
    tsm_output_init_put(&out, put, &s);
    int rc = find_files(d, question, &s, err);
    if (rc == TSM_OK) {
        uint64_t memory = MEMORY;
        tsm_memory_fit(&memory, 6, 16);
        struct tsm_query_options opt = {
            .fs = fs,
            .files = s.paths,
            .nfiles = s.npaths,
            .now = tsm_now(),
            .jobs = tsm_cpu_count(),
            .memory = memory,
            .control = control,
        };
        struct tsm_sink *sink = tsm_rows_writer_new(&out);
        rc = tsm_source_answer(&opt, s.question, sink, err);
        if (rc == TSM_OK)
            rc = tsm_rows_writer_finish(sink, TSM_OK, 0, NULL, err);
        else
            tsm_rows_writer_free(sink);
        if (rc == TSM_OK)
            rc = tsm_output_flush(&out, err);
    }
    tsm_output_release(&out);
    for (size_t i = 0; i < s.npaths; i++)
        tsm_free(s.paths[i]);
    tsm_free(s.paths);
    return rc;
}
