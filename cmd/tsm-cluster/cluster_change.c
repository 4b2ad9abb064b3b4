/*
 * tsm-cluster/cluster_change.c: tsm-cluster lead, remove and replace.
 *
 * Before anything is changed the status is looked at: a group is never left without a majority that
 * answers.
 */
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "base/wait.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

#define CHANGE_TIMEOUT (20 * TSM_SEC)
#define JOIN_TIMEOUT TSM_HOUR
#define LOST_TIMEOUT (20 * TSM_SEC) /* without a majority for so long nothing can be done */
enum { CAUGHT_UP_MS = 2000 };

const json_t *tsm_cluster_member(const json_t *status, const char *name)
{
    const json_t *m;
    size_t i;
    json_array_foreach(json_object_get(status, "members"), i, m)
    {
        if (strcmp(tsm_cluster_text(m, "address"), name) == 0 ||
            strcmp(tsm_cluster_text(m, "id"), name) == 0)
            return m;
    }
    return NULL;
}

static bool votes(const json_t *member)
{
    return strcmp(tsm_cluster_text(member, "role"), "voter") == 0;
}

static bool answers(const json_t *member)
{
    const char *trouble = tsm_cluster_text(member, "trouble");
    return strcmp(trouble, "silent") != 0 && strcmp(trouble, "cut off") != 0;
}

/* An error that something was not done, with those who may be the cause. */
static int not_done(const json_t *status, struct tsm_err *err, const char *what)
{
    struct tsm_buf silent = {0};
    const json_t *m;
    size_t i;
    json_array_foreach(json_object_get(status, "members"), i, m)
    {
        if (!answers(m))
            tsm_buf_printf(&silent, "%s%s", silent.len ? ", " : "; no answer from ",
                           tsm_cluster_text(m, "address"));
    }
    int rc = tsm_err_set(err, TSM_EBUSY, "%s%s", what, tsm_buf_cstr(&silent));
    tsm_buf_release(&silent);
    return rc;
}

/* Whether enough voters answer when the member `gone` is none any more, and `more` is one. */
static int check_majority(const json_t *status, const json_t *gone, const json_t *more,
                          struct tsm_err *err)
{
    const json_t *m;
    size_t i, voters = 0, there = 0;
    json_array_foreach(json_object_get(status, "members"), i, m)
    {
        bool counts = m != gone && (votes(m) || m == more);
        voters += counts;
        there += counts && answers(m);
    }
    return there > voters / 2 ? TSM_OK : not_done(status, err, "the group would have no majority");
}

static int no_member(const char *name, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ENOTFOUND, "the group has no member '%s'", name);
}

/* One change, by the group. */
static int change(const struct tsm_cluster *c, const char *path, const char *member,
                  struct tsm_err *err)
{
    json_t *status;
    int rc = tsm_cluster_ask(
        c, path, "member", member,
        c->timeout && c->timeout < CHANGE_TIMEOUT ? c->timeout : CHANGE_TIMEOUT, NULL, err);
    if ((rc != TSM_EBUSY && rc != TSM_EUNKNOWN) || tsm_cluster_look(c, &status, NULL) != TSM_OK)
        return rc;
    struct tsm_err cause = *err;
    not_done(status, err, cause.msg);
    json_decref(status);
    return rc;
}

int tsm_cluster_lead(struct tsm_cluster *c, struct tsm_err *err)
{
    const char *name = c->operands[0];
    json_t *status;
    int rc = tsm_cluster_look(c, &status, err);
    if (rc != TSM_OK)
        return rc;
    const json_t *m = tsm_cluster_member(status, name);
    if (!m)
        rc = no_member(name, err);
    else if (!votes(m))
        rc = tsm_err_set(err, TSM_EUSAGE, "only a member with a vote can lead");
    else if (strcmp(tsm_cluster_text(m, "trouble"), "silent") == 0)
        rc = not_done(status, err, "it cannot lead");
    else if (json_is_true(json_object_get(m, "leader")))
        tsm_cluster_say(c, "%s leads already", name);
    else if (c->dry_run)
        tsm_cluster_say(c, "%s would lead", name);
    else
        rc = change(c, "/cluster/lead", name, err);
    json_decref(status);
    return rc;
}

/* ---- removing ---- */

static int check_removal(const json_t *status, const json_t *old, const json_t *more,
                         struct tsm_err *err)
{
    if (json_is_true(json_object_get(old, "self")))
        return tsm_err_set(err, TSM_EUSAGE,
                           "%s answers here; ask another member, which stays, to remove it",
                           tsm_cluster_text(old, "address"));
    return check_majority(status, old, more, err);
}

int tsm_cluster_remove(struct tsm_cluster *c, struct tsm_err *err)
{
    const char *name = c->operands[0];
    json_t *status;
    int rc = tsm_cluster_look(c, &status, err);
    if (rc != TSM_OK)
        return rc;
    const json_t *m = tsm_cluster_member(status, name);
    rc = m ? check_removal(status, m, NULL, err) : no_member(name, err);
    if (rc == TSM_OK && c->dry_run)
        tsm_cluster_say(c, "%s would be removed; the others go on", name);
    else if (rc == TSM_OK)
        rc = change(c, "/cluster/remove", name, err);
    json_decref(status);
    return rc;
}

