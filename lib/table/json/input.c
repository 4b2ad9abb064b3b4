/* table/json/input.c: cuts the input into documents. Lines that are one point, or no JSON at all,
 * are copied, so that the reader of lines can reject them as they were. */
#include "table/json/input.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "table/table.h"
#include "base/banned.h"

enum { PLAIN_LINES = 100 }; /* so many points without times show that no tables will come */

static struct tsm_str unread(const struct tsm_json_input *in)
{
    return in->text.len ? tsm_str((char *)in->text.data + in->at, in->text.len - in->at)
                        : TSM_STR("");
}

/* The other documents are loaded, so the choices are given as options, not as whole commands. */
static void warn_of_refusal(const struct tsm_json_input *in)
{
    struct tsm_buf message = {0};
    tsm_buf_printf(&message, "%s:%" PRIu64 ": ", in->name, in->line + 1);
    tsm_csv_add_as_line(&message, tsm_str_of(in->failure.msg));
    if (in->warn)
        in->warn(in->ctx, tsm_buf_cstr(&message));
    tsm_buf_release(&message);
}

static int close_document(struct tsm_json_input *in, int rc)
{
    rc = tsm_json_tree_close(in->tree, rc, &in->failure);
    in->line += rc == TSM_OK ? in->breaks : 0;
    in->tree = NULL;
    in->root.kind = 0;
    in->breaks = 0;
    in->large = false;
    return rc;
}

/* Reads a byte between documents. */
static void pass_byte(struct tsm_json_input *in, struct tsm_buf *out)
{
    const uint8_t c = in->text.data[in->at];
    if (!in->copying && (c == '{' || c == '[')) {
        in->tree = tsm_json_tree_new();
        in->start = in->at;
        return;
    }
    in->at++;
    if (c == ',' && in->documents && !in->copying) { /* as in an array without its brackets */
        in->converted = true;
        return;
    }
    in->copying = c != '\n' && (in->copying || !c || !strchr(" \t\r\xef\xbb\xbf", c));
    if (!in->converted || in->in_line || in->copying) {
        tsm_buf_byte(out, c);
        in->in_line = c != '\n' && (in->in_line || in->copying);
    }
    in->line += c == '\n';
    in->plain = c == '\n' && !in->converted && (in->timed || in->documents > PLAIN_LINES);
}

/* The parser reads up to a closing bracket, so that is the last byte after this common slip. */
static bool ends_in_stray_comma(const struct tsm_json_input *in)
{
    struct tsm_str text = tsm_str((const char *)in->text.data, in->at);
    if (!text.n || (text.p[text.n - 1] != '}' && text.p[text.n - 1] != ']'))
        return false;
    text = tsm_str_trim(tsm_str(text.p, text.n - 1));
    return text.n && text.p[text.n - 1] == ',';
}

static int parse(struct tsm_json_input *in)
{
    struct tsm_str text = unread(in);
    const bool cut = !text.n;
    int rc = cut ? tsm_err_set(&in->failure, TSM_EPARSE, "the JSON is cut off")
                 : tsm_json_tree_parse(in->tree, &text, &in->root, &in->failure);
    while (in->at < in->text.len - text.n)
        in->breaks += in->text.data[in->at++] == '\n';
    in->large |= in->at - in->start > 2 * (size_t)TSM_LINE_MAX;
    if (rc != TSM_EPARSE)
        return rc;
    /* The parser may or may not have read the end of the line with the error. */
    const uint64_t whole_lines = in->breaks - (in->at && in->text.data[in->at - 1] == '\n');
    /* A broken line shows within the next three, and does not end the input. */
    if (in->large || in->indented || whole_lines > 3 || (cut && !in->lines && !in->documents)) {
        in->line += whole_lines;
        return !cut && ends_in_stray_comma(in)
                   ? tsm_err_set(&in->failure, rc, "invalid JSON: a comma before this bracket")
                   : rc;
    }
    in->at = in->start;
    in->breaks = 0;
    in->copying = true;
    return close_document(in, TSM_OK);
}

