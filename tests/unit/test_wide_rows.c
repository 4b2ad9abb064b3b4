/* tests/unit/test_wide_rows.c: rows of many numbers in a memtable: stages, and shared times. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "base/map.h"
#include "store/memory/column_cut.h"
#include "store/memory/memtable_impl.h"

enum { SERIES = 3, FIELDS = 5, SHARD_TIMES = 6000, SHARDS = 2, TIMES = SHARDS * SHARD_TIMES };

static const char *const keys[SERIES] = {"m,k=a", "m,k=b", "n"};
static const char *const names[FIELDS] = {"i", "f", "u", "b", "j"};
static const enum tsm_type types[FIELDS] = {TSM_INTEGER, TSM_FLOAT, TSM_UNSIGNED, TSM_BOOLEAN,
                                            TSM_INTEGER};

static struct tsm_memtable *table;
static struct tsm_field_types shard_types[SHARDS];
static struct tsm_memtable_shard shards[SHARDS];
static struct tsm_memtable_counts counts;
static size_t rejected;
static int model[SERIES][FIELDS][TIMES]; /* a value plus 1; 0: there is none */
static unsigned seed;

static int below(int n)
{
    return rand_r(&seed) % n;
}

static void begin(void)
{
    table = tsm_memtable_new();
    for (uint32_t i = 0; i < SHARDS; i++)
        shards[i] = (struct tsm_memtable_shard){.types = &shard_types[i], .index = i};
    counts = (struct tsm_memtable_counts){0};
    rejected = 0;
    memset(model, 0, sizeof model);
}

static void end(void)
{
    tsm_memtable_free(table);
    for (size_t i = 0; i < SHARDS; i++)
        tsm_field_types_release(&shard_types[i]);
}

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
    rejected++;
}

static union tsm_value value_of(int field, int v)
{
    return types[field] == TSM_FLOAT     ? (union tsm_value){.f = v}
           : types[field] == TSM_BOOLEAN ? (union tsm_value){.b = v % 2}
                                         : (union tsm_value){.i = v};
}

enum flaw { NONE, LACKS_A_FIELD, OTHER_ORDER, OTHER_TYPE, INFINITE, FLAWS };

/* Returns how many values are to be stored. */
static size_t add_row(struct tsm_points *b, int series, int t, enum flaw flaw)
{
    struct tsm_str key = tsm_str_of(keys[series]);
    uint32_t first = (uint32_t)b->nfields;
    int odd = below(FIELDS);
    for (int i = 0; i < FIELDS; i++) {
        int f = flaw == OTHER_ORDER ? (i + odd) % FIELDS : i, v = below(2) ? t : below(1 << 20);
        if (flaw == LACKS_A_FIELD && f == odd)
            continue;
        TSM_GROW(b->fields, b->nfields + 1, b->capfields);
        struct tsm_field *field = &b->fields[b->nfields++];
        *field = (struct tsm_field){tsm_str_of(names[f]), types[f], value_of(f, v)};
        if (flaw == OTHER_TYPE && f == 0)
            field->type = TSM_UNSIGNED;
        if (flaw == INFINITE && types[f] == TSM_FLOAT)
            field->value.f = INFINITY;
        if (flaw < OTHER_TYPE)
            model[series][f][t] = v + 1;
    }
    TSM_GROW(b->points, b->n + 1, b->cap);
    b->points[b->n++] = (struct tsm_point){.raw_key = key,
                                           .hash = tsm_hash(key),
                                           .time = t,
                                           .first_field = first,
                                           .nfields = (uint32_t)b->nfields - first};
    return flaw < OTHER_TYPE ? b->nfields - first : 0;
}

static void write_batch(struct tsm_points *b)
{
    const struct tsm_memtable_shard *to[TSM_MEMTABLE_GROUP];
    for (size_t i = 0; i < b->n; i++)
        to[i] = &shards[b->points[i].time / SHARD_TIMES];
    tsm_memtable_write(table, b, b->points, to, b->n, &counts, NULL, on_reject, NULL);
    tsm_points_reset(b);
}

static void check_column(const struct tsm_column *c, int series, int shard)
{
    struct tsm_cutter cutter = {0};
    struct tsm_cut_output out = {0};
    struct tsm_values v = {0};
    int f = 0, left = 0;
    while (!tsm_str_eq(c->field->name, tsm_str_of(names[f])))
        f++;
    for (int t = shard * SHARD_TIMES; t < (shard + 1) * SHARD_TIMES; t++)
        left += model[series][f][t] != 0;
    assert_int_equal(tsm_column_cut(&cutter, c, INT64_MIN, &out, NULL), TSM_OK);
    for (const struct tsm_cut_block *b = out.blocks; out.n && b < out.blocks + out.n; b++) {
        const uint8_t *bytes = b->bytes ? b->bytes : out.bytes.data + b->offset;
        assert_int_equal(tsm_block_decode(bytes, b->len, &v, NULL), TSM_OK);
        for (size_t i = 0; i < v.n; i++, left--) {
            int due = model[series][f][v.t[i]];
            union tsm_value got = tsm_values_get(&v, i), want = value_of(f, due - 1);
            assert_true(due && (types[f] == TSM_BOOLEAN ? got.b == want.b : got.u == want.u));
        }
    }
    assert_int_equal(left, 0);
    tsm_values_release(&v);
    tsm_cut_output_release(&out);
    tsm_cutter_release(&cutter);
}

