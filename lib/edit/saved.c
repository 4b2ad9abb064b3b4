/* edit/saved.c: reads and writes saved files. The state line lies in the first sector, so that a
 * power cut cannot tear it. */
#include "edit/saved.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/map.h"
#include "edit/cast.h"
#include "format/import_line.h"
#include "query/context/downsampled.h"
#include "base/banned.h"

#define MAGIC "# tsm-edit 1 "
#define NUMBER "%016" PRIx64 " "

enum {
    NUMBER_BYTES = 17,
    PHASE_BYTES = 8,
    NUMBERS_AT = sizeof MAGIC - 1 + PHASE_BYTES,
    STATE_BYTES = NUMBERS_AT + 5 * NUMBER_BYTES,
    FRAME_BYTES = 2 + 2 * NUMBER_BYTES,
};

static const char *const phases[] = {"saving", "editing", "edited", "undoing", "undone"};

static int damaged(const struct tsm_edit_saved *s, uint64_t at, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s is damaged or was changed, from byte %" PRIu64 " on",
                       s->path, at);
}

static int transfer(const struct tsm_edit_saved *s, bool writes, void *p, size_t n, uint64_t at,
                    struct tsm_err *err)
{
    for (size_t done = 0; done < n;) {
        char *rest = (char *)p + done;
        ssize_t got = writes ? s->fs->pwrite(s->fs->ctx, s->fd, rest, n - done, (off_t)(at + done))
                             : s->fs->pread(s->fs->ctx, s->fd, rest, n - done, (off_t)(at + done));
        if (got == 0)
            return damaged(s, at, err);
        if (got < 0 && got != -EINTR)
            return tsm_err_sys(err, (int)-got, "%s %s", writes ? "write" : "read", s->path);
        done += got > 0 ? (size_t)got : 0;
    }
    return TSM_OK;
}

/* Any bytes give some number. Callers print it again, and compare. */
static uint64_t number_at(const char *p, size_t i)
{
    uint64_t v = 0;
    p += i * NUMBER_BYTES;
    for (const char *end = p + NUMBER_BYTES - 1; p < end; p++)
        v = v << 4 | ((unsigned)(*p > '9' ? *p - 'a' + 10 : *p - '0') & 15);
    return v;
}

/* ---- the state ------------------------------------------------------------------------------- */

static void print_state(const struct tsm_edit_saved *s, char line[STATE_BYTES + 1])
{
    const size_t n = STATE_BYTES - NUMBER_BYTES;
    snprintf(line, n + 1, MAGIC "%-*s" NUMBER NUMBER NUMBER NUMBER, PHASE_BYTES, phases[s->phase],
             s->size, s->done, s->reach, s->overwritten);
    snprintf(line + n, NUMBER_BYTES + 1, "%016" PRIx64 "\n", tsm_hash(tsm_str(line, n)));
}

int tsm_edit_saved_sync(struct tsm_edit_saved *s, struct tsm_err *err)
{
    char line[STATE_BYTES + 1];
    print_state(s, line);
    int rc = transfer(s, true, line, STATE_BYTES, 0, err);
    int e = rc == TSM_OK ? s->fs->fdatasync(s->fs->ctx, s->fd) : 0;
    return e < 0 ? tsm_err_sys(err, -e, "fsync %s", s->path) : rc;
}

static int read_state(struct tsm_edit_saved *s, uint64_t size, struct tsm_err *err)
{
    char line[STATE_BYTES] = {0}, again[STATE_BYTES + 1];
    int rc = transfer(s, false, line, size < STATE_BYTES ? size : STATE_BYTES, 0, err);
    if (rc != TSM_OK)
        return rc;
    if (memcmp(line, MAGIC, strlen(MAGIC)) != 0)
        return tsm_err_set(err, TSM_EEXISTS, "%s is not a file that tsm-edit has saved", s->path);
    s->size = number_at(line + NUMBERS_AT, 0);
    s->done = number_at(line + NUMBERS_AT, 1);
    s->reach = number_at(line + NUMBERS_AT, 2);
    s->overwritten = number_at(line + NUMBERS_AT, 3);
    for (size_t i = 0; i < sizeof phases / sizeof *phases; i++) {
        s->phase = (enum tsm_edit_phase)i;
        print_state(s, again);
        if (memcmp(line, again, STATE_BYTES) == 0)
            return s->phase == TSM_EDIT_SAVING || s->size <= size ? TSM_OK : damaged(s, size, err);
    }
    return damaged(s, 0, err);
}

/* ---- records --------------------------------------------------------------------------------- */

struct record {
    struct tsm_str head, lines;
};

static void print_frame(char frame[FRAME_BYTES + 1], struct tsm_str text, uint64_t at)
{
    snprintf(frame, FRAME_BYTES + 1, "# " NUMBER NUMBER, tsm_hash(text) + at, (uint64_t)text.n);
}

