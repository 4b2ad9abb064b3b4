/* tests/unit/test_line_fit.c: a point comes back from its line as it was, or is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "format/line_fit.h"

enum { ROUNDS = 100000, MOST = 3 };

struct maker {
    uint64_t seed;
    struct tsm_arena arena;
};

static size_t below(struct maker *m, size_t n)
{
    m->seed = m->seed * 6364136223846793005u + 1442695040888963407u;
    return (size_t)(m->seed >> 33) % n;
}

static void add_odd(struct maker *m, struct tsm_buf *out, size_t pieces)
{
    static const char odd[] = "\\\\\\\n\r\t\0 ,=\"#'\xff";
    for (size_t i = 0; i < pieces; i++) {
        if (below(m, 40) == 0)
            tsm_buf_puts(out, below(m, 2) ? "\xef\xbb\xbf" : "#!~#");
        else
            tsm_buf_byte(out, below(m, 2) ? "abc"[below(m, 3)] : odd[below(m, sizeof odd - 1)]);
    }
}

/* first 0: the name is odd from its start. */
static struct tsm_str odd_name(struct maker *m, char first)
{
    struct tsm_buf b = {0};
    if (first)
        tsm_buf_byte(&b, first);
    add_odd(m, &b, below(m, 20) ? 1 + below(m, 3) : 0);
    struct tsm_str s = tsm_arena_str(&m->arena, tsm_buf_view(&b));
    tsm_buf_release(&b);
    return s;
}

static void no_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text;
    fail_msg("%s", cause);
}

static void ignore(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
}

/* Parses a line between two others. The point is back->points[1]. */
static void read_back(struct tsm_str line, const struct tsm_field *fields, size_t n, int64_t time,
                      struct tsm_arena *a, struct tsm_points *back)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "before v=1 1\n");
    tsm_buf_str(&text, line);
    tsm_buf_puts(&text, "\nafter s=\"x\n\" 1\n");
    tsm_points_reset(back);
    tsm_line_parse(tsm_arena_str(a, tsm_buf_view(&text)), &(struct tsm_line_options){.unit = 1},
                   back, no_reject, NULL);
    tsm_buf_release(&text);
    assert_int_equal(back->n, 3);
    assert_int_equal(back->points[1].time, time);
    assert_int_equal(back->points[1].nfields, n);
    for (size_t i = 0; i < n; i++) {
        const struct tsm_field *f = &back->fields[1 + i];
        assert_true(tsm_str_eq(f->name, fields[i].name));
        assert_int_equal(f->type, fields[i].type);
        assert_true(f->type == TSM_STRING    ? tsm_str_eq(f->value.s, fields[i].value.s)
                    : f->type == TSM_BOOLEAN ? f->value.b == fields[i].value.b
                                             : f->value.u == fields[i].value.u);
    }
}

static struct tsm_str stored_key(struct tsm_str raw_key, struct tsm_arena *a)
{
    struct tsm_buf key = {0};
    assert_int_equal(tsm_line_key(raw_key, &key, NULL), TSM_OK);
    struct tsm_str s = tsm_arena_str(a, tsm_buf_view(&key));
    tsm_buf_release(&key);
    return s;
}

static void assert_series(struct tsm_str key, const struct tsm_series *want, struct tsm_arena *a)
{
    struct tsm_series got;
    size_t tags = 0;
    assert_int_equal(tsm_series_parse(key, a, &got, NULL), TSM_OK);
    assert_true(tsm_str_eq(got.measurement, want->measurement));
    for (size_t i = 0; i < want->ntags; i++) {
        tags += want->tags[i].value.n > 0;
        assert_true(tsm_str_eq(tsm_series_tag(&got, want->tags[i].key), want->tags[i].value));
    }
    assert_int_equal(got.ntags, tags);
}

static size_t make_fields(struct maker *m, struct tsm_field fields[MOST])
{
    static const double floats[] = {-0.0, 0.1, 5e-324, 1.7976931348623157e308, 1e21};
    size_t n = 1 + below(m, MOST);
    for (size_t i = 0; i < n; i++) {
        fields[i] = (struct tsm_field){odd_name(m, 0), TSM_STRING, {.s = odd_name(m, 0)}};
        if (below(m, 2))
            fields[i] = (struct tsm_field){fields[i].name, TSM_FLOAT, {.f = floats[below(m, 5)]}};
    }
    return n;
}

