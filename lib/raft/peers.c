/*
 * raft/peers.c: connections between members.
 *
 * Each address that something is sent to has two targets, one of them for bulk messages. A target
 * is a thread with a queue and a connection. One thread accepts connections, and each of those has
 * a thread that reads.
 *
 * A connection brings messages, or questions. A question is "tsmkitq1", 4 bytes length, and its
 * text. The answer comes in pieces, each with 4 bytes length in front. A piece of length 0 is the
 * last one; one byte follows: 1 when the answer is complete, 0 when there is none. Integers are
 * big-endian. The first question is "who". Its answer has the ids of the group and the member.
 */
#include "raft/peers.h"

#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/job.h"
#include "base/map.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/wait.h"
#include "raft/link.h"
#include "raft/message.h"
#include "sys/sockets.h"
#include "base/banned.h"

enum {
    QUEUE_MB = 64,
    RETRY_MS = 200,
    NEWS_MS = 60000, /* a refusal after so long without one is logged again */
    READERS = 96,    /* connections from others at once */
    QUESTION_MOST = 1 << 16,
    PIECE_MOST = 1 << 20,
    ANSWER_MS = 60000,  /* who answers reads its disk, and who asks writes to its own */
    DOUBLINGS_MOST = 4, /* of that time */
    PROBES = 5,
    CHECK_MS = 2000,  /* between two checks of who is at the other end */
    SLICE = 64 << 10, /* the bytes of a message that count as progress, */
    CRAWL_MS = 100,   /* once it has taken so long */
};

static const char QUESTION[] = "tsmkitq1"; /* as a message it would be too long */
#define WHO TSM_STR("who")

struct letter {
    struct letter *next;
    size_t len;
    uint8_t bytes[];
};

/* Where something is sent to. */
struct target {
    struct target *next;
    struct tsm_raft_peers *peers;
    char *address;
    bool bulk;
    bool checked; /* messages name a member, so a wrong node at the address is noticed */
    struct tsm_link_place reached;
    int64_t sent_at; /* monotonic */
    struct tsm_job thread;
    pthread_cond_t work;
    struct letter *first, **last;
    size_t bytes;
    int fd;              /* -1: not connected */
    const char *refusal; /* the last one, which was logged */
    int64_t refused_at;  /* monotonic */
    int asking, probing; /* the connections for questions and for probes; -1: not connected */
    /* Of the thread that asks, which holds line_mutex; that one is taken before the other: */
    pthread_mutex_t line_mutex;
    uint64_t slow;      /* the hash of the last question that took too long */
    unsigned doublings; /* of the time that it gets next */
    SSL *line;
};

struct reader {
    struct tsm_raft_peers *peers;
    struct tsm_job thread;
    int fd; /* -1: it has ended */
};

struct tsm_raft_peers {
    size_t queue_bytes;
    void (*received)(void *ctx, struct tsm_buf *message);
    bool (*asked)(void *ctx, struct tsm_str question, struct tsm_raft_answer *answer);
    struct tsm_raft_ids (*self)(void *ctx);
    bool (*is_at)(void *ctx, uint64_t member, const char *address);
    bool (*hears)(void *ctx, uint64_t member);
    void (*log)(void *ctx, const char *message);
    void *ctx;
    atomic_bool *crawls;
    struct tsm_identity *identity;
    struct tsm_sockets listener;
    struct tsm_job acceptor;
    pthread_cond_t leave;
    pthread_mutex_t mutex; /* for all that follows, and for targets */
    struct target *targets;
    struct reader readers[READERS];
    bool closing;
};

/* ---- sending ---- */

/* The next message, or NULL: it is time to end. The bytes count as queued until it has been
 * sent. */
static struct letter *next_letter(struct target *t)
{
    struct tsm_raft_peers *p = t->peers;
    pthread_mutex_lock(&p->mutex);
    while (!t->first && !p->closing)
        pthread_cond_wait(&t->work, &p->mutex);
    struct letter *l = p->closing ? NULL : t->first;
    if (l) {
        t->first = l->next;
        if (!t->first)
            t->last = &t->first;
    }
    pthread_mutex_unlock(&p->mutex);
    return l;
}

static void free_letter(struct target *t, struct letter *l)
{
    pthread_mutex_lock(&t->peers->mutex);
    t->bytes -= l->len;
    t->sent_at = tsm_monotonic();
    pthread_mutex_unlock(&t->peers->mutex);
    tsm_free(l);
}

