/*
 * tests/fuzz/fuzz_portion.c: a request and a page of a move from any bytes. The input is a text
 * with the request, and then the page. What decodes can be encoded again. The records of the page
 * go into an empty engine, which has the same values before and after a flush, and serves the
 * request.
 */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/engine/import.h"
#include "store/engine/page.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(bool sound)
{
    if (!sound)
        abort();
}

static void check_same(struct tsm_buf *x, struct tsm_buf *y)
{
    check(tsm_str_eq(tsm_buf_view(x), tsm_buf_view(y)));
    tsm_buf_release(x);
    tsm_buf_release(y);
}

static bool decode_request(struct tsm_str bytes, struct tsm_portion_request *r)
{
    struct tsm_portion_request again;
    struct tsm_buf x = {0}, y = {0};
    if (!tsm_portion_request_unpack(bytes, r))
        return false;
    tsm_portion_request_pack(&x, r);
    check(tsm_portion_request_unpack(tsm_buf_view(&x), &again));
    tsm_portion_request_pack(&y, &again);
    check_same(&x, &y);
    return true;
}

static bool decode_page(struct tsm_str bytes, struct tsm_portion_page *p)
{
    struct tsm_portion_page again;
    struct tsm_buf x = {0}, y = {0};
    if (!tsm_portion_page_unpack(bytes, p))
        return false;
    tsm_portion_page_pack(&x, p);
    check(tsm_portion_page_unpack(tsm_buf_view(&x), &again));
    tsm_portion_page_pack(&y, &again);
    check_same(&x, &y);
    return true;
}

static void import(struct tsm_engine *e, const struct tsm_portion *p, struct tsm_str records)
{
    int rc = tsm_engine_import(e, p, records, NULL);
    check(rc == TSM_OK || rc == TSM_EQUERY || rc == TSM_ECONFLICT);
}

/* Only the numbers of the page outlive the call. */
static int serve(struct tsm_engine *e, const struct tsm_portion_request *r,
                 struct tsm_portion_page *page)
{
    struct tsm_page_reader *reader = NULL;
    struct tsm_err err;
    int rc = tsm_page_open(e, r, &reader, &err);
    if (rc == TSM_OK)
        rc = tsm_page_read(reader, page, &err);
    tsm_page_close(reader);
    return rc;
}

static void store(struct tsm_engine *e, const struct tsm_portion_request *r,
                  const struct tsm_portion_page *page)
{
    struct tsm_portion_request all = {r->portion, TSM_WANT_CHECK, .most = UINT64_MAX};
    struct tsm_portion_page before, after;
    all.portion.database = TSM_STR("d");
    all.portion.rp = TSM_STR("autogen");
    all.portion.created = 0;
    all.portion.tmin = INT64_MIN;
    all.portion.tmax = INT64_MAX;
    import(e, &all.portion, page->tapped);
    import(e, &all.portion, page->records);
    check(serve(e, &all, &before) == TSM_OK);
    check(tsm_engine_sync(e, NULL) == TSM_OK);
    check(serve(e, &all, &after) == TSM_OK);
    check(before.values == after.values && before.digest == after.digest);
    int rc = r->want < TSM_WANT_TAP ? serve(e, r, &after) : TSM_OK;
    check(rc == TSM_OK || rc == TSM_ENOTFOUND);
}

static int create(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    (void)ctx;
    return tsm_meta_create_database(m, TSM_STR("d"), NULL, err);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st, (void)kind, (void)at;
    return remove(path);
}

static int skip_sync(void *ctx, int fd)
{
    (void)ctx, (void)fd;
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tsm_unpacker u = tsm_portion_bytes(tsm_str((const char *)data, size));
    struct tsm_portion_request request;
    struct tsm_portion_page page;
    struct tsm_str first;
    if (!tsm_unpack_text(&u, &first) || !decode_request(first, &request) ||
        !decode_page(tsm_str((const char *)u.p, (size_t)(u.end - u.p)), &page))
        return 0;
    char dir[] = "/tmp/fuzz_portion.XXXXXX";
    struct tsm_fs fs = tsm_fs_posix;
    fs.fsync = fs.fdatasync = skip_sync;
    const struct tsm_engine_options options = {
        .dir = mkdtemp(dir), .holder = "fuzz", .memory = 64 << 20, .jobs = 1};
    struct tsm_engine *e;
    check(options.dir && tsm_engine_open(&fs, &options, &e, NULL) == TSM_OK);
    check(tsm_engine_change_meta(e, create, NULL, NULL) == TSM_OK);
    store(e, &request, &page);
    tsm_engine_close(e);
    check(nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
    return 0;
}
