/* edit/request.c: writes the command of an edit to its saved file, and reads it back. */
#include <fcntl.h>
#include <inttypes.h>

#include "base/num.h"
#include "edit/impl.h"
#include "base/banned.h"

static const char *const word_names[TSM_EDIT_WORDS] = {"command", "measurement", "first", "second"};

static void put(struct tsm_buf *out, const char *name, const char *value)
{
    if (value)
        tsm_edit_saved_put(out, name, tsm_str_of(value));
}

int tsm_edit_begin_file(struct tsm_editor *e, const struct tsm_edit_arguments *r,
                        struct tsm_err *err)
{
    struct tsm_buf text = {0};
    put(&text, "database", r->database);
    put(&text, "rp", r->rp);
    for (size_t i = 0; i < TSM_EDIT_WORDS; i++)
        put(&text, word_names[i], r->words[i]);
    put(&text, "where", r->where);
    put(&text, "by", r->by);
    put(&text, "on-conflict", r->on_conflict);
    put(&text, "on-invalid", r->on_invalid);
    put(&text, "condition", e->command.condition.p);
    put(&text, "assignment", e->command.assignment.p);
    put(&text, "place", e->opt->place);
    put(&text, "save", e->opt->file);
    put(&text, "canary", e->command.verb == TSM_EDIT_CONVERT ? "yes" : NULL);
    tsm_buf_printf(&text, "&now=%" PRId64, e->start);
    int rc = tsm_edit_saved_begin(&e->saved, tsm_buf_view(&text), e->reader.database, err);
    tsm_buf_release(&text);
    return rc;
}

struct tsm_edit_arguments tsm_edit_saved_request(struct tsm_edit_saved *s)
{
    struct tsm_edit_arguments r = {
        .database = tsm_edit_saved_get(s, "database"),
        .rp = tsm_edit_saved_get(s, "rp"),
        .where = tsm_edit_saved_get(s, "where"),
        .by = tsm_edit_saved_get(s, "by"),
        .on_conflict = tsm_edit_saved_get(s, "on-conflict"),
        .on_invalid = tsm_edit_saved_get(s, "on-invalid"),
    };
    for (size_t i = 0; i < TSM_EDIT_WORDS; i++)
        r.words[i] = tsm_edit_saved_get(s, word_names[i]);
    return r;
}

void tsm_edit_record(struct tsm_editor *e, bool keep)
{
    if (!e->opt->links || (keep && e->recorded))
        return;
    const struct tsm_edit_arguments r = tsm_edit_saved_request(&e->saved);
    const char *path = tsm_arena_printf(&e->saved.arena, "%s/record-%" PRId64, e->opt->links,
                                        e->start);
    struct tsm_editor c = {.opt = e->opt, .reader.database = e->reader.database, .start = e->start};
    struct tsm_err err;
    int rc = keep ? tsm_edit_saved_open(&c.saved, e->opt->fs, path, O_RDWR | O_CREAT, &err)
                  : tsm_fs_remove(e->opt->fs, path, &err);
    if (rc == TSM_OK && keep && c.saved.phase == TSM_EDIT_SAVING &&
        (rc = tsm_edit_begin_file(&c, &r, &err)) == TSM_OK &&
        (rc = tsm_edit_saved_verify(&c.saved, &err)) == TSM_OK) {
        c.saved.phase = TSM_EDIT_EDITED;
        rc = tsm_edit_saved_sync(&c.saved, &err);
    }
    if (rc != TSM_OK)
        e->opt->notify(e->opt->ctx, err.msg);
    tsm_edit_saved_close(&c.saved);
    e->recorded = true;
}

int tsm_edit_adopt_file(struct tsm_editor *e, struct tsm_err *err)
{
    int rc = tsm_edit_saved_verify(&e->saved, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_edit_arguments r = tsm_edit_saved_request(&e->saved);
    const char *assignment = tsm_edit_saved_get(&e->saved, "assignment");
    r.words[2] = assignment ? assignment : r.words[2];
    if (!tsm_parse_int(tsm_str_of(tsm_edit_saved_get(&e->saved, "now")), &e->start))
        return tsm_err_set(err, TSM_ECORRUPT, "%s has no time", e->saved.path);
    tsm_edit_command_release(&e->command);
    rc = tsm_edit_command_parse(&e->command, &r, e->start, err);
    e->command.condition = tsm_str_of(tsm_edit_saved_get(&e->saved, "condition"));
    return rc;
}