/* The descriptor is known to tsm_raft_peers_close(), which ends whatever waits for it. */
static bool note_socket(struct tsm_raft_peers *p, int *place, int fd)
{
    pthread_mutex_lock(&p->mutex);
    int old = *place;
    *place = fd;
    bool closing = p->closing;
    pthread_mutex_unlock(&p->mutex);
    if (old >= 0 && fd < 0)
        close(old);
    return !closing;
}

static int connect_target(struct target *t)
{
    pthread_mutex_lock(&t->peers->mutex);
    struct tsm_link_place last = t->checked ? t->reached : (struct tsm_link_place){0};
    pthread_mutex_unlock(&t->peers->mutex);
    int fd = tsm_link_connect(t->address, &last);
    pthread_mutex_lock(&t->peers->mutex);
    if (fd >= 0)
        t->reached = last;
    pthread_mutex_unlock(&t->peers->mutex);
    return fd;
}

static SSL *open_connection(struct target *t, int *place)
{
    struct tsm_raft_peers *p = t->peers;
    SSL *ssl = NULL;
    for (unsigned i = 0, tries = tsm_identity_tries(p->identity); i < tries && !ssl; i++) {
        int fd = connect_target(t);
        if (fd < 0)
            return NULL;
        bool open = note_socket(p, place, fd);
        ssl = open ? tsm_identity_introduce(p->identity, fd, i) : NULL;
        if (!ssl)
            note_socket(p, place, -1);
        if (!open)
            return NULL;
    }
    return ssl;
}

static void end_connection(struct tsm_raft_peers *p, SSL *ssl, int *fd)
{
    SSL_free(ssl);
    note_socket(p, fd, -1);
}

/* The other side says nothing, so whatever comes is its end. Else the next message would be
 * lost. */
static bool has_ended(struct tsm_raft_peers *p, const SSL *ssl)
{
    struct pollfd fd = {.fd = SSL_get_fd(ssl), .events = POLLIN | POLLRDHUP};
    return poll(&fd, 1, 0) != 0 || tsm_identity_is_old(p->identity, ssl);
}

static void tell_refusal(struct target *t)
{
    const char *cause = tsm_identity_refusal();
    struct tsm_buf text = {0};
    if (!cause || !t->peers->log || t->bulk)
        return;
    if (cause != t->refusal || tsm_monotonic() - t->refused_at > NEWS_MS * TSM_MSEC) {
        tsm_buf_printf(&text,
                       "the handshake with %s fails: it has another cluster key, a certificate is "
                       "not accepted, or this is no raft address (%s)",
                       t->address, cause);
        t->peers->log(t->peers->ctx, tsm_buf_cstr(&text));
    }
    t->refusal = cause;
    t->refused_at = tsm_monotonic();
    tsm_buf_release(&text);
}

/* In TLS 1.3 who calls hears only after its handshake that its certificate is refused. */
static void read_last_words(struct target *t, SSL *ssl)
{
    uint8_t byte;
    shutdown(SSL_get_fd(ssl), SHUT_RD); /* so the read does not wait */
    SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
    if (!tsm_link_read(ssl, &byte, 1))
        tell_refusal(t);
}

/* The kernel of a frozen process acknowledges messages for minutes, while the member's name may
 * already lead elsewhere. So the connection to a member that is not heard is made anew. */
static bool is_unanswered(struct tsm_raft_peers *p, const struct letter *l, int64_t connected_at)
{
    struct tsm_raft_message m;
    return p->hears && tsm_monotonic() - connected_at > CHECK_MS * TSM_MSEC &&
           tsm_raft_message_peek(tsm_str((const char *)l->bytes, l->len), &m) && m.to &&
           !p->hears(p->ctx, m.to);
}

static void note_progress(const struct tsm_raft_peers *p, int64_t began)
{
    if (p->crawls && tsm_monotonic() - began > CRAWL_MS * TSM_MSEC)
        atomic_store(p->crawls, true);
}

static bool write_letter(const struct tsm_raft_peers *p, SSL *ssl, const struct letter *l)
{
    int64_t began = tsm_monotonic();
    for (size_t at = 0; at < l->len; at += SLICE) {
        if (!tsm_link_write(ssl, l->bytes + at, l->len - at < SLICE ? l->len - at : SLICE))
            return false;
        note_progress(p, began);
    }
    return true;
}

