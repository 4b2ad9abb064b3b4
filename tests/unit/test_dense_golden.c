/*
 * test_dense_golden.c: the dense files in tests/unit/golden/dense must be read for ever.
 *
 * `test_dense_golden FOLDER` writes them anew. When the writer makes other choices, keep the old
 * files for the reader, and add new ones for the writer.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "dense_data.h"
#include "temp_dir.h"
#include "tsm_content.h"

enum { POINTS = 203, FIRST_BLOCK = 200 };

static const struct golden {
    const char *name;
    unsigned from, shapes, keys;
} files[] = {
    {"forms.tsm", 0, STRING_LINES, 3 * STRING_LINES}, /* has no zstd */
    {"zstd.tsm", STRING_LINES, 2, 2},
};

/* Key number i of a file, and its points. */
static struct tsm_str key_of(const struct golden *g, unsigned i, struct tsm_values *c)
{
    static char key[64];
    unsigned series = i / 9;
    snprintf(key, sizeof key, "m,host=h%u,site=s%u#!~#f%u", series, series % 2, i % 9);
    make_column(c, g->from + i % g->shapes, series % PACES, POINTS, series);
    return tsm_str_of(key);
}

static void write_golden(const struct golden *g, const char *path)
{
    struct tsm_writer *w;
    struct tsm_values c = {0};
    assert_int_equal(tsm_writer_open_as(true, &tsm_fs_posix, path, &w, NULL), TSM_OK);
    for (unsigned i = 0; i < g->keys; i++) {
        struct tsm_str key = key_of(g, i, &c);
        put_points(w, true, key, &c, 0, FIRST_BLOCK);
        put_points(w, true, key, &c, FIRST_BLOCK, POINTS);
    }
    assert_int_equal(tsm_writer_install(w, NULL), TSM_OK);
    tsm_values_release(&c);
}

/* Returns the forms in the file. */
static unsigned check_golden(const struct golden *g)
{
    char path[128];
    snprintf(path, sizeof path, GOLDEN "dense/%s", g->name);
    struct tsm_reader *r = open_file(path);
    struct tsm_values all = {0}, want = {0}, got = {0};
    struct tsm_buf room = {0};
    unsigned forms = 0;
    assert_int_equal(tsm_reader_check_sections(r, NULL), TSM_OK);
    assert_int_equal(r->nkeys, g->keys);
    for (unsigned i = 0; i < g->keys; i++) {
        assert_true(tsm_str_eq(tsm_reader_key(r, i), key_of(g, i, &all)));
        assert_int_equal(tsm_reader_entries(r, i), 2);
        for (size_t k = 0; k < 2; k++) {
            struct tsm_entry e = tsm_reader_entry(r, i, k);
            struct tsm_summary s[2];
            const uint8_t *p;
            size_t len;
            tsm_values_reset(&want, all.type, 0);
            tsm_values_append(&want, &all, k * FIRST_BLOCK, k ? POINTS : FIRST_BLOCK);
            assert_int_equal(tsm_reader_decode(r, i, &e, &got, NULL), TSM_OK);
            assert_points(&got, &want, want.n);
            assert_int_equal(tsm_reader_load(r, &e, NULL, &room, &p, &len, NULL), TSM_OK);
            forms |= check_by_specification(p, len, &want);
            tsm_summarize(&want, 0, want.n, &s[0]);
            assert_true(tsm_reader_summary(r, i, k, &s[1]));
            assert_memory_equal(&s[0], &s[1], sizeof s[0]);
        }
    }
    tsm_values_release(&all);
    tsm_values_release(&want);
    tsm_values_release(&got);
    tsm_buf_release(&room);
    tsm_reader_close(r);
    return forms;
}

static void the_files_have_their_values_in_every_form(void **state)
{
    (void)state;
    assert_int_equal(check_golden(&files[0]), ALL_FORMS & ~(1u << FORM_ZSTD));
    assert_true(check_golden(&files[1]) & 1u << FORM_ZSTD);
}

static void the_writer_gives_the_same_bytes(void **state)
{
    struct tsm_buf old = {0}, now = {0};
    (void)state;
    write_golden(&files[0], in_temp("now"));
    load_file(in_temp("now"), &now);
    load_file(GOLDEN "dense/forms.tsm", &old);
    assert_int_equal(now.len, old.len);
    assert_memory_equal(now.data, old.data, old.len);
    tsm_buf_release(&old);
    tsm_buf_release(&now);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_files_have_their_values_in_every_form),
        cmocka_unit_test_setup_teardown(the_writer_gives_the_same_bytes, make_temp, remove_temp),
    };
    if (argc != 2)
        return cmocka_run_group_tests(tests, NULL, NULL);
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char path[4096];
        snprintf(path, sizeof path, "%s/%s", argv[1], files[i].name);
        write_golden(&files[i], path);
    }
    return 0;
}
