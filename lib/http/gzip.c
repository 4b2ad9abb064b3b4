/*
 * http/gzip.c: packed bodies. What comes in may be a bomb: it is unpacked up to a limit.
 *
 * libdeflate is several times as fast as zlib, but needs the whole body and names no fault. So zlib
 * gets bodies that are long, damaged or have several members.
 */
#include "http/gzip.h"

#include <libdeflate.h>
#include <stdlib.h>
#include <zlib.h>

#include "base/account.h"
#include "base/alloc.h"

#include "base/banned.h"

enum { STEP = 64 << 10, GZIP = 16, WHOLE_MOST = 4 << 20, RATIO_MOST = 1032 /* of deflate */ };
enum { FASTEST = 1 }; /* a level of compression */

struct tsm_gunzip {
    z_stream z;
    bool begun; /* in a member */
    bool any;   /* bytes have come */
    bool flows; /* to zlib, instead of into `whole` */
    struct tsm_buf whole;
};

struct tsm_gunzip *tsm_gunzip_new(void)
{
    struct tsm_gunzip *g = tsm_calloc(1, sizeof *g);
    g->z.zalloc = tsm_zlib_alloc;
    g->z.zfree = tsm_zlib_free;
    if (inflateInit2(&g->z, MAX_WBITS + GZIP) != Z_OK) {
        tsm_free(g);
        return NULL;
    }
    return g;
}

void tsm_gunzip_free(struct tsm_gunzip *g)
{
    if (!g)
        return;
    inflateEnd(&g->z);
    tsm_buf_release(&g->whole);
    tsm_free(g);
}

/* Says what is wrong, in Go's words. */
static int damaged(const struct tsm_gunzip *g, struct tsm_err *err)
{
    const char *why = g->z.msg ? g->z.msg : "";
    if (strstr(why, "header"))
        return tsm_err_set(err, TSM_EPARSE, "gzip: invalid header");
    if (strstr(why, "data check") || strstr(why, "length check"))
        return tsm_err_set(err, TSM_EPARSE, "gzip: invalid checksum");
    return tsm_err_set(err, TSM_EPARSE, "flate: corrupt input before offset %lu", g->z.total_in);
}

static int flow(struct tsm_gunzip *g, const uint8_t *p, size_t n, uint64_t limit,
                struct tsm_buf *out, struct tsm_err *err)
{
    g->z.next_in = (uint8_t *)(uintptr_t)p;
    g->z.avail_in = (unsigned)n;
    while (g->z.avail_in) {
        g->begun = true;
        size_t room = out->cap - out->len > STEP ? out->cap - out->len : STEP;
        if (limit && room > limit + 1 - out->len)
            room = (size_t)(limit + 1 - out->len);
        g->z.next_out = tsm_buf_room(out, room);
        g->z.avail_out = (unsigned)(room < (1u << 30) ? room : 1u << 30);
        unsigned before = g->z.avail_out;
        int rc = inflate(&g->z, Z_NO_FLUSH);
        out->len += before - g->z.avail_out;
        if (limit && out->len > limit)
            return tsm_err_set(err, TSM_ELIMIT, "the body is too large");
        int held = tsm_account_alarmed() ? tsm_account_check(err) : TSM_OK;
        if (held != TSM_OK)
            return held;
        if (rc == Z_STREAM_END) { /* another member may follow */
            g->begun = false;
            if (inflateReset(&g->z) != Z_OK)
                return damaged(g, err);
        } else if (rc != Z_OK && rc != Z_BUF_ERROR) {
            return damaged(g, err);
        }
    }
    return TSM_OK;
}

static int begin_flow(struct tsm_gunzip *g, uint64_t limit, struct tsm_buf *out,
                      struct tsm_err *err)
{
    int rc = flow(g, g->whole.data, g->whole.len, limit, out, err);
    tsm_buf_release(&g->whole);
    g->flows = true;
    return rc;
}

int tsm_gunzip_feed(struct tsm_gunzip *g, const uint8_t *p, size_t n, uint64_t limit,
                    struct tsm_buf *out, struct tsm_err *err)
{
    g->any = g->any || n;
    if (!g->flows && g->whole.len + n <= WHOLE_MOST) {
        tsm_buf_add(&g->whole, p, n);
        return TSM_OK;
    }
    int rc = g->flows ? TSM_OK : begin_flow(g, limit, out, err);
    return rc == TSM_OK ? flow(g, p, n, limit, out, err) : rc;
}

/* A member ends with the size of its text. False: nothing was appended. */
static bool unpack_whole(const struct tsm_buf *in, uint64_t limit, struct tsm_buf *out)
{
    size_t used = 0, size = 0;
    for (size_t i = 1; i <= 4 && i <= in->len; i++)
        size = size << 8 | in->data[in->len - i];
    if (!size || size > in->len * RATIO_MOST || (limit && out->len + size > limit) ||
        tsm_account_fits(size, NULL) != TSM_OK)
        return false;
    struct libdeflate_decompressor *d = libdeflate_alloc_decompressor();
    bool done = d &&
                libdeflate_gzip_decompress_ex(d, in->data, in->len, tsm_buf_room(out, size), size,
                                              &used, NULL) == LIBDEFLATE_SUCCESS &&
                used == in->len;
    libdeflate_free_decompressor(d);
    out->len += done ? size : 0;
    return done;
}

int tsm_gunzip_end(struct tsm_gunzip *g, uint64_t limit, struct tsm_buf *out, struct tsm_err *err)
{
    if (!g->any)
        return tsm_err_set(err, TSM_EPARSE, "EOF");
    int rc = g->flows || unpack_whole(&g->whole, limit, out) ? TSM_OK
                                                             : begin_flow(g, limit, out, err);
    tsm_buf_release(&g->whole);
    if (rc != TSM_OK)
        return rc;
    return g->begun ? tsm_err_set(err, TSM_EPARSE, "unexpected EOF") : TSM_OK;
}

bool tsm_gzip(struct tsm_buf *out, struct tsm_str text)
{
    struct libdeflate_compressor *c = libdeflate_alloc_compressor(FASTEST);
    if (!c)
        return false;
    size_t room = libdeflate_gzip_compress_bound(c, text.n);
    out->len += libdeflate_gzip_compress(c, text.p, text.n, tsm_buf_room(out, room), room);
    libdeflate_free_compressor(c);
    return true;
}