/* What cannot be sent is lost: raft says it again, or something newer. */
static void *send_main(void *arg)
{
    struct target *t = arg;
    struct letter *l;
    SSL *ssl = NULL;
    int64_t tried_at = INT64_MIN;
    while ((l = next_letter(t))) {
        if (ssl && (has_ended(t->peers, ssl) || is_unanswered(t->peers, l, tried_at))) {
            read_last_words(t, ssl);
            end_connection(t->peers, ssl, &t->fd);
            ssl = NULL;
        }
        if (!ssl && tsm_monotonic() >= tried_at + RETRY_MS * TSM_MSEC) {
            ssl = open_connection(t, &t->fd);
            if (!ssl)
                tell_refusal(t);
            tried_at = tsm_monotonic();
        }
        if (ssl && !write_letter(t->peers, ssl, l)) {
            read_last_words(t, ssl);
            end_connection(t->peers, ssl, &t->fd);
            ssl = NULL;
        }
        free_letter(t, l);
    }
    if (ssl)
        end_connection(t->peers, ssl, &t->fd);
    return NULL;
}

static struct target *find_target(struct tsm_raft_peers *p, const char *address, bool bulk)
{
    struct target *t = p->targets;
    while (t && (t->bulk != bulk || strcmp(t->address, address) != 0))
        t = t->next;
    if (t)
        return t;
    t = tsm_calloc(1, sizeof *t);
    t->peers = p;
    t->bulk = bulk;
    t->address = tsm_strdup(address);
    t->last = &t->first;
    t->fd = t->asking = t->probing = -1;
    pthread_cond_init(&t->work, NULL);
    if (tsm_job_start(&t->thread, send_main, t, NULL) != TSM_OK) {
        pthread_cond_destroy(&t->work);
        tsm_free(t->address);
        tsm_free(t);
        return NULL;
    }
    pthread_mutex_init(&t->line_mutex, NULL);
    t->next = p->targets;
    p->targets = t;
    return t;
}

/* An idle bulk connection gets a report now and then, as the receiver closes a silent one. */
static struct target *choose_target(struct tsm_raft_peers *p, const char *address,
                                    struct tsm_str message)
{
    struct tsm_raft_message m;
    bool bulk = tsm_raft_message_peek(message, &m) && tsm_raft_is_bulk(&m.core);
    struct target *t = m.core.type == TSM_RAFT_REPORT ? find_target(p, address, true) : NULL;
    if (!t || t->bytes || tsm_monotonic() - t->sent_at < CHECK_MS * TSM_MSEC)
        t = find_target(p, address, bulk);
    if (t && m.to)
        t->checked = true;
    return t;
}

void tsm_raft_peers_send(struct tsm_raft_peers *p, const char *address, struct tsm_str message)
{
    struct letter *l = tsm_alloc(sizeof *l + message.n);
    l->next = NULL;
    l->len = message.n;
    memcpy(l->bytes, message.p, message.n);
    pthread_mutex_lock(&p->mutex);
    struct target *t = p->closing ? NULL : choose_target(p, address, message);
    if (t && (t->bytes == 0 || t->bytes + l->len <= p->queue_bytes)) {
        t->bytes += l->len;
        *t->last = l;
        t->last = &l->next;
        pthread_cond_signal(&t->work);
        l = NULL;
    }
    pthread_mutex_unlock(&p->mutex);
    tsm_free(l);
}

/* ---- receiving ---- */

struct tsm_raft_answer {
    SSL *ssl;
    bool failed; /* the other one has gone */
};

bool tsm_raft_answer_write(struct tsm_raft_answer *a, const uint8_t *p, size_t n)
{
    for (size_t piece; n && !a->failed; p += piece, n -= piece) {
        uint8_t head[4];
        piece = n < PIECE_MOST ? n : PIECE_MOST;
        tsm_put_be32(head, (uint32_t)piece);
        a->failed = !tsm_link_write(a->ssl, head, sizeof head) || !tsm_link_write(a->ssl, p, piece);
    }
    return !a->failed;
}

static bool answer_who(struct tsm_raft_peers *p, struct tsm_raft_answer *answer)
{
    struct tsm_raft_ids self = p->self(p->ctx);
    uint8_t bytes[16];
    tsm_put_be64(bytes, self.group);
    tsm_put_be64(bytes + 8, self.member);
    return tsm_raft_answer_write(answer, bytes, sizeof bytes);
}

