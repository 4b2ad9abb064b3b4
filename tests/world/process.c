/* tests/world/process.c: simulated threads, mutexes, conditions and clocks. */
#include "process.h"

#include <errno.h>
#include <execinfo.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#include "base/account.h"
#include "power_fs.h"
#include "process_impl.h"

enum {
    STACK = 1 << 20,
    STACK_DEPTH = 30,
    TURN_NS = 20000, /* a turn takes so long at most */
};
#define NEVER INT64_MAX
#define SECOND INT64_C(1000000000)
#define UPTIME SECOND /* of the machines, when the world begins */
/* Half a minute before 2020, when the world begins; nobody looks at the real clock. */
#define BEGINNING 1577836770000000000

struct thread {
    ucontext_t first; /* where it begins */
    jmp_buf place;    /* where it goes on: without the system calls that a ucontext needs */
    bool begun;
    void *stack;
    struct sim_process *process;
    void *(*main)(void *arg);
    void *arg, *result;
    bool ready, ended, detached;
    bool tells; /* where it is, with its next turn */
    const void *waits_for;
    int64_t until;     /* it waits at most until then */
    bool woken;        /* else that time has come */
    unsigned in_world; /* sim_enter_world() */
    struct tsm_account_thread account;
};

/* What a pthread_mutex_t holds here; all zeros: free. */
struct mutex {
    struct thread *holder;
    unsigned waiting;
};

static struct {
    uint64_t random;
    int64_t now;
    unsigned haste;
    void (*observe)(void);
    struct thread **threads;
    size_t n, cap;
    struct thread *current;
    jmp_buf scheduler;
    bool over;
    bool needs_clean_up; /* a thread has ended or was joined, or a process has died */
    void *stacks[256];   /* not in use */
    size_t nstacks;
    struct thread outside; /* whoever calls without a world */
} sim;

uint64_t sim_random(void)
{
    return power_random(&sim.random);
}

uint64_t sim_below(uint64_t n)
{
    return power_below(&sim.random, n);
}

int64_t sim_now(void)
{
    return sim.now;
}

void sim_set_haste(unsigned times)
{
    sim.haste = times;
}

void sim_set_observer(void (*observe)(void))
{
    sim.observe = observe;
}

struct sim_process *sim_process_here(void)
{
    return sim.current ? sim.current->process : NULL;
}

struct sim_process *sim_heap_here(void)
{
    return sim.current && !sim.current->in_world ? sim.current->process : NULL;
}

void sim_enter_world(void)
{
    if (sim.current)
        sim.current->in_world++;
}

void sim_leave_world(void)
{
    if (sim.current)
        sim.current->in_world--;
}

/* ---- taking turns ---------------------------------------------------------------------------- */

/* Until the thread gives it away. */
static void take_turn(struct thread *t)
{
    sim.current = t;
    if (_setjmp(sim.scheduler) == 0) {
        if (t->begun)
            _longjmp(t->place, 1);
        t->begun = true;
        setcontext(&t->first);
    }
    sim.current = NULL;
    tsm_account_thread = (struct tsm_account_thread){0};
}

/* Gives the turn away; comes back with the next one. */
static void give_turn(void)
{
    struct thread *t = sim.current;
    t->account = tsm_account_thread;
    if (_setjmp(t->place) == 0)
        _longjmp(sim.scheduler, 1);
    tsm_account_thread = sim.current->account;
    if (t->tells) {
        void *calls[STACK_DEPTH];
        printf("thread %p of process %p:\n", (void *)t, (void *)t->process);
        fflush(stdout);
        backtrace_symbols_fd(calls, backtrace(calls, STACK_DEPTH), 1);
        t->tells = false;
    }
}

/* Each goes on for a moment, as threads may at any time. */
void sim_process_print(const struct sim_process *p)
{
    for (size_t i = 0; i < sim.n; i++)
        if (sim.threads[i]->process == p && !sim.threads[i]->ended) {
            sim.threads[i]->tells = true;
            sim.threads[i]->ready = true;
        }
    sim_sleep(1);
}