int tsm_edit_saved_add(struct tsm_edit_saved *s, struct tsm_err *err)
{
    const struct tsm_buf *text = &s->text;
    char frame[FRAME_BYTES + 1];
    print_frame(frame, tsm_buf_view(text), s->size);
    int rc = transfer(s, true, frame, FRAME_BYTES, s->size, err);
    if (rc == TSM_OK)
        rc = transfer(s, true, text->data, text->len, s->size + FRAME_BYTES, err);
    s->size += FRAME_BYTES + text->len;
    return rc;
}

static int read_record(struct tsm_edit_saved *s, uint64_t at, struct record *r, struct tsm_err *err)
{
    char frame[FRAME_BYTES], again[FRAME_BYTES + 1];
    int rc = transfer(s, false, frame, FRAME_BYTES, at, err);
    if (rc != TSM_OK)
        return rc;
    uint64_t n = number_at(frame + 2, 1);
    if (!n || at + FRAME_BYTES > s->size || n > s->size - at - FRAME_BYTES)
        return damaged(s, at, err);
    tsm_buf_reset(&s->text);
    char *p = (char *)tsm_buf_room(&s->text, n);
    s->text.len = n;
    rc = transfer(s, false, p, n, at + FRAME_BYTES, err);
    if (rc != TSM_OK)
        return rc;
    print_frame(again, tsm_str(p, n), at);
    const char *end = memchr(p, '\n', n);
    if (!end || memcmp(frame, again, FRAME_BYTES) != 0)
        return damaged(s, at, err);
    r->head = tsm_str(p, (size_t)(end - p));
    r->lines = tsm_str(end + 1, n - r->head.n - 1);
    return TSM_OK;
}

void tsm_edit_saved_put(struct tsm_buf *out, const char *name, struct tsm_str value)
{
    tsm_buf_printf(out, "%s%s=", out->len ? "&" : "", name);
    tsm_url_encode(out, value);
}

const char *tsm_edit_saved_get(struct tsm_edit_saved *s, const char *name)
{
    struct tsm_str value = tsm_parameter(&s->request, tsm_str_of(name));
    return value.n ? tsm_arena_str(&s->arena, value).p : NULL;
}

static int read_request(struct tsm_edit_saved *s, struct tsm_err *err)
{
    struct record r = {0};
    int rc = read_record(s, STATE_BYTES, &r, err);
    if (rc == TSM_OK)
        tsm_form_urlencoded(&s->request, tsm_arena_str(&s->arena, r.head), &s->arena);
    s->first_chunk = STATE_BYTES + FRAME_BYTES + s->text.len;
    return rc;
}

/* ---- the file -------------------------------------------------------------------------------- */

/* Whoever had the lock before may have removed the file. */
static int lock(const struct tsm_edit_saved *s, struct tsm_err *err)
{
    struct tsm_fs_stat own, named;
    int e = s->fs->lock(s->fs->ctx, s->fd, false);
    if (e == 0 && (e = s->fs->fstat(s->fs->ctx, s->fd, &own)) == 0)
        e = s->fs->stat(s->fs->ctx, s->path, &named);
    if (e == -EAGAIN || e == -ENOENT || (e == 0 && own.node != named.node))
        return tsm_err_set(err, TSM_ELOCKED, "another tsm-edit works with %s", s->path);
    return e < 0 ? tsm_err_sys(err, -e, "lock %s", s->path) : TSM_OK;
}

int tsm_edit_saved_open(struct tsm_edit_saved *s, const struct tsm_fs *fs, const char *path,
                        int flags, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    *s = (struct tsm_edit_saved){.fd = fs->open(fs->ctx, path, flags | O_NONBLOCK, 0600)};
    if (s->fd < 0)
        return tsm_err_sys(err, -s->fd, "open %s", path);
    s->fs = fs;
    s->path = tsm_arena_str(&s->arena, tsm_str_of(path)).p;
    int rc = flags == O_RDONLY ? TSM_OK : lock(s, err);
    if (rc != TSM_OK)
        return rc;
    int e = fs->fstat(fs->ctx, s->fd, &st);
    if (e < 0)
        return tsm_err_sys(err, -e, "stat %s", path);
    if (st.is_dir || st.is_special)
        return tsm_err_set(err, TSM_EEXISTS, "%s is not a regular file", path);
    rc = st.size ? read_state(s, st.size, err) : TSM_OK;
    return rc == TSM_OK && s->phase != TSM_EDIT_SAVING ? read_request(s, err) : rc;
}

void tsm_edit_saved_close(struct tsm_edit_saved *s)
{
    if (s->fs)
        (void)s->fs->close(s->fs->ctx, s->fd); /* all that counts is synced */
    tsm_free(s->entries);
    tsm_buf_release(&s->text);
    tsm_arena_release(&s->arena);
    *s = (struct tsm_edit_saved){0};
}

int tsm_edit_saved_cut(struct tsm_edit_saved *s, uint64_t size, struct tsm_err *err)
{
    int e = s->fs->ftruncate(s->fs->ctx, s->fd, (off_t)size);
    s->size = size;
    return e < 0 ? tsm_err_sys(err, -e, "truncate %s", s->path) : TSM_OK;
}

