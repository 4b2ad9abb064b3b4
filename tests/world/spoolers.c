/* tests/world/spoolers.c: each write sets the field v of one point, and adds a point with n. */
#include "spoolers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "process.h"
#include "world.h"

enum { SPOOLERS = 2, STEPS = 2000, ARRIVAL_SECONDS = 30 };
#define BASE INT64_C(1577836800000000000)

enum outcome { REFUSED_STEP, UNKNOWN_STEP, DONE_STEP };

struct spooler {
    struct member *proxy;
    struct {
        bool deletes;
        enum outcome outcome;
    } steps[STEPS]; /* from 1; a write has its number as the value */
    int64_t n;
};

static struct {
    struct spooler all[SPOOLERS];
    bool over;
    unsigned running;
} w;

/* True: all earlier steps have taken effect by now. */
static bool step(struct spooler *s)
{
    char text[200];
    unsigned k = s->proxy->number, kind = (unsigned)sim_below(12);
    int64_t n = ++s->n;
    bool deletes = kind == 0, spools = kind > 1;
    if (deletes)
        snprintf(text, sizeof text, "DELETE FROM r WHERE k = 's%u'", k);
    else
        snprintf(text, sizeof text,
                 "r,k=s%u v=%" PRId64 "i %" PRId64 "\nr,k=s%u n=%" PRId64 "i %" PRId64, k, n, BASE,
                 k, n, BASE + n);
    int code = member_ask(s->proxy, deletes ? REQUEST_CHANGE : REQUEST_WRITE, text, spools)->code;
    s->steps[n].deletes = deletes;
    s->steps[n].outcome = code == TSM_OK                             ? DONE_STEP
                          : code == TSM_EBUSY && !deletes && !spools ? REFUSED_STEP
                                                                     : UNKNOWN_STEP;
    world_count(SPOOLED, code == TSM_OK && spools);
    return code == TSM_OK && !spools;
}

/* The last step that was done, of the deletes or of all. 0: none. */
static int64_t last_done(const struct spooler *s, bool deletes)
{
    int64_t i = s->n;
    while (i && !(s->steps[i].outcome == DONE_STEP && (s->steps[i].deletes || !deletes)))
        i--;
    return i;
}

/* A step without an answer may take effect at any later time. */
static bool may_be_deleted(const struct spooler *s)
{
    for (int64_t i = 1; i <= s->n; i++)
        if (s->steps[i].deletes && s->steps[i].outcome == UNKNOWN_STEP)
            return true;
    return false;
}

static struct request *read_field(const struct spooler *s, const char *field)
{
    char text[80];
    snprintf(text, sizeof text, "SELECT %s FROM r WHERE k = 's%u'", field, s->proxy->number);
    return member_ask(s->proxy, REQUEST_READ, text, false);
}

/* 0: all is as it should be. -1: no answer. Else the step whose effect is wrong. */
static int64_t find_wrong(const struct spooler *s)
{
    const struct request *last = read_field(s, "v"), *all = read_field(s, "n");
    int64_t done = last_done(s, false), deleted = last_done(s, true);
    if (last->code != TSM_OK || all->code != TSM_OK)
        return -1;
    if (last->n ? last->values[0] != done && s->steps[last->values[0]].outcome != UNKNOWN_STEP
                : done != deleted && !may_be_deleted(s))
        return done;
    size_t at = 0;
    for (int64_t i = 1; i <= s->n; i++) {
        bool there = at < all->n && all->values[at] == i;
        bool must = s->steps[i].outcome == DONE_STEP && i > deleted;
        at += there;
        if (s->steps[i].outcome != UNKNOWN_STEP && there != must && (there || !may_be_deleted(s)))
            return i;
    }
    return 0;
}

static void blame(const struct spooler *s, int64_t wrong)
{
    world_blame("proxy %u: step %" PRId64 " of %" PRId64 " of its client is lost or out of order",
                s->proxy->number, wrong, s->n);
}

static void client(void *spooler)
{
    struct spooler *s = spooler;
    while (!w.over && s->n + 1 < STEPS) {
        bool settled = step(s);
        sim_sleep((int64_t)sim_below(settled ? TSM_SEC : 200 * TSM_MSEC));
        int64_t wrong = settled ? find_wrong(s) : 0;
        if (wrong > 0)
            blame(s, wrong);
    }
    int64_t wrong, until = sim_now() + ARRIVAL_SECONDS * TSM_SEC;
    while ((wrong = find_wrong(s)) && sim_now() < until)
        sim_sleep(200 * TSM_MSEC);
    if (wrong)
        blame(s, wrong);
    w.running--;
}

void spoolers_start(struct member *proxies, unsigned n)
{
    memset(&w, 0, sizeof w);
    for (; w.running < n && w.running < SPOOLERS; w.running++) {
        w.all[w.running].proxy = &proxies[w.running];
        sim_spawn(NULL, client, &w.all[w.running]);
    }
}

bool spoolers_stop(void)
{
    w.over = true;
    return w.running == 0;
}
