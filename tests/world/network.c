/* tests/world/network.c: a simulated network. */
#include "network.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "http.h"
#include "process.h"
#include "raft/link.h"
#include "raft/message.h"
#include "raft/peers.h"

#define MSEC 1000000ll
enum { SILENT_MS = 3000 /* so long somebody waits for an answer that does not come */ };
enum { QUEUE_MS = 4000 /* messages that would wait longer for a narrow link are lost */ };

struct letter {
    struct letter *next;
    int64_t at;
    char *bytes;
    size_t len;
};

/* Who listens at an address. */
struct place {
    struct tsm_raft_peers *peers; /* NULL: nobody */
    struct letter *letters;       /* by time */
};

struct tsm_raft_peers {
    unsigned number; /* from 1 */
    struct sim_process *process;
    struct tsm_raft_peers_options opt;
    bool closing;
    unsigned busy;             /* threads that use this */
    pthread_mutex_t questions; /* one after the other */
};

/* A question and its answer. The world's: both ends may die. */
struct tsm_raft_answer {
    struct tsm_raft_answer *next;
    unsigned from, to;
    struct tsm_raft_peers *asked; /* whose threads answers */
    char *question;
    struct tsm_buf bytes;
    size_t taken;
    bool ended, complete, gone; /* gone: who has asked */
};

static struct {
    struct place places[SIM_PLACES + 1];
    bool cut[SIM_PLACES + 1][SIM_PLACES + 1];
    int64_t last[SIM_PLACES + 1][SIM_PLACES + 1][2]; /* arrival of each connection's last letter */
    struct sim_link links[SIM_PLACES + 1];
    int64_t busy_until[SIM_PLACES + 1][SIM_PLACES + 1];
    unsigned lossy, moves;
    struct tsm_raft_answer *answers; /* all of this run */
} net;

void sim_network_begin(void)
{
    memset(&net, 0, sizeof net);
    sim_http_begin();
}

void sim_network_end(void)
{
    sim_http_end();
    for (unsigned i = 0; i <= SIM_PLACES; i++)
        for (struct letter *l; (l = net.places[i].letters);) {
            net.places[i].letters = l->next;
            tsm_free(l->bytes);
            tsm_free(l);
        }
    for (struct tsm_raft_answer *a; (a = net.answers);) {
        net.answers = a->next;
        tsm_buf_release(&a->bytes);
        tsm_free(a->question);
        tsm_free(a);
    }
}

void sim_network_hang_up(unsigned place)
{
    net.places[place].peers = NULL;
    sim_http_hang_up(place);
}

void sim_network_cut(unsigned from, unsigned to, bool cut)
{
    net.cut[from][to] = cut;
}

bool sim_network_is_cut(unsigned from, unsigned to)
{
    return net.cut[from][to];
}

void sim_network_set_lossy(unsigned lossy)
{
    net.lossy = lossy;
}

int64_t sim_network_wait(void)
{
    enum { SELDOM = 30, MOST_SECONDS = 8 };
    return net.lossy && sim_below(SELDOM) == 0 ? (int64_t)sim_below(MOST_SECONDS * TSM_SEC) : 0;
}

struct sim_link *sim_network_link(unsigned place)
{
    return &net.links[place];
}

int64_t sim_network_occupy(unsigned from, unsigned to, size_t bytes)
{
    int64_t *until = &net.busy_until[from][to];
    if (*until < sim_now())
        *until = sim_now();
    if (from && from != to && to)
        *until += (int64_t)bytes * (net.links[from].byte_time + net.links[to].byte_time);
    return *until - sim_now();
}

int64_t sim_network_delay(unsigned from, unsigned to)
{
    return from && from != to && to ? net.links[from].delay + net.links[to].delay : 0;
}

void sim_network_heal(void)
{
    memset(net.links, 0, sizeof net.links);
    memset(net.busy_until, 0, sizeof net.busy_until);
    memset(net.cut, 0, sizeof net.cut);
    net.lossy = 0;
}

void sim_network_move(void)
{
    net.moves++;
}

unsigned sim_network_moves(void)
{
    return net.moves;
}

