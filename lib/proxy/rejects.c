/* proxy/rejects.c: appends lines and their comments. */
#include "proxy/rejects.h"

#include "base/alloc.h"
#include "base/utf8.h"
#include "format/import_line.h"
#include "base/banned.h"

int tsm_rejects_open(const struct tsm_fs *fs, const char *dir, struct tsm_file *f,
                     struct tsm_err *err)
{
    char *path = tsm_asprintf("%s/rejects.lp", dir);
    int rc = tsm_file_create_output(fs, path, true, f, err);
    tsm_free(path);
    return rc;
}

int tsm_rejects_add(struct tsm_file *f, const struct tsm_backlog_batch *b, struct tsm_str lines,
                    struct tsm_str cause, struct tsm_buf *last, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    if (!tsm_str_eq(cause, tsm_buf_view(last))) {
        struct tsm_str name = tsm_parcel_split(b->database).name;
        tsm_buf_reset(last);
        tsm_buf_str(last, cause);
        tsm_import_line_add(&text, TSM_IMPORT_DATABASE, " ", name);
        tsm_import_line_add(&text, TSM_IMPORT_POLICY, b->rp.n ? " " : "", b->rp);
        tsm_buf_puts(&text, "# ");
        tsm_utf8_line(&text, cause);
        tsm_buf_byte(&text, '\n');
    }
    tsm_buf_str(&text, lines);
    if (lines.n && lines.p[lines.n - 1] != '\n')
        tsm_buf_byte(&text, '\n');
    int rc = tsm_file_write(f, text.data, text.len, err);
    tsm_buf_release(&text);
    return rc;
}
