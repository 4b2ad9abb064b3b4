/*
 * cli/rejects.c: telling and saving rejected lines.
 *
 * The file holds, for each line of line protocol, a comment with the cause and then the line as it
 * was. CSV has no comments: there the file is the header and the records. So the file can be mended
 * and ingested again.
 */
#include "cli/rejects.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "format/reason.h"
#include "influxql/redact.h"
#include "base/banned.h"

/* bytes of a cause that are told: it repeats the line, which may be long */
enum { CAUSE_MAX = 1000 };

/* Appends a cause as one line of text; of a long one the beginning and the end, where the reason
 * is. */
static void add_cause(struct tsm_buf *out, const char *cause)
{
    struct tsm_str text = tsm_str_of(cause);
    if (text.n <= CAUSE_MAX) {
        tsm_utf8_line(out, text);
        return;
    }
    tsm_utf8_line(out, tsm_str(text.p, CAUSE_MAX / 2));
    tsm_buf_puts(out, " ... ");
    tsm_utf8_line(out, tsm_str(text.p + text.n - CAUSE_MAX / 2, CAUSE_MAX / 2));
}

int tsm_rejects_open(struct tsm_rejects *r, struct tsm_err *err)
{
    if (!r->path)
        return TSM_OK;
    int rc = tsm_file_create_output(r->fs, r->path, r->append, &r->file, err);
    if (rc == TSM_OK) {
        struct tsm_fs_stat st;
        r->open = true;
        r->file.special = r->fs->fstat(r->fs->ctx, r->file.fd, &st) == 0 && st.is_special;
        if (!r->file.special)
            rc = tsm_fs_sync_parent(r->fs, r->path, err);
    }
    return rc;
}

static int save(struct tsm_rejects *r, const struct tsm_load_reject *line, struct tsm_str comment,
                struct tsm_err *err)
{
    struct tsm_buf b = {0};
    if (!tsm_str_eq(line->header, tsm_buf_view(&r->header))) {
        tsm_buf_reset(&r->header);
        tsm_buf_str(&r->header, line->header);
        tsm_buf_str(&b, line->header);
        tsm_buf_byte(&b, '\n');
    }
    if (!line->csv) {
        tsm_buf_puts(&b, "# ");
        tsm_buf_str(&b, comment);
        tsm_buf_byte(&b, '\n');
    }
    if (line->text.p) {
        tsm_buf_str(&b, line->text);
        tsm_buf_byte(&b, '\n');
    }
    int rc = tsm_file_write(&r->file, b.data, b.len, err);
    tsm_buf_release(&b);
    return rc;
}

int tsm_rejects_add(struct tsm_rejects *r, const struct tsm_load_reject *line, struct tsm_err *err)
{
    int rc = TSM_OK;
    bool tell = r->count < r->show;
    r->count++;
    if (!tell && !r->open)
        return TSM_OK;
    struct tsm_buf message = {0};
    tsm_buf_printf(&message, "%s:%" PRIu64 ": ", line->file, line->line);
    add_cause(&message,
              tsm_query_sets_password(line->text) ? "is a statement, not a point" : line->cause);
    if (tell) {
        if (r->before)
            r->before(r->ctx);
        fprintf(stderr, "%s\n", tsm_buf_cstr(&message));
        r->conflict |= tsm_reason_of_text(line->cause) == TSM_REASON_OTHER_TYPE;
    }
    if (r->open)
        rc = save(r, line, tsm_buf_view(&message), err);
    tsm_buf_release(&message);
    return rc;
}

int tsm_rejects_sync(struct tsm_rejects *r, struct tsm_err *err)
{
    return r->open ? tsm_file_sync(&r->file, err) : TSM_OK;
}

int tsm_rejects_close(struct tsm_rejects *r, struct tsm_err *err)
{
    if (r->show > 0 && r->count > r->show) {
        if (r->before)
            r->before(r->ctx);
        fprintf(stderr, "... and %" PRIu64 " more\n", r->count - r->show);
    }
    if (r->conflict) {
        if (r->before)
            r->before(r->ctx);
        fputs("hint: " TSM_TYPE_ADVICE "\n", stderr);
    }
    tsm_buf_release(&r->header);
    if (!r->open)
        return TSM_OK;
    r->open = false;
    return tsm_file_finish(&r->file, err);
}
