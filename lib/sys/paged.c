/* sys/paged.c: a page can be in one slot only, which its number chooses. */
#include "sys/paged.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/banned.h"

struct tsm_paged_slot {
    uint8_t *data; /* NULL: the slot is unused */
    uint64_t at;   /* the offset of its page */
    bool dirty;
};

int tsm_temp_file_open(void)
{
    const char *folder = getenv("TMPDIR");
    char *path = tsm_asprintf("%s/tsm-XXXXXX", folder && *folder ? folder : "/var/tmp");
    int fd = mkostemp(path, O_CLOEXEC);
    const int error = fd < 0 || unlink(path) != 0 ? errno : 0;
    if (error && fd >= 0)
        close(fd);
    tsm_free(path);
    errno = error;
    return error ? -1 : fd;
}

int tsm_temp_file_write(int fd, const void *p, size_t n, uint64_t at)
{
    for (size_t done = 0; done < n;) {
        const ssize_t wrote = pwrite(fd, (const char *)p + done, n - done, (off_t)(at + done));
        if (wrote < 0)
            return errno;
        done += (size_t)wrote;
    }
    return 0;
}

int tsm_temp_file_read(int fd, void *p, size_t n, uint64_t at)
{
    for (size_t done = 0; done < n;) {
        const ssize_t got = pread(fd, (char *)p + done, n - done, (off_t)(at + done));
        if (got <= 0)
            return got ? errno : EIO;
        done += (size_t)got;
    }
    return 0;
}

static void save(struct tsm_paged *p, const struct tsm_paged_slot *slot)
{
    if (!p->filed && (p->fd = tsm_temp_file_open()) < 0) {
        p->error = errno;
        return;
    }
    p->filed = p->filed > slot->at ? p->filed : slot->at + p->page_size;
    p->error = tsm_temp_file_write(p->fd, slot->data, p->page_size, slot->at);
}

static void replace(struct tsm_paged *p, struct tsm_paged_slot *slot, uint64_t at)
{
    if (slot->dirty && !p->error)
        save(p, slot);
    *slot = (struct tsm_paged_slot){slot->data ? slot->data : tsm_alloc(p->page_size), at, false};
    if (at < p->filed && !p->error)
        p->error = tsm_temp_file_read(p->fd, slot->data, p->page_size, at);
    if (at >= p->filed || p->error)
        memset(slot->data, 0, p->page_size);
}

/* Returns the place of a byte, and lowers *n to the bytes that its page has from there on. */
static inline uint8_t *place_of(struct tsm_paged *p, uint64_t at, size_t *n, bool writes)
{
    if (!p->slots) {
        for (p->nslots = 1; 2 * p->nslots * p->page_size <= p->memory;)
            p->nslots *= 2;
        p->slots = tsm_calloc(p->nslots, sizeof *p->slots);
    }
    const size_t within = at & (p->page_size - 1);
    struct tsm_paged_slot *slot = &p->slots[at >> __builtin_ctzll(p->page_size) & (p->nslots - 1)];
    if (!slot->data || slot->at != at - within)
        replace(p, slot, at - within);
    slot->dirty |= writes;
    *n = *n < p->page_size - within ? *n : p->page_size - within;
    return slot->data + within;
}

void tsm_paged_read(struct tsm_paged *p, uint64_t at, void *to, size_t n)
{
    for (size_t done = 0, step; done < n; done += step) {
        step = n - done;
        const uint8_t *from = place_of(p, at + done, &step, false);
        memcpy((char *)to + done, from, step);
    }
}

void tsm_paged_write(struct tsm_paged *p, uint64_t at, const void *from, size_t n)
{
    for (size_t done = 0, step; done < n; done += step) {
        step = n - done;
        uint8_t *to = place_of(p, at + done, &step, true);
        memcpy(to, (const char *)from + done, step);
    }
}

void tsm_paged_clear(struct tsm_paged *p)
{
    for (size_t i = 0; i < p->nslots; i++)
        tsm_free(p->slots[i].data);
    tsm_free(p->slots);
    if (p->filed)
        close(p->fd);
    *p = (struct tsm_paged){.memory = p->memory, .page_size = p->page_size, .error = p->error};
}
