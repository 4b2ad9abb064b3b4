/* tests/unit/test_repeats.c: the shortcuts for repeated strings give what comparing each one does.
 * The strings differ in a single byte, at every place of every length. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "codec/repeats.h"
#include "codec/string.h"
#include "codec/time.h"

enum { ROUNDS = 400, MOST = 1500 };

static unsigned seed = 1;
static struct tsm_str strings[MOST];

static size_t below(size_t n)
{
    return n ? (size_t)rand_r(&seed) % n : 0;
}

/* Each has an allocation of its exact size, so that a sanitizer sees a read beyond it. */
static size_t fill(int round)
{
    size_t n = 1 + below(MOST), length = round % 10 ? (size_t)round % 41 : 126 + below(4);
    size_t run = (size_t[]){1, 3, 40}[below(3)];
    for (size_t i = 0; i < n; i++) {
        bool again = i && below(run);
        size_t size = again ? strings[i - 1].n : length + (below(4) == 0);
        char *p = memset(malloc(size + !size), round % 3 ? 'a' : (int)size, size);
        if (again)
            memcpy(p, strings[i - 1].p, size);
        else if (size && below(2))
            p[below(size)] = (char)0xe1;
        strings[i] = tsm_str(p, size);
    }
    return n;
}

static void release(size_t n)
{
    while (n--)
        free((char *)strings[n].p);
}

static void check(const struct tsm_str *s, size_t n)
{
    uint32_t first[MOST];
    uint8_t nulls[MOST], same[MOST];
    struct tsm_str word = s[below(n)];
    bool gaps = below(2);
    for (size_t i = 0; i < n; i++)
        nulls[i] = gaps && below(5) == 0;
    tsm_find_repeats(s, gaps ? nulls : NULL, n, first);
    tsm_find_word(s, n, word, same);
    for (size_t i = 0; i < n; i++) {
        bool follows = i && !nulls[i] && !nulls[i - 1] && tsm_str_eq(s[i], s[i - 1]);
        assert_true(first[i] <= i && first[first[i]] == first[i]);
        assert_true(tsm_str_eq(s[i], s[first[i]]) && (first[i] < i || !follows));
        assert_true(first[i] == i || (!nulls[i] && !nulls[first[i]]));
        assert_int_equal(same[i], tsm_str_eq(s[i], word));
    }
}

static void only_equal_strings_are_taken_for_each_other(void **state)
{
    static struct tsm_str decoded[MOST];
    (void)state;
    for (int round = 0; round < ROUNDS; round++) {
        struct tsm_buf block = {0}, text = {0};
        size_t n = fill(round);
        check(strings, n);
        assert_int_equal(tsm_string_encode(&block, strings, n, NULL), TSM_OK);
        assert_int_equal(tsm_string_decode(block.data, block.len, &text, decoded, n - 1, NULL),
                         TSM_ECORRUPT);
        assert_int_equal(tsm_string_decode(block.data, block.len, &text, decoded, n, NULL), TSM_OK);
        for (size_t i = 0; i < n; i++)
            assert_true(tsm_str_eq(decoded[i], strings[i]));
        check(decoded, n);
        tsm_buf_release(&block);
        tsm_buf_release(&text);
        release(n);
    }
}

static void a_repeated_time_is_found_at_every_place(void **state)
{
    int64_t t[40];
    (void)state;
    for (size_t n = 0; n <= 40; n++) {
        for (size_t i = 0; i < n; i++)
            t[i] = (int64_t)i - 20;
        assert_true(tsm_times_ascend(t, n));
        for (size_t i = 1; i < n; t[i++]++) {
            t[i]--;
            assert_false(tsm_times_ascend(t, n));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_equal_strings_are_taken_for_each_other),
        cmocka_unit_test(a_repeated_time_is_found_at_every_place)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
