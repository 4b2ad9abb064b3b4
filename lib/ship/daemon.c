/*
 * ship/daemon.c: requests to the daemon that works on the directory.
 *
 * All members of a group have the same files. So tsm-ship works on the leader's
 * directory: one upload serves all. What it evicts or brings back there comes to the others by an
 * entry of the log (cluster/inventory/files.h). It goes on when a majority has that, so that no
 * object is released which the group still needs.
 */
#include <inttypes.h>
#include <stdio.h>

#include "backup/pin.h"
#include "base/bytes.h"
#include "base/time.h"
#include "cluster/recovery/recover.h"
#include "client/client.h"
#include "client/daemon.h"
#include "ship/impl.h"
#include "store/disk/dir_state.h"
#include "store/read/sources.h"
#include "base/banned.h"

enum { COPY_TRIES = 10 };
#define PATIENCE (10 * TSM_SEC)
#define READ_TIMEOUT (2 * TSM_MINUTE)  /* until each member has tried the pool */
#define COPY_TIMEOUT (10 * TSM_MINUTE) /* until all points are in files */

struct call {
    const char *path;
    struct tsm_client_parameter parameters[2];
    int64_t timeout;
    const atomic_bool *stop;
    struct tsm_response head; /* status 0: there is no daemon */
    struct tsm_buf answer;    /* the body, or the text of an error; the caller releases it */
};

static int ask(const char *dir, struct call *c, struct tsm_err *err)
{
    struct tsm_buf url = {0}, text = {0};
    struct tsm_client *daemon = NULL;
    struct tsm_client_request r = {.path = c->path,
                                   .parameters = c->parameters,
                                   .nparameters = !!c->parameters[0].name + !!c->parameters[1].name,
                                   .take = tsm_client_collect,
                                   .ctx = &c->answer};
    bool lives;
    int rc = tsm_daemon_find(dir, &lives, &url, err);
    struct tsm_client_options opt = {
        .url = tsm_buf_cstr(&url), .stop = c->stop, .timeout = c->timeout};
    if (rc == TSM_OK && lives)
        rc = tsm_client_new(&opt, &daemon, err);
    if (rc == TSM_OK && lives)
        rc = tsm_client_do(daemon, &r, &c->head, &text, err);
    tsm_buf_str(&c->answer, tsm_buf_view(&text));
    tsm_client_free(daemon);
    tsm_buf_release(&url);
    tsm_buf_release(&text);
    return rc;
}

static int refused(const char *dir, struct call *c, struct tsm_err *err)
{
    return tsm_err_set(
        err, c->head.code == TSM_EBUSY || c->head.code == TSM_EUNKNOWN ? TSM_EBUSY : TSM_EIO,
        "the daemon of %s: %s", dir, tsm_buf_cstr(&c->answer));
}

/* No daemon has the directory. When it is that of a member, the others go on without it. */
static int check_stopped(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct tsm_recovery r;
    int rc = tsm_recover(fs, dir, "tsm-ship", true, &r, NULL);
    bool has_peers = rc == TSM_OK && r.group.others.len;
    tsm_recovery_release(&r);
    return has_peers ? tsm_err_set(err, TSM_EBUSY,
                                   "%s: its tsm-raftd is stopped, and others of its group may have "
                                   "newer files: run the command where it runs",
                                   dir)
                     : TSM_OK;
}

int tsm_ship_ask_group(struct tsm_ship *s, struct tsm_err *err)
{
    struct call c = {.path = "/cluster/files",
                     .parameters = {{"members", TSM_STR("true")}, {"wait", TSM_STR("true")}},
                     .timeout = READ_TIMEOUT,
                     .stop = s->to.stop};
    int64_t until = tsm_monotonic() + COPY_TIMEOUT;
    int rc = ask(s->data, &c, err);
    if (rc == TSM_OK && c.head.code == TSM_EUNKNOWN)
        tsm_ship_say(s, TSM_SHIP_NOTICE, "waiting: %s", tsm_buf_cstr(&c.answer));
    while (rc == TSM_OK && c.head.code == TSM_EUNKNOWN && tsm_monotonic() < until) {
        tsm_buf_reset(&c.answer);
        c.head = (struct tsm_response){0};
        rc = ask(s->data, &c, err);
    }
    const char *text = tsm_buf_cstr(&c.answer);
    if (rc == TSM_OK && !c.head.status) {
        rc = check_stopped(s->fs, s->data, err);
    } else if (rc == TSM_OK && c.head.code == TSM_EMOVED) {
        rc = tsm_err_set(err, TSM_EBUSY, "%s: %s, run tsm-ship on that machine", s->data, text);
    } else if (rc == TSM_OK && c.head.status == 200) {
        size_t n = strcspn(text, " ");
        snprintf(s->group, sizeof s->group, "%.*s", (int)n, text);
        s->alone = strcmp(text + n, " 1") == 0;
    } else if (rc == TSM_OK && c.head.code != TSM_OK) {
        rc = refused(s->data, &c, err);
    }
    tsm_buf_release(&c.answer);
    return rc;
}

