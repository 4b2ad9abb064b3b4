/* ship/common.c: messages, names, and the folder DIR/ship. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/time.h"
#include "ship/impl.h"
#include "store/read/sources.h"
#include "base/banned.h"

void tsm_ship_say(struct tsm_ship *s, enum tsm_ship_level level, const char *fmt, ...)
{
    char message[2048];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(message, sizeof message, fmt, ap);
    va_end(ap);
    s->say(s->ctx, level, message);
}

int tsm_ship_go_on(struct tsm_ship *s, int rc, const struct tsm_err *err)
{
    if (rc != TSM_ECORRUPT && rc != TSM_ELOCKED)
        return rc;
    s->totals.different += rc == TSM_ECORRUPT;
    s->totals.delayed += rc == TSM_ELOCKED;
    tsm_ship_say(s, TSM_SHIP_PROBLEM, "%s%s", err->msg,
                 rc == TSM_ELOCKED ? "; left for the next run" : "");
    return TSM_OK;
}

const char *tsm_ship_path(struct tsm_ship *s, const char *name)
{
    return tsm_arena_printf(&s->texts, "%s/ship%s%s", s->data, *name ? "/" : "", name);
}

const char *tsm_ship_object(struct tsm_ship *s, const struct tsm_backup_file *f)
{
    struct tsm_buf name = {0};
    const char *text = tsm_arena_str(&s->texts, tsm_str_of(tsm_object_name(&name, f))).p;
    tsm_buf_release(&name);
    return text;
}

const char *tsm_ship_time(struct tsm_ship *s, int64_t time)
{
    char text[TSM_TIME_TEXT_MAX];
    size_t n = tsm_format_rfc3339_seconds(text, time / TSM_SEC);
    return tsm_arena_str(&s->texts, tsm_str(text, n)).p;
}

int tsm_ship_random(struct tsm_ship *s, const char **digits, struct tsm_err *err)
{
    uint64_t number = 0;
    bool drawn = getrandom(&number, sizeof number, 0) == sizeof number;
    *digits = tsm_arena_printf(&s->texts, "%016" PRIx64, number);
    return drawn ? TSM_OK : tsm_err_set(err, TSM_EIO, "the system gives no random numbers");
}

struct tsm_str tsm_ship_place(const char *url)
{
    size_t n = strcspn(url, "?");
    while (n && url[n - 1] == '/')
        n--;
    return tsm_str(url, n);
}

int tsm_ship_read_note(struct tsm_ship *s, const char *name, struct tsm_buf *out,
                       struct tsm_err *err)
{
    int rc = tsm_fs_read_file(s->fs, tsm_ship_path(s, name), TSM_MANIFEST_MAX, out, err);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_ship_lock(struct tsm_ship *s, struct tsm_err *err)
{
    if (!tsm_is_data_dir(s->fs, s->data))
        return tsm_err_set(err, TSM_ENOTFOUND, "%s: is not a data directory", s->data);
    if (s->lock.fs || s->plan)
        return TSM_OK;
    const char *holder = tsm_arena_printf(&s->texts, "tsm-ship, process %ld", (long)getpid());
    int rc = tsm_fs_make_dirs(s->fs, tsm_ship_path(s, ""), err);
    if (rc == TSM_OK)
        rc = tsm_lock_take(s->fs, tsm_ship_path(s, "lock"), holder, &s->lock, err);
    /* What killed runs have left; "copy" is of versions up to 0.3.0. */
    if (rc == TSM_OK)
        rc = tsm_fs_remove_tree(s->fs, tsm_ship_path(s, "copy"), err);
    return rc == TSM_OK ? tsm_fs_remove(s->fs, tsm_ship_path(s, "fetched"), err) : rc;
}
