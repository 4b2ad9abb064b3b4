/*
 * sys/bus_error.c: the handler of SIGBUS, and the list of mappings.
 *
 * The list is global, as a signal handler has no argument. The handler may take the mutex: a fault
 * is delivered to the thread that reads the page, and no holder of the mutex reads one.
 */
#include "sys/bus_error.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/banned.h"

static struct {
    pthread_mutex_t mutex;
    struct tsm_guarded_map *first;
    size_t page;
    _Atomic uint64_t errors;
} mappings = {.mutex = PTHREAD_MUTEX_INITIALIZER};

struct tsm_guarded_map *tsm_watch_mapping(const uint8_t *data, size_t size, const char *path)
{
    struct tsm_guarded_map *w = tsm_calloc(1, sizeof *w + strlen(path) + 1);
    memcpy(w->path, path, strlen(path) + 1);
    w->data = data;
    w->size = size;
    w->link = &mappings.first;
    pthread_mutex_lock(&mappings.mutex);
    w->next = mappings.first;
    if (w->next)
        w->next->link = &w->next;
    mappings.first = w;
    pthread_mutex_unlock(&mappings.mutex);
    return w;
}

void tsm_unwatch_mapping(struct tsm_guarded_map *w)
{
    if (!w)
        return;
    pthread_mutex_lock(&mappings.mutex);
    *w->link = w->next;
    if (w->next)
        w->next->link = w->link;
    pthread_mutex_unlock(&mappings.mutex);
    tsm_free(w);
}

uint64_t tsm_bus_errors(void)
{
    return atomic_load(&mappings.errors);
}

static bool map_zeros(const uint8_t *p, size_t size)
{
    int flags = MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS;
    // cppcheck-suppress leakReturnValNotUsed ; munmap() of the file frees it
    return p == mmap((void *)p, size, PROT_READ, flags, -1, 0);
}

/* The failure is noted first, so that any thread that reads the zeros also sees it. */
static bool replace_page(uintptr_t address)
{
    bool replaced = false;
    pthread_mutex_lock(&mappings.mutex);
    struct tsm_guarded_map *w = mappings.first;
    while (w && address - (uintptr_t)w->data >= w->size)
        w = w->next;
    if (w) {
        size_t offset = address - (uintptr_t)w->data;
        if (!atomic_load(&w->failed))
            atomic_store(&w->failed, offset + 1);
        atomic_fetch_add(&mappings.errors, 1);
        /* Each hole splits the mapping, and the kernel limits the number of parts. */
        replaced = map_zeros(w->data + offset, mappings.page) || map_zeros(w->data, w->size);
    }
    pthread_mutex_unlock(&mappings.mutex);
    return replaced;
}

static void on_bus_error(int sig, siginfo_t *info, void *context)
{
    (void)context;
    int before = errno;
    uintptr_t page = (uintptr_t)info->si_addr / mappings.page * mappings.page;
    if (info->si_code != BUS_ADRERR || !replace_page(page)) {
        sigaction(sig, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
        (void)raise(sig);
    }
    errno = before;
}

void tsm_catch_bus_errors(void)
{
    struct sigaction sa = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    mappings.page = (size_t)sysconf(_SC_PAGESIZE);
    sigfillset(&sa.sa_mask);
    sigaction(SIGBUS, &sa, NULL);
}
