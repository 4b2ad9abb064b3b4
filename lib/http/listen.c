/* http/listen.c: sockets that wait for connections. */
#include "http/listen.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"
#include "base/alloc.h"
#include "sys/socket_note.h"
#include "sys/unix_address.h"
#include "base/banned.h"

enum { BACKLOG = 1024 };

/* ---- TCP ------------------------------------------------------------------------------------- */

int tsm_listen_tcp(const char *address, struct tsm_sockets *s, struct tsm_err *err)
{
    struct tsm_address to;
    if (!tsm_address_parse(address, &to))
        return tsm_err_set(err, TSM_EUSAGE, "'%s' is not an address and a port", address);
    return tsm_sockets_listen(address, SOCK_STREAM, AF_INET6, s, err);
}

static bool is_loopback(int fd)
{
    struct sockaddr_storage at = {0};
    socklen_t len = sizeof at;
    if (getsockname(fd, (struct sockaddr *)&at, &len) != 0)
        return false;
    if (at.ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&((struct sockaddr_in6 *)&at)->sin6_addr);
    return ntohl(((struct sockaddr_in *)&at)->sin_addr.s_addr) >> IN_CLASSA_NSHIFT ==
           IN_LOOPBACKNET;
}

bool tsm_listening_on_loopback(const struct tsm_sockets *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (!is_loopback(s->fd[i]))
            return false;
    return true;
}

/* ---- files ----------------------------------------------------------------------------------- */

/* exfat-fuse makes an empty file when it is asked for a socket. */
static void remove_socket(const char *path)
{
    struct stat s;
    if (lstat(path, &s) == 0 && (S_ISSOCK(s.st_mode) || (S_ISREG(s.st_mode) && s.st_size == 0)))
        (void)unlink(path);
}

/* EAGAIN: a daemon that is stopped or busy listens as well. */
static bool somebody_listens(const struct sockaddr_un *a)
{
    int probe = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool lives = probe >= 0 &&
                 (connect(probe, (const struct sockaddr *)a, sizeof *a) == 0 || errno == EAGAIN);
    if (probe >= 0)
        close(probe);
    return lives;
}

static int listen_at(const char *path, const struct sockaddr_un *a, int *fd, struct tsm_err *err)
{
    if (somebody_listens(a))
        return tsm_err_set(err, TSM_ELOCKED, "%s: another daemon listens there", path);
    *fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd < 0)
        return tsm_err_sys(err, errno, "%s", path);
    remove_socket(path);
    if (bind(*fd, (const struct sockaddr *)a, sizeof *a) == 0 &&
        fchmodat(AT_FDCWD, path, 0660, AT_SYMLINK_NOFOLLOW) == 0 && listen(*fd, BACKLOG) == 0)
        return TSM_OK;
    int cause = errno;
    close(*fd);
    *fd = -1;
    int rc = tsm_err_sys(err, cause, "listen on %s", path);
    if (cause != EPERM && cause != EOPNOTSUPP && cause != ENOSYS && cause != EIO && cause != EINVAL)
        return rc;
    remove_socket(path);
    return tsm_err_wrap(err, TSM_ELIMIT, "the file system takes no socket");
}

static int listen_unix(const char *path, int *fd, struct tsm_err *err)
{
    struct sockaddr_un a;
    int folder;
    *fd = -1;
    int rc = tsm_unix_address(path, &a, &folder, err);
    if (rc != TSM_OK)
        return rc;
    rc = listen_at(path, &a, fd, err);
    if (folder >= 0)
        close(folder);
    return rc;
}

/* Not in $XDG_RUNTIME_DIR, which goes when the user logs out. systemd may name several folders. */
static int listen_elsewhere(struct tsm_socket_file *f, int *fd, struct tsm_err *err)
{
    struct tsm_buf name = {0};
    const char *given = getenv("RUNTIME_DIRECTORY"), *base = given && *given ? given : "/tmp";
    tsm_buf_printf(&name, "%.*s/tsm-raftd.XXXXXX", (int)strcspn(base, ":"), base);
    char *folder = tsm_buf_detach(&name, NULL);
    int rc = mkdtemp(folder) ? TSM_OK : tsm_err_sys(err, errno, "create a directory in %s", base);
    if (rc == TSM_OK) {
        tsm_buf_printf(&name, "%s/socket", folder);
        f->elsewhere = tsm_buf_detach(&name, NULL);
        rc = listen_unix(f->elsewhere, fd, err);
    }
    if (rc == TSM_OK && (rc = tsm_socket_note_post(f->path, f->elsewhere, &f->note, err)) != TSM_OK)
        close(*fd);
    tsm_free(folder);
    return rc;
}

int tsm_listen_unix(const char *path, struct tsm_socket_file *f, int *fd, struct tsm_err *err)
{
    *f = (struct tsm_socket_file){0};
    int rc = listen_unix(path, fd, err);
    if (rc != TSM_OK && rc != TSM_ELIMIT)
        return rc;
    f->path = tsm_strdup(path);
    if (rc == TSM_OK || listen_elsewhere(f, fd, err) == TSM_OK)
        return TSM_OK;
    tsm_socket_file_remove(f);
    return tsm_err_wrap(err, TSM_ELIMIT, "no socket at %s, nor elsewhere", path);
}

void tsm_socket_file_remove(struct tsm_socket_file *f)
{
    if (f->elsewhere) {
        tsm_socket_note_remove(f->path, &f->note);
        remove_socket(f->elsewhere);
        (void)rmdir(dirname(f->elsewhere));
    } else if (f->path) {
        remove_socket(f->path);
    }
    tsm_free(f->elsewhere);
    tsm_free(f->path);
    *f = (struct tsm_socket_file){0};
}
