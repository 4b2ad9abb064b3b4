/* tests/torture/source_address.c: preloaded, it makes the connections of a program come from
 * SOURCE_ADDRESS instead of 127.0.0.1. A packet filter can then tell servers on loopback apart. */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

int connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t size)
{
    const char *address = getenv("SOURCE_ADDRESS");
    struct sockaddr_in from = {0};
    socklen_t length = sizeof from;
    if (address && getsockname(fd, (struct sockaddr *)&from, &length) == 0 &&
        from.sin_family == AF_INET && from.sin_port == 0) {
        if (inet_pton(AF_INET, address, &from.sin_addr) != 1) {
            errno = EINVAL;
            return -1;
        }
        if (bind(fd, (struct sockaddr *)&from, sizeof from) != 0)
            return -1;
    }
    return ((typeof(connect) *)dlsym(RTLD_NEXT, "connect"))(fd, to, size);
}
