/* backup_port/backup.c: the thread that answers, and what it answers. */
#include "backup_port/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "backup/pin.h"
#include "backup/cluster.h"
#include "base/alloc.h"
#include "base/job.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/wait.h"
#include "api/api.h"
#include "backup_port/restore.h"
#include "backup_port/shard_archive.h"
#include "http/listen.h"
#include "query/restoring.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "sys/peer.h"
#include "base/banned.h"

enum {
    MUX_HEADER = 3,
    REQUEST_MAX = 64 << 10,
    UPLOAD_MAX = 1 << 30,
    PIECE = 4096,
    PATIENCE_SECONDS = 60,
    WAITING_MAX = 2048, /* more than the backlog of a socket */
    HELD_MAX = 64,
};

enum request_type {
    SHARD_BACKUP = 0,
    META_BACKUP = 1,
    DATABASE_INFO = 3,
    POLICY_INFO = 4,
    RANGE_BACKUP = 5,
    META_RESTORE = 6,
    SHARD_RESTORE = 7,
};

struct request {
    enum request_type type;
    json_t *json;
    struct tsm_buf upload;
};

struct tsm_backup {
    struct tsm_backup_options opt;
    struct tsm_job thread;
    pthread_mutex_t mutex;
    atomic_bool stopping;
    bool lost;      /* a shard of a restore failed during the stop */
    int connection; /* the one that a stop may cut; -1: none */
    int wake;       /* an eventfd that ends the thread's wait for a client */
    struct tsm_restore restore;
    int held[HELD_MAX]; /* clients whose requests wait for the end of the restore */
    size_t nheld;
    int64_t silent_until; /* about refusals; monotonic */
};

static int send_all(void *fd, const void *p, size_t n, struct tsm_err *err)
{
    const char *next = p;
    while (n > 0) {
        ssize_t sent = send(*(int *)fd, next, n, MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent <= 0)
            return tsm_err_sys(err, errno, "send");
        next += sent;
        n -= (size_t)sent;
    }
    return TSM_OK;
}

/* ---- the request ----------------------------------------------------------------------------- */

static const char *text_of(const struct request *r, const char *name)
{
    const char *text = json_string_value(json_object_get(r->json, name));
    return text ? text : "";
}

/* Appends what has come, at most n bytes. */
static int receive(int fd, struct tsm_buf *in, size_t n, struct tsm_err *err)
{
    ssize_t got;
    do
        got = recv(fd, tsm_buf_room(in, n), n, 0);
    while (got < 0 && errno == EINTR);
    if (got <= 0)
        return tsm_err_set(err, TSM_EPIPE, "the client left before its request was complete");
    in->len += (size_t)got;
    return TSM_OK;
}

/* A line of JSON, and the bytes that it announces. */
static int read_json(int fd, struct request *r, struct tsm_err *err)
{
    struct tsm_buf in = {0};
    const uint8_t *end = NULL;
    int rc = TSM_OK;
    while (rc == TSM_OK && !end) {
        rc = in.len < REQUEST_MAX ? receive(fd, &in, PIECE, err)
                                  : tsm_err_set(err, TSM_ELIMIT, "the request is too long");
        end = rc == TSM_OK ? memchr(in.data, '\n', in.len) : NULL;
    }
    if (rc == TSM_OK) {
        size_t line = (size_t)(end + 1 - in.data);
        r->json = json_loadb((const char *)in.data, line, 0, NULL);
        tsm_buf_add(&r->upload, in.data + line, in.len - line);
    }
    tsm_buf_release(&in);
    json_int_t size = json_integer_value(json_object_get(r->json, "UploadSize"));
    if (rc == TSM_OK && (!r->json || size < 0 || size > UPLOAD_MAX))
        rc = tsm_err_set(err, TSM_EPARSE, "the request is not that of influxd");
    while (rc == TSM_OK && r->upload.len < (size_t)size)
        rc = receive(fd, &r->upload, (size_t)size - r->upload.len, err);
    return rc;
}

