/*
 * tsm-inspect/server_copy.c: a thread asks the server for line protocol and writes it into a pipe;
 * this thread loads what comes out. Comments in the text name database and policy, as in a file of
 * tsm-inspect export --header.
 */
#include "tsm-inspect/server_copy.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "cli/asker.h"
#include "format/import_line.h"
#include "influxql/ast.h"
#include "result/writer.h"
#include "store/disk/data_dir.h"
#include "store/engine/load.h"
#include "base/banned.h"

enum { REQUEST_BYTES = 16 << 10 };

/* ---- the thread that asks -------------------------------------------------------------------- */

struct asker {
    struct tsm_asker asker;
    struct tsm_str database, rp;
    struct tsm_names groups;       /* database, policy and start time of each shard group */
    struct tsm_names measurements; /* of the present database */
    struct tsm_output out;
    int rc;
    struct tsm_err err;
};

/* Names such as _series are only read by a regular expression. */
static void add_measurement(struct tsm_buf *text, const char *name)
{
    size_t letters = *name == '_';
    while (letters && isalpha((unsigned char)name[letters]))
        letters++;
    if (letters && !name[letters])
        tsm_buf_printf(text, "/^%s$/", name);
    else
        tsm_quote_ident(text, tsm_str_of(name));
}

static int copy_answer(struct asker *a, struct tsm_str text)
{
    struct tsm_result_options opt = {.format = TSM_FORMAT_LINE, .epoch_unit = 1};
    struct tsm_sink *sink = tsm_result_writer_new(&opt, &a->out);
    uint64_t rows;
    /* With GROUP BY * no column is a tag. */
    int rc = tsm_ask(&a->asker, text, false, sink, &rows, &a->err);
    if (rc == TSM_OK)
        return tsm_result_writer_finish(sink, &a->err);
    tsm_result_writer_free(sink);
    return rc;
}

/* Copies the points in [from, to). NULL: no bound. One statement for each measurement, because
 * SELECT casts fields of the same name to one type. */
static int copy_range(struct asker *a, struct tsm_str db, struct tsm_str rp, const char *from,
                      const char *to)
{
    struct tsm_buf text = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < a->measurements.n && rc == TSM_OK; i++) {
        tsm_buf_puts(&text, "SELECT * FROM ");
        tsm_quote_ident(&text, db);
        tsm_buf_byte(&text, '.');
        tsm_quote_ident(&text, rp);
        tsm_buf_byte(&text, '.');
        add_measurement(&text, a->measurements.names[i]);
        if (from)
            tsm_buf_printf(&text, " WHERE time >= '%s'", from);
        if (to)
            tsm_buf_printf(&text, " %s time < '%s'", from ? "AND" : "WHERE", to);
        tsm_buf_puts(&text, " GROUP BY *;");
        if (text.len >= REQUEST_BYTES || i + 1 == a->measurements.n) {
            rc = copy_answer(a, tsm_buf_view(&text));
            tsm_buf_reset(&text);
        }
    }
    tsm_buf_release(&text);
    return rc;
}

/* One query for each shard group, because SELECT casts a field to one type for all shards that it
 * reads. The ranges cover all time, whichever groups the server has listed. */
static int copy_policy(struct asker *a, struct tsm_str db, struct tsm_str rp)
{
    const char *from = NULL, *latest = NULL;
    int rc = TSM_OK;
    tsm_import_line_add(&a->out.buf, TSM_IMPORT_DATABASE, "", db);
    tsm_import_line_add(&a->out.buf, TSM_IMPORT_POLICY, "", rp);
    for (size_t i = 0; i + 3 <= a->groups.n && rc == TSM_OK; i += 3) {
        char **group = a->groups.names + i;
        if (!tsm_str_eq(db, tsm_str_of(group[0])) || !tsm_str_eq(rp, tsm_str_of(group[1])) ||
            (latest && strcmp(group[2], latest) <= 0))
            continue;
        if (latest) {
            rc = copy_range(a, db, rp, from, group[2]);
            from = group[2];
        }
        latest = group[2];
    }
    return rc == TSM_OK ? copy_range(a, db, rp, from, NULL) : rc;
}

static int copy_database(struct asker *a, struct tsm_str db)
{
    struct tsm_names rps = {0};
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, "SHOW RETENTION POLICIES ON ");
    tsm_quote_ident(&text, db);
    int rc = tsm_ask_names(&a->asker, tsm_buf_cstr(&text), 0, &rps, &a->err);
    tsm_buf_reset(&text);
    tsm_buf_puts(&text, "SHOW MEASUREMENTS ON ");
    tsm_quote_ident(&text, db);
    if (rc == TSM_OK)
        rc = tsm_ask_names(&a->asker, tsm_buf_cstr(&text), 0, &a->measurements, &a->err);
    for (size_t i = 0; i < rps.n && rc == TSM_OK; i++)
        if (!a->rp.n || tsm_str_eq(a->rp, tsm_str_of(rps.names[i])))
            rc = copy_policy(a, db, tsm_str_of(rps.names[i]));
    tsm_names_release(&a->measurements);
    tsm_names_release(&rps);
    tsm_buf_release(&text);
    return rc;
}