int tsm_ship_ask_readers(struct tsm_ship *s, const struct tsm_backup_file *f, bool first,
                         struct tsm_err *err)
{
    struct call c = {.path = "/cluster/read-object",
                     .parameters = {{"pool", tsm_str_of(s->pool->url)},
                                    {"object", tsm_str_of(tsm_ship_object(s, f))}},
                     .timeout = READ_TIMEOUT,
                     .stop = s->to.stop};
    int rc = ask(s->data, &c, err);
    if (rc == TSM_OK && c.head.code == TSM_EMOVED)
        rc = tsm_err_set(err, TSM_EACCESS, "%s", tsm_buf_cstr(&c.answer));
    else if (rc == TSM_OK && c.head.code != TSM_OK)
        rc = refused(s->data, &c, err);
    else if (rc == TSM_OK && first && c.answer.len)
        tsm_ship_say(s, TSM_SHIP_PROBLEM, "not known to read the pool, as it is down:%s",
                     tsm_buf_cstr(&c.answer));
    tsm_buf_release(&c.answer);
    return rc;
}

/* The daemon's copy is not needed once its files are open. It also goes by itself after a while. */
static void release_copy(const char *dir, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    struct call c = {
        .path = "/cluster/copy", .parameters = {{"done", tsm_str_of(text)}}, .timeout = PATIENCE};
    ask(dir, &c, NULL);
    tsm_buf_release(&c.answer);
}

/* TSM_ENOTFOUND: a file has gone before it could be opened. */
static int take_once(const struct tsm_fs *fs, const char *dir, int64_t timeout,
                     struct tsm_manifest *m, struct tsm_err *err)
{
    struct call c = {.path = "/cluster/copy", .timeout = timeout};
    int rc = ask(dir, &c, err);
    if (rc == TSM_OK && !c.head.status) {
        rc = tsm_dir_check(fs, dir, TSM_FOR_READ, err);
        if (rc == TSM_OK)
            rc = check_stopped(fs, dir, err);
        if (rc == TSM_OK)
            rc = tsm_pin_directory(fs, dir, true, m, err);
    } else if (rc == TSM_OK && c.head.status == 200 && c.answer.len > 8) {
        rc = tsm_pin_copy(fs, dir, tsm_buf_view(&c.answer), m, err);
        release_copy(dir, tsm_get_be64(c.answer.data));
    } else if (rc == TSM_OK) {
        rc = refused(dir, &c, err);
    }
    tsm_buf_release(&c.answer);
    return rc;
}

int tsm_ship_take_moment(const struct tsm_fs *fs, const char *dir, int64_t timeout,
                         struct tsm_manifest *m, struct tsm_err *err)
{
    for (int i = 0; i < COPY_TRIES; i++) {
        int rc = take_once(fs, dir, timeout ? timeout : COPY_TIMEOUT, m, err);
        if (rc == TSM_OK && !tsm_is_data_dir(fs, dir))
            return tsm_err_set(err, TSM_EBUSY, "%s: is not a data directory", dir);
        if (rc != TSM_ENOTFOUND)
            return rc;
        tsm_manifest_release(m);
    }
    return tsm_err_wrap(err, TSM_EBUSY, "the files keep changing");
}

int tsm_ship_tell_group(struct tsm_ship *s, int rc, struct tsm_err *err)
{
    int told = s->changed && *s->group ? tsm_ship_ask_group(s, rc == TSM_OK ? err : NULL) : TSM_OK;
    s->changed = false;
    return rc == TSM_OK ? told : rc;
}