static int read_request(int fd, struct request *r, struct tsm_err *err)
{
    struct tsm_buf start = {0};
    int rc = TSM_OK;
    while (rc == TSM_OK && start.len < 2)
        rc = receive(fd, &start, 2 - start.len, err);
    if (rc == TSM_OK && start.data[0] != MUX_HEADER)
        rc = tsm_err_set(err, TSM_EPARSE, "this port is for influxd backup and restore alone");
    if (rc == TSM_OK)
        r->type = start.data[1];
    tsm_buf_release(&start);
    return rc == TSM_OK && r->type != SHARD_RESTORE ? read_json(fd, r, err) : rc;
}

/* ---- answers --------------------------------------------------------------------------------- */

static void put_sized(struct tsm_buf *out, const void *p, size_t n)
{
    tsm_pack_be64(out, n);
    tsm_buf_add(out, p, n);
}

static int send_meta(struct tsm_backup *b, int fd, struct tsm_err *err)
{
    const struct tsm_service *s = b->opt.service;
    const struct tsm_meta *m = nullptr;
    struct tsm_buf text = {0}, out = {0};
    /* A member that is behind its group, or has lost it, lacks acknowledged points. */
    int rc = s->enter ? s->enter(s->ctx, tsm_str(NULL, 0), true, err) : TSM_OK;
    /* The catalog comes first: if it says that a restore has finished, the flush has its points. */
    if (rc == TSM_OK)
        rc = s->backend->meta(s->backend->ctx, &m, err);
    if (rc == TSM_OK && s->flush)
        rc = s->flush(s->ctx, err);
    if (rc != TSM_OK) {
        tsm_meta_unref(m);
        return rc;
    }
    const char *warning = tsm_cluster_part_warning(m);
    if (warning)
        b->opt.log(b->opt.log_ctx, warning);
    struct tsm_meta told = tsm_meta_for_others(m);
    tsm_meta_encode(&told, &text);
    tsm_meta_unref(m);
    tsm_pack_be64(&out, TSM_BACKUP_MAGIC);
    put_sized(&out, text.data, text.len);
    put_sized(&out, "null\n", 5);
    rc = send_all(&fd, out.data, out.len, err);
    tsm_buf_release(&text);
    tsm_buf_release(&out);
    return rc;
}

/* A shard that has lost its folder is listed, so that the backup fails at it. */
static bool has_files(const struct tsm_fs *fs, const char *folder)
{
    struct tsm_inventory v = {0};
    bool has = tsm_fs_exists(fs, folder) || tsm_pin_check_links(fs, folder, NULL) != TSM_OK ||
               tsm_inventory_load(fs, folder, &v, NULL) != TSM_OK || v.n;
    tsm_inventory_release(&v);
    return has;
}

static void add_shards(const struct tsm_backup *b, const struct tsm_database *db,
                       const struct tsm_rp *rp, json_t *paths)
{
    for (size_t i = 0; i < rp->ngroups; i++) {
        const struct tsm_shard_group *g = &rp->groups[i];
        for (size_t k = 0; k < g->nshards && !g->deleted_at; k++) {
            char *path = tsm_path_shard(b->opt.dir, db->name, rp->name, g->shards[k]);
            if (has_files(b->opt.fs, path))
                json_array_append_new(paths, json_sprintf("%.*s/%.*s/%llu", (int)db->name.n,
                                                          db->name.p, (int)rp->name.n, rp->name.p,
                                                          (unsigned long long)g->shards[k]));
            tsm_free(path);
        }
    }
}

