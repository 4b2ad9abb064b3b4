/* Connections between members: messages arrive whole, and only from who has the key. */
#include <arpa/inet.h>
#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/time.h"
#include "raft/message.h"
#include "raft/peers.h"
#include "raft_machine.h"
#include "temp_dir.h"
#include "base/banned.h"

enum { TRIES = 10 }; /* another process may take the port first */

struct end {
    struct tsm_raft_peers *peers;
    struct tsm_identity *identity;
    char address[ADDRESS_SIZE];
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    size_t messages, bytes;
    _Atomic uint64_t group, member;
    atomic_uint connections; /* that have brought a message */
    atomic_bool deaf, freezes;
};

enum { GROUP = 1, MEMBER = 2 }; /* Every message and question is meant for these ids. */

static struct tsm_raft_ids own_ids(void *ctx)
{
    struct end *e = ctx;
    return (struct tsm_raft_ids){e->group, e->member};
}

static bool is_at(void *ctx, uint64_t member, const char *address)
{
    (void)ctx, (void)address;
    return member == MEMBER;
}

static bool hears(void *ctx, uint64_t member)
{
    struct end *e = ctx;
    (void)member;
    return !e->deaf;
}

static void on_message(void *ctx, struct tsm_buf *message)
{
    struct end *e = ctx;
    struct tsm_raft_run run = {0};
    struct tsm_raft_message m;
    assert_int_equal(tsm_raft_message_decode(message->data, message->len, &run, &m, NULL), TSM_OK);
    pthread_mutex_lock(&e->mutex);
    static thread_local bool counted; /* Each connection has its own thread. */
    e->connections += !counted;
    counted = true;
    e->messages++;
    e->bytes += run.n ? run.entries[0].len : 0;
    pthread_cond_signal(&e->changed);
    pthread_mutex_unlock(&e->mutex);
    tsm_buf_release(message);
    tsm_raft_run_release(&run);
}

/* "12 x": so many x; nothing else has an answer. */
static bool on_question(void *ctx, struct tsm_str question, struct tsm_raft_answer *answer)
{
    const struct end *e = ctx;
    char c = question.p[question.n - 1];
    size_t n = strtoul(question.p, NULL, 10);
    uint8_t *p = tsm_alloc(n + 1);
    memset(p, c, n);
    tsm_raft_answer_write(answer, p, n);
    tsm_free(p);
    if (e->freezes)
        raise(SIGSTOP);
    return n != 0;
}

/* On a port of its own. */
static void open_end(struct end *e, const char *key)
{
    *e = (struct end){.identity = identity_of(key),
                      .group = GROUP,
                      .member = MEMBER,
                      .mutex = PTHREAD_MUTEX_INITIALIZER,
                      .changed = PTHREAD_COND_INITIALIZER};
    struct tsm_raft_peers_options opt = {.address = e->address,
                                         .identity = e->identity,
                                         .received = on_message,
                                         .asked = on_question,
                                         .self = own_ids,
                                         .is_at = is_at,
                                         .hears = hears,
                                         .ctx = e};
    int rc = TSM_EIO;
    for (int i = 0; i < TRIES && rc != TSM_OK; i++) {
        find_address(e->address);
        rc = tsm_raft_peers_open(&opt, &e->peers, NULL);
    }
    assert_int_equal(rc, TSM_OK);
}

static void close_end(struct end *e)
{
    tsm_raft_peers_close(e->peers);
    tsm_identity_free(e->identity);
}

static void send_entry(struct end *from, const struct end *to, size_t len)
{
    struct tsm_buf b = {0};
    uint8_t *content = tsm_calloc(1, len);
    struct tsm_raft_log_entry e = {1, 1, TSM_RAFT_COMMAND, content, len};
    struct tsm_raft_message m = {.cluster = GROUP, .from = 1, .to = MEMBER, .entries = &e};
    m.core.type = RAFT_APPEND_ENTRIES;
    m.core.append_entries = (struct raft_append_entries){.term = 1, .n_entries = 1};
    tsm_raft_message_encode(&m, &b);
    tsm_raft_peers_send(from->peers, to->address, tsm_buf_view(&b));
    tsm_buf_release(&b);
    tsm_free(content);
}

static void wait_for_messages(struct end *e, size_t messages)
{
    pthread_mutex_lock(&e->mutex);
    while (e->messages < messages)
        pthread_cond_wait(&e->changed, &e->mutex);
    pthread_mutex_unlock(&e->mutex);
}