/* False: the time has come. */
static bool wait_for(const void *what, int64_t until)
{
    struct thread *t = sim.current;
    t->waits_for = what;
    t->until = until;
    t->ready = t->woken = false;
    give_turn();
    return t->woken;
}

static void wake(struct thread *t, bool woken)
{
    t->ready = true;
    t->woken = woken;
    t->waits_for = NULL;
    t->until = NEVER;
}

void sim_wake(const void *what)
{
    for (size_t i = 0; i < sim.n; i++)
        if (!sim.threads[i]->ready && sim.threads[i]->waits_for == what)
            wake(sim.threads[i], true);
}

void sim_wait(const void *what, int64_t nanoseconds)
{
    wait_for(what, nanoseconds == NEVER ? NEVER : sim.now + nanoseconds);
}

void sim_sleep(int64_t nanoseconds)
{
    wait_for(&sim, sim.now + (nanoseconds > 0 ? nanoseconds : 0));
}

/* ---- threads --------------------------------------------------------------------------------- */

static void *take_stack(void)
{
    if (sim.nstacks)
        return sim.stacks[--sim.nstacks];
    void *p = mmap(NULL, STACK, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                   -1, 0);
    if (p == MAP_FAILED || mprotect(p, 4096, PROT_NONE) != 0)
        abort();
    return p;
}

static void give_stack(void *stack)
{
    if (sim.nstacks < sizeof sim.stacks / sizeof *sim.stacks)
        sim.stacks[sim.nstacks++] = stack;
    else
        munmap(stack, STACK);
}

static void thread_main(void)
{
    struct thread *t = sim.current;
    tsm_account_thread = (struct tsm_account_thread){0};
    t->result = t->main(t->arg);
    t->ended = sim.needs_clean_up = true;
    sim_wake(t);
    for (;;)
        give_turn();
}

static struct thread *thread_new(struct sim_process *p, void *(*body)(void *arg), void *arg)
{
    struct thread *t = sim_heap_alloc(NULL, sizeof *t);
    *t = (struct thread){.process = p, .main = body, .arg = arg, .ready = true, .until = NEVER};
    t->stack = take_stack();
    getcontext(&t->first);
    t->first.uc_stack.ss_sp = t->stack;
    t->first.uc_stack.ss_size = STACK;
    makecontext(&t->first, thread_main, 0);
    if (sim.n == sim.cap) {
        sim.cap = sim.cap ? 2 * sim.cap : 64;
        if (!sim.threads)
            sim.threads = sim_heap_alloc(NULL, 0);
        sim.threads = sim_heap_resize(sim.threads, sim.cap * sizeof *sim.threads);
    }
    sim.threads[sim.n++] = t;
    sim.needs_clean_up |= p && p->dead;
    return t;
}

/* By the scheduler alone: the stack may be the thread's own otherwise. */
static void thread_free(struct thread *t)
{
    give_stack(t->stack);
    sim_heap_free(t);
}

struct spawned {
    void (*body)(void *arg);
    void *arg;
};

static void *spawned_main(void *arg)
{
    struct spawned s = *(struct spawned *)arg;
    sim_heap_free(arg);
    s.body(s.arg);
    return NULL;
}

void sim_spawn(struct sim_process *p, void (*body)(void *arg), void *arg)
{
    struct spawned *s = sim_heap_alloc(p, sizeof *s);
    *s = (struct spawned){body, arg};
    thread_new(p, spawned_main, s)->detached = true;
}

/* ---- processes ------------------------------------------------------------------------------- */

void sim_process_kill(struct sim_process *p)
{
    p->dead = sim.needs_clean_up = true;
    if (sim.current && sim.current->process == p) {
        sim.current->ready = true; /* the scheduler looks at once */
        for (;;)
            give_turn();
    }
    size_t kept = 0;
    for (size_t i = 0; i < sim.n; i++)
        if (sim.threads[i]->process == p)
            thread_free(sim.threads[i]);
        else
            sim.threads[kept++] = sim.threads[i];
    sim.n = kept;
    sim_heap_clear(p);
}

