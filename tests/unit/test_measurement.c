/* test_measurement.c: what a shard has of a measurement, and which series have a tag with a value.
 * */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/sort.h"
#include "format/tag_list.h"
#include "shard_maker.h"
#include "store/read/choice.h"
#include "store/read/series_count.h"
#include "temp_dir.h"

enum { SERIES = 300 };

/* cpu with the tags a, b or both; values have escapes, and some are the beginning of others. */
static int by_key(const void *x, const void *y)
{
    return strcmp(((const struct made_value *)x)->key, ((const struct made_value *)y)->key);
}

static struct tsm_shard *make_shard(void)
{
    static char keys[2 * SERIES][80];
    struct made_value items[2 * SERIES + 1] = {{"cpu$,a=1#!~#v", TSM_FLOAT, 1, 1}};
    size_t n = 1;
    for (int i = 0; i < SERIES; i++)
        for (int f = 0; f < 2; f++, n++) {
            char a[20] = "", b[20] = "";
            if (i % 3)
                snprintf(a, sizeof a, ",a=%s%d", i % 5 ? "x" : "x\\ ", i % 7);
            if (i % 4)
                snprintf(b, sizeof b, ",b=%d", i % 11);
            snprintf(keys[n - 1], sizeof keys[0], "cpu%s%s,c=%03d#!~#%s", a, b, i, f ? "v" : "u");
            items[n] = (struct made_value){keys[n - 1], TSM_FLOAT, 1, 1};
        }
    tsm_sort(items, n, sizeof *items, by_key);
    make_file(temp_dir, "000000001-000000001.tsm", items, n);
    struct tsm_shard *s;
    assert_int_equal(tsm_shard_open(&tsm_fs_posix, temp_dir, NULL, NULL, &s, NULL), TSM_OK);
    return s;
}

static void take_value(void *set, struct tsm_str value)
{
    size_t n = ((struct tsm_name_set *)set)->n;
    assert_int_equal(tsm_name_set_add(set, value, 0), n);
}

static void expect_values(const struct tsm_shard *s, const struct tsm_measurement *m, size_t tag,
                          const char *expected)
{
    struct tsm_name_set set = {0};
    struct tsm_arena a = {0};
    const char *text = "";
    size_t n;
    assert_true(tsm_measurement_values(s, m, tag, take_value, &set, &a));
    for (const struct tsm_str *v = tsm_name_set_list(&set, &a, &n); n--; v++)
        text = tsm_arena_printf(&a, "%s%.*s|", text, (int)v->n, v->p);
    assert_string_equal(text, expected);
    tsm_name_set_release(&set);
    tsm_arena_release(&a);
}

/* False: all series have to be looked at. */
static bool select_equal(const struct tsm_shard *s, const struct tsm_measurement *m,
                         const char *tag, const char *value, struct tsm_series_numbers *found)
{
    struct tsm_wanted w = {
        .kind = TSM_WANT_EQUAL, .tag = tsm_str_of(tag), .value = tsm_str_of(value)};
    assert_int_equal(tsm_measurement_select(s, m, &w, found, NULL), TSM_OK);
    return !found->others;
}

static void a_tag_finds_its_series(void **state)
{
    (void)state;
    struct tsm_shard *s = make_shard();
    const struct tsm_measurement *m;
    tsm_measurements_free(s->measurements);
    s->measurements = tsm_measurements_new(true);
    assert_int_equal(tsm_measurement_find(s, TSM_STR("nothing"), &m, NULL), TSM_OK);
    assert_null(m);
    assert_int_equal(tsm_measurement_find(s, TSM_STR("cpu"), &m, NULL), TSM_OK);
    assert_int_equal(m->nseries, SERIES);
    assert_int_equal(m->nfields, 2);
    assert_int_equal(m->ntags, 3);
    static const char *const tags[] = {"a", "b", "c", "d"};
    static const char *const values[] = {"x1", "x 0", "x", "1", "10", "007", "zzz", "!"};
    struct tsm_series_numbers found;
    for (size_t t = 0; t < 4; t++)
        for (size_t v = 0; v < sizeof values / sizeof *values; v++) {
            struct tsm_tag_list l = {0};
            struct tsm_arena a = {0};
            size_t at = 0;
            assert_true(select_equal(s, m, tags[t], values[v], &found));
            for (uint32_t i = 0; i < m->nseries; i++) {
                struct tsm_str key = tsm_str(tsm_shard_key(s, m->series[i].first).p,
                                             m->series[i].key_len);
                assert_int_equal(tsm_tag_list_parse(&l, key, &a, NULL), TSM_OK);
                if (!tsm_str_eq(tsm_tag_value(l.items, l.n, tsm_str_of(tags[t])),
                                tsm_str_of(values[v])))
                    continue;
                assert_true(at < found.n);
                assert_int_equal(tsm_get_be32(found.p + 4 * at++), i);
            }
            assert_int_equal(at, found.n);
            tsm_series_numbers_release(&found);
            tsm_tag_list_release(&l);
            tsm_arena_release(&a);
        }
    expect_values(s, m, 0, "x 0|x 1|x 2|x 3|x 4|x 5|x 6|x0|x1|x2|x3|x4|x5|x6|");
    expect_values(s, m, 1, "0|1|10|2|3|4|5|6|7|8|9|");
    tsm_shard_close(s);
}

