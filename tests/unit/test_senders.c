/* tests/unit/test_senders.c: whose writes have come, and which ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/time.h"
#include "cluster/state/senders.h"

static const struct tsm_outcome stored = {0};

static void add(struct tsm_senders *s, uint64_t sender, uint64_t number, uint64_t first)
{
    const struct tsm_write_id id = {sender, number, first, false};
    assert_null(tsm_senders_find(s, &id));
    tsm_senders_add(s, &id, 1, &stored);
}

static bool has(const struct tsm_senders *s, uint64_t sender, uint64_t number)
{
    return tsm_senders_find(s, &(struct tsm_write_id){sender, number, 0, false}) != NULL;
}

static void a_number_counts_once(void **state)
{
    struct tsm_senders *s = tsm_senders_new();
    (void)state;
    add(s, 7, 2, 1);
    add(s, 7, 1, 1);
    add(s, 7, 4, 1);
    add(s, 8, 3, 1);
    assert_true(has(s, 7, 1) && has(s, 7, 2) && has(s, 7, 4) && has(s, 8, 3));
    assert_false(has(s, 7, 3) || has(s, 8, 1) || has(s, 0, 1));
    add(s, 7, 6, 5); /* 3 was given up */
    assert_true(has(s, 7, 3) && has(s, 7, 4) && has(s, 7, 6));
    assert_false(has(s, 7, 5));
    /* Without a sender nothing is known. */
    tsm_senders_add(s, &(struct tsm_write_id){0, 9, 9, false}, 1, &stored);
    assert_false(has(s, 0, 9));
    tsm_senders_free(s);
}

static void the_first_answer_stays(void **state)
{
    struct tsm_senders *s = tsm_senders_new(), *copy = tsm_senders_new();
    const struct tsm_write_id id = {7, 300, 2, false};
    struct tsm_buf bytes = {0}, again = {0};
    char cause[] = "field type conflict";
    (void)state;
    add(s, 9, 1, 1);
    add(s, 7, 2, 2);
    tsm_senders_add(s, &id, 5,
                    &(struct tsm_outcome){
                        .points = 9, .rejected = 3, .expired = true, .cause = tsm_str_of(cause)});
    cause[0] = 'F';
    tsm_senders_add(s, &id, 6, &stored); /* changes nothing */
    tsm_senders_encode(s, &bytes);
    assert_int_equal(tsm_senders_decode(copy, tsm_buf_view(&bytes), NULL), TSM_OK);
    const struct tsm_outcome *o = tsm_senders_find(copy, &id);
    assert_non_null(o);
    assert_true(o->points == 9 && o->rejected == 3 && o->expired &&
                tsm_str_eq(o->cause, TSM_STR("field type conflict")));
    assert_true(has(copy, 9, 1) && has(copy, 7, 1) && has(copy, 7, 2) && !has(copy, 7, 3));
    tsm_senders_encode(copy, &again);
    assert_true(tsm_str_eq(tsm_buf_view(&bytes), tsm_buf_view(&again)));
    /* What is cut between two senders is sound. */
    unsigned sound = 0;
    for (size_t n = 0; n < bytes.len; n++)
        sound += tsm_senders_decode(copy, tsm_str((char *)bytes.data, n), NULL) == TSM_OK;
    assert_int_equal(sound, 2);
    assert_false(has(copy, 7, 2));
    tsm_buf_release(&bytes);
    tsm_buf_release(&again);
    tsm_senders_free(s);
    tsm_senders_free(copy);
}

static void who_is_silent_for_a_day_is_forgotten(void **state)
{
    struct tsm_senders *s = tsm_senders_new();
    const int64_t day = 24 * TSM_HOUR;
    (void)state;
    tsm_senders_add(s, &(struct tsm_write_id){1, 1, 1, false}, 0, &stored);
    tsm_senders_add(s, &(struct tsm_write_id){2, 1, 1, false}, 1, &stored);
    tsm_senders_add(s, &(struct tsm_write_id){3, 1, 1, false}, day, &stored);
    assert_true(has(s, 1, 1) && has(s, 2, 1));
    tsm_senders_add(s, &(struct tsm_write_id){4, 1, 1, false}, day + 1, &stored);
    assert_true(!has(s, 1, 1) && has(s, 2, 1) && has(s, 3, 1));
    /* However many there are, the newest are known. */
    for (uint64_t i = 5; i < 12000; i++)
        tsm_senders_add(s, &(struct tsm_write_id){i, 1, 1, false}, day + (int64_t)i, &stored);
    assert_true(!has(s, 3, 1) && has(s, 11999, 1));
    /* What has not come is never taken for something that has. */
    for (uint64_t i = 3; i < 12000; i++)
        tsm_senders_add(s, &(struct tsm_write_id){11999, i, 1, false}, 2 * day, &stored);
    assert_true(!has(s, 11999, 2) && has(s, 11999, 11999) && !has(s, 11999, 12000));
    tsm_senders_free(s);
}

static void ids_as_text(void **state)
{
    static const char *const wrong[] = {"",      "1",      "1.2",   "1.2.",   "1.2.3", "0.2.1",
                                        "1.0.0", "1.2.1.", "a.2.1", "1.2.1 ", ".."};
    struct tsm_write_id id = {UINT64_MAX, UINT64_MAX, UINT64_MAX, false}, back;
    char text[TSM_WRITE_ID_SIZE];
    (void)state;
    tsm_write_id_print(&id, text);
    assert_true(tsm_write_id_parse(tsm_str_of(text), &back));
    assert_memory_equal(&id, &back, offsetof(struct tsm_write_id, watched) + 1);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        assert_false(tsm_write_id_parse(tsm_str_of(wrong[i]), &back));
        assert_true(!back.sender && !back.number && !back.first);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_number_counts_once),
        cmocka_unit_test(the_first_answer_stays),
        cmocka_unit_test(who_is_silent_for_a_day_is_forgotten),
        cmocka_unit_test(ids_as_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