/* Threads that have ended, and processes that have killed themselves. */
static void clean_up(void)
{
    for (size_t i = 0; i < sim.n; i++) {
        struct sim_process *p = sim.threads[i]->process;
        if (p && p->dead) {
            sim_process_kill(p);
            i = (size_t)-1;
        } else if (sim.threads[i]->ended && sim.threads[i]->detached) {
            thread_free(sim.threads[i]);
            sim.threads[i--] = sim.threads[--sim.n];
        }
    }
}

/* ---- the scheduler --------------------------------------------------------------------------- */

/* Whose turn it is; NULL: everybody waits for ever. */
static struct thread *choose(void)
{
    for (;;) {
        struct thread *chosen = NULL;
        int64_t next = NEVER;
        uint64_t count = 0;
        for (size_t i = 0; i < sim.n; i++) {
            struct thread *t = sim.threads[i];
            if (t->ended)
                continue;
            if (!t->ready && t->until <= sim.now)
                wake(t, false);
            if (t->ready && sim_below(++count) == 0)
                chosen = t;
            if (!t->ready && t->until < next)
                next = t->until;
        }
        if (chosen || next == NEVER)
            return chosen;
        if (sim.observe && next / SECOND > sim.now / SECOND)
            sim.observe();
        sim.now = next;
    }
}

struct first {
    void (*world)(void *ctx);
    void *ctx;
};

static void *first_main(void *arg)
{
    const struct first *f = arg;
    f->world(f->ctx);
    sim.over = true;
    return NULL;
}

bool sim_run(uint64_t seed, void (*world)(void *ctx), void *ctx)
{
    struct first f = {world, ctx};
    sim.random = seed;
    sim.now = 0;
    sim.haste = 0;
    sim.observe = NULL;
    sim.over = false;
    thread_new(NULL, first_main, &f);
    for (struct thread *next; !sim.over && (next = choose());) {
        sim.now += (int64_t)sim_below(TURN_NS);
        take_turn(next);
        if (sim.needs_clean_up)
            clean_up();
        sim.needs_clean_up = false;
    }
    while (sim.n) {
        if (sim.threads[0]->process)
            sim_process_kill(sim.threads[0]->process);
        else {
            thread_free(sim.threads[0]);
            sim.threads[0] = sim.threads[--sim.n];
        }
    }
    return sim.over;
}

/* ---- in the place of the system's functions -------------------------------------------------- */

int __wrap_pthread_create(pthread_t *out, const pthread_attr_t *attributes, void *(*body)(void *),
                          void *arg);
int __wrap_pthread_join(pthread_t thread, void **result);
int __wrap_pthread_mutex_init(pthread_mutex_t *m, const pthread_mutexattr_t *attributes);
int __wrap_pthread_mutex_destroy(pthread_mutex_t *m);
int __wrap_pthread_mutex_trylock(pthread_mutex_t *m);
int __wrap_pthread_mutex_lock(pthread_mutex_t *m);
int __wrap_pthread_mutex_unlock(pthread_mutex_t *m);
int __wrap_pthread_cond_init(pthread_cond_t *c, const pthread_condattr_t *attributes);
int __wrap_pthread_cond_destroy(pthread_cond_t *c);
int __wrap_pthread_cond_broadcast(pthread_cond_t *c);
int __wrap_pthread_cond_signal(pthread_cond_t *c);
int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m);
int __wrap_pthread_cond_clockwait(pthread_cond_t *c, pthread_mutex_t *m, clockid_t clock,
                                  const struct timespec *until);
int __wrap_nanosleep(const struct timespec *wanted, struct timespec *left);
int __wrap_usleep(useconds_t us);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out);
ssize_t __wrap_getrandom(void *p, size_t n, unsigned flags);
int __wrap_setpriority(int which, id_t who, int priority);

static struct thread *self(void)
{
    return sim.current ? sim.current : &sim.outside;
}

int __wrap_pthread_create(pthread_t *out, const pthread_attr_t *attributes, void *(*body)(void *),
                          void *arg)
{
    (void)attributes;
    *out = (pthread_t)(uintptr_t)thread_new(sim.current->process, body, arg);
    return 0;
}

