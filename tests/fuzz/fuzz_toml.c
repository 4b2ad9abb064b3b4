/* tests/fuzz/fuzz_toml.c: TOML from any bytes. A tree keeps the promises of format/toml.h. */
#include <stdlib.h>

#include "base/utf8.h"
#include "format/toml.h"

static void check(const struct tsm_toml *v, unsigned depth)
{
    if (depth > TSM_TOML_DEPTH || v->key.p[v->key.n] || v->text.p[v->text.n] ||
        !tsm_utf8_valid(v->key) || !tsm_utf8_valid(v->text))
        abort();
    for (const struct tsm_toml *i = v->first; i; i = i->next) {
        if (i->line < v->line || (v->type != TSM_TOML_TABLE && v->type != TSM_TOML_ARRAY))
            abort();
        check(i, depth + 1);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tsm_arena a = {0};
    struct tsm_err err;
    const struct tsm_toml *root;
    if (tsm_toml_parse(tsm_str((const char *)data, size), "input", &a, &root, &err) == TSM_OK)
        check(root, 0);
    else if (strstr(err.msg, "(null)"))
        abort();
    tsm_arena_release(&a);
    return 0;
}