static int send_shards(struct tsm_backup *b, const struct request *r, int fd, struct tsm_err *err)
{
    const struct tsm_service *s = b->opt.service;
    const struct tsm_meta *m;
    struct tsm_str database = tsm_str_of(text_of(r, "BackupDatabase"));
    struct tsm_str policy = tsm_str_of(r->type == POLICY_INFO ? text_of(r, "BackupRetentionPolicy")
                                                              : "");
    int rc = s->backend->meta(s->backend->ctx, &m, err);
    if (rc == TSM_OK) /* A backup of all databases goes on, and has the mark in its catalog. */
        rc = tsm_restoring_check(m, nullptr, 0, database, err);
    if (rc != TSM_OK) {
        tsm_meta_unref(m);
        return rc;
    }
    json_t *paths = json_array();
    bool found = database.n == 0;
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        for (size_t k = 0; k < db->nrps && (!database.n || tsm_str_eq(db->name, database)); k++) {
            if (policy.n && !tsm_str_eq(db->rps[k].name, policy))
                continue;
            found = true;
            add_shards(b, db, &db->rps[k], paths);
        }
    }
    tsm_meta_unref(m);
    json_t *answer = json_pack("{s:o}", "Paths", paths);
    char *text = json_dumps(answer, JSON_COMPACT);
    rc = !found ? tsm_err_set(err, TSM_ENOTFOUND, "there is no %s.%s", database.p, policy.p)
                : send_all(&fd, text, strlen(text), err);
    if (rc == TSM_OK)
        rc = send_all(&fd, "\n", 1, err);
    free(text);
    json_decref(answer);
    return rc;
}

static int send_shard(struct tsm_backup *b, const struct request *r, int fd, struct tsm_err *err)
{
    struct tsm_arena arena = {0};
    struct tsm_str db, rp;
    struct tsm_archive_wish wish;
    uint64_t id = (uint64_t)json_integer_value(json_object_get(r->json, "ShardID"));
    /* Go's zero is in the year 1, and stands for no limit. */
    if (!tsm_parse_time(tsm_str_of(text_of(r, "Since")), &wish.since))
        wish.since = INT64_MIN;
    if (!tsm_parse_time(tsm_str_of(text_of(r, "ExportStart")), &wish.tmin))
        wish.tmin = INT64_MIN;
    if (!tsm_parse_time(tsm_str_of(text_of(r, "ExportEnd")), &wish.tmax))
        wish.tmax = INT64_MAX;
    wish.reserve = b->opt.reserve;
    int rc = tsm_data_find_shard(b->opt.fs, b->opt.dir, id, &arena, &db, &rp, err);
    if (rc == TSM_OK && !db.n)
        rc = tsm_err_set(err, TSM_ENOTFOUND, "there is no shard %llu", (unsigned long long)id);
    if (rc == TSM_OK)
        rc = tsm_shard_archive_write(b->opt.fs, b->opt.dir, db, rp, id, &wish, send_all, &fd, err);
    if (rc == TSM_ECORRUPT && b->opt.suspect)
        b->opt.suspect(b->opt.service->ctx, id);
    tsm_arena_release(&arena);
    return rc;
}

static int restore_meta(struct tsm_backup *b, const struct request *r, int fd, struct tsm_err *err)
{
    struct tsm_buf out = {0};
    struct tsm_restore_names names = {text_of(r, "BackupDatabase"), text_of(r, "RestoreDatabase"),
                                      text_of(r, "BackupRetentionPolicy"),
                                      text_of(r, "RestoreRetentionPolicy")};
    int rc = tsm_restore_meta(&b->opt, &names, tsm_buf_view(&r->upload), &b->restore, &out, err);
    int sent = send_all(&fd, out.data, out.len, rc == TSM_OK ? err : NULL);
    tsm_buf_release(&out);
    return rc == TSM_OK ? sent : rc;
}

static int answer(struct tsm_backup *b, const struct request *r, int fd, struct tsm_err *err)
{
    switch (r->type) {
    case META_BACKUP:
        return send_meta(b, fd, err);
    case DATABASE_INFO:
    case POLICY_INFO:
        return send_shards(b, r, fd, err);
    case SHARD_BACKUP:
    case RANGE_BACKUP:
        return send_shard(b, r, fd, err);
    case META_RESTORE:
        return restore_meta(b, r, fd, err);
    case SHARD_RESTORE:
        return tsm_restore_shard(&b->opt, &b->restore, fd, &b->stopping, err);
    }
    return tsm_err_set(err, TSM_EUSAGE, "request %d is not known", (int)r->type);
}

/* ---- connections ----------------------------------------------------------------------------- */

