/*
 * http/stream.c: the query waits while the ring is full, and the connection is suspended while
 * the ring is empty. So a slow reader costs the memory of the ring and nothing else, and a slow
 * query does not hold a thread of the network.
 */
#include "http/stream.h"

#include <pthread.h>
#include <stdlib.h>
#include <zlib.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/time.h"
#include "base/wait.h"
#include "http/gzip.h"
#include "http/request.h"
#include "http/wakeups.h"

#include "base/banned.h"

enum {
    RING = 256 << 10,
    GZIP = 16,
    LOOK_AGAIN_MS = 200 /* for a query that waits for its reader: it may have been killed */
};

struct tsm_stream {
    struct tsm_request *r;
    struct tsm_stream_options opt;
    pthread_mutex_t mutex;
    pthread_cond_t room;
    uint8_t *ring;
    size_t head, len;
    struct tsm_overflow file;
    uint64_t from, to; /* these bytes of the file follow those of the ring */
    bool parked;       /* the connection is suspended, as the ring is empty */
    bool ended, failed, gone;
    bool cut; /* the query was ended while it waited for room: some bytes are missing */
    z_stream z;
    struct tsm_buf packed;
    struct tsm_buf held; /* the whole text so far, until opt.hold becomes 0 */
};

struct tsm_stream *tsm_stream_new(struct tsm_request *r, struct tsm_stream_options opt)
{
    struct tsm_stream *s = tsm_calloc(1, sizeof *s);
    s->r = r;
    s->opt = opt;
    s->file.disk = opt.disk;
    s->ring = tsm_alloc(RING);
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->room, NULL);
    s->z = (z_stream){.zalloc = tsm_zlib_alloc, .zfree = tsm_zlib_free};
    if (!opt.gzip)
        return s;
    int rc = deflateInit2(&s->z, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + GZIP, 8, Z_DEFAULT_STRATEGY);
    TSM_ASSERT(rc == Z_OK); /* tsm_zlib_alloc() never fails */
    return s;
}

void tsm_stream_free(struct tsm_stream *s)
{
    if (!s)
        return;
    if (s->opt.gzip)
        deflateEnd(&s->z);
    tsm_overflow_clear(&s->file);
    tsm_buf_release(&s->packed);
    tsm_buf_release(&s->held);
    pthread_cond_destroy(&s->room);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s->ring);
    tsm_free(s);
}

/* With the mutex held. */
static void wake(struct tsm_stream *s)
{
    if (!s->parked)
        return;
    s->parked = false;
    tsm_wakeups_add(s->r->wakeup);
}

static bool is_full(const struct tsm_stream *s)
{
    return s->len == RING || s->from < s->to;
}

/* With the mutex held. The network does not wait for the disk. True: the bytes are in the file. */
static bool overflow(struct tsm_stream *s, const uint8_t *p, size_t n)
{
    struct tsm_err why = {0};
    if (!s->opt.is_in_way(s->r))
        return false;
    pthread_mutex_unlock(&s->mutex);
    bool written = tsm_overflow_write(&s->file, s->to, p, n, &why) == TSM_OK;
    if (!written)
        s->opt.stuck(s->r, &why);
    pthread_mutex_lock(&s->mutex);
    s->to += written ? n : 0;
    wake(s);
    return written;
}

/*
 * With the mutex held, and the ring full. A query whose reader is slow gives its place to others
 * meanwhile; to get it back it may have to wait, without the mutex, which the network needs. *n
 * becomes 0 if the bytes have gone to the file.
 */
static int wait_for_room(struct tsm_stream *s, const uint8_t *p, size_t *n, struct tsm_err *err)
{
    bool left = false;
    int rc = TSM_OK;
    while (is_full(s) && !s->gone && rc == TSM_OK) {
        if (overflow(s, p, *n)) {
            *n = 0;
            break;
        }
        if (is_full(s))
            tsm_cond_wait_for(&s->room, &s->mutex, LOOK_AGAIN_MS * TSM_MSEC);
        rc = s->r->app->check(s->r, err);
        if (is_full(s) && !left) {
            tsm_workers_leave(s->r->pool, &s->r->job);
            left = true;
        }
    }
    s->cut = rc != TSM_OK;
    if (left) {
        pthread_mutex_unlock(&s->mutex);
        tsm_workers_return(s->r->pool, &s->r->job);
        pthread_mutex_lock(&s->mutex);
    }
    return rc;
}