/* ---- replacing ---- */

struct replacing {
    const char *old, *new;
    int64_t until, led_at; /* monotonic: the last one is when there was a majority */
    char told[300];        /* what it waits for */
};

static void tell_once(const struct tsm_cluster *c, struct replacing *r, const char *what)
{
    if (strcmp(r->told, what) != 0)
        tsm_cluster_say(c, "%s", what);
    snprintf(r->told, sizeof r->told, "%s", what);
}

/* What has to be done first, or NULL: the new member is ready for a vote, or has one. */
static const char *lacks(const json_t *new)
{
    static const char *const troubles[] = {"silent", "its disk hangs", "behind",
                                           "its clock is wrong"};
    if (!new)
        return "start its tsm-raftd with an empty directory and --join";
    if (json_is_false(json_object_get(new, "ready")))
        return tsm_cluster_text(new, "trouble");
    for (size_t i = 0; i < sizeof troubles / sizeof *troubles; i++)
        if (strcmp(tsm_cluster_text(new, "trouble"), troubles[i]) == 0)
            return troubles[i];
    return json_integer_value(json_object_get(new, "lag_ms")) > CAUGHT_UP_MS ? "behind" : NULL;
}

/* The next step. *done: nothing is left. TSM_EBUSY: not yet. */
static int step(const struct tsm_cluster *c, struct replacing *r, const json_t *status, bool *done,
                struct tsm_err *err)
{
    const json_t *old = tsm_cluster_member(status, r->old),
                 *new = tsm_cluster_member(status, r->new);
    const char *missing = lacks(new);
    struct tsm_buf text = {0};
    int rc = TSM_OK;
    if (missing) {
        tsm_buf_printf(&text, "waiting for %s: %s", r->new, missing);
        rc = not_done(status, err, tsm_buf_cstr(&text));
        tell_once(c, r, tsm_buf_cstr(&text));
    } else if (!votes(new)) {
        rc = change(c, "/cluster/vote", r->new, err);
        if (rc == TSM_OK)
            tsm_cluster_say(c, "%s has a vote", r->new);
    } else if (old) {
        rc = check_removal(status, old, NULL, err);
        if (rc == TSM_OK)
            rc = change(c, "/cluster/remove", r->old, err);
        if (rc == TSM_OK)
            tsm_cluster_say(c, "%s is removed", r->old);
    } else {
        *done = true;
    }
    tsm_buf_release(&text);
    return rc;
}

/* Says what would be done, or why it cannot. */
static int foresee(const struct tsm_cluster *c, const struct replacing *r, const json_t *status,
                   struct tsm_err *err)
{
    const json_t *old = tsm_cluster_member(status, r->old),
                 *new = tsm_cluster_member(status, r->new);
    const char *missing = lacks(new);
    int rc = old ? check_removal(status, old, new, err) : TSM_OK;
    if (rc != TSM_OK || !c->dry_run)
        return rc;
    if (missing)
        tsm_cluster_say(c, "%s would be waited for: %s", r->new, missing);
    if (!new || !votes(new))
        tsm_cluster_say(c, "%s would get a vote", r->new);
    if (old)
        tsm_cluster_say(c, "%s would be removed", r->old);
    else
        tsm_cluster_say(c, "%s is no member", r->old);
    return TSM_OK;
}

bool tsm_cluster_has_majority(const json_t *status)
{
    return strcmp(tsm_cluster_text(status, "state"), "no majority") != 0;
}

int tsm_cluster_replace(struct tsm_cluster *c, struct tsm_err *err)
{
    int64_t now = tsm_monotonic();
    struct replacing r = {.old = c->operands[0],
                          .new = c->operands[1],
                          .until = now + (c->timeout ? c->timeout : JOIN_TIMEOUT),
                          .led_at = now};
    bool done = false, first = true;
    int rc = TSM_OK;
    while (!done) {
        json_t *status;
        rc = tsm_cluster_look(c, &status, err);
        if (rc == TSM_OK && first)
            rc = foresee(c, &r, status, err);
        if (first && (rc != TSM_OK || c->dry_run)) {
            json_decref(status);
            return rc;
        }
        first = false;
        now = tsm_monotonic();
        if (rc == TSM_OK && tsm_cluster_has_majority(status)) {
            r.led_at = now;
            rc = step(c, &r, status, &done, err);
        } else if (rc == TSM_OK) {
            rc = not_done(status, err, "the group has no majority");
        }
        json_decref(status);
        bool late = now > r.until || now - r.led_at > LOST_TIMEOUT;
        if (rc != TSM_OK && (late || !tsm_is_passing(rc)))
            return rc;
        if (rc != TSM_OK)
            tsm_sleep(500 * TSM_MSEC, NULL);
    }
    return rc;
}
