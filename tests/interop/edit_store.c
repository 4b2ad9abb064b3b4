/*
 * tests/interop/edit_store.c: calls the store of an edit once, with the standard input.
 *
 *   edit_store DIR DATABASE RP    writes lines
 *   edit_store DIR DATABASE       carries out an encoded removal
 */
#include <stdio.h>

#include "cli/away.h"
#include "edit/store.h"

static int change(const struct tsm_edit_store *s, const char *rp, struct tsm_err *err)
{
    enum { PIECE = 1 << 16 };
    struct tsm_buf input = {0};
    struct tsm_arena arena = {0};
    struct tsm_removal r = {.measurement = TSM_STR("m")};
    while (!feof(stdin) && !ferror(stdin)) {
        size_t n = fread(tsm_buf_room(&input, PIECE), 1, PIECE, stdin);
        input.len += n;
    }
    int rc = rp ? TSM_OK : tsm_removal_decode(tsm_buf_view(&input), &arena, &r, err);
    if (rc == TSM_OK)
        rc = s->watch(s->ctx, &r.measurement, 1, (struct tsm_edit_claim){0}, err);
    if (rc == TSM_OK)
        rc = rp ? s->write(s->ctx, tsm_str_of(rp), tsm_buf_view(&input), err)
                : s->remove(s->ctx, &r, err);
    tsm_arena_release(&arena);
    tsm_buf_release(&input);
    return rc;
}

int main(int argc, char **argv)
{
    struct tsm_away away;
    struct tsm_edit_store s;
    struct tsm_err err = {0};
    if (argc < 3)
        return 2;
    tsm_away_start(&away, argv[1], 0);
    const struct tsm_query_options opt = {
        .fs = &away.fs, .dir = argv[1], .database = tsm_str_of(argv[2]), .memory = 256 << 20};
    int rc = tsm_edit_store_directory(&opt, &s, &err);
    if (rc == TSM_OK) {
        rc = change(&s, argv[3], &err);
        s.close(s.ctx);
    }
    tsm_away_end(&away);
    if (rc != TSM_OK)
        fprintf(stderr, "%s\n", err.msg);
    return rc != TSM_OK;
}
