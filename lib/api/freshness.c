/* api/freshness.c: rounds of questions, which all who wait share. */
#include "api/freshness.h"

#include "base/account.h"
#include "base/wait.h"
#include "base/banned.h"

#define AGE_MOST (3 * TSM_SEC)
#define SILENCE (2 * TSM_SEC) /* a question without an answer for so long */
#define SLOW (250 * TSM_MSEC) /* nobody waits for the next round after so long a failure */

/* ---- rounds ---------------------------------------------------------------------------------- */

void tsm_freshness_hear(struct tsm_freshness *f, enum tsm_reply what)
{
    if (what == TSM_REPLY_SAME)
        atomic_store(&f->confirmed, atomic_load(&f->asked));
    if (what == TSM_REPLY_SAME || what == TSM_REPLY_REFUSAL)
        atomic_store(&f->unusable, what == TSM_REPLY_REFUSAL);
    atomic_store(&f->silent, what == TSM_REPLY_NOTHING);
    atomic_store(&f->asking, false);
}

static void ask(struct tsm_freshness *f, bool insists)
{
    int64_t began = tsm_monotonic();
    atomic_store(&f->asked, began);
    atomic_store(&f->asking, true);
    int rc = f->owner.ask(f->owner.ctx, insists, &f->result);
    f->result.code = rc;
    f->usable = insists || rc != TSM_ENOLEADER ? began : 0;
    pthread_mutex_lock(&f->mutex);
    atomic_store(&f->asking, false);
    atomic_store(&f->stalls, rc != TSM_OK && tsm_monotonic() - began > SLOW);
    atomic_store(&f->ended, began);
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->mutex);
}

/* The result of a round that began after this call. */
static int join_round(struct tsm_freshness *f, bool insists, struct tsm_err *err)
{
    struct tsm_account *account = tsm_account_enter(NULL); /* the copy outlives the request */
    int64_t since = tsm_monotonic();
    pthread_mutex_lock(&f->round);
    if (f->usable <= since)
        ask(f, insists);
    int rc = f->result.code ? tsm_err_set(err, f->result.code, "%s", f->result.msg) : TSM_OK;
    pthread_mutex_unlock(&f->round);
    tsm_account_enter(account);
    return rc;
}

static void *poll_main(void *freshness)
{
    struct tsm_freshness *f = freshness;
    for (;;) {
        struct tsm_err err = {0};
        int rc = join_round(f, false, &err);
        int64_t pause = f->owner.tend(f->owner.ctx, rc, &err);
        if (!tsm_job_wait(&f->poller, atomic_load(&f->stalls) ? TSM_LEASE : pause))
            return NULL;
    }
}

static void *renew_main(void *freshness)
{
    struct tsm_freshness *f = freshness;
    while (tsm_job_wait(&f->renewer, INT64_MAX)) {
        (void)join_round(f, false, NULL); /* the poller reports a failure that lasts */
        atomic_store(&f->wanted, false);
    }
    return NULL;
}

void tsm_freshness_init(struct tsm_freshness *f, struct tsm_freshness_owner owner)
{
    f->owner = owner;
    pthread_mutex_init(&f->round, NULL);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_cond_init(&f->changed, NULL);
}

int tsm_freshness_start(struct tsm_freshness *f, struct tsm_err *err)
{
    int rc = tsm_job_start(&f->renewer, renew_main, f, err);
    return rc == TSM_OK ? tsm_job_start(&f->poller, poll_main, f, err) : rc;
}

void tsm_freshness_release(struct tsm_freshness *f)
{
    tsm_job_cancel(&f->poller);
    tsm_job_stop(&f->renewer);
    tsm_job_stop(&f->poller);
    pthread_mutex_destroy(&f->round);
    pthread_mutex_destroy(&f->mutex);
    pthread_cond_destroy(&f->changed);
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_copy(const struct tsm_freshness *f)
{
    return f && !atomic_load(&f->original);
}

static bool is_overdue(const struct tsm_freshness *f)
{
    int64_t asked = atomic_load(&f->asked);
    return asked > atomic_load(&f->ended) && tsm_monotonic() - asked >= SILENCE;
}

static bool will_do(const struct tsm_freshness *f, int64_t since)
{
    return !is_copy(f) || atomic_load(&f->ended) > since || atomic_load(&f->stalls) ||
           is_overdue(f);
}

bool tsm_freshness_is_leased(struct tsm_freshness *f)
{
    if (!is_copy(f))
        return true;
    int64_t now = tsm_monotonic();
    if (now - atomic_load(&f->asked) > TSM_LEASE * 2 / 3 && !atomic_load(&f->stalls) &&
        !atomic_exchange(&f->wanted, true))
        tsm_job_wake(&f->renewer);
    return will_do(f, now - TSM_LEASE);
}

void tsm_freshness_await(struct tsm_freshness *f, int64_t since)
{
    int64_t until = tsm_monotonic() + SILENCE;
    if (!is_copy(f))
        return;
    pthread_mutex_lock(&f->mutex);
    while (!will_do(f, since) && tsm_monotonic() < until) {
        if (atomic_load(&f->asked) <= since)
            tsm_job_wake(&f->renewer);
        tsm_cond_wait_for(&f->changed, &f->mutex, TSM_LEASE);
    }
    pthread_mutex_unlock(&f->mutex);
}

int tsm_freshness_refresh(struct tsm_freshness *f, struct tsm_err *err)
{
    return is_copy(f) ? join_round(f, true, err) : TSM_OK;
}

void tsm_freshness_listen(const struct tsm_freshness *f, bool has_login, struct tsm_hearsay *h)
{
    if (!is_copy(f))
        return;
    bool asked = atomic_load(&f->ended) || is_overdue(f);
    enum tsm_logins logins = f->logins;
    h->demanded |= logins == TSM_LOGINS_DEMANDED;
    h->unheard |= logins == TSM_LOGINS_UNKNOWN;
    h->recalled |= logins == TSM_LOGINS_UNKNOWN && has_login;
    h->early = logins == TSM_LOGINS_UNKNOWN && (h->early || !asked);
}

bool tsm_freshness_holds(const struct tsm_freshness *f)
{
    int64_t confirmed = atomic_load(&f->confirmed);
    if (atomic_load(&f->original))
        return !atomic_load(&f->cut_off);
    return !atomic_load(&f->unusable) &&
           ((confirmed && tsm_monotonic() - confirmed < AGE_MOST) || atomic_load(&f->silent) ||
            (atomic_load(&f->asking) && is_overdue(f)));
}
