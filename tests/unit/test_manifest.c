/* tests/unit/test_manifest.c: the bytes of a backup's manifest, and the names of objects. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/content.h"

static const struct tsm_backup_file FILES[] = {
    {.db = {"plant", 5},
     .rp = {"raw", 3},
     .shard = 1,
     .name = "000000001-000000002.tsm",
     .size = 900,
     .digest = 7,
     .mtime = 5,
     .state = TSM_FILE_EVICTED},
    {.db = {"plant", 5},
     .rp = {"raw", 3},
     .shard = 1,
     .name = "_00001.wal",
     .size = 30,
     .digest = UINT64_MAX},
    {.db = {".a ~b", 5},
     .rp = {"raw", 3},
     .shard = 12,
     .name = "000000001-000000002.tombstone",
     .size = 40,
     .digest = 9},
};
enum { N = sizeof FILES / sizeof *FILES };

static struct tsm_buf encode(const struct tsm_backup_file *files, size_t n)
{
    struct tsm_manifest m = {.meta.cluster_id = 77,
                             .time = 11,
                             .grace = 12,
                             .pin = TSM_STR("pin"),
                             .pool = TSM_STR("url")};
    struct tsm_buf bytes = {0};
    for (size_t i = 0; i < n; i++)
        tsm_manifest_add(&m, &files[i]);
    tsm_manifest_encode(&m, &bytes);
    tsm_manifest_release(&m);
    return bytes;
}

static void comes_back_as_it_was(void **state)
{
    struct tsm_buf bytes = encode(FILES, N);
    struct tsm_manifest m;
    (void)state;
    assert_int_equal(tsm_manifest_decode(tsm_buf_view(&bytes), false, &m, NULL), TSM_OK);
    tsm_buf_release(&bytes);
    assert_true(m.n == N && m.time == 11 && m.grace == 12 && m.meta.cluster_id == 77);
    assert_string_equal(m.pin.p, "pin");
    assert_string_equal(m.pool.p, "url");
    for (size_t i = 0; i < N; i++) {
        const struct tsm_backup_file *f = tsm_manifest_find_same(&m, &FILES[i]);
        assert_true(f && f->state == FILES[i].state && f->mtime == FILES[i].mtime);
    }
    tsm_manifest_release(&m);
}

/* Also where a manifest without a checksum would be accepted. */
static void each_flipped_bit_is_noticed(void **state)
{
    struct tsm_buf bytes = encode(FILES, N);
    struct tsm_manifest m;
    (void)state;
    for (size_t bit = 0; bit < bytes.len * 8; bit++) {
        bytes.data[bit / 8] ^= 1 << bit % 8;
        assert_int_equal(tsm_manifest_decode(tsm_buf_view(&bytes), true, &m, NULL), TSM_ECORRUPT);
        bytes.data[bit / 8] ^= 1 << bit % 8;
    }
    tsm_buf_release(&bytes);
}

static void no_name_leads_elsewhere(void **state)
{
    struct tsm_backup_file files[] = {FILES[0], FILES[0], FILES[0]};
    struct tsm_manifest m;
    (void)state;
    files[0].db = TSM_STR("..");
    files[1].name = "../a.tsm";
    files[2].name = "lock";
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        struct tsm_buf bytes = encode(&files[i], 1);
        assert_int_equal(tsm_manifest_decode(tsm_buf_view(&bytes), false, &m, NULL), TSM_ECORRUPT);
        tsm_buf_release(&bytes);
    }
}

static void an_object_tells_its_file(void **state)
{
    static const char *const others[] = {"~list/a", "a/b/1/photo.tsm",
                                         "a/b/c/1-0000000000000007.tsm",
                                         "inner/a/b/1/1-0000000000000007.tsm", ""};
    struct tsm_manifest m = {0};
    struct tsm_buf name = {0};
    (void)state;
    assert_string_equal(tsm_object_name(&name, &FILES[0]),
                        "plant/raw/1/000000001-000000002-0000000000000007.tsm");
    for (size_t i = 0; i < N; i++) {
        struct tsm_pool_entry e = {.name = tsm_object_name(&name, &FILES[i]),
                                   .size = FILES[i].size};
        assert_true(tsm_object_add_file(&m, &e));
        assert_non_null(tsm_manifest_find_same(&m, &FILES[i]));
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(tsm_object_add_file(&m, &(struct tsm_pool_entry){.name = (char *)others[i]}));
    tsm_manifest_release(&m);
    tsm_buf_release(&name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comes_back_as_it_was),
        cmocka_unit_test(each_flipped_bit_is_noticed),
        cmocka_unit_test(no_name_leads_elsewhere),
        cmocka_unit_test(an_object_tells_its_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