/* ---- files that know their series ---- */

/* Series of several files; some are in two or all of them. */
static void make_files(size_t files)
{
    static char keys[SERIES][80];
    char name[60];
    for (size_t f = 0; f < files; f++) {
        struct made_value items[SERIES + 2] = {{"cpu#!~#v", TSM_FLOAT, 1, 1},
                                               {"cpu$,a=1#!~#v", TSM_FLOAT, 1, 1}};
        size_t n = 2;
        for (size_t i = 0; i < SERIES; i++) {
            if (f && i % (f + 2))
                continue;
            snprintf(keys[i], sizeof keys[0], "cpu%s%zu,b=%zu,c=%03zu#!~#%s",
                     i % 5 ? ",a=x" : ",a=x\\ ", i % 7, i % 11, i, f % 2 ? "u" : "v");
            items[n++] = (struct made_value){keys[i], TSM_FLOAT, (int64_t)f + 1, 1};
        }
        tsm_sort(items, n, sizeof *items, by_key);
        snprintf(name, sizeof name, "00000000%zu-000000001.tsm", f + 1);
        make_file(temp_dir, name, items, n);
    }
}

static int matches(const void *ctx, struct tsm_str value, struct tsm_err *err)
{
    (void)err;
    return memchr(value.p, *(const char *)ctx, value.n) != NULL;
}

static int differs(const void *ctx, struct tsm_str value, struct tsm_err *err)
{
    return !matches(ctx, value, err);
}

static const struct tsm_str words[] = {{"007", 3}, {"123", 3}, {"007", 3}, {"none", 4}};
enum { WORDS = sizeof words / sizeof *words };
static size_t word_tests;

/* ctx: not NULL for the opposite. */
static int is_word(const void *ctx, struct tsm_str value, struct tsm_err *err)
{
    bool is = false;
    (void)err;
    word_tests++;
    for (size_t i = 0; i < WORDS; i++)
        is = is || tsm_str_eq(value, words[i]);
    return is != (ctx != NULL);
}

/* Whether a series is wanted, from its key. */
static bool is_wanted(const struct tsm_wanted *w, struct tsm_str key)
{
    struct tsm_tag_list l = {0};
    struct tsm_arena a = {0};
    bool yes = w->kind == TSM_WANT_ALL;
    assert_int_equal(tsm_tag_list_parse(&l, key, &a, NULL), TSM_OK);
    struct tsm_str v = tsm_tag_value(l.items, l.n, w->tag);
    if (w->kind == TSM_WANT_EQUAL)
        yes = tsm_str_eq(v, w->value);
    else if (w->kind == TSM_WANT_UNEQUAL)
        yes = !tsm_str_eq(v, w->value);
    else if (w->kind == TSM_WANT_MATCH)
        yes = w->match(w->ctx, v, NULL);
    else if (w->kind == TSM_WANT_AND)
        yes = is_wanted(w->lhs, key) && is_wanted(w->rhs, key);
    else if (w->kind == TSM_WANT_OR)
        yes = is_wanted(w->lhs, key) || is_wanted(w->rhs, key);
    tsm_tag_list_release(&l);
    tsm_arena_release(&a);
    return yes;
}