static int convert(struct tsm_json_input *in, struct tsm_buf *out)
{
    struct tsm_json_shape s = {.opt = in->opt, .rows = &in->rows, .found = &in->found};
    const bool line = !in->breaks && !in->large;
    s.indented = !line;
    if (in->documents || (in->lines && line) || tsm_str_trim(unread(in)).n)
        s.place = TSM_JSON_MESSAGE;
    else if (in->ended || unread(in).n > TSM_LINE_MAX)
        s.place = TSM_JSON_ALONE;
    int rc = in->patient && !s.place ? TSM_EBUSY : tsm_json_reshape(&s, in->root, &in->failure);
    in->hungry = rc == TSM_EBUSY;
    if (in->hungry)
        return TSM_OK;
    tsm_buf_add(out, "\n", in->in_line);
    /* The reader of lines rejects an array. */
    const bool copy = line && (s.point || (rc != TSM_OK && in->root.kind == '[' &&
                                           tsm_json_first(in->root).kind != '{' && in->lines));
    in->converted |= in->in_line || !copy;
    in->indented |= in->breaks > 0;
    in->in_line = copy;
    in->timed = s.timed;
    in->partial = s.partial;
    if (rc != TSM_OK)
        tsm_json_spill_release(&in->rows);
    if (copy) {
        tsm_buf_add(out, in->text.data + in->start, in->at - in->start);
    } else if (s.point) {
        tsm_json_print(&in->rows.tail, in->root);
        tsm_buf_byte(&in->rows.tail, '\n');
    } else if (rc != TSM_OK && !in->documents) {
        return rc;
    } else if (rc != TSM_OK) { /* Once a pipe is running, one odd message must not end it. */
        warn_of_refusal(in);
        in->refused++;
    }
    in->documents++;
    return close_document(in, tsm_json_spill_view(&in->rows, &in->unsent, &in->failure));
}

static int send_rows(struct tsm_json_input *in, struct tsm_buf *out, size_t max)
{
    const size_t n = in->unsent.n < max ? in->unsent.n : max;
    tsm_buf_add(out, in->unsent.p, n);
    in->unsent = tsm_str(in->unsent.p + n, in->unsent.n - n);
    if (in->rows.filed)
        tsm_map_forget(&in->rows.map, 0, in->rows.filed);
    int rc = tsm_map_check(&in->rows.map, TSM_OK, &in->failure);
    if (!in->unsent.n)
        tsm_json_spill_release(&in->rows);
    return rc;
}

/* Drops the text that is done with, or checks the end of the input. */
static int await_input(struct tsm_json_input *in)
{
    const size_t done = in->tree && !in->large ? in->start : in->at;
    if (done)
        memmove(in->text.data, in->text.data + done, in->text.len - done);
    in->at = in->text.len -= done;
    in->start = 0;
    if (in->ended && in->partial)
        return tsm_err_set(&in->failure, TSM_EPARSE,
                           "the answer is cut off: its end is marked as partial");
    if (in->ended && in->refused)
        return tsm_err_set(&in->failure, TSM_EPARSE, "%" PRIu64 " of the documents were not loaded",
                           in->refused);
    in->hungry = true;
    return TSM_OK;
}

int tsm_json_input_read(struct tsm_json_input *in, struct tsm_buf *out, size_t max,
                        struct tsm_err *err)
{
    const size_t end = out->len + max;
    int rc = in->failure.code;
    in->hungry = false;
    while (rc == TSM_OK && !in->hungry && out->len < end) {
        if (in->unsent.n) {
            rc = send_rows(in, out, end - out->len);
        } else if (in->root.kind) {
            rc = convert(in, out);
        } else if (in->tree && (unread(in).n || in->ended)) {
            rc = parse(in);
        } else if (!unread(in).n) {
            rc = await_input(in);
        } else if (in->plain) {
            tsm_buf_str(out, unread(in));
            in->at = in->text.len;
        } else {
            pass_byte(in, out);
        }
    }
    in->failure.code = rc;
    return rc == TSM_OK ? rc
                        : tsm_err_set(err, rc, "%s:%" PRIu64 ": %s", in->name, in->line + 1,
                                      in->failure.msg);
}

struct tsm_str tsm_json_input_remarks(const struct tsm_json_input *in, struct tsm_arena *arena)
{
    const struct tsm_json_findings *found = &in->found;
    struct tsm_str names = tsm_buf_view(&found->left_out);
    struct tsm_buf text = {0};
    if (found->remark.len) {
        tsm_buf_str(&text, tsm_buf_view(&found->remark));
        tsm_buf_byte(&text, '\n');
    }
    for (const char *before =
             "outside the rows, and not stored unless --tags or --types names them: ";
         names.n; before = ", ") {
        tsm_buf_puts(&text, before);
        tsm_buf_str(&text, tsm_csv_take_until(&names, '\n'));
    }
    tsm_buf_puts(&text, found->more ? ", ..." : "");
    const struct tsm_str remarks = tsm_arena_str(arena, tsm_buf_view(&text));
    tsm_buf_release(&text);
    return remarks;
}

void tsm_json_input_release(struct tsm_json_input *in)
{
    close_document(in, TSM_OK);
    tsm_json_spill_release(&in->rows);
    tsm_buf_release(&in->text);
    tsm_buf_release(&in->found.rows);
    tsm_buf_release(&in->found.remark);
    tsm_buf_release(&in->found.left_out);
    *in = (struct tsm_json_input){0};
}