static int put_bytes(struct tsm_stream *s, const uint8_t *p, size_t n, struct tsm_err *err)
{
    int rc = TSM_OK;
    pthread_mutex_lock(&s->mutex);
    while (n && rc == TSM_OK) {
        if (s->gone || s->cut) {
            rc = tsm_err_set(err, TSM_EPIPE,
                             s->gone ? "the client has gone" : "the answer has been cut off");
        } else if (is_full(s)) {
            rc = wait_for_room(s, p, &n, err);
        } else if (s->file.taken) { /* all of it has been read */
            s->from = s->to = 0;
            pthread_mutex_unlock(&s->mutex);
            tsm_overflow_clear(&s->file);
            pthread_mutex_lock(&s->mutex);
        } else {
            size_t at = (s->head + s->len) % RING, fits = RING - s->len;
            fits = fits < RING - at ? fits : RING - at;
            fits = fits < n ? fits : n;
            memcpy(s->ring + at, p, fits);
            s->len += fits;
            p += fits;
            n -= fits;
            wake(s);
        }
    }
    pthread_mutex_unlock(&s->mutex);
    return rc;
}

static void pack(struct tsm_stream *s, const void *p, size_t n, int flush)
{
    s->z.next_in = (uint8_t *)(uintptr_t)p;
    s->z.avail_in = (unsigned)n;
    tsm_buf_reset(&s->packed);
    do {
        size_t room = n / 4 + 4096;
        s->z.next_out = tsm_buf_room(&s->packed, room);
        s->z.avail_out = (unsigned)room;
        (void)deflate(&s->z, flush);
        s->packed.len += room - s->z.avail_out;
    } while (s->z.avail_out == 0);
}

/* Packs the held text as the beginning of a longer answer. */
static int stop_holding(struct tsm_stream *s, struct tsm_err *err)
{
    pack(s, s->held.data, s->held.len, Z_NO_FLUSH);
    tsm_buf_release(&s->held);
    s->opt.hold = 0;
    int rc = put_bytes(s, s->packed.data, s->packed.len, err);
    tsm_buf_release(&s->packed);
    return rc;
}

int tsm_stream_put(void *stream, const void *p, size_t n, struct tsm_err *err)
{
    struct tsm_stream *s = stream;
    if (!s->opt.gzip)
        return put_bytes(s, p, n, err);
    if (s->held.len + n <= s->opt.hold) {
        tsm_buf_add(&s->held, p, n);
        return TSM_OK;
    }
    int rc = s->opt.hold ? stop_holding(s, err) : TSM_OK;
    if (rc != TSM_OK)
        return rc;
    pack(s, p, n, Z_SYNC_FLUSH); /* flushed: the reader may be waiting for these bytes */
    return put_bytes(s, s->packed.data, s->packed.len, err);
}

void tsm_stream_end(struct tsm_stream *s, bool failed)
{
    if (s->opt.gzip && !failed) {
        if (!s->held.len || !tsm_gzip(&s->packed, tsm_buf_view(&s->held)))
            pack(s, s->held.data, s->held.len, Z_FINISH);
        tsm_buf_release(&s->held);
        failed = put_bytes(s, s->packed.data, s->packed.len, NULL) != TSM_OK;
    }
    pthread_mutex_lock(&s->mutex);
    s->ended = true;
    s->failed = failed || s->cut;
    wake(s);
    pthread_mutex_unlock(&s->mutex);
}

void tsm_stream_gone(struct tsm_stream *s)
{
    pthread_mutex_lock(&s->mutex);
    s->gone = true;
    pthread_cond_signal(&s->room);
    pthread_mutex_unlock(&s->mutex);
}

/* With the mutex held, and the ring empty. False: the file cannot be read. */
static bool refill(struct tsm_stream *s)
{
    const struct tsm_fs *fs = s->file.disk->fs;
    size_t n = s->to - s->from < RING ? (size_t)(s->to - s->from) : RING;
    if (fs->pread(fs->ctx, s->file.fd, s->ring, n, (off_t)s->from) != (ssize_t)n)
        return false;
    s->head = 0;
    s->len = n;
    s->from += n;
    return true;
}

ssize_t tsm_stream_read(struct tsm_stream *s, void *p, size_t max)
{
    ssize_t n = 0;
    pthread_mutex_lock(&s->mutex);
    if ((s->ended && s->failed) || (!s->len && s->from < s->to && !refill(s))) {
        n = TSM_STREAM_FAILED;
    } else if (s->len) {
        size_t fits = s->len < RING - s->head ? s->len : RING - s->head;
        fits = fits < max ? fits : max;
        memcpy(p, s->ring + s->head, fits);
        s->head = (s->head + fits) % RING;
        s->len -= fits;
        if (s->len <= RING / 2)
            pthread_cond_signal(&s->room);
        n = (ssize_t)fits;
    } else if (!s->ended) {
        s->parked = true;
        n = TSM_STREAM_EMPTY;
    }
    pthread_mutex_unlock(&s->mutex);
    return n;
}