static size_t count_messages(struct end *e)
{
    pthread_mutex_lock(&e->mutex);
    size_t n = e->messages;
    pthread_mutex_unlock(&e->mutex);
    return n;
}

/* Of malloc(); 0 with a sanitizer. */
static size_t memory_in_use(void)
{
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

static void messages_arrive(void **state)
{
    struct end a, b;
    (void)state;
    open_end(&a, "secret");
    open_end(&b, "secret");
    for (size_t i = 0; i < 200; i++)
        send_entry(&a, &b, i * 100);
    send_entry(&a, &b, 20 << 20);
    send_entry(&b, &a, 10);
    wait_for_messages(&b, 201);
    wait_for_messages(&a, 1);
    assert_int_equal(b.bytes, 199 * 200 / 2 * 100 + (20 << 20));
    /* A member that was away is found again. */
    struct end old = b;
    tsm_raft_peers_close(b.peers);
    b = (struct end){.identity = old.identity,
                     .mutex = PTHREAD_MUTEX_INITIALIZER,
                     .changed = PTHREAD_COND_INITIALIZER};
    struct tsm_raft_peers_options opt = {
        .address = old.address, .identity = b.identity, .received = on_message, .ctx = &b};
    assert_int_equal(tsm_raft_peers_open(&opt, &b.peers, NULL), TSM_OK);
    memcpy(b.address, old.address, sizeof b.address);
    for (size_t sent = 0; sent < 1000 && count_messages(&b) == 0; sent++) {
        send_entry(&a, &b, 10);
        usleep(10000);
    }
    assert_true(count_messages(&b) > 0);
    close_end(&a);
    close_end(&b);
}

static void nobody_is_heard_without_the_key(void **state)
{
    struct end a, b, c;
    (void)state;
    open_end(&a, "secret");
    open_end(&b, "another");
    open_end(&c, "secret");
    send_entry(&b, &a, 10);
    send_entry(&a, &b, 10);
    send_entry(&c, &a, 10);
    wait_for_messages(&a, 1);
    close_end(&b);
    assert_int_equal(a.messages, 1);
    assert_int_equal(b.messages, 0);
    close_end(&a);
    close_end(&c);
}

static int count(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    size_t *counted = ctx;
    if (*p != 'x')
        return tsm_err_set(err, TSM_ELIMIT, "no x");
    *counted += n;
    return TSM_OK;
}

static void questions_are_answered(void **state)
{
    struct end a, b;
    struct tsm_err err;
    size_t n = 0;
    (void)state;
    open_end(&a, "secret");
    open_end(&b, "secret");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(
            tsm_raft_peers_ask(a.peers, b.address, TSM_STR("5000000 x"), count, &n, &err), TSM_OK);
        assert_int_equal(n, 5000000);
        n = 0;
        assert_int_equal(tsm_raft_peers_ask(a.peers, b.address, TSM_STR("what?"), count, &n, &err),
                         TSM_ENOTFOUND);
        assert_int_equal(
            tsm_raft_peers_ask(a.peers, b.address, TSM_STR("5000000 y"), count, &n, &err),
            TSM_ELIMIT);
        assert_string_equal(err.msg, "no x");
        assert_int_equal(n, 0);
    }
    close_end(&b);
    assert_int_equal(tsm_raft_peers_ask(a.peers, b.address, TSM_STR("9 x"), count, &n, &err),
                     TSM_EIO);
    close_end(&a);
}

static void a_connection_to_a_wrong_or_silent_node_is_made_anew(void **state)
{
    (void)state;
    for (int fault = 0; fault < 3; fault++) {
        struct end a, b;
        size_t n = 0;
        open_end(&a, "secret");
        open_end(&b, "secret");
        b.group += fault == 0;
        b.member += fault == 1;
        a.deaf = fault == 2;
        assert_int_equal(tsm_raft_peers_ask(a.peers, b.address, TSM_STR("9 x"), count, &n, NULL),
                         a.deaf ? TSM_OK : TSM_EIO);
        for (int i = 0; i < 3000 && b.connections < 2; i++) {
            send_entry(&a, &b, 10);
            usleep(20000);
        }
        assert_true(b.connections >= 2);
        close_end(&a);
        close_end(&b);
    }
}

/* The asking thread's reads fail at once, after `silence` on its clock. A minute is a timeout. */
static thread_local int64_t silence, skipped;
static thread_local unsigned failed_reads;

int64_t __real_tsm_monotonic(void), __wrap_tsm_monotonic(void);
bool __real_tsm_link_read(SSL *ssl, uint8_t *p, size_t n),
    __wrap_tsm_link_read(SSL *ssl, uint8_t *p, size_t n);