/* False when the server stops. */
static bool set_connection(struct tsm_backup *b, int fd)
{
    pthread_mutex_lock(&b->mutex);
    b->connection = fd;
    bool goes_on = !b->stopping;
    pthread_mutex_unlock(&b->mutex);
    return goes_on;
}

/* Its client does not wait for an answer, and may have reported success already. */
static bool brings_shard(int fd, int flags)
{
    uint8_t start[2];
    return recv(fd, start, sizeof start, MSG_PEEK | flags) == sizeof start &&
           start[0] == MUX_HEADER && start[1] == SHARD_RESTORE;
}

/* The client takes an end for a complete answer. So close() shall reset the connection instead. */
static void fail_client(int fd)
{
    struct linger reset = {.l_onoff = 1};
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
}

/* The sender of a small shard has closed its socket before its turn comes, and then the kernel
 * knows no owner. So a shard comes in anyway, and its number decides. */
static bool admit(struct tsm_backup *b, int fd)
{
    uid_t user;
    char who[32] = "an unknown user";
    if (!tsm_api_has_auth(b->opt.api) || !tsm_listening_on_loopback(&b->opt.sockets))
        return true;
    bool known = tsm_peer_user(fd, &user);
    int64_t now = tsm_monotonic();
    if (known ? user == 0 || user == geteuid()
              : b->restore.nshards && brings_shard(fd, MSG_DONTWAIT))
        return true;
    if (now < b->silent_until)
        return false;
    b->silent_until = now + TSM_MINUTE;
    if (known)
        snprintf(who, sizeof who, "uid %u", user);
    char *text = tsm_asprintf(
        "backup port: refused %s: a server with logins serves only root and uid "
        "%u; others can run tsm-cluster -H URL -u ADMIN backup",
        who, geteuid());
    b->opt.log(b->opt.log_ctx, text);
    tsm_free(text);
    return false;
}

static void serve(struct tsm_backup *b, int fd)
{
    struct request r = {0};
    struct tsm_err err;
    struct timeval patience = {.tv_sec = PATIENCE_SECONDS};
    if (!admit(b, fd)) {
        fail_client(fd);
        return;
    }
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (brings_shard(fd, MSG_WAITALL)) {
        set_connection(b, -1);
    } else if (b->restore.ends) { /* Its shards may be behind this client. */
        int copy = b->nheld < HELD_MAX ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
        if (copy >= 0)
            b->held[b->nheld++] = copy;
        else
            fail_client(fd);
        return;
    }
    int rc = read_request(fd, &r, &err);
    if (rc == TSM_OK)
        rc = answer(b, &r, fd, &err);
    json_decref(r.json);
    tsm_buf_release(&r.upload);
    if (rc == TSM_OK)
        return;
    if (r.type != META_RESTORE) /* a refusal to restore has an answer of its own */
        fail_client(fd);
    b->lost |= r.type == SHARD_RESTORE && b->stopping;
    tsm_err_wrap(&err, rc, r.type >= META_RESTORE ? "restore" : "backup");
    b->opt.log(b->opt.log_ctx, err.msg);
}

/* After one failure the other shards are not tried, as each might wait for a lost majority. */
static void serve_at_stop(struct tsm_backup *b, int fd)
{
    if (!b->lost && brings_shard(fd, MSG_DONTWAIT))
        serve(b, fd);
    else
        fail_client(fd);
}

/* Waits for a client or the descriptor `wake`. Returns 0 if the restore ends first, and -1 after an
 * error. */
static int await_client(const struct tsm_backup *b, int wake)
{
    struct pollfd all[1 + TSM_SOCKETS_MAX] = {{.fd = wake, .events = POLLIN}};
    const int64_t left = (b->restore.ends - tsm_monotonic()) / TSM_MSEC;
    int n;
    tsm_sockets_watch(&b->opt.sockets, all + 1);
    do
        n = poll(all, 1 + b->opt.sockets.n, !b->restore.ends ? -1 : left > 0 ? (int)left : 0);
    while (n < 0 && errno == EINTR);
    return n;
}

