/* tests/unit/test_key_ends.c: the ends of many keys at once, in files and beside the writer. */
#include <inttypes.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "live_engine.h"
#include "store/read/key_facts.h"
#include "store/read/live.h"

#define AT(n) " 157783680000000000" #n "\n"

enum { HOSTS = 40, KEYS = 3 * HOSTS, ROUNDS = 300 };

static struct tsm_shard *open_shard(struct tsm_engine *e)
{
    struct tsm_shard *s;
    struct tsm_err err;
    must(tsm_engine_read_shard(e, TSM_STR("db"), TSM_STR("autogen"), 1, NULL, &s, &err), &err);
    return s;
}

static void flush(struct tsm_engine *e)
{
    struct tsm_err err;
    must(tsm_engine_flush(e, &err), &err);
    must(tsm_engine_wait_flushed(e, tsm_engine_mark(e), &err), &err);
}

static void find_ends(const struct tsm_shard *s, bool last, bool peek, struct tsm_key_edge *ends)
{
    uint32_t keys[KEYS];
    assert_in_range(s->nkeys, 1, KEYS);
    for (uint32_t i = 0; i < s->nkeys; i++)
        keys[i] = i;
    tsm_keys_ends(s, keys, s->nkeys, last, peek, ends);
}

/* Each key as value@time, or "?" if its blocks have to be read. */
static void expect(const struct tsm_shard *s, bool last, bool peek, const char *expected)
{
    struct tsm_key_edge ends[KEYS];
    struct tsm_buf out = {0};
    find_ends(s, last, peek, ends);
    for (size_t i = 0; i < s->nkeys; i++) {
        if (ends[i].type == TSM_NONE)
            tsm_buf_puts(&out, " ?");
        else
            tsm_buf_printf(&out, " %" PRIu64 "@%" PRId64, ends[i].value, ends[i].t % 10);
    }
    assert_string_equal(tsm_buf_cstr(&out) + 1, expected);
    tsm_buf_release(&out);
}

static void ends_in_files_and_memory(void **state)
{
    (void)state;
    struct tsm_engine *e = open_live();
    create_database(e, "db");
    put(e, "db", "m a=1i,b=2i,c=3i,s=\"x\"" AT(1) "m a=4i,b=5i,c=6i" AT(5));
    flush(e);
    struct tsm_shard *s = open_shard(e);
    expect(s, true, true, "4@5 5@5 6@5 ?");
    expect(s, false, false, "1@1 2@1 3@1 ?");
    tsm_engine_release_shard(e, s);

    put(e, "db", "m a=7i" AT(3) "m b=8i" AT(5) "m c=9i,d=t" AT(6));
    s = open_shard(e);
    expect(s, true, true, "4@5 8@5 9@6 1@6 ?");
    expect(s, true, false, "4@5 8@5 9@6 1@6 ?");
    expect(s, false, false, "? ? ? ? ?");
    tsm_engine_release_shard(e, s);
    tsm_engine_close(e);
}

static void a_peek_keeps_no_copy(void **state)
{
    (void)state;
    struct tsm_engine *e = open_live();
    create_database(e, "db");
    put(e, "db", "m a=1i,b=2i" AT(1));
    struct tsm_shard *s = open_shard(e);
    expect(s, true, true, "1@1 2@1");
    assert_null(tsm_live_copied(s, 0));
    put(e, "db", "m a=3i,b=4i" AT(2));
    expect(s, true, false, "3@2 4@2");
    put(e, "db", "m a=5i,b=6i" AT(3));
    expect(s, true, false, "3@2 4@2");
    put(e, "db", "m a=7i,b=8i,c=9i" AT(4)); /* a new field hides its row */
    expect(s, true, true, "5@3 6@3");
    tsm_engine_release_shard(e, s);
    tsm_engine_close(e);
}

static void put_round(struct tsm_engine *e, int round)
{
    struct tsm_buf lines = {0};
    for (int i = 0; i < HOSTS; i++)
        tsm_buf_printf(&lines, "m,h=%d a=%di,b=%di,c=%di 1577836800000000%03d\n", i, round, round,
                       round, round);
    put(e, "db", tsm_buf_cstr(&lines));
    tsm_buf_release(&lines);
}

static void *write_rounds(void *e)
{
    for (int round = 1; round <= ROUNDS; round++)
        put_round(e, round);
    return NULL;
}

static void rows_are_whole_beside_the_writer(void **state)
{
    (void)state;
    struct tsm_engine *e = open_live();
    struct tsm_key_edge ends[KEYS];
    pthread_t writer;
    size_t wrong = 0;
    create_database(e, "db");
    put_round(e, 0);
    struct tsm_shard *s = open_shard(e);
    assert_int_equal(pthread_create(&writer, NULL, write_rounds, e), 0);
    for (int look = 0; look < 4 * ROUNDS; look++) {
        find_ends(s, true, true, ends);
        for (size_t i = 0; i < KEYS; i++)
            wrong += ends[i].type != TSM_INTEGER || ends[i].t != ends[i - i % 3].t ||
                     ends[i].value != (uint64_t)ends[i].t % 1000;
    }
    assert_int_equal(pthread_join(writer, NULL), 0);
    assert_int_equal(wrong, 0);
    find_ends(s, true, true, ends);
    assert_int_equal(ends[KEYS - 1].value, ROUNDS);
    tsm_engine_release_shard(e, s);
    tsm_engine_close(e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(ends_in_files_and_memory, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_peek_keeps_no_copy, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(rows_are_whole_beside_the_writer, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
