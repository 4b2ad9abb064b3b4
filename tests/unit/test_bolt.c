/* tests/unit/test_bolt.c: a file that the real Bolt library wrote (golden/make_bolt.go), sound and
 * damaged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "format/bolt.h"
#include "sys/fs.h"

enum { PAGE = 512 };

struct file {
    struct tsm_buf bytes;
    struct tsm_buf read; /* all that the reader has asked for */
    struct tsm_buf rows; /* key=value, a line each */
    struct tsm_bolt bolt;
    struct tsm_err err;
};

static int load(void **state)
{
    static struct file f;
    f = (struct file){0};
    *state = &f;
    return tsm_fs_read_file(&tsm_fs_posix, "tests/fuzz/seeds/bolt/small.bolt", 1 << 20, &f.bytes,
                            NULL);
}

static int release(void **state)
{
    struct file *f = *state;
    tsm_buf_release(&f->bytes);
    tsm_buf_release(&f->read);
    tsm_buf_release(&f->rows);
    return 0;
}

static int read_bytes(void *ctx, uint64_t offset, void *p, size_t n, struct tsm_err *err)
{
    struct file *f = ctx;
    (void)err;
    assert_true(offset <= f->bytes.len && n <= f->bytes.len - offset);
    memcpy(p, f->bytes.data + offset, n);
    tsm_buf_add(&f->read, p, n);
    return TSM_OK;
}

static int add_row(void *ctx, struct tsm_str key, struct tsm_str value, struct tsm_err *err)
{
    struct file *f = ctx;
    (void)err;
    tsm_buf_printf(&f->rows, "%.*s=%.*s\n", (int)key.n, key.p, (int)value.n, value.p);
    return TSM_OK;
}

static int read_table(struct file *f, const char *table)
{
    f->bolt = (struct tsm_bolt){.read = read_bytes, .ctx = f, .size = f->bytes.len};
    tsm_buf_reset(&f->rows);
    tsm_buf_reset(&f->read);
    int rc = tsm_bolt_open(&f->bolt, &f->err);
    return rc == TSM_OK ? tsm_bolt_each(&f->bolt, table, add_row, f, &f->err) : rc;
}

static void expect_rows(struct file *f, const char *table, const char *rows)
{
    assert_int_equal(read_table(f, table), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&f->rows), rows);
    assert_null(memmem(f->read.data, f->read.len, "SECRET", 6));
}

static void tables_are_read_and_no_others(void **state)
{
    struct file *f = *state;
    struct tsm_buf want = {0};
    for (unsigned i = 0; i < 200; i++)
        tsm_buf_printf(&want, "%016x=bucket %u\n", i, i);
    expect_rows(f, "bucketsv1", tsm_buf_cstr(&want));
    tsm_buf_reset(&want);
    tsm_buf_puts(&want, "meta.db=");
    for (int i = 0; i < 2000; i++)
        tsm_buf_byte(&want, 'm');
    tsm_buf_byte(&want, '\n');
    expect_rows(f, "v1_tsm1_metadata", tsm_buf_cstr(&want));
    expect_rows(f, "dbrpv1", "key=new\n");
    expect_rows(f, "dbrp", "");
    assert_int_equal(read_table(f, "authorizationsv1"), TSM_OK);
    assert_non_null(memmem(f->read.data, f->read.len, "SECRET", 6));
    tsm_buf_release(&want);
}

static void a_torn_head_leaves_the_other_one(void **state)
{
    struct file *f = *state;
    uint8_t *p = f->bytes.data;
    size_t newer = tsm_get_le64(p + PAGE + 64) > tsm_get_le64(p + 64) ? PAGE : 0;
    p[PAGE - newer + 32] ^= 1;
    expect_rows(f, "dbrpv1", "key=new\n");
    p[newer + 32] ^= 1;
    assert_int_equal(read_table(f, "dbrpv1"), TSM_ECORRUPT);
    p[PAGE - newer + 32] ^= 1;
    expect_rows(f, "dbrpv1", "key=old\n");
}

static void a_branch_that_leads_back_or_twice_to_a_page_is_damage(void **state)
{
    struct file *f = *state;
    unsigned branches = 0;
    for (uint8_t *p = f->bytes.data; p < f->bytes.data + f->bytes.len; p += PAGE) {
        uint8_t child[8];
        if (p[8] != 1 || p[9] != 0 || memmem(p, PAGE, "0000000000", 10) == NULL)
            continue;
        branches++;
        memcpy(child, p + 24, 8);
        memcpy(p + 24, p, 8);
        assert_int_equal(read_table(f, "bucketsv1"), TSM_ECORRUPT);
        assert_non_null(strstr(f->err.msg, "in a circle"));
        memcpy(p + 24, p + 40, 8);
        assert_int_equal(read_table(f, "bucketsv1"), TSM_ECORRUPT);
        assert_non_null(strstr(f->err.msg, "out of order"));
        memcpy(p + 24, child, 8);
    }
    assert_true(branches >= 3);
}

static void no_changed_byte_leads_out_of_the_file(void **state)
{
    struct file *f = *state;
    unsigned found = 0;
    for (size_t i = 0; i < f->bytes.len; i++) {
        if (i % PAGE >= 96) /* headers, and the first entries */
            continue;
        f->bytes.data[i] ^= (uint8_t)(0x81 + i % 7);
        int rc = read_table(f, "bucketsv1");
        assert_true(rc == TSM_OK || rc == TSM_ECORRUPT);
        assert_true(f->read.len <= 2 * f->bytes.len);
        found += rc == TSM_ECORRUPT;
        f->bytes.data[i] ^= (uint8_t)(0x81 + i % 7);
    }
    assert_true(found > 1000);
}

static void a_file_that_is_cut_gives_all_rows_or_an_error(void **state)
{
    struct file *f = *state;
    assert_int_equal(read_table(f, "bucketsv1"), TSM_OK);
    size_t all = f->rows.len;
    for (; f->bytes.len >= 37; f->bytes.len -= 37) {
        int rc = read_table(f, "bucketsv1");
        assert_true(rc == TSM_ECORRUPT || (rc == TSM_OK && f->rows.len == all));
    }
    assert_int_equal(read_table(f, "bucketsv1"), TSM_ECORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(tables_are_read_and_no_others, load, release),
        cmocka_unit_test_setup_teardown(a_torn_head_leaves_the_other_one, load, release),
        cmocka_unit_test_setup_teardown(a_branch_that_leads_back_or_twice_to_a_page_is_damage, load,
                                        release),
        cmocka_unit_test_setup_teardown(no_changed_byte_leads_out_of_the_file, load, release),
        cmocka_unit_test_setup_teardown(a_file_that_is_cut_gives_all_rows_or_an_error, load,
                                        release),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
