/* The list of a shard's files, while another process removes them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "store/disk/shard_files.h"
#include "temp_dir.h"
#include "base/banned.h"

/* As a compaction that is always one step ahead. */
static int open_too_late(void *ctx, const char *path, int flags, mode_t mode)
{
    if (strstr(path, "-000000001.tsm"))
        (void)unlink(path);
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static void test_inputs_vanish_one_by_one(void **state)
{
    enum { INPUTS = 100 };
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_shard_files files = {.dir = tsm_strdup(temp_dir)};
    struct tsm_err err = {0};
    (void)state;
    for (uint32_t i = 1; i <= INPUTS + 1; i++) {
        char *path = tsm_shard_files_path(&files, (struct tsm_file_name){i, i > INPUTS ? 2 : 1});
        assert_int_equal(
            tsm_fs_link_or_copy(&fs, "tests/unit/golden/influxd-types.tsm", path, &err), TSM_OK);
        tsm_free(path);
    }
    fs.open = open_too_late;
    assert_int_equal(tsm_shard_files_refresh(&fs, &files, NULL, NULL, NULL, &err), TSM_OK);
    assert_int_equal(files.n, 1);
    assert_int_equal(files.files[0].name.generation, INPUTS + 1);
    tsm_shard_files_release(&files);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_inputs_vanish_one_by_one, make_temp, remove_temp)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