static void *ask(void *arg)
{
    struct asker *a = arg;
    struct tsm_names dbs = {0};
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE); /* when the loading has failed, writing says so */
    pthread_sigmask(SIG_BLOCK, &pipe, NULL);
    tsm_buf_puts(&a->out.buf, "# DML\n");
    /* Only an admin may ask this. Without an answer each policy is one range. */
    (void)tsm_ask_columns(&a->asker, "SHOW SHARD GROUPS", 1, 3, &a->groups, &a->err);
    a->rc = tsm_ask_names(&a->asker, "SHOW DATABASES", 0, &dbs, &a->err);
    for (size_t i = 0; i < dbs.n && a->rc == TSM_OK; i++) {
        struct tsm_str name = tsm_str_of(dbs.names[i]);
        if (a->database.n ? tsm_str_eq(a->database, name)
                          : !tsm_str_eq(name, tsm_str_of("_internal")))
            a->rc = copy_database(a, name);
    }
    tsm_names_release(&dbs);
    tsm_names_release(&a->groups);
    int rc = tsm_output_close(&a->out, a->rc == TSM_OK ? &a->err : NULL); /* ends the loading */
    if (a->rc == TSM_OK)
        a->rc = rc;
    return NULL;
}

/* ---- the thread that loads ------------------------------------------------------------------- */

static int refuse(void *ctx, const struct tsm_load_reject *r, struct tsm_err *err)
{
    (void)ctx;
    return tsm_err_set(err, TSM_EPARSE, "the server sent '%.*s': %s",
                       (int)(r->text.n < 200 ? r->text.n : 200), r->text.p ? r->text.p : "",
                       r->cause);
}

static int load(const struct tsm_fs *fs, const char *dir, int fd, unsigned jobs,
                struct tsm_err *err)
{
    char path[32];
    char *paths[] = {path};
    uint64_t memory = tsm_tool_memory() / 2;
    struct tsm_engine *engine;
    struct tsm_engine_options options = {
        .dir = dir,
        .only_writes = true,
        .holder = "tsm-inspect",
        .memory = memory,
        .jobs = jobs,
    };
    struct tsm_load_options opt = {
        .paths = paths,
        .npaths = 1,
        .unit = 1,
        .jobs = jobs,
        .memory = memory / 8,
        .reject = refuse,
    };
    struct tsm_load_result result = {0};
    snprintf(path, sizeof path, "/dev/fd/%d", fd);
    int rc = tsm_engine_open(fs, &options, &engine, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_load_target target = tsm_load_into_engine(engine);
    rc = tsm_load_run(fs, &target, &opt, &result, err);
    if (rc == TSM_OK)
        rc = tsm_engine_sync(engine, err);
    tsm_load_result_release(&result);
    tsm_engine_close(engine);
    return rc;
}

/* ---- the directory --------------------------------------------------------------------------- */

/* Another process waits for the end of the guard, which comes with that of this process at the
 * latest, and removes the directory then. */
static int start_guard(const struct tsm_fs *fs, struct tsm_server_copy *copy, struct tsm_err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return tsm_err_sys(err, errno, "pipe");
    copy->pid = fork();
    if (copy->pid < 0) {
        copy->pid = 0;
        close(ends[0]);
        close(ends[1]);
        return tsm_err_sys(err, errno, "fork");
    }
    if (copy->pid == 0) {
        char byte;
        signal(SIGINT, SIG_IGN);
        signal(SIGTERM, SIG_IGN);
        signal(SIGHUP, SIG_IGN);
        dup2(ends[0], STDIN_FILENO);
        close_range(STDIN_FILENO + 1, ~0u, 0); /* nobody waits for our end of a pipe */
        while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR)
            continue;
        _exit(tsm_fs_remove_tree(fs, copy->dir, NULL) == TSM_OK ? 0 : 1);
    }
    close(ends[0]);
    copy->guard = ends[1];
    return TSM_OK;
}

static int make_directory(const struct tsm_fs *fs, struct tsm_server_copy *copy,
                          struct tsm_err *err)
{
    const char *below = getenv("TMPDIR");
    struct tsm_buf path = {0};
    tsm_buf_printf(&path, "%s/tsm-inspect.XXXXXX", below && *below ? below : "/var/tmp");
    if (!mkdtemp(tsm_buf_cstr(&path))) {
        int rc = tsm_err_sys(err, errno, "%s", tsm_buf_cstr(&path));
        tsm_buf_release(&path);
        return rc;
    }
    copy->dir = tsm_buf_cstr(&path);
    int rc = start_guard(fs, copy, err);
    if (rc != TSM_OK)
        rmdir(copy->dir);
    return rc;
}

int tsm_server_copy(const struct tsm_fs *fs, struct tsm_client *c, struct tsm_str database,
                    struct tsm_str rp, unsigned jobs, const struct tsm_damage *damage,
                    struct tsm_server_copy *copy, struct tsm_err *err)
{
    struct asker a = {.asker = {.client = c}, .database = database, .rp = rp};
    struct tsm_job thread;
    int ends[2];
    a.asker.options.damage = (struct tsm_damage){.ctx = damage->ctx,
                                                 .incomplete = damage->incomplete};
    *copy = (struct tsm_server_copy){0};
    int rc = make_directory(fs, copy, err);
    if (rc != TSM_OK)
        return rc;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return tsm_err_sys(err, errno, "pipe");
    tsm_output_init(&a.out, ends[1]);
    if (tsm_job_start(&thread, ask, &a, NULL) != TSM_OK) {
        close(ends[0]);
        close(ends[1]);
        return tsm_err_set(err, TSM_EIO, "no thread");
    }
    rc = load(fs, copy->dir, ends[0], jobs, err);
    close(ends[0]); /* after a failure the other thread gets EPIPE */
    tsm_job_stop(&thread);
    tsm_output_release(&a.out);
    if (a.rc != TSM_OK && a.rc != TSM_EPIPE) { /* the cause of what the loading saw */
        *err = a.err;
        rc = a.rc;
    }
    return rc;
}

void tsm_server_copy_remove(struct tsm_server_copy *copy)
{
    if (copy->pid) {
        close(copy->guard);
        while (waitpid(copy->pid, NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    tsm_free(copy->dir);
    *copy = (struct tsm_server_copy){0};
}