static void names_come_back(void **state)
{
    (void)state;
    struct maker m = {.seed = 1};
    struct tsm_buf key = {0}, line = {0};
    struct tsm_points back = {0};
    size_t fitted = 0;
    for (int round = 0; round < ROUNDS; round++) {
        struct tsm_tag tags[MOST];
        struct tsm_field fields[MOST];
        struct tsm_series s = {odd_name(&m, 0), tags, below(&m, MOST)};
        for (size_t i = 0; i < s.ntags; i++)
            tags[i] = (struct tsm_tag){odd_name(&m, (char)(i ? 'k' + i : 0)), odd_name(&m, 0)};
        struct tsm_point p = {.time = round, .nfields = (uint32_t)make_fields(&m, fields)};
        tsm_buf_reset(&key);
        tsm_buf_reset(&line);
        bool expressed = tsm_line_make_key(&key, &s);
        p.raw_key = tsm_buf_view(&key);
        if (expressed && tsm_line_fits(&p, fields)) {
            fitted++;
            tsm_line_point(&line, &p, fields);
            read_back(tsm_buf_view(&line), fields, p.nfields, round, &m.arena, &back);
            assert_series(stored_key(back.points[1].raw_key, &m.arena), &s, &m.arena);
        }
        tsm_arena_release(&m.arena);
    }
    assert_in_range(fitted, ROUNDS / 5, ROUNDS * 4 / 5);
    tsm_points_release(&back);
    tsm_buf_release(&key);
    tsm_buf_release(&line);
}

static void usual_keys_pass_every_check(void **state)
{
    (void)state;
    struct maker m = {.seed = 7};
    struct tsm_buf key = {0}, usual = {0};
    size_t made = 0;
    for (int round = 0; round < ROUNDS; round++) {
        struct tsm_tag tags[MOST];
        struct tsm_series s = {odd_name(&m, 0), tags, below(&m, MOST + 1)};
        for (size_t i = 0; i < s.ntags; i++)
            tags[i] = (struct tsm_tag){odd_name(&m, below(&m, 2) ? 'k' : 0),
                                       below(&m, 2) ? odd_name(&m, 0) : TSM_STR("a-longer-value")};
        tsm_buf_reset(&key);
        tsm_buf_reset(&usual);
        if (tsm_line_make_usual_key(&usual, &s)) {
            struct tsm_str text = tsm_buf_view(&usual);
            made += s.ntags > 1;
            assert_true(tsm_line_make_key(&key, &s));
            assert_true(tsm_str_eq(text, tsm_buf_view(&key)));
            assert_true(tsm_str_eq(text, stored_key(text, &m.arena)));
            assert_true(tsm_line_is_plain(text, TSM_STR("value")));
        } else {
            assert_int_equal(usual.len, 0);
        }
        tsm_arena_release(&m.arena);
    }
    assert_in_range(made, ROUNDS / 500, ROUNDS);
    tsm_buf_release(&key);
    tsm_buf_release(&usual);
}

/* Files may have any key. A line is refused when it is loaded, or gives the same series. */
static void stored_keys_come_back(void **state)
{
    (void)state;
    struct maker m = {.seed = 2};
    struct tsm_buf key = {0}, line = {0}, scratch = {0};
    struct tsm_points back = {0};
    size_t fitted = 0;
    for (int round = 0; round < ROUNDS; round++) {
        struct tsm_field fields[MOST];
        struct tsm_tag tag = {odd_name(&m, 0), odd_name(&m, 0)};
        struct tsm_series s = {odd_name(&m, 0), &tag, below(&m, 2)};
        size_t n = make_fields(&m, fields);
        tsm_buf_reset(&key);
        tsm_buf_reset(&line);
        tsm_series_make(&key, &s);
        if (!tsm_line_stored(&line, tsm_buf_view(&key), fields, n, round)) {
            assert_int_equal(line.len, 0);
        } else if (tsm_line_key(tsm_buf_view(&key), &scratch, NULL) == TSM_OK &&
                   !tsm_line_has_separator(tsm_buf_view(&key))) {
            fitted++;
            read_back(tsm_buf_view(&line), fields, n, round, &m.arena, &back);
            assert_int_equal(tsm_series_parse(tsm_buf_view(&key), &m.arena, &s, NULL), TSM_OK);
            assert_series(stored_key(back.points[1].raw_key, &m.arena), &s, &m.arena);
        }
        tsm_buf_reset(&scratch);
        tsm_arena_release(&m.arena);
    }
    assert_in_range(fitted, ROUNDS / 5, ROUNDS * 4 / 5);
    tsm_points_release(&back);
    tsm_buf_release(&key);
    tsm_buf_release(&line);
    tsm_buf_release(&scratch);
}

