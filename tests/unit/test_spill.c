/* tests/unit/test_spill.c: claims that overlap, a ring that wraps, and a disk that is full. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "temp_dir.h"

#include "pool/spill.h"

enum { RING = 32 << 20, PIECE = 3 << 20, FIT = RING / PIECE };

static const struct tsm_remote_object object = {.size = 1 << 30, .digest = 7};
static uint8_t bytes[PIECE];

static uint8_t byte_at(uint64_t offset)
{
    return (uint8_t)(offset % 251);
}

/* Fetches what is missing of a range. Returns how many bytes that were. */
static uint64_t fill(struct tsm_spill *s, uint64_t offset, uint64_t size)
{
    struct tsm_spill_claim c[4];
    uint64_t sum = 0;
    size_t n = tsm_spill_claim(s, &object, (struct tsm_range){offset, size}, c, 4);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < c[i].range.size; k++)
            bytes[k] = byte_at(c[i].range.offset + k);
        tsm_spill_write(s, &c[i], c[i].range.offset, bytes, c[i].range.size);
        tsm_spill_land(s, &c[i], true);
        sum += c[i].range.size;
    }
    return sum;
}

/* Whether a range is there. Fails the test if it has wrong bytes. */
static bool has(struct tsm_spill *s, uint64_t offset, uint64_t size)
{
    bool found = tsm_spill_read(s, &object, (struct tsm_range){offset, size}, bytes);
    for (size_t k = 0; found && k < size; k++)
        if (bytes[k] != byte_at(offset + k))
            fail_msg("byte %zu is wrong", k);
    return found;
}

static int little_space(void *ctx, const char *path, uint64_t *free_bytes, uint64_t *total)
{
    (void)ctx, (void)path;
    *free_bytes = *total = 4 * (uint64_t)RING;
    return 0;
}

static ssize_t no_space(void *ctx, int fd, const void *p, size_t n, off_t offset)
{
    (void)ctx, (void)fd, (void)p, (void)n, (void)offset;
    return -ENOSPC;
}

static void only_missing_bytes_are_claimed(void **state)
{
    struct tsm_spill *s = tsm_spill_new(&tsm_fs_posix, temp_dir);
    struct tsm_remote_object other = {.size = 1000, .digest = 6};
    (void)state;
    tsm_spill_hold(s);
    tsm_spill_hold(s);
    assert_int_equal(fill(s, 300, 100), 100);
    assert_int_equal(fill(s, 100, 100), 100);
    assert_false(has(s, 150, 200));
    assert_int_equal(fill(s, 50, 400), 200);
    assert_false(tsm_spill_read(s, &other, (struct tsm_range){100, 10}, bytes));
    tsm_spill_release(s);
    assert_true(has(s, 60, 390));
    tsm_spill_release(s);
    assert_false(has(s, 100, 1));
    tsm_spill_free(s);
}

static void a_full_ring_drops_its_oldest_bytes(void **state)
{
    struct tsm_fs fs = tsm_fs_posix;
    (void)state;
    fs.space = little_space;
    for (int on_disk = 0; on_disk < 2; on_disk++) {
        struct tsm_spill *s = tsm_spill_new(&fs, on_disk ? temp_dir : NULL);
        assert_false(tsm_spill_room(s).scarce);
        for (uint64_t i = 0; i < 25; i++) {
            assert_int_equal(fill(s, i * PIECE, PIECE), PIECE);
            for (uint64_t age = 0; age <= i; age++) {
                bool found = has(s, (i - age) * PIECE, 1000);
                assert_true(found ? age < FIT : age > FIT / 2);
            }
        }
        assert_true(tsm_spill_room(s).scarce);
        tsm_spill_free(s);
    }
}

static void a_slow_request_keeps_its_place(void **state)
{
    struct tsm_spill *s = tsm_spill_new(&tsm_fs_posix, NULL);
    struct tsm_spill_claim slow;
    (void)state;
    assert_int_equal(tsm_spill_claim(s, &object, (struct tsm_range){0, PIECE}, &slow, 1), 1);
    for (uint64_t i = 1; i <= FIT; i++)
        assert_int_equal(fill(s, i * PIECE, PIECE), i < FIT ? PIECE : 0);
    tsm_spill_land(s, &slow, false);
    assert_false(has(s, 0, 1));
    assert_int_equal(fill(s, 0, PIECE), PIECE);
    tsm_spill_free(s);
}

static void a_full_disk_ends_reading_ahead(void **state)
{
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_spill *s = tsm_spill_new(&fs, temp_dir);
    (void)state;
    fs.space = little_space;
    tsm_spill_hold(s);
    fill(s, 0, 100);
    fs.pwrite = no_space;
    fill(s, 100, 100);
    assert_true(has(s, 0, 100));
    assert_false(has(s, 100, 100));
    assert_int_equal(fill(s, 200, 100), 0);
    tsm_spill_release(s);
    fs.pwrite = tsm_fs_posix.pwrite;
    fill(s, 200, 100);
    assert_true(has(s, 200, 100));
    tsm_spill_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_missing_bytes_are_claimed, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_full_ring_drops_its_oldest_bytes, make_temp, remove_temp),
        cmocka_unit_test(a_slow_request_keeps_its_place),
        cmocka_unit_test_setup_teardown(a_full_disk_ends_reading_ahead, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