int tsm_edit_saved_begin(struct tsm_edit_saved *s, struct tsm_str request, struct tsm_str database,
                         struct tsm_err *err)
{
    tsm_buf_reset(&s->text);
    int rc = tsm_edit_saved_cut(s, 0, err);
    s->size = STATE_BYTES;
    if (rc != TSM_OK || (rc = tsm_edit_saved_sync(s, err)) != TSM_OK)
        return rc;
    tsm_buf_str(&s->text, request);
    tsm_buf_puts(&s->text, "\n# DML\n");
    tsm_import_line_add(&s->text, TSM_IMPORT_DATABASE, " ", database);
    return tsm_edit_saved_add(s, err);
}

int tsm_edit_saved_print(struct tsm_edit_saved *s, const struct tsm_edit_entry *e,
                         const struct tsm_name_set *types, const struct tsm_edit_chunk *c,
                         unsigned jobs, struct tsm_err *err)
{
    tsm_buf_reset(&s->text);
    tsm_edit_saved_put(&s->text, "rp", e->rp);
    tsm_buf_printf(&s->text, "&from=%" PRId64 "&to=%" PRId64 "&first=%" PRId64 "&last=%" PRId64,
                   e->shard_from, e->shard_to, e->first, e->last);
    tsm_buf_printf(&s->text, "&values=%" PRIu64, e->values);
    if (e->part)
        tsm_buf_printf(&s->text, "&part=%" PRIu64, e->part);
    for (size_t i = 0; i < types->n; i++)
        tsm_edit_saved_put(&s->text, tsm_type_name(types->items[i].kind), types->items[i].s);
    tsm_buf_byte(&s->text, '\n');
    tsm_import_line_add(&s->text, TSM_IMPORT_POLICY, " ", e->rp);
    return tsm_edit_chunk_print(c, (struct tsm_edit_lines){TSM_BEFORE, .jobs = jobs}, &s->text,
                                err);
}

static int add_entry(struct tsm_edit_saved *s, struct tsm_str head, uint64_t at,
                     struct tsm_err *err)
{
    struct tsm_parameters p = {0};
    struct tsm_arena texts = {0};
    tsm_form_urlencoded(&p, head, &texts);
    struct tsm_edit_entry e = {tsm_arena_str(&s->arena, tsm_parameter(&p, TSM_STR("rp"))),
                               .offset = at};
    bool good = tsm_parse_int(tsm_parameter(&p, TSM_STR("from")), &e.shard_from) &&
                tsm_parse_int(tsm_parameter(&p, TSM_STR("to")), &e.shard_to) &&
                tsm_parse_int(tsm_parameter(&p, TSM_STR("first")), &e.first) &&
                tsm_parse_int(tsm_parameter(&p, TSM_STR("last")), &e.last) &&
                tsm_parse_uint(tsm_parameter(&p, TSM_STR("values")), &e.values);
    const struct tsm_str part = tsm_parameter(&p, TSM_STR("part"));
    good = good && (!part.n || (tsm_parse_uint(part, &e.part) && e.part <= TSM_SUMMARY_FIELDS));
    TSM_GROW(s->entries, s->n + 1, s->cap);
    s->entries[s->n++] = e;
    tsm_arena_release(&texts);
    return good ? TSM_OK : damaged(s, at, err);
}

int tsm_edit_saved_verify(struct tsm_edit_saved *s, struct tsm_err *err)
{
    struct record r = {0};
    int rc = TSM_OK;
    if (s->phase == TSM_EDIT_SAVING && (rc = tsm_edit_saved_sync(s, err)) == TSM_OK &&
        (rc = tsm_fs_sync_parent(s->fs, s->path, err)) == TSM_OK)
        rc = read_request(s, err);
    for (uint64_t at = s->first_chunk; at < s->size && rc == TSM_OK;
         at += FRAME_BYTES + s->text.len)
        if ((rc = read_record(s, at, &r, err)) == TSM_OK)
            rc = add_entry(s, r.head, at, err);
    return rc == TSM_OK && (s->done > s->reach || s->reach > s->n) ? damaged(s, 0, err) : rc;
}

int tsm_edit_saved_load(struct tsm_edit_saved *s, size_t i, struct tsm_name_set *types,
                        struct tsm_edit_chunk *c, unsigned jobs, struct tsm_err *err)
{
    struct record r = {0};
    struct tsm_parameters p = {0};
    int rc = read_record(s, s->entries[i].offset, &r, err);
    if (rc == TSM_OK) {
        tsm_form_urlencoded(&p, tsm_arena_str(&c->arena, r.head), &c->arena);
        rc = tsm_edit_chunk_parse(c, r.lines, jobs, err);
    }
    for (size_t k = 0; k < p.n; k++)
        if (tsm_edit_type_named(p.items[k].name) != TSM_NONE)
            tsm_name_set_add(types, p.items[k].value, tsm_edit_type_named(p.items[k].name));
    return rc;
}