int64_t __wrap_tsm_monotonic(void)
{
    return __real_tsm_monotonic() + skipped;
}

bool __wrap_tsm_link_read(SSL *ssl, uint8_t *p, size_t n)
{
    bool got = !silence && __real_tsm_link_read(ssl, p, n);
    if (silence == TSM_MINUTE)
        BIO_set_retry_read(SSL_get_rbio(ssl));
    skipped += silence;
    failed_reads += !got;
    return got;
}

static void a_question_that_timed_out_gets_twice_the_time(void **state)
{
    static const struct {
        const char *question;
        unsigned minutes;
        bool times_out; /* else the connection breaks */
    } steps[] = {
        {"1 x", 1, false}, {"1 x", 1, true},  {"1 x", 2, true},
        {"2 x", 1, false}, {"1 x", 4, true},  {"1 x", 8, true},
        {"1 x", 16, true}, {"1 x", 16, true}, {"2 x", 1, true},
    };
    struct end a, b;
    size_t n = 0;
    (void)state;
    open_end(&a, "secret");
    open_end(&b, "secret");
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        assert_int_equal(tsm_raft_peers_ask(a.peers, b.address, TSM_STR("3 x"), count, &n, NULL),
                         TSM_OK);
        failed_reads = 0;
        silence = steps[i].times_out ? TSM_MINUTE : 1;
        int rc = tsm_raft_peers_ask(a.peers, b.address, tsm_str_of(steps[i].question), count, &n,
                                    NULL);
        silence = skipped = 0;
        assert_int_equal(rc, TSM_EIO);
        assert_int_equal(failed_reads, steps[i].minutes);
    }
    close_end(&a);
    close_end(&b);
}

/* Asks another member while the first answer is incomplete. ctx is an array of both ends. */
static int ask_another(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    struct end *e = ctx;
    (void)p, (void)n;
    failed_reads = 0;
    return tsm_raft_peers_ask(e[0].peers, e[1].address, TSM_STR("9 x"), count, &e[0].bytes, err);
}

static void a_member_that_freezes_in_a_transfer_is_given_up(void **state)
{
    struct end e[2];
    char address[ADDRESS_SIZE];
    int fds[2];
    (void)state;
    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        open_end(e, "secret");
        e->freezes = true;
        if (write(fds[1], e->address, sizeof address) > 0)
            pause();
        _exit(1);
    }
    close(fds[1]);
    assert_int_equal(read(fds[0], address, sizeof address), sizeof address);
    close(fds[0]);
    open_end(&e[0], "secret");
    open_end(&e[1], "secret");
    int rc = tsm_raft_peers_ask(e->peers, address, TSM_STR("1 x"), ask_another, e, NULL);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    assert_int_equal(rc, TSM_EIO);
    assert_int_equal(e->bytes, 9);
    assert_in_range(failed_reads, 1, 5); /* Without probes there would be 30. */
    close_end(&e[0]);
    close_end(&e[1]);
}

/* One that takes connections and nothing else, as a process does that was stopped. */
static void who_does_not_read_takes_no_memory(void **state)
{
    enum { LIMIT = 1 << 20 };
    struct end a, b;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    (void)state;
    int deaf = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(deaf, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(deaf, 1), 0);
    assert_int_equal(getsockname(deaf, (struct sockaddr *)&address, &len), 0);
    open_end(&b, "secret");
    struct end nobody = {0};
    snprintf(nobody.address, sizeof nobody.address, "127.0.0.1:%u", ntohs(address.sin_port));
    open_end(&a, "secret");
    tsm_raft_peers_close(a.peers);
    struct tsm_raft_peers_options opt = {.address = a.address,
                                         .identity = a.identity,
                                         .queue_bytes = LIMIT,
                                         .received = on_message,
                                         .ctx = &a};
    assert_int_equal(tsm_raft_peers_open(&opt, &a.peers, NULL), TSM_OK);
    size_t before = memory_in_use();
    for (int i = 0; i < 300; i++)
        send_entry(&a, &nobody, 100 << 10);
    assert_true(memory_in_use() < before + 3 * LIMIT);
    send_entry(&a, &b, 10); /* nobody else waits */
    wait_for_messages(&b, 1);
    close_end(&a);
    close_end(&b);
    close(deaf);
}

/* ---- who belongs to the group ---- */

#define OLD "an old key that has at least 32 bytes\n"
#define NEW "the new key that has at least 32 bytes\n"