/* All wanted series are chosen, with the keys that they have in all files. */
static void compare(const struct tsm_shard *s, const struct tsm_shard *all,
                    const struct tsm_wanted *w, bool narrow)
{
    const struct tsm_measurement *m, *of_all;
    struct tsm_choice *c;
    size_t at = 0;
    assert_int_equal(tsm_measurement_find(s, TSM_STR("cpu"), &m, NULL), TSM_OK);
    assert_int_equal(tsm_measurement_find(all, TSM_STR("cpu"), &of_all, NULL), TSM_OK);
    assert_int_equal(m->ntags, of_all->ntags);
    assert_int_equal(m->nfields, of_all->nfields);
    assert_int_equal(tsm_choose_series(s, m, w, &c, NULL), TSM_OK);
    for (size_t i = 0; i < of_all->nseries; i++) {
        const struct tsm_shard_series *due = &of_all->series[i],
                                      *is = c->series ? &c->series[at] : NULL;
        struct tsm_str key = tsm_str(tsm_shard_key(all, due->first).p, due->key_len);
        bool found = at < c->nseries && tsm_str_eq(tsm_choice_key(c, at), key);
        at += found;
        if (is_wanted(w, key))
            assert_true(found);
        else if (narrow)
            assert_false(found);
        for (size_t k = 0; is_wanted(w, key) && k < due->nkeys; k++) {
            struct tsm_place x, y;
            size_t nx, ny;
            assert_int_equal(is->nkeys, due->nkeys);
            const struct tsm_place *a = tsm_shard_places(all, due->first + k, &x, &nx),
                                   *b = tsm_shard_places(&c->shard, is->first + k, &y, &ny);
            assert_int_equal(nx, ny);
            assert_memory_equal(a, b, nx * sizeof *a);
        }
    }
    assert_int_equal(at, c->nseries);
    tsm_choice_free(c);
}

static void compare_all(const struct tsm_shard *s, const struct tsm_shard *all, bool narrow)
{
    const struct tsm_wanted
        any = {.kind = TSM_WANT_ALL},
        equal = {.kind = TSM_WANT_EQUAL, .tag = TSM_STR("b"), .value = TSM_STR("3")},
        escaped = {.kind = TSM_WANT_EQUAL, .tag = TSM_STR("a"), .value = TSM_STR("x 5")},
        none = {.kind = TSM_WANT_EQUAL, .tag = TSM_STR("a"), .value = TSM_STR("y")},
        no_tag = {.kind = TSM_WANT_EQUAL, .tag = TSM_STR("z"), .value = TSM_STR("y")},
        match = {.kind = TSM_WANT_MATCH, .tag = TSM_STR("c"), .match = matches, .ctx = "7"},
        or = {.kind = TSM_WANT_OR, .lhs = &match, .rhs = &equal},
        or_none = {.kind = TSM_WANT_OR, .lhs = &none, .rhs = &escaped},
        and = {.kind = TSM_WANT_AND, .lhs = & or, .rhs = &equal},
        and_any = {.kind = TSM_WANT_AND, .lhs = &any, .rhs = &escaped};
    const struct tsm_wanted *exact[] = {&any,   &equal, &escaped, &none,   &no_tag,
                                        &match, & or,   &or_none, &and_any};
    for (size_t i = 0; i < sizeof exact / sizeof *exact; i++)
        compare(s, all, exact[i], narrow);
    compare(s, all, &and, false);
}

static unsigned below(uint64_t *seed, unsigned n)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(*seed >> 33) % n;
}

/* *exact is cleared if the index may find it too costly to test values. */
static const struct tsm_wanted *draw_wanted(uint64_t *seed, unsigned depth, bool in_and,
                                            bool *exact, struct tsm_arena *a)
{
    static const char *const tags[] = {"a", "b", "c", "d"};
    static const char *const values[] = {"x1", "x 0", "x4", "1", "3", "10", "007", "zzz"};
    struct tsm_wanted *w = tsm_arena_calloc(a, sizeof *w);
    w->kind = (enum tsm_wanted_kind)(depth ? TSM_WANT_AND + below(seed, 2) : below(seed, 4));
    w->tag = tsm_str_of(tags[below(seed, 4)]);
    w->value = tsm_str_of(values[below(seed, 8)]);
    w->match = below(seed, 2) ? matches : differs;
    w->ctx = &"13 x"[below(seed, 4)];
    if (below(seed, 3) == 0) {
        w->match = is_word;
        w->ctx = below(seed, 2) ? w : NULL;
        w->words = words;
        w->nwords = WORDS;
    }
    *exact = *exact && !(in_and && w->kind == TSM_WANT_MATCH);
    in_and = in_and || w->kind == TSM_WANT_AND;
    if (depth) {
        w->lhs = draw_wanted(seed, below(seed, depth), in_and, exact, a);
        w->rhs = draw_wanted(seed, below(seed, depth), in_and, exact, a);
    }
    return w;
}

static void compare_drawn(const struct tsm_shard *s, const struct tsm_shard *all, uint64_t seed)
{
    for (int i = 0; i < 300; i++) {
        struct tsm_arena a = {0};
        bool exact = true;
        const struct tsm_wanted *w = draw_wanted(&seed, below(&seed, 4), false, &exact, &a);
        compare(s, all, w, exact);
        tsm_arena_release(&a);
    }
}

