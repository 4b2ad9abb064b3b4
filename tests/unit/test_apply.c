/* Applying entries: a malformed one is rejected alone, and an unknown level stops the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "cluster/data_node_impl.h"
#include "cluster/inventory/files_impl.h"
#include "temp_dir.h"
#include "base/banned.h"

static void count_rejected(void *ctx, const char *message)
{
    *(int *)ctx += strstr(message, "is rejected") != NULL;
}

/* Frees the entry, and returns why the node applies nothing any more. */
static int apply(struct tsm_data_node *n, uint8_t *entry, const size_t *len)
{
    tsm_node_apply(n, &(struct tsm_raft_committed){.index = n->index + 1, .p = entry, .len = *len});
    tsm_free(entry);
    return tsm_node_failure(n, NULL);
}

static void only_an_unknown_level_stops_the_node(void **state)
{
    (void)state;
    int rejected = 0;
    size_t len;
    struct tsm_data_node_options opt = {
        .fs = &tsm_fs_posix, .dir = temp_dir, .log = count_rejected, .log_ctx = &rejected};
    struct tsm_data_node *n = tsm_node_new(&opt);
    struct tsm_change edit = {.map = TSM_STR("\377\377"), .now = 1};
    assert_int_equal(tsm_node_open_engine(n, &opt, NULL), TSM_OK);
    assert_int_equal(apply(n, tsm_entry_body(TSM_ENTRY_BATCH, edit.map, &len), &len), TSM_OK);
    assert_int_equal(apply(n, tsm_entry_body(TSM_ENTRY_RUNS, edit.map, &len), &len), TSM_OK);
    assert_int_equal(apply(n, tsm_entry_change(&edit, &len), &len), TSM_OK);
    assert_int_equal(rejected, 3);
    assert_int_not_equal(apply(n, tsm_entry_level(1000, &len), &len), TSM_OK);
    tsm_node_free(n);
}

static void what_is_malformed_or_overfills_a_slot_is_left_to_the_applier(void **state)
{
    (void)state;
    struct tsm_data_node_options opt = {.fs = &tsm_fs_posix, .dir = ".", .entry_max = 1000};
    struct tsm_data_node *n = tsm_node_new(&opt);
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_field field = {.name = TSM_STR("v"), .type = TSM_INTEGER};
    struct tsm_point point = {.raw_key = TSM_STR("m"), .nfields = 1};
    const struct tsm_points points = {.points = &point, .n = 1, .fields = &field, .nfields = 1};
    const struct tsm_raft_entry head = {.db = TSM_STR("db"), .now = 1};
    size_t len, bad_len, decoded = 0;
    uint8_t *good = tsm_entry_batch(e, &head, &points, 0, 1, &len);
    field.name.n = 0;
    uint8_t *bad = tsm_entry_batch(e, &head, &points, 0, 1, &bad_len);
    assert_null(tsm_node_decode(n, 0, true, bad, bad_len));
    for (int i = 0; i < 100; i++)
        decoded += tsm_node_decode(n, 0, false, good, len) != NULL;
    assert_in_range(decoded, 2, 20);
    assert_non_null(tsm_node_decode(n, 0, true, good, len));
    tsm_free(good);
    tsm_free(bad);
    tsm_entry_encoder_free(e);
    tsm_node_free(n);
}

/* Else its missing inventory counts as damage, and the member gives no snapshot and no backup. */
static void a_shard_that_comes_back_after_its_end_is_forgotten(void **state)
{
    (void)state;
    struct tsm_data_node_options opt = {.fs = &tsm_fs_posix, .dir = temp_dir};
    struct tsm_data_node *n = tsm_node_new(&opt);
    const uint64_t gone = 0; /* the only id that is not in the future of an empty catalog */
    assert_int_equal(tsm_node_open_engine(n, &opt, NULL), TSM_OK);
    struct tsm_files *f = tsm_files_new(n);
    tsm_files_follow_meta(f);
    tsm_files_take(f, TSM_STR("db"), TSM_STR("rp"), gone);
    tsm_files_follow_meta(f);
    assert_null(tsm_files_find(f, gone));
    tsm_files_free(f);
    tsm_node_free(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_malformed_or_overfills_a_slot_is_left_to_the_applier),
        cmocka_unit_test_setup_teardown(only_an_unknown_level_stops_the_node, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(a_shard_that_comes_back_after_its_end_is_forgotten,
                                        make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