static int load(const char *path, const char *text, struct tsm_identity **id, struct tsm_err *err)
{
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, path, tsm_str_of(text), NULL), TSM_OK);
    return tsm_identity_load(&(struct tsm_identity_files){.keys = path}, NULL, NULL, id, err);
}

struct call {
    struct tsm_identity *id;
    int fd;
};

static void *greet(void *arg)
{
    const struct call *c = arg;
    return tsm_identity_greet(c->id, c->fd);
}

/* Whether `from` gets through to `to`, with its first key or the next one. */
static bool get_through(struct tsm_identity *from, struct tsm_identity *to)
{
    bool there = false;
    for (unsigned i = 0; i < tsm_identity_tries(from) && !there; i++) {
        int fds[2];
        pthread_t thread;
        void *greeted;
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        struct call c = {to, fds[1]};
        pthread_create(&thread, NULL, greet, &c);
        SSL *ssl = tsm_identity_introduce(from, fds[0], i);
        if (!ssl)
            shutdown(fds[0], SHUT_RDWR);
        pthread_join(thread, &greeted);
        there = ssl && greeted;
        SSL_free(ssl);
        SSL_free(greeted);
        close(fds[0]);
        close(fds[1]);
    }
    return there;
}

static void keys_have_a_line_each(void **state)
{
    struct tsm_identity *old, *both, *new;
    struct tsm_err err;
    (void)state;
    assert_int_equal(load(in_temp("a"), OLD, &old, NULL), TSM_OK);
    assert_int_equal(load(in_temp("b"), NEW OLD "\n\n", &both, NULL), TSM_OK);
    assert_int_equal(load(in_temp("c"), "the new key that has at least 32 bytes \r\n", &new, NULL),
                     TSM_OK);
    struct tsm_identity *all[] = {old, both, new};
    for (size_t i = 0; i < 3; i++)
        for (size_t j = 0; j < 3; j++)
            assert_int_equal(get_through(all[i], all[j]), i == 1 || j == 1 || i == j);
    for (size_t i = 0; i < 3; i++)
        tsm_identity_free(all[i]);
    assert_int_equal(load(in_temp("d"), "short\n", &old, &err), TSM_EUSAGE);
    assert_non_null(strstr(err.msg, "d:1: a key has at least 32 bytes"));
    assert_int_equal(load(in_temp("d"), "", &old, &err), TSM_EUSAGE);
    assert_int_equal(load(in_temp("d"), OLD "\n" NEW, &old, &err), TSM_EUSAGE);
    assert_non_null(strstr(err.msg, "d:2:"));
    assert_int_equal(load(in_temp("d"), OLD NEW OLD, &old, &err), TSM_EUSAGE);
}

/* Until b has heard so many more of a, or for two seconds. */
static bool is_heard(struct end *a, struct end *b)
{
    size_t before = count_messages(b);
    for (int i = 0; i < 200 && count_messages(b) == before; i++) {
        send_entry(a, b, 10);
        usleep(10000);
    }
    return count_messages(b) > before;
}

static void a_key_changes_under_a_connection(void **state)
{
    struct end a, b;
    (void)state;
    open_end(&a, "one");
    open_end(&b, "other");
    assert_false(is_heard(&a, &b));
    struct tsm_str text = TSM_STR(NEW OLD);
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp("one"), text, NULL), TSM_OK);
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp("other"), TSM_STR(OLD), NULL),
                     TSM_OK);
    bool heard = false;
    for (int i = 0; i < 10 && !heard; i++)
        heard = is_heard(&a, &b);
    assert_true(heard);
    /* Who has the old key alone is out when the others forget it, also with a connection that is
     * there. */
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp("one"), TSM_STR(NEW), NULL), TSM_OK);
    for (int i = 0; i < 60 && is_heard(&b, &a); i++)
        usleep(500000);
    assert_false(is_heard(&b, &a));
    assert_false(is_heard(&a, &b));
    close_end(&a);
    close_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(messages_arrive, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(questions_are_answered, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_connection_to_a_wrong_or_silent_node_is_made_anew,
                                        make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_member_that_freezes_in_a_transfer_is_given_up, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(nobody_is_heard_without_the_key, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(who_does_not_read_takes_no_memory, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(keys_have_a_line_each, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_key_changes_under_a_connection, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_question_that_timed_out_gets_twice_the_time, make_temp,
                                        remove_temp),
    };
    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests_name("raft_peers", tests, NULL, NULL);
}