int __wrap_pthread_join(pthread_t thread, void **result)
{
    struct thread *t = (struct thread *)(uintptr_t)thread;
    while (!t->ended)
        wait_for(t, NEVER);
    if (result)
        *result = t->result;
    t->detached = sim.needs_clean_up = true;
    return 0;
}

int __wrap_pthread_mutex_init(pthread_mutex_t *m, const pthread_mutexattr_t *attributes)
{
    (void)attributes;
    memset(m, 0, sizeof *m);
    return 0;
}

int __wrap_pthread_mutex_destroy(pthread_mutex_t *m)
{
    return ((struct mutex *)m)->holder ? EBUSY : 0;
}

int __wrap_pthread_mutex_trylock(pthread_mutex_t *m)
{
    struct mutex *l = (struct mutex *)m;
    if (l->holder)
        return EBUSY;
    l->holder = self();
    return 0;
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *m)
{
    struct mutex *l = (struct mutex *)m;
    if (sim.current && !sim.current->in_world && sim.haste && sim_below(sim.haste) == 0)
        give_turn();
    while (l->holder) {
        l->waiting++;
        wait_for(l, NEVER);
        l->waiting--;
    }
    l->holder = self();
    return 0;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *m)
{
    struct mutex *l = (struct mutex *)m;
    l->holder = NULL;
    if (l->waiting)
        sim_wake(l);
    return 0;
}

int __wrap_pthread_cond_init(pthread_cond_t *c, const pthread_condattr_t *attributes)
{
    (void)attributes;
    memset(c, 0, sizeof *c);
    return 0;
}

int __wrap_pthread_cond_destroy(pthread_cond_t *c)
{
    (void)c;
    return 0;
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *c)
{
    sim_wake(c);
    return 0;
}

/* One of those who wait, by chance. */
int __wrap_pthread_cond_signal(pthread_cond_t *c)
{
    struct thread *chosen = NULL;
    uint64_t count = 0;
    for (size_t i = 0; i < sim.n; i++)
        if (!sim.threads[i]->ready && sim.threads[i]->waits_for == c && sim_below(++count) == 0)
            chosen = sim.threads[i];
    if (chosen)
        wake(chosen, true);
    return 0;
}

static int cond_wait(pthread_cond_t *c, pthread_mutex_t *m, int64_t until)
{
    __wrap_pthread_mutex_unlock(m);
    bool woken = wait_for(c, until);
    __wrap_pthread_mutex_lock(m);
    return woken ? 0 : ETIMEDOUT;
}

int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m)
{
    return cond_wait(c, m, NEVER);
}

int __wrap_pthread_cond_clockwait(pthread_cond_t *c, pthread_mutex_t *m, clockid_t clock,
                                  const struct timespec *until)
{
    (void)clock;
    bool far = until->tv_sec >= NEVER / SECOND;
    return cond_wait(c, m, far ? NEVER : until->tv_sec * SECOND + until->tv_nsec - UPTIME);
}

int __wrap_nanosleep(const struct timespec *wanted, struct timespec *left)
{
    (void)left;
    sim_sleep(wanted->tv_sec * SECOND + wanted->tv_nsec);
    return 0;
}

int __wrap_usleep(useconds_t us)
{
    sim_sleep((int64_t)us * 1000);
    return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
    const struct sim_process *p = sim_process_here();
    int64_t t = sim.now + UPTIME;
    if (clock == CLOCK_REALTIME)
        t += BEGINNING + (p ? p->skew : 0);
    *out = (struct timespec){.tv_sec = t / SECOND, .tv_nsec = t % SECOND};
    return 0;
}

ssize_t __wrap_getrandom(void *p, size_t n, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < n; i++)
        ((uint8_t *)p)[i] = (uint8_t)sim_random();
    return (ssize_t)n;
}

/* Lock files have it as text, whose length would decide when a disk is full. */
pid_t __wrap_getpid(void);
pid_t __wrap_getpid(void)
{
    return 1;
}

int __wrap_setpriority(int which, id_t who, int priority)
{
    (void)which;
    (void)who;
    (void)priority;
    return 0;
}