/* p has as much of the question as a message has for its head. */
static bool answer_question(struct tsm_raft_peers *p, SSL *ssl, struct tsm_buf *question)
{
    uint8_t end[5] = {0};
    size_t n = tsm_get_be32(question->data + sizeof QUESTION - 1);
    struct tsm_raft_answer answer = {.ssl = ssl};
    tsm_link_set_patience(SSL_get_fd(ssl), ANSWER_MS);
    tsm_link_set_lost(SSL_get_fd(ssl), ANSWER_MS);
    if (n > QUESTION_MOST || !tsm_link_read(ssl, tsm_buf_room(question, n), n))
        return false;
    struct tsm_str text = tsm_str((const char *)question->data + question->len, n);
    end[4] = p->self && tsm_str_eq(text, WHO) ? answer_who(p, &answer)
                                              : p->asked && p->asked(p->ctx, text, &answer);
    return !answer.failed && tsm_link_write(ssl, end, sizeof end);
}

/* Memory is taken as the bytes come, not as the head promises them. */
static bool read_message(struct tsm_raft_peers *p, SSL *ssl, struct tsm_buf *out)
{
    enum { STEP = 1 << 20 };
    static_assert(sizeof QUESTION - 1 + 4 == TSM_RAFT_MESSAGE_HEAD,
                  "both begin with as many bytes");
    for (;;) {
        tsm_buf_reset(out);
        if (!tsm_link_read(ssl, tsm_buf_room(out, TSM_RAFT_MESSAGE_HEAD), TSM_RAFT_MESSAGE_HEAD))
            return false;
        out->len = TSM_RAFT_MESSAGE_HEAD;
        if (memcmp(out->data, QUESTION, sizeof QUESTION - 1) != 0)
            break;
        if (!answer_question(p, ssl, out) || tsm_identity_is_old(p->identity, ssl))
            return false;
    }
    size_t size = tsm_raft_message_size(out->data);
    for (int64_t began = tsm_monotonic(); out->len < size; note_progress(p, began)) {
        size_t n = size - out->len < STEP ? size - out->len : STEP;
        uint8_t *to = tsm_buf_room(out, n);
        n = n < SLICE ? n : SLICE;
        if (!tsm_link_read(ssl, to, n))
            return false;
        out->len += n;
    }
    return size != 0;
}

static bool is_addressed(struct tsm_raft_peers *p, struct tsm_str message)
{
    struct tsm_raft_ids self = p->self(p->ctx);
    struct tsm_raft_message m;
    return tsm_raft_message_peek(message, &m) && m.to && m.to == self.member &&
           m.cluster == self.group;
}

/* If no message is addressed to this node for a while, the sender's name for it may be wrong. A
 * half-close makes the sender resolve the name again, and loses none of its hellos. */
static void *read_main(void *arg)
{
    struct reader *r = arg;
    struct tsm_raft_peers *p = r->peers;
    SSL *ssl = tsm_identity_greet(p->identity, r->fd);
    struct tsm_buf message = {0};
    if (ssl) /* one system call for a record's head and body */
        SSL_set_read_ahead(ssl, 1);
    int64_t addressed_at = tsm_monotonic();
    while (ssl && read_message(p, ssl, &message)) {
        if (!p->self || is_addressed(p, tsm_buf_view(&message)))
            addressed_at = tsm_monotonic();
        else if (tsm_monotonic() - addressed_at > CHECK_MS * TSM_MSEC)
            shutdown(SSL_get_fd(ssl), SHUT_WR);
        p->received(p->ctx, &message);
        message = (struct tsm_buf){0};
        if (tsm_identity_is_old(p->identity, ssl))
            break;
    }
    tsm_buf_release(&message);
    end_connection(p, ssl, &r->fd);
    return NULL;
}

/* Gives a connection to a thread, when there is room for one more. */
static void start_reader(struct tsm_raft_peers *p, int fd)
{
    tsm_link_set_options(fd);
    pthread_mutex_lock(&p->mutex);
    struct reader *r = NULL;
    for (size_t i = 0; i < READERS && !r && !p->closing; i++)
        if (p->readers[i].fd < 0)
            r = &p->readers[i];
    if (r) {
        tsm_job_stop(&r->thread); /* it has ended */
        r->fd = fd;
        if (tsm_job_start(&r->thread, read_main, r, NULL) != TSM_OK)
            r->fd = -1;
    }
    bool taken = r && r->thread.runs;
    pthread_mutex_unlock(&p->mutex);
    if (!taken)
        close(fd);
}