/* A proxy hands on the text of a point, or writes it anew. */
static void parsed_lines_come_back(void **state)
{
    (void)state;
    static const char *const frame[] = {"", "m", ",t=", "x f", "=\"", "\",g", "=1 7"};
    struct maker m = {.seed = 3};
    struct tsm_buf text = {0}, line = {0};
    struct tsm_points points = {0}, back = {0};
    size_t parsed = 0;
    for (int round = 0; round < ROUNDS; round++) {
        tsm_buf_reset(&text);
        for (size_t i = 0; i < sizeof frame / sizeof *frame; i++) {
            add_odd(&m, &text, below(&m, 3) ? 0 : below(&m, 7));
            tsm_buf_puts(&text, frame[i]);
        }
        tsm_points_reset(&points);
        tsm_line_parse(tsm_buf_view(&text), &(struct tsm_line_options){.unit = 1}, &points, ignore,
                       NULL);
        for (const struct tsm_point *p = points.points; p && p < points.points + points.n; p++) {
            tsm_buf_reset(&line);
            if (tsm_line_key(p->raw_key, &line, NULL) != TSM_OK)
                continue;
            parsed++;
            tsm_buf_reset(&line);
            tsm_line_point(&line, p, points.fields);
            for (int anew = 0; anew < 2; anew++) {
                read_back(anew ? tsm_buf_view(&line) : p->text, points.fields + p->first_field,
                          p->nfields, p->time, &m.arena, &back);
                assert_true(tsm_str_eq(back.points[1].raw_key, p->raw_key));
            }
        }
        tsm_arena_release(&m.arena);
    }
    assert_in_range(parsed, ROUNDS / 5, ROUNDS);
    tsm_points_release(&points);
    tsm_points_release(&back);
    tsm_buf_release(&text);
    tsm_buf_release(&line);
}

/* The rule must not refuse what can be said. */
static void examples(void **state)
{
    (void)state;
    static const struct {
        const char *measurement, *value, *field;
        bool fits;
    } all[] = {
        {" m ", "a, b=\"c\"\r", " f,=\"", true},
        {"\xef\xbb\xbfm", "#\t", "#", true},
        {"a\\=b", "\\\\host\\share", "a\\b", true},
        {"m", "a\\ b", "f", true},
        {"m", "a\nb", "f", false},
        {"m", "C:\\", "f", false},
        {"m", "a#!~#b", "f", false},
        {"m", "a#!~", "f", false},
        {"m#!~", "!~#", "!~#f#!~#", true},
        {"#m", "a", "f", false},
        {"\tm", "a", "f", false},
        {"", "a", "f", false},
        {"m", "a", "f\\", false},
        {"m", "a", "f\ng", false},
        {"m", "a", "\tf", false},
        {"m", "a", "", false},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct tsm_buf key = {0};
        struct tsm_tag tag = {TSM_STR("t"), tsm_str_of(all[i].value)};
        struct tsm_series s = {tsm_str_of(all[i].measurement), &tag, 1};
        struct tsm_field f = {.name = tsm_str_of(all[i].field), .type = TSM_FLOAT};
        bool expressed = tsm_line_make_key(&key, &s);
        struct tsm_point p = {.raw_key = tsm_buf_view(&key), .nfields = 1};
        if ((expressed && tsm_line_fits(&p, &f)) != all[i].fits)
            fail_msg("example %zu", i);
        tsm_buf_release(&key);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(examples),
        cmocka_unit_test(names_come_back),
        cmocka_unit_test(usual_keys_pass_every_check),
        cmocka_unit_test(stored_keys_come_back),
        cmocka_unit_test(parsed_lines_come_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
