/* test_abbreviated.c: a sort by abbreviations gives the order of the comparison. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/abbreviated.h"

enum { MOST = 700, LONGEST = 12 };

static size_t draw(size_t below)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005U + 1442695040888963407U;
    return (size_t)(state >> 33) % below;
}

static int compare(const void *x, const void *y, const void *ctx)
{
    (void)ctx;
    return tsm_str_cmp(*(const struct tsm_str *)x, *(const struct tsm_str *)y);
}

/* The texts have few different bytes, and share the first `common` of them. */
static void sort_texts(size_t n, size_t common)
{
    static char bytes[MOST][LONGEST];
    struct tsm_str texts[MOST];
    struct tsm_abbreviated all[MOST];
    bool seen[MOST] = {0};
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < LONGEST; k++)
            bytes[i][k] = "\0a\xff"[k < common ? 1 : draw(3)];
        texts[i] = tsm_str(bytes[i], common + draw(LONGEST + 1 - common));
        all[i] = (struct tsm_abbreviated){tsm_abbreviate(texts[i]), .item = &texts[i]};
    }
    tsm_abbreviated_sort(all, n, compare, NULL);
    for (size_t i = 0; i < n; i++) {
        size_t at = (size_t)((struct tsm_str *)all[i].item - texts);
        assert_false(seen[at]);
        seen[at] = true;
        assert_true(i == 0 || compare(all[i - 1].item, all[i].item, NULL) <= 0);
    }
}

static void texts_ascend(void **state)
{
    static const size_t sizes[] = {0, 1, 2, 32, 33, MOST};
    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
        for (size_t common = 0; common <= LONGEST; common++)
            sort_texts(sizes[i], common);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(texts_ascend)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