static void *accept_main(void *arg)
{
    struct tsm_raft_peers *p = arg;
    for (;;) {
        int fd = tsm_sockets_accept(&p->listener);
        pthread_mutex_lock(&p->mutex);
        bool closing = p->closing;
        if (fd < 0 && !closing) /* no descriptors left, perhaps */
            tsm_cond_wait_for(&p->leave, &p->mutex, RETRY_MS * TSM_MSEC);
        pthread_mutex_unlock(&p->mutex);
        if (fd >= 0)
            start_reader(p, fd);
        if (closing)
            return NULL;
    }
}

/* ---- asking ---- */

static void hang_up(struct target *t)
{
    if (t->line)
        end_connection(t->peers, t->line, &t->asking);
    t->line = NULL;
}

static bool send_question(SSL *ssl, struct tsm_str question)
{
    struct tsm_buf b = {0};
    tsm_buf_add(&b, QUESTION, sizeof QUESTION - 1);
    tsm_pack_be32(&b, (uint32_t)question.n);
    tsm_buf_str(&b, question);
    bool sent = tsm_link_write(ssl, b.data, b.len);
    tsm_buf_release(&b);
    return sent;
}

/* The probe is a handshake, which a frozen process does not complete. A single lost packet
 * fails a connect, so the probe is repeated until the member's time is over. */
static bool answers_probe(struct target *t)
{
    int64_t until = tsm_monotonic() + TSM_LINK_SILENCE_MS * TSM_MSEC;
    SSL *ssl = NULL;
    for (int tries = 0; !ssl && tries < PROBES && tsm_monotonic() < until; tries++)
        ssl = open_connection(t, &t->probing);
    if (!ssl)
        return false;
    end_connection(t->peers, ssl, &t->probing);
    return true;
}

/* Reads the next piece of the answer, or its last byte, with *n 0. It waits while the member is
 * alive, but at most `ms`, as the member's disk may hang. False: the connection is of no use. */
static bool read_piece(struct target *t, unsigned ms, struct tsm_buf *out, size_t *n)
{
    uint8_t head[4];
    int64_t until = tsm_monotonic() + ms * TSM_MSEC;
    tsm_buf_reset(out);
    tsm_link_set_patience(t->asking, CHECK_MS);
    while (!tsm_link_read(t->line, head, 1))
        if (!tsm_link_timed_out(t->line) || tsm_monotonic() >= until || !answers_probe(t))
            return false;
    tsm_link_set_patience(t->asking, TSM_LINK_SILENCE_MS);
    if (!tsm_link_read(t->line, head + 1, sizeof head - 1))
        return false;
    *n = tsm_get_be32(head);
    return *n <= PIECE_MOST && tsm_link_read(t->line, tsm_buf_room(out, *n + 1), *n ? *n : 1);
}

/* Returns false if another node than the member has taken the call. */
static bool reaches_member(struct target *t, struct tsm_buf *piece)
{
    struct tsm_raft_peers *p = t->peers;
    size_t n;
    if (!send_question(t->line, WHO) || !read_piece(t, ANSWER_MS, piece, &n))
        return false;
    return n >= 16 && tsm_get_be64(piece->data) == p->self(p->ctx).group &&
           p->is_at(p->ctx, tsm_get_be64(piece->data + 8), t->address) &&
           read_piece(t, ANSWER_MS, piece, &n) && n == 0;
}

static bool call(struct target *t, struct tsm_buf *piece)
{
    if (t->line && !has_ended(t->peers, t->line))
        return true;
    hang_up(t);
    t->line = open_connection(t, &t->asking);
    if (t->line)
        tsm_link_keep_alive(SSL_get_fd(t->line));
    return t->line && (!t->peers->self || reaches_member(t, piece));
}

/* A copy of very many files may need more than the usual time whenever it is asked for. */
static bool read_first_piece(struct target *t, struct tsm_str question, struct tsm_buf *out,
                             size_t *n)
{
    uint64_t hash = tsm_hash(question);
    unsigned doublings = hash == t->slow ? t->doublings : 0, ms = (unsigned)ANSWER_MS << doublings;
    int64_t began = tsm_monotonic();
    bool there = read_piece(t, ms, out, n);
    if (!there && tsm_monotonic() - began > ms * TSM_MSEC / 2) {
        t->slow = hash;
        t->doublings = doublings + (doublings < DOUBLINGS_MOST);
    }
    return there;
}