/* As a reader does. */
static void check_series(int series)
{
    struct tsm_str key = tsm_str_of(keys[series]);
    const struct tsm_mem_series *s = tsm_memtable_find(table, key, tsm_hash(key));
    for (int shard = 0; shard < SHARDS; shard++) {
        struct tsm_slice slice = tsm_memtable_slice(s, (uint32_t)shard);
        assert_int_equal(slice.ncolumns, FIELDS);
        for (uint32_t i = 0; i < slice.ncolumns; i++)
            check_column(&slice.columns[i], series, shard);
    }
}

static void remove_some(int series, int t)
{
    char key[32];
    int f = below(FIELDS), from = t - below(20), first = t / SHARD_TIMES * SHARD_TIMES;
    from = from < first ? first : from;
    snprintf(key, sizeof key, "%s#!~#%s", keys[series], names[f]);
    assert_int_equal(
        tsm_memtable_remove(table, &shards[t / SHARD_TIMES], tsm_str_of(key), from, t, NULL),
        TSM_OK);
    memset(&model[series][f][from], 0, (size_t)(t - from + 1) * sizeof(int));
}

/* rarely: one row in so many is flawed, early or late. */
static void run_rows(bool regular, int rarely)
{
    struct tsm_points b = {0};
    size_t values = 0, refused = 0, staged = 0;
    begin();
    for (int i = 0; i < SERIES * SHARDS; i++)
        values += add_row(&b, i % SERIES, i / SERIES * SHARD_TIMES, NONE);
    write_batch(&b);
    for (int t = 3; t < TIMES; t += regular ? 3 : 1 + below(5)) {
        for (int s = 0; s < SERIES; s++) {
            int at = below(rarely) ? t : below(4) ? t + 3 * (below(9) - 4) : below(TIMES);
            size_t n = add_row(&b, s, at < 0 || at >= TIMES ? t : at,
                               below(rarely) ? NONE : (enum flaw)below(FLAWS));
            values += n;
            refused += n == 0;
        }
        if (b.n + SERIES <= TSM_MEMTABLE_GROUP && below(4))
            continue;
        write_batch(&b);
        for (size_t i = 0; i < table->stages.n; i++)
            staged += table->stages.all[i]->n;
        if (below(40) == 0)
            check_series(below(SERIES));
        if (below(100) == 0)
            remove_some(below(SERIES), t);
    }
    write_batch(&b);
    tsm_memtable_settle(table);
    assert_true(staged > 0);
    assert_int_equal(table->stages.gaps, 0);
    assert_int_equal(counts.points, values);
    assert_int_equal(rejected, refused);
    for (int s = 0; s < SERIES; s++)
        check_series(s);
    tsm_points_release(&b);
    end();
}

static void staged_rows_are_those_of_the_model(void **state)
{
    (void)state;
    for (unsigned run = 0; run < 12; run++) {
        seed = run;
        run_rows(run % 2, (int[]){3, 30, 1000}[run % 3]);
    }
}

static void staged_rows_count_their_gaps(void **state)
{
    struct tsm_points b = {0};
    (void)state;
    begin();
    for (int row = 0; row < 200; row++) {
        add_row(&b, 0, 10 * (row < 2 ? row : row ^ 1), NONE);
        write_batch(&b);
        assert_int_equal(tsm_memtable_shape(table).gaps, row < 2 || row % 2 ? 0 : FIELDS);
    }
    assert_int_equal(table->stages.n, 1);
    tsm_points_release(&b);
    end();
}

static void fields_share_irregular_times(void **state)
{
    enum { HOSTS = 200, ROWS = 900, WIDE = 10 };
    struct tsm_column_memory memory = {0};
    struct tsm_field_def field = {TSM_STR("f"), TSM_FLOAT};
    struct tsm_column *columns = tsm_calloc((size_t)HOSTS * WIDE, sizeof *columns);
    (void)state;
    for (int i = 0; i < HOSTS * WIDE; i++)
        columns[i] = (struct tsm_column){.field = &field, .newest = INT64_MIN};
    for (int i = 0; i < ROWS * HOSTS; i++) {
        int64_t t = i / HOSTS * INT64_C(10000000) + below(1000000);
        for (int f = 0; f < WIDE; f++)
            tsm_column_add(&memory, &columns[i % HOSTS * WIDE + f], t, (union tsm_value){.f = i});
    }
    /* 8 bytes a value, and a tenth of a time; with times of its own it would be 16 */
    assert_in_range(tsm_column_memory_bytes(&memory) / ((size_t)HOSTS * ROWS * WIDE), 8, 11);
    tsm_column_memory_release(&memory);
    tsm_free(columns);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(staged_rows_are_those_of_the_model),
        cmocka_unit_test(staged_rows_count_their_gaps),
        cmocka_unit_test(fields_share_irregular_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