static unsigned number_of(const char *address)
{
    char *rest;
    unsigned long n = strtoul(address, &rest, 10);
    return n <= SIM_PLACES && *rest && strtoul(rest + 1, NULL, 10) == net.moves ? (unsigned)n : 0;
}

/* ---- messages -------------------------------------------------------------------------------- */

static void post(unsigned to, struct tsm_str message, int64_t at_time)
{
    struct letter *l = tsm_alloc(sizeof *l), **at = &net.places[to].letters;
    *l = (struct letter){
        .at = at_time, .bytes = tsm_strndup(message.p, message.n), .len = message.n};
    while (*at && (*at)->at <= l->at)
        at = &(*at)->next;
    l->next = *at;
    *at = l;
    sim_wake(&net.places[to]);
}

/* One of the two connections, until it is given up. To lose both would be like a cut. */
static bool is_forgotten(unsigned from, bool bulk)
{
    int64_t at = net.links[from].forgot_at;
    return at && at / TSM_SEC % 2 == bulk && sim_now() < at + TSM_LINK_SILENCE_MS * MSEC;
}

void __wrap_tsm_raft_peers_send(struct tsm_raft_peers *p, const char *address,
                                struct tsm_str message);
void __wrap_tsm_raft_peers_send(struct tsm_raft_peers *p, const char *address,
                                struct tsm_str message)
{
    unsigned to = number_of(address);
    bool lossy = net.lossy > 0;
    if (p->closing || !to || net.cut[p->number][to] || sim_below(1000) < net.lossy)
        return;
    struct tsm_raft_message m;
    bool bulk = tsm_raft_message_peek(message, &m) && tsm_raft_is_bulk(&m.core);
    if (is_forgotten(p->number, bulk))
        return;
    int64_t way = bulk ? sim_network_occupy(p->number, to, message.n) : 0;
    if (way > QUEUE_MS * MSEC) {
        net.busy_until[p->number][to] = 0; /* a new connection */
        return;
    }
    way += sim_network_delay(p->number, to);
    sim_enter_world();
    for (unsigned copies = lossy && sim_below(100) == 0 ? 2 : 1; copies; copies--) {
        int64_t at = sim_now() + way + MSEC / 10 + (int64_t)sim_below(3 * MSEC),
                *last = &net.last[p->number][to][bulk];
        if (lossy && sim_below(50) == 0)
            at += (int64_t)sim_below(1500 * MSEC);
        if (!lossy && at < *last) /* a connection keeps the order */
            at = *last;
        *last = lossy ? *last : at;
        post(to, message, at);
    }
    sim_leave_world();
}

/* Gives letters to who lives at an address. */
static void receive(void *arg)
{
    struct tsm_raft_peers *p = arg;
    struct place *place = &net.places[p->number];
    while (!p->closing) {
        struct letter *l = place->letters;
        if (!l || l->at > sim_now()) {
            sim_wait(place, l ? l->at - sim_now() : INT64_MAX);
            continue;
        }
        struct tsm_buf message = {0};
        place->letters = l->next;
        tsm_buf_add(&message, l->bytes, l->len);
        tsm_free(l->bytes);
        tsm_free(l);
        p->opt.received(p->opt.ctx, &message);
    }
    p->busy--;
    sim_wake(p);
}

/* ---- questions ------------------------------------------------------------------------------- */

static bool is_cut(const struct tsm_raft_answer *a)
{
    return net.cut[a->from][a->to] || net.cut[a->to][a->from];
}

bool __wrap_tsm_raft_answer_write(struct tsm_raft_answer *a, const uint8_t *p, size_t n);
bool __wrap_tsm_raft_answer_write(struct tsm_raft_answer *a, const uint8_t *p, size_t n)
{
    sim_sleep((int64_t)sim_below(MSEC) + sim_network_occupy(a->to, a->from, n));
    if (a->gone || a->asked->closing || is_cut(a))
        return false;
    sim_enter_world();
    tsm_buf_add(&a->bytes, p, n);
    sim_leave_world();
    sim_wake(a);
    return true;
}

static void answer(void *arg)
{
    struct tsm_raft_answer *a = arg;
    struct tsm_raft_peers *p = a->asked;
    bool complete = !p->closing && p->opt.asked &&
                    p->opt.asked(p->opt.ctx, tsm_str_of(a->question), a);
    a->ended = true;
    a->complete = complete;
    sim_wake(a);
    p->busy--;
    sim_wake(p);
}