int tsm_raft_peers_ask(struct tsm_raft_peers *p, const char *address, struct tsm_str question,
                       tsm_raft_take_fn *take, void *ctx, struct tsm_err *err)
{
    struct tsm_buf piece = {0};
    size_t n = 0;
    int rc = TSM_OK;
    pthread_mutex_lock(&p->mutex);
    struct target *t = p->closing ? NULL : find_target(p, address, false);
    pthread_mutex_unlock(&p->mutex);
    if (!t)
        return tsm_err_set(err, TSM_EIO, "cannot connect to %s", address);
    pthread_mutex_lock(&t->line_mutex);
    bool there = call(t, &piece) && send_question(t->line, question) &&
                 read_first_piece(t, question, &piece, &n);
    while (there && n && (rc = take(ctx, piece.data, n, err)) == TSM_OK)
        there = read_piece(t, ANSWER_MS, &piece, &n);
    /* The thread for messages logs a refusal. This one may use TLS for something else next. */
    (void)tsm_identity_refusal();
    bool complete = there && n == 0 && piece.data[0];
    if (!there && rc == TSM_OK)
        rc = tsm_err_set(err, TSM_EIO, "%s does not answer", address);
    else if (!complete && rc == TSM_OK)
        rc = tsm_err_set(err, TSM_ENOTFOUND, "%s does not have it", address);
    else if (rc != TSM_OK)
        there = false; /* the rest of the answer is not read */
    if (!there)
        hang_up(t);
    pthread_mutex_unlock(&t->line_mutex);
    tsm_buf_release(&piece);
    return rc;
}

/* ---- opening and closing ---- */

static void free_peers(struct tsm_raft_peers *p)
{
    tsm_sockets_close(&p->listener);
    pthread_mutex_destroy(&p->mutex);
    pthread_cond_destroy(&p->leave);
    tsm_free(p);
}

int tsm_raft_peers_open(const struct tsm_raft_peers_options *opt, struct tsm_raft_peers **out,
                        struct tsm_err *err)
{
    struct tsm_raft_peers *p = tsm_calloc(1, sizeof *p);
    *out = NULL;
    p->queue_bytes = opt->queue_bytes ? opt->queue_bytes : (size_t)QUEUE_MB << 20;
    p->received = opt->received;
    p->asked = opt->asked;
    p->log = opt->log;
    p->identity = opt->identity;
    p->self = opt->self;
    p->is_at = opt->is_at;
    p->hears = opt->hears;
    p->ctx = opt->ctx;
    p->crawls = opt->crawls;
    for (size_t i = 0; i < READERS; i++)
        p->readers[i] = (struct reader){.peers = p, .fd = -1};
    pthread_mutex_init(&p->mutex, NULL);
    pthread_cond_init(&p->leave, NULL);
    int rc = tsm_sockets_listen(opt->address, SOCK_STREAM, AF_INET, &p->listener, err);
    if (rc == TSM_OK && tsm_job_start(&p->acceptor, accept_main, p, NULL) != TSM_OK)
        rc = tsm_err_set(err, TSM_EIO, "cannot accept connections of members");
    if (rc != TSM_OK) {
        free_peers(p);
        return rc;
    }
    *out = p;
    return TSM_OK;
}

void tsm_raft_peers_close(struct tsm_raft_peers *p)
{
    if (!p)
        return;
    pthread_mutex_lock(&p->mutex);
    p->closing = true;
    tsm_sockets_shut(&p->listener);
    pthread_cond_broadcast(&p->leave);
    for (struct target *t = p->targets; t; t = t->next) {
        pthread_cond_signal(&t->work);
        if (t->fd >= 0)
            shutdown(t->fd, SHUT_RDWR);
        if (t->asking >= 0)
            shutdown(t->asking, SHUT_RDWR);
    }
    for (size_t i = 0; i < READERS; i++)
        if (p->readers[i].fd >= 0)
            shutdown(p->readers[i].fd, SHUT_RDWR);
    pthread_mutex_unlock(&p->mutex);
    tsm_job_stop(&p->acceptor);
    for (size_t i = 0; i < READERS; i++)
        tsm_job_stop(&p->readers[i].thread);
    for (struct target *t = p->targets, *next; t; t = next) {
        next = t->next;
        tsm_job_stop(&t->thread);
        hang_up(t);
        pthread_mutex_destroy(&t->line_mutex);
        while (t->first) {
            struct letter *l = t->first;
            t->first = l->next;
            tsm_free(l);
        }
        pthread_cond_destroy(&t->work);
        tsm_free(t->address);
        tsm_free(t);
    }
    free_peers(p);
}
