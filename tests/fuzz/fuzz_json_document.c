/*
 * tests/fuzz/fuzz_json_document.c: turns any bytes into JSON lines; the first byte chooses options.
 * The lines and the outcome must not depend on the pieces in which the input arrives.
 */
#include <stdio.h>
#include <stdlib.h>

#include "table/json/input.h"

static struct tsm_buf convert(uint8_t choice, struct tsm_str text, size_t piece)
{
    static const char *const paths[] = {"", ".", "data", "*.data"};
    static const char *const times[] = {"", "", "now", "a_t"};
    const struct tsm_csv_options opt = {.rows = tsm_str_of(paths[choice & 3]),
                                        .time = tsm_str_of(times[choice >> 2 & 3])};
    struct tsm_json_input in = {
        .opt = &opt, .name = "f", .lines = choice & 16, .patient = true, .hungry = true};
    struct tsm_buf out = {0};
    struct tsm_err err;
    int rc = TSM_OK;
    while (rc == TSM_OK && !(in.hungry && in.ended)) {
        if (in.hungry) {
            const size_t n = text.n < piece ? text.n : piece;
            tsm_buf_add(&in.text, text.p, n);
            text = tsm_str(text.p + n, text.n - n);
            in.ended = !n;
        }
        rc = tsm_json_input_read(&in, &out, piece, &err);
    }
    tsm_json_input_release(&in);
    tsm_buf_printf(&out, "%d", rc);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    const struct tsm_str text = {(const char *)data + 1, size - 1};
    struct tsm_buf whole = convert(data[0], text, size), cut = convert(data[0], text, 7);
    if (!tsm_str_eq(tsm_buf_view(&whole), tsm_buf_view(&cut))) {
        fprintf(stderr, "fuzz_json_document: whole:\n%s\nin pieces:\n%s\n", tsm_buf_cstr(&whole),
                tsm_buf_cstr(&cut));
        abort();
    }
    tsm_buf_release(&whole);
    tsm_buf_release(&cut);
    return 0;
}
