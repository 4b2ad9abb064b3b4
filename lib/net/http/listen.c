/* net/http/listen.c: sockets that wait for connections. */
#include "net/http/listen.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/address.h"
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
void tsm_remove_socket(const char *path)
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
    tsm_remove_socket(path);
    if (bind(*fd, (const struct sockaddr *)a, sizeof *a) == 0 &&
        fchmodat(AT_FDCWD, path, 0660, AT_SYMLINK_NOFOLLOW) == 0 && listen(*fd, BACKLOG) == 0)
        return TSM_OK;
    int cause = errno;
    close(*fd);
    *fd = -1;
    int rc = tsm_err_sys(err, cause, "listen on %s", path);
    if (cause != EPERM && cause != EOPNOTSUPP && cause != ENOSYS && cause != EIO && cause != EINVAL)
        return rc;
    tsm_remove_socket(path);
    return tsm_err_wrap(err, TSM_ELIMIT, "the file system takes no socket");
}

int tsm_listen_unix(const char *path, int *fd, struct tsm_err *err)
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