/* Ends a restore on the way. Returns -1 with errno if there is no client. */
static int next_client(struct tsm_backup *b)
{
    while (b->restore.ends || !b->nheld) {
        int n = await_client(b, b->wake);
        if (n != 0)
            return n < 0 || b->stopping ? -1 : tsm_sockets_accept(&b->opt.sockets);
        b->lost |= !tsm_restore_end(&b->opt, &b->restore, &b->stopping) && b->stopping;
    }
    int fd = b->held[0];
    memmove(b->held, b->held + 1, --b->nheld * sizeof *b->held);
    return fd;
}

static void *run(void *arg)
{
    struct tsm_backup *b = arg;
    bool goes_on = true;
    while (goes_on) {
        int fd = next_client(b);
        goes_on = set_connection(b, fd);
        if (fd < 0) {
            if (goes_on && errno != EINTR && errno != ECONNABORTED)
                tsm_sleep(100 * TSM_MSEC, NULL); /* no descriptors, for now */
            continue;
        }
        if (goes_on)
            serve(b, fd);
        else
            serve_at_stop(b, fd);
        goes_on = set_connection(b, -1);
        close(fd);
    }
    return NULL;
}

struct tsm_backup *tsm_backup_start(const struct tsm_backup_options *opt)
{
    struct tsm_backup *b = tsm_calloc(1, sizeof *b);
    b->opt = *opt;
    b->connection = -1;
    pthread_mutex_init(&b->mutex, NULL);
    b->wake = eventfd(0, EFD_CLOEXEC);
    if (b->wake >= 0 && tsm_job_start(&b->thread, run, b, NULL) == TSM_OK)
        return b;
    if (b->wake >= 0)
        close(b->wake);
    opt->log(opt->log_ctx, "no thread for influxd backup");
    tsm_sockets_close(&opt->sockets);
    tsm_free(b);
    return NULL;
}

/* Accepts the clients in the backlog, which the end of listening would drop. Returns false if some
 * may be left. */
static bool accept_waiting(const struct tsm_sockets *s, int *fds, size_t *n)
{
    for (unsigned i = 0; i < s->n && *n < WAITING_MAX;) {
        /* cppcheck-suppress nullPointer; nobody asks who it is */
        int fd = accept4(s->fd[i], NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0)
            fds[(*n)++] = fd;
        else if (errno == EAGAIN)
            i++;
        else if (errno != EINTR && errno != ECONNABORTED)
            return false;
    }
    return *n < WAITING_MAX;
}

bool tsm_backup_stop(struct tsm_backup *b)
{
    int waiting[WAITING_MAX];
    size_t n = 0;
    if (!b)
        return true;
    pthread_mutex_lock(&b->mutex);
    b->stopping = true;
    (void)eventfd_write(b->wake, 1); /* fails only if its counter overflows */
    if (b->connection >= 0 && !brings_shard(b->connection, MSG_DONTWAIT))
        shutdown(b->connection, SHUT_RDWR);
    pthread_mutex_unlock(&b->mutex);
    tsm_job_stop(&b->thread);
    bool took_all = accept_waiting(&b->opt.sockets, waiting, &n);
    for (size_t i = 0; i < n; i++) {
        serve_at_stop(b, waiting[i]);
        close(waiting[i]);
    }
    for (size_t i = 0; i < b->nheld; i++) {
        fail_client(b->held[i]);
        close(b->held[i]);
    }
    /* The port still listens, which shows whether the client of a restore has more to send. */
    bool complete = !b->lost &&
                    (!b->restore.ends || (took_all && await_client(b, -1) == 0 &&
                                          tsm_restore_end(&b->opt, &b->restore, &b->stopping)));
    if (!complete)
        b->opt.log(b->opt.log_ctx, "restore: not complete: drop its databases, and restore again");
    pthread_mutex_destroy(&b->mutex);
    tsm_sockets_close(&b->opt.sockets);
    close(b->wake);
    tsm_restore_release(&b->restore);
    tsm_free(b);
    return complete;
}
