/* tests/fuzz/fuzz_bolt.c: any bytes as influxd.bolt. No read leaves the file, and all of them
 * together stay within a multiple of its size. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "format/bolt.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

struct file {
    const uint8_t *p;
    size_t size, read;
};

static int read_bytes(void *ctx, uint64_t offset, void *p, size_t n, struct tsm_err *err)
{
    struct file *f = ctx;
    (void)err;
    f->read += n;
    if (offset > f->size || n > f->size - offset || f->read > 2 * f->size)
        abort();
    memcpy(p, f->p + offset, n);
    return TSM_OK;
}

static int visit(void *ctx, struct tsm_str key, struct tsm_str value, struct tsm_err *err)
{
    const struct file *f = ctx;
    (void)err;
    if (!key.n || !memmem(f->p, f->size, key.p, key.n) || !memmem(f->p, f->size, value.p, value.n))
        abort();
    return TSM_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    static const char *const tables[] = {"bucketsv1", "dbrpv1", "v1_tsm1_metadata"};
    struct file f = {p, n, 0};
    struct tsm_bolt b = {.read = read_bytes, .ctx = &f, .size = n};
    struct tsm_err err;
    if (tsm_bolt_open(&b, &err) != TSM_OK) {
        if (n < 40)
            return 0;
        b.page_size = 512; /* as if the checksum of a head were right */
        b.root = tsm_get_le64(p + 32);
    }
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        f.read = 0;
        int rc = tsm_bolt_each(&b, tables[i], visit, &f, &err);
        if (rc != TSM_OK && rc != TSM_ECORRUPT)
            abort();
    }
    return 0;
}