/* Whether the other end lives, and can be heard. */
static bool is_there(const struct tsm_raft_answer *a)
{
    return net.places[a->to].peers == a->asked && !is_cut(a);
}

static int take_answer(struct tsm_raft_peers *p, struct tsm_raft_answer *a, tsm_raft_take_fn *take,
                       void *ctx, struct tsm_err *err)
{
    int64_t until = sim_now() + SILENT_MS * MSEC;
    int rc = TSM_OK;
    while (rc == TSM_OK) {
        if (a->taken < a->bytes.len) {
            struct tsm_buf piece = {0};
            tsm_buf_add(&piece, a->bytes.data + a->taken, a->bytes.len - a->taken);
            a->taken = a->bytes.len;
            rc = take(ctx, piece.data, piece.len, err);
            tsm_buf_release(&piece);
            until = sim_now() + SILENT_MS * MSEC;
        } else if (a->ended) {
            return a->complete ? TSM_OK
                               : tsm_err_set(err, TSM_ENOTFOUND, "%u does not have it", a->to);
        } else if (p->closing || !is_there(a) || sim_now() >= until) {
            return tsm_err_set(err, TSM_EIO, "%u does not answer", a->to);
        } else {
            sim_wait(a, 100 * MSEC);
        }
    }
    return rc;
}

int __wrap_tsm_raft_peers_ask(struct tsm_raft_peers *p, const char *address,
                              struct tsm_str question, tsm_raft_take_fn *take, void *ctx,
                              struct tsm_err *err);
int __wrap_tsm_raft_peers_ask(struct tsm_raft_peers *p, const char *address,
                              struct tsm_str question, tsm_raft_take_fn *take, void *ctx,
                              struct tsm_err *err)
{
    unsigned to = number_of(address);
    pthread_mutex_lock(&p->questions);
    struct tsm_raft_peers *asked = net.places[to].peers;
    if (!asked || net.cut[p->number][to] || net.cut[to][p->number]) {
        sim_sleep((int64_t)sim_below(SILENT_MS * MSEC));
        pthread_mutex_unlock(&p->questions);
        return tsm_err_set(err, TSM_EIO, "%u does not answer", to);
    }
    sim_enter_world();
    struct tsm_raft_answer *a = tsm_alloc(sizeof *a);
    *a = (struct tsm_raft_answer){.next = net.answers,
                                  .from = p->number,
                                  .to = to,
                                  .asked = asked,
                                  .question = tsm_strndup(question.p, question.n)};
    net.answers = a;
    sim_leave_world();
    asked->busy++;
    sim_spawn(asked->process, answer, a);
    int rc = take_answer(p, a, take, ctx, err);
    a->gone = true;
    tsm_buf_release(&a->bytes);
    pthread_mutex_unlock(&p->questions);
    return rc;
}

/* ---- opening and closing --------------------------------------------------------------------- */

int __wrap_tsm_raft_peers_open(const struct tsm_raft_peers_options *opt,
                               struct tsm_raft_peers **out, struct tsm_err *err);
int __wrap_tsm_raft_peers_open(const struct tsm_raft_peers_options *opt,
                               struct tsm_raft_peers **out, struct tsm_err *err)
{
    (void)err;
    struct tsm_raft_peers *p = tsm_calloc(1, sizeof *p);
    p->number = number_of(opt->address);
    p->process = sim_process_here();
    p->opt = *opt;
    p->busy = 1;
    net.places[p->number].peers = p;
    sim_spawn(p->process, receive, p);
    *out = p;
    return TSM_OK;
}

void __wrap_tsm_raft_peers_close(struct tsm_raft_peers *p);
void __wrap_tsm_raft_peers_close(struct tsm_raft_peers *p)
{
    if (!p)
        return;
    struct place *place = &net.places[p->number];
    p->closing = true;
    if (place->peers == p)
        place->peers = NULL;
    sim_wake(place);
    while (p->busy)
        sim_wait(p, INT64_MAX);
    tsm_free(p);
}