/* A list of words is searched for. Beside a narrow condition, many values are not tested. */
static void count_tests(const struct tsm_shard *s)
{
    const struct tsm_wanted list = {.kind = TSM_WANT_MATCH,
                                    .tag = TSM_STR("c"),
                                    .match = is_word,
                                    .words = words,
                                    .nwords = WORDS},
                            pattern = {.kind = TSM_WANT_MATCH,
                                       .tag = TSM_STR("c"),
                                       .match = is_word},
                            one = {.kind = TSM_WANT_EQUAL,
                                   .tag = TSM_STR("c"),
                                   .value = TSM_STR("007")},
                            both = {.kind = TSM_WANT_AND, .lhs = &pattern, .rhs = &one};
    const struct tsm_measurement *m;
    assert_int_equal(tsm_measurement_find(s, TSM_STR("cpu"), &m, NULL), TSM_OK);
    for (size_t i = 0; i < 2; i++) {
        struct tsm_choice *c;
        word_tests = 0;
        assert_int_equal(tsm_choose_series(s, m, i ? &list : &both, &c, NULL), TSM_OK);
        assert_int_equal(c->nseries, i + 1);
        assert_in_range(word_tests, 0, 2 * WORDS);
        tsm_choice_free(c);
    }
}

/* As for a daemon's shard with series in memory, or with deletes. */
static void every_condition_uses_the_orders(void **state)
{
    (void)state;
    struct tsm_shard *s = make_shard();
    const struct tsm_measurement *m;
    struct tsm_series_numbers found;
    tsm_measurements_free(s->measurements);
    s->measurements = tsm_measurements_new(true);
    assert_int_equal(tsm_measurement_find(s, TSM_STR("cpu"), &m, NULL), TSM_OK);
    for (size_t t = 0; t < m->ntags; t++) {
        assert_true(select_equal(s, m, (const char[]){m->tags[t].p[0], 0}, "1", &found));
        tsm_series_numbers_release(&found);
    }
    compare_drawn(s, s, 1);
    count_tests(s);
    tsm_shard_close(s);
}

static void files_find_their_series(void **state)
{
    (void)state;
    for (size_t files = 1; files <= 3; files++) {
        struct tsm_shard *s, *all;
        make_files(files);
        assert_int_equal(tsm_shard_open_unread(&tsm_fs_posix, temp_dir, NULL, NULL, &s, NULL),
                         TSM_OK);
        assert_int_equal(tsm_shard_open(&tsm_fs_posix, temp_dir, NULL, NULL, &all, NULL), TSM_OK);
        assert_true(s->unread && !all->unread);
        compare_all(s, all, true);
        compare_drawn(s, all, files);
        if (files == 1)
            count_tests(s);
        const struct tsm_measurement *m;
        uint64_t count;
        assert_int_equal(tsm_measurement_find(all, TSM_STR("cpu"), &m, NULL), TSM_OK);
        assert_int_equal(
            tsm_count_series((struct tsm_shard *[]){s, all}, 2, m->name, 2, &count, NULL), TSM_OK);
        assert_int_equal(count, m->nseries);
        struct tsm_name_set names = {0};
        struct tsm_arena a = {0};
        assert_int_equal(tsm_measurement_names(s, &a, &names, NULL), TSM_OK);
        assert_int_equal(names.n, 2);
        tsm_name_set_release(&names);
        tsm_arena_release(&a);
        tsm_shard_close(s);
        tsm_shard_close(all);
    }
}

/* Wherever the index of series is damaged, the answers are the same: the keys are asked. */
static void a_damaged_index_is_not_used(void **state)
{
    (void)state;
    struct tsm_buf image = {0};
    struct tsm_shard *s, *all;
    make_files(1);
    char path[200];
    snprintf(path, sizeof path, "%s/000000001-000000001.tsm", temp_dir);
    assert_int_equal(tsm_fs_read_file(&tsm_fs_posix, path, 1 << 20, &image, NULL), TSM_OK);
    assert_int_equal(tsm_shard_open(&tsm_fs_posix, temp_dir, NULL, NULL, &all, NULL), TSM_OK);
    const struct tsm_pages *p = &all->files[0]->series.pages;
    uint64_t from = (uint64_t)(p->data - all->files[0]->map.data), size = p->size;
    for (uint64_t at = from; at < from + size; at += 97) {
        image.data[at] ^= 1;
        assert_int_equal(
            tsm_fs_write_file(&tsm_fs_posix, path, tsm_str((char *)image.data, image.len), NULL),
            TSM_OK);
        assert_int_equal(tsm_shard_open_unread(&tsm_fs_posix, temp_dir, NULL, NULL, &s, NULL),
                         TSM_OK);
        compare_all(s, all, false);
        tsm_shard_close(s);
        image.data[at] ^= 1;
    }
    tsm_shard_close(all);
    tsm_buf_release(&image);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_tag_finds_its_series, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(every_condition_uses_the_orders, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(files_find_their_series, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_damaged_index_is_not_used, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
