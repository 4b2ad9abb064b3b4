/*
 * dist/old_glibc.c: the functions of glibc 2.35 and 2.36 that the files of the tarball call. With
 * this library they run on glibc 2.34. dist/tarball.sh builds it, and binds the callers to it.
 */
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

/* It cannot report a failure, so it aborts, as glibc's does. */
void arc4random_buf(void *buffer, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t n = getrandom((char *)buffer + done, size - done, 0);
        if (n > 0)
            done += (size_t)n;
        else if (errno != EINTR)
            abort();
    }
}

uint32_t arc4random(void)
{
    uint32_t value;
    arc4random_buf(&value, sizeof value);
    return value;
}

struct search {
    uintptr_t address, frames;
};

static int has_address(struct dl_phdr_info *object, size_t, void *ctx)
{
    struct search *s = ctx;
    int found = 0;
    s->frames = 0;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const Elf64_Phdr *segment = &object->dlpi_phdr[i];
        uintptr_t start = object->dlpi_addr + segment->p_vaddr;
        found |= segment->p_type == PT_LOAD && s->address - start < segment->p_memsz;
        if (segment->p_type == PT_GNU_EH_FRAME)
            s->frames = start;
    }
    return found;
}

/* Its only caller is gcc's unwinder, which reads no other member on amd64 and arm64. */
int _dl_find_object(void *address, struct dl_find_object *result)
{
    struct search s = {.address = (uintptr_t)address};
    int found = dl_iterate_phdr(has_address, &s);
    result->dlfo_eh_frame = (void *)s.frames; /* NOLINT(performance-no-int-to-ptr) */
    return found ? 0 : -1;
}
