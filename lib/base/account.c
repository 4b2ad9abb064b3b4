/* base/account.c: memory by purpose. Which account a thread is in is the one thing that lib/ keeps
 * for each thread. */
#include "base/account.h"

#include <limits.h>
#include <stdckdint.h>

#include "base/banned.h"

thread_local struct tsm_account_thread tsm_account_thread;

void tsm_account_init(struct tsm_account *a, struct tsm_account *parent, size_t limit)
{
    *a = (struct tsm_account){.parent = parent};
    atomic_init(&a->limit, limit);
}

void tsm_account_ends(struct tsm_account *a, tsm_account_ended_fn *ended, void *ctx)
{
    a->ended = ended;
    a->ended_ctx = ctx;
}

static bool is_within(const struct tsm_account *a, long long held)
{
    size_t limit = atomic_load_explicit(&a->limit, memory_order_relaxed);
    return !limit || held <= 0 || (size_t)held <= limit;
}

/* Whether it is within its limit then. */
static bool add(struct tsm_account *a, long long bytes)
{
    long long held = atomic_fetch_add(&a->held, bytes) + bytes, most = atomic_load(&a->most);
    while (held > most && !atomic_compare_exchange_weak(&a->most, &most, held))
        ;
    return is_within(a, held);
}

/* It has failed, and holds no more than this now. */
static void leave(struct tsm_account *a, long long held)
{
    long long leaving = atomic_load(&a->leaving), now = held > 0 ? held : 0;
    while (leaving > now && !atomic_compare_exchange_weak(&a->leaving, &leaving, now))
        ;
    if (leaving > now)
        atomic_fetch_sub(&a->parent->all_leaving, leaving - now);
}

/* Whether the thread's account is within the limits then. */
static bool hand_on(void)
{
    struct tsm_account_thread *t = &tsm_account_thread;
    struct tsm_account *a = t->account;
    long long bytes = t->balance;
    t->balance = 0;
    if (!a || !bytes)
        return true;
    bool within = add(a, bytes);
    if (a->parent) {
        within = add(a->parent, bytes) && within;
        if (bytes < 0)
            leave(a, atomic_load(&a->held));
        if (!atomic_load(&a->holds) && !atomic_exchange(&a->holds, true))
            atomic_fetch_add(&a->parent->holders, 1);
    }
    if (!within)
        atomic_store(&a->alarm, true);
    return within;
}

void tsm_account_settle(void)
{
    struct tsm_account *a = tsm_account_thread.account;
    if (hand_on() && a && a->ended && a->ended(a->ended_ctx, NULL) != TSM_OK)
        atomic_store(&a->alarm, true);
}

void tsm_account_end(struct tsm_account *a)
{
    struct tsm_account *p = a->parent;
    if (!p)
        return;
    (void)add(p, -atomic_load(&a->held));
    leave(a, 0);
    atomic_fetch_sub(&p->holders, atomic_load(&a->holds));
}

struct tsm_account *tsm_account_enter(struct tsm_account *a)
{
    struct tsm_account_thread *t = &tsm_account_thread;
    struct tsm_account *before = t->account;
    if (a == before)
        return before;
    (void)hand_on();
    t->account = a;
    return before;
}

/* ---- limits ---------------------------------------------------------------------------------- */

static int over(const struct tsm_account *a, int code, struct tsm_err *err)
{
    if (code == TSM_ELIMIT)
        return tsm_err_set(err, code,
                           "the query needs more than its memory limit of %zu bytes"
                           " (a server's --query-memory, a tool's --memory)",
                           atomic_load(&a->limit));
    return tsm_err_set(
        err, code,
        "all requests together have reached their memory limit of %zu bytes, and this one holds "
        "more than its share: try again later (a node's --request-memory, a proxy's --memory)",
        a->parent->limit);
}

/* Whether `held` bytes, of which `more` are not counted yet, are within the limits. */
static int look(struct tsm_account *a, long long held, long long more)
{
    struct tsm_account *p = a->parent;
    if (!is_within(a, held))
        return TSM_ELIMIT;
    if (!p)
        return TSM_OK;
    long long leaving = atomic_load(&p->all_leaving),
              most = (long long)(atomic_load(&p->limit) / 2);
    if (is_within(p, atomic_load(&p->held) + more - (leaving < most ? leaving : most)))
        return TSM_OK;
    unsigned holders = atomic_load(&p->holders);
    return held > 0 && (size_t)held > atomic_load(&p->limit) / (holders ? holders : 1) ? TSM_EBUSY
                                                                                       : TSM_OK;
}

int tsm_account_check(struct tsm_err *err)
{
    struct tsm_account *a = tsm_account_thread.account;
    tsm_account_thread.work = 0;
    int code = a && a->ended ? a->ended(a->ended_ctx, err) : TSM_OK;
    code = code ? code : tsm_account_within(err);
    if (a && code)
        atomic_store(&a->alarm, true);
    return code;
}

int tsm_account_within(struct tsm_err *err)
{
    struct tsm_account *a = tsm_account_thread.account;
    if (!a)
        return TSM_OK;
    int failed = atomic_load_explicit(&a->failed, memory_order_relaxed);
    if (failed)
        return over(a, failed, err);
    long long more = tsm_account_thread.balance, held = atomic_load(&a->held) + more;
    int code = look(a, held, more);
    if (code == TSM_OK) {
        if (atomic_load_explicit(&a->alarm, memory_order_relaxed))
            atomic_store(&a->alarm, false);
        return TSM_OK;
    }
    if (!atomic_compare_exchange_strong(&a->failed, &failed, code))
        return over(a, failed, err);
    if (code == TSM_EBUSY) {
        atomic_fetch_add(&a->parent->all_leaving, held);
        atomic_store(&a->leaving, held);
    }
    return over(a, code, err);
}

int tsm_account_fits(size_t bytes, struct tsm_err *err)
{
    struct tsm_account *a = tsm_account_thread.account;
    if (!a)
        return TSM_OK;
    long long more = tsm_account_thread.balance;
    more = bytes > (size_t)(LLONG_MAX / 2) ? LLONG_MAX / 2 : more + (long long)bytes;
    int code = look(a, atomic_load(&a->held) + more, more);
    return code == TSM_OK ? TSM_OK : over(a, code, err);
}

int tsm_account_fits_array(uint64_t n, size_t size, struct tsm_err *err)
{
    size_t bytes;
    return tsm_account_fits(ckd_mul(&bytes, n, size) ? SIZE_MAX : bytes, err);
}
