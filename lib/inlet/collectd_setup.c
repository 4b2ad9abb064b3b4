/* inlet/collectd_setup.c: reads the typesdb and the auth-file. */
#include "inlet/collectd_setup.h"

#include "base/alloc.h"
#include "sys/fs.h"
#include "base/banned.h"

enum { FILE_MAX = 16 << 20, DEPTH_MAX = 8 /* of folders, as links may form a circle */ };

static int add_types(struct tsm_collectd_table *types, const char *path, unsigned depth,
                     struct tsm_err *err)
{
    struct tsm_fs_stat st = {0};
    struct tsm_names names = {0};
    struct tsm_buf text = {0};
    bool there = false;
    int rc = tsm_fs_look(&tsm_fs_posix, path, &st, &there, err);
    if (rc == TSM_OK && there && st.is_dir)
        rc = depth < DEPTH_MAX ? tsm_fs_list(&tsm_fs_posix, path, &names, err) : TSM_OK;
    else if (rc == TSM_OK && (there || !depth)) /* a folder may have links that lead nowhere */
        rc = tsm_fs_read_file(&tsm_fs_posix, path, FILE_MAX, &text, err);
    if (rc == TSM_OK)
        tsm_collectd_add_types(types, tsm_buf_view(&text));
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        char *inner = tsm_asprintf("%s/%s", path, names.names[i]);
        rc = add_types(types, inner, depth + 1, err);
        tsm_free(inner);
    }
    tsm_names_release(&names);
    tsm_buf_release(&text);
    return rc;
}

int tsm_collectd_setup_refresh(struct tsm_collectd_setup *s, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    int rc = tsm_fs_read_file(&tsm_fs_posix, s->auth_file, FILE_MAX, &text, err);
    if (rc != TSM_OK)
        tsm_buf_reset(&text);
    if (!tsm_str_eq(tsm_buf_view(&text), tsm_buf_view(&s->users))) {
        tsm_collectd_table_release(&s->decoder.users);
        tsm_collectd_add_users(&s->decoder.users, tsm_buf_view(&text));
    }
    tsm_buf_release(&s->users);
    s->users = text;
    return rc;
}

int tsm_collectd_setup_load(struct tsm_collectd_setup *s, struct tsm_err *err)
{
    int rc = add_types(&s->decoder.types, s->typesdb, 0, err);
    if (rc == TSM_OK && !s->decoder.types.n)
        rc = tsm_err_set(err, TSM_EUSAGE, "%s has no line such as 'temperature value:GAUGE:U:U'",
                         s->typesdb);
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc, "--collectd-typesdb must name the senders' types.db");
    if (s->decoder.level == TSM_COLLECTD_NONE)
        return TSM_OK;
    rc = tsm_collectd_setup_refresh(s, err);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "--collectd-auth-file");
}

void tsm_collectd_setup_release(struct tsm_collectd_setup *s)
{
    tsm_collectd_table_release(&s->decoder.types);
    tsm_collectd_table_release(&s->decoder.users);
    tsm_buf_release(&s->users);
}
