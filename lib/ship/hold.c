/* ship/hold.c: one run at a time changes a pool. */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/time.h"
#include "base/wait.h"
#include "ship/impl.h"
#include "base/banned.h"

enum { HOLD_TRIES = 5 }; /* when two runs have begun at the same moment */
#define USERS "~user/"
#define ENDED "ended\n" /* what a run leaves whose credentials may not delete */
#define RENEW (10 * TSM_MINUTE)
#define SILENT (6 * TSM_HOUR) /* longer than a file takes: the run has died */

/* Whether the run that this object stands for has ended without removing it. host: of this machine,
 * with '-' behind it. now: by the clock of the pool. */
static bool is_dead(const struct tsm_pool_entry *e, struct tsm_str host, int64_t now)
{
    uint64_t process;
    struct tsm_str name = tsm_str_of(e->name + strlen(USERS));
    if (e->size == strlen(ENDED) || now - e->time > SILENT)
        return true;
    return tsm_str_starts(name, host) &&
           tsm_parse_uint(tsm_str(name.p + host.n, name.n - host.n), &process) &&
           kill((pid_t)process, 0) != 0 && errno == ESRCH;
}

/* Removes what dead runs have left, if the credentials allow it. TSM_ELOCKED: another one works. */
static int look_for_others(struct tsm_ship *s, struct tsm_str host, struct tsm_err *err)
{
    struct tsm_pool_entries users = {0};
    bool may_remove = true;
    int rc = s->pool->list(s->pool, USERS, &users, err);
    const struct tsm_pool_entry *own = tsm_pool_find(&users, s->user); /* just written */
    for (size_t i = 0; i < users.n && rc == TSM_OK; i++) {
        const char *name = users.items[i].name;
        if (strcmp(name, s->user) == 0)
            continue;
        if (!is_dead(&users.items[i], host, own ? own->time : tsm_now()))
            rc = tsm_err_set(err, TSM_ELOCKED,
                             "%s: another tsm-ship (host and process: %s) works on it", s->to.url,
                             name + strlen(USERS));
        else if (may_remove)
            may_remove = s->pool->remove(s->pool, name, NULL) == TSM_OK;
    }
    tsm_pool_entries_release(&users);
    return rc;
}

/* What is left after a failure counts as dead, on this machine at once. */
void tsm_ship_let_go(struct tsm_ship *s)
{
    if (s->user && s->pool->remove(s->pool, s->user, NULL) == TSM_EACCESS)
        tsm_pool_put_bytes(s->pool, s->user, TSM_STR(ENDED), NULL);
}

int tsm_ship_renew(struct tsm_ship *s, struct tsm_err *err)
{
    if (!s->user || (s->renewed && tsm_monotonic() - s->renewed < RENEW))
        return TSM_OK;
    s->renewed = tsm_monotonic();
    return tsm_pool_put_bytes(s->pool, s->user, TSM_STR("tsm-ship\n"), err);
}

int tsm_ship_hold(struct tsm_ship *s, struct tsm_err *err)
{
    char name[256] = "";
    struct tsm_buf host = {0};
    if (s->user)
        return tsm_ship_renew(s, err);
    (void)gethostname(name, sizeof name - 1);
    tsm_pool_add_part(&host, tsm_str_of(name));
    tsm_buf_byte(&host, '-');
    s->user = tsm_asprintf("%s%s%ld", USERS, tsm_buf_cstr(&host), (long)getpid());
    int rc = TSM_ELOCKED;
    for (int i = 0; i < HOLD_TRIES && rc == TSM_ELOCKED; i++) {
        if (i) { /* each run waits for another time */
            tsm_sleep(((getpid() * 7919L + i * 104729L) % 900 + 50) * TSM_MSEC, NULL);
        }
        s->renewed = 0;
        rc = tsm_ship_renew(s, err);
        if (rc != TSM_OK) { /* nothing is there to be removed */
            tsm_free(s->user);
            s->user = NULL;
            break;
        }
        rc = look_for_others(s, tsm_buf_view(&host), err);
        if (rc == TSM_ELOCKED)
            tsm_ship_let_go(s);
    }
    tsm_buf_release(&host);
    return rc;
}
