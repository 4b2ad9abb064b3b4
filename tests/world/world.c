/* tests/world/world.c: a run of a simulated group: clients, trouble, and what is checked. */
#include "world.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/time.h"
#include "clients.h"
#include "backup/folder.h"
#include "cluster/data_node_impl.h"
#include "damage.h"
#include "forming.h"
#include "map.h"
#include "member.h"
#include "network.h"
#include "process.h"
#include "slowness.h"
#include "spoolers.h"
#include "raft/node_impl.h"
#include "restore.h"
#include "digests.h"

enum {
    MOST_MEMBERS = 5,
    PROXIES = 2,            /* in front of several groups */
    MACHINES = 6 + PROXIES, /* two groups of three */
    BACKUPS = 4,
    LEVELS = TSM_LEVEL_FLOOR + 1, /* Programs know this level, or at first only the floor. */
    BEGIN_MS = 40000,
    JOIN_MS = 4000,  /* less than a leader waits before it sends a snapshot again */
    LEARN_MS = 2000, /* until all proxies have asked whether there is a map */
    TROUBLE_MS = 25000,
    CALM_MS = 15000,  /* after the last fault every request must succeed */
    RETRY_MS = 6000,  /* of that time, until a delete that has met damage is tried again */
    HEED_MS = 5000,   /* of that time, until advice in a log is followed */
    GOOD_MS = 5000,   /* for so long they do */
    STOP_MS = 60000,  /* a member takes no longer to stop */
    AGREE_MS = 60000, /* until all have the same files */
};
#define FIRST_GROUP "m1:8086,m2:8086,m3:8086"

/* One point expires in a minute, with its hour, and one later. */
#define SHORT_LIVED                \
    "e v=1i 1577833190000000000\n" \
    "e v=2i 1577836700000000000"
enum { LASTS = 2 };

struct backup {
    struct member *member;
    unsigned machine; /* the member's at that time */
    char dir[20];
    int64_t from, till;
};

static struct world {
    struct world_options opt;
    struct world_result *result;
    struct member members[MACHINES]; /* behind them the proxies, if there are any */
    unsigned n, machines;
    struct backup backups[BACKUPS];
    size_t nbackups;
    const struct backup *renamed; /* what the database "again" has; NULL: there is none */
    bool trouble;
    int64_t calm_at; /* when the trouble ended; 0: not yet */
    bool is_current; /* all programs are the present one from the start */
    bool over, administered, renames, restores;
    bool split[2]; /* whether the registers, and the lists, are split over the groups */
} w;

enum sabotage world_sabotage(void)
{
    return w.opt.sabotage;
}

void world_blame(const char *fmt, ...)
{
    va_list ap;
    if (w.result->fault[0])
        return;
    int n = snprintf(w.result->fault, sizeof w.result->fault,
                     "at %.3f s: ", (double)sim_now() / 1e9);
    va_start(ap, fmt);
    vsnprintf(w.result->fault + n, sizeof w.result->fault - (size_t)n, fmt, ap);
    va_end(ap);
}

void world_count(enum world_count what, uint64_t n)
{
    w.result->counts[what] += n;
}

static struct member *any_machine(void)
{
    return &w.members[sim_below(w.machines)];
}

static struct member *any_member(void)
{
    return &w.members[sim_below(w.n)];
}

/* From 0. */
static unsigned place_in_group(const struct member *m)
{
    return (m->number - 1) % w.opt.members;
}

/* ---- administration -------------------------------------------------------------------------- */

/* Of the member at this place, as some other one knows it; 0: nobody can tell. */
static int64_t find_id(const struct member *m)
{
    char text[8];
    snprintf(text, sizeof text, "%u", m->number);
    for (unsigned i = 0; i < w.n; i++) {
        struct member *other = &w.members[i];
        struct request *r = other == m ? NULL : member_ask(other, REQUEST_FIND, text, false);
        if (r && r->code == TSM_OK && r->n)
            return r->values[0];
    }
    return 0;
}

/* Somebody other than this member. */
static struct member *any_other(const struct member *m)
{
    return &w.members[(m->number + sim_below(w.n - 1)) % w.n];
}

static struct request *ask_about(enum request_kind kind, int64_t id, const struct member *m)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, id);
    return member_ask(any_other(m), kind, text, false);
}

/* Whether no other member knows one at this place, or all are told to forget it. */
static bool is_forgotten(const struct member *m)
{
    char text[8];
    bool forgotten = true;
    snprintf(text, sizeof text, "%u", m->number);
    for (unsigned i = 0; i < w.n; i++) {
        struct request *r = &w.members[i] == m
                                ? NULL
                                : member_ask(&w.members[i], REQUEST_FIND, text, false);
        if (r && r->n)
            ask_about(REQUEST_REMOVE, r->values[0], m);
        forgotten &= !r || (r->code == TSM_OK && !r->n);
    }
    return forgotten;
}

/* Whether the group can do without one of them. */
/* Until others have joined, a founder's clock is that of the majority. */
static bool votes_alone(const struct member *m)
{
    struct tsm_raft_status st = {0};
    if (m->node)
        tsm_raft_status(m->node->raft, &st);
    return st.voters == 1;
}

static bool all_vote(void)
{
    for (unsigned i = 0; i < w.n; i++) {
        struct tsm_raft_status st = {0};
        if (w.members[i].node)
            tsm_raft_status(w.members[i].node->raft, &st);
        if (st.leads && st.leader)
            return st.voters == w.n && st.members_agreed;
    }
    return false;
}

/* The machine is lost with its disk. A new one gets its address when the old member has been
 * removed. The disk must not have the last intact copy of a file. */
static void replace_member(struct member *m)
{
    if (!w.trouble || !find_id(m) || !all_vote() || damage_remains(m))
        return;
    m->lost = true;
    member_kill(m, false);
    member_replace(m, any_other(m)->number);
    while (!w.result->fault[0] && !is_forgotten(m))
        sim_sleep(200 * TSM_MSEC);
    m->back_at = sim_now();
    m->lost = false;
    w.result->counts[REPLACED]++;
}

static void set_skew(struct member *m, int64_t skew)
{
    m->skew = skew;
    if (m->process)
        sim_process_set_skew(m->process, skew);
}

static void set_size(unsigned members)
{
    w.n = w.machines = w.opt.members = members;
    damage_set_groups(w.members, w.n, members);
}

/* Somebody joins for whom there is a place. */
static void add_member(void)
{
    struct member *m = &w.members[w.n];
    unsigned join = any_member()->number;
    if (m->disk)
        member_replace(m, join);
    else
        member_init(m, w.n + 1, join);
    m->talks = w.opt.talks;
    m->first = 1;
    m->listed = w.n;
    m->skew = m->slow_until = m->back_at = 0;
    set_size(w.n + 1);
}

/* Nobody asks it any more. It goes when the others have forgotten it. */
static void remove_member(void)
{
    struct member *m = &w.members[w.n - 1];
    set_size(w.n - 1);
    while (!w.result->fault[0] && !is_forgotten(m))
        sim_sleep(200 * TSM_MSEC);
    member_kill(m, false);
}

/* From three members to five, or back. */
static void change_size(void)
{
    if (!w.trouble || !all_vote() || (w.n == MOST_MEMBERS && damage_remains(NULL)))
        return;
    if (w.n < MOST_MEMBERS) {
        add_member();
        add_member();
    } else {
        for (unsigned i = 0; i < w.n; i++) /* of fewer members fewer may have another time */
            set_skew(&w.members[i], 0);
        remove_member();
        remove_member();
    }
    w.result->counts[RESIZED]++;
}

/* In a stale read a member gives nothing older than it has given since its start. */
static struct request *read_weakly(struct member *m, const char *text)
{
    uint64_t starts = m->starts;
    struct request *strong = member_ask(m, REQUEST_READ, "SHOW USERS", false);
    if (strong->code != TSM_OK)
        return strong;
    struct request *r = member_ask(m, REQUEST_READ, text, m->starts == starts);
    r->began = strong->began;
    return r;
}

static struct request *ask_any(enum request_kind kind, const char *text)
{
    struct member *m = w.opt.groups > 1 ? &w.members[w.n + sim_below(PROXIES)] : any_member();
    if (kind == REQUEST_READ && !m->is_proxy && sim_below(4) == 0)
        return read_weakly(m, text);
    return member_ask(m, kind, text, false);
}

/* Damaged files often forbid a rollback, so some runs have none. */
static bool only_rolls_back(void)
{
    return w.opt.seed % 5 == 0;
}

static void draw_damage(struct member *m, unsigned once_in)
{
    if (w.opt.damages && w.trouble && !only_rolls_back() && sim_below(once_in) == 0)
        damage_file(m);
}

static void draw_rollback(void)
{
    if (w.opt.damages && w.trouble && (only_rolls_back() || sim_below(3) == 0))
        damage_roll_back(any_member(), &w.trouble);
}

/* The machine of a backup may be lost any time, and with it the rest. */
static void restore_beside(const struct backup *b)
{
    if (!w.trouble || sim_below(2))
        return;
    w.restores = true;
    if (restore_again(power_disk_fs(b->member->disk), b->dir, ask_any))
        w.renamed = b;
    w.restores = false;
    w.renames = true;
}

/* In a cluster of two groups: measurements move from one to the other. */
static void mover(void *arg)
{
    (void)arg;
    w.administered = true;
    while (!w.over) {
        bool lists = sim_below(2);
        unsigned parts = w.split[lists] ? (unsigned)sim_below(65) : 0;
        draw_rollback();
        draw_damage(any_member(), 2);
        if (map_move(lists ? "db.a" : "db.r", 1 + (unsigned)sim_below(w.opt.groups), parts))
            world_count(MOVED, 1);
        sim_sleep((int64_t)sim_below(10 * TSM_SEC));
    }
    w.administered = false;
}

static void back_up(void)
{
    struct backup *b = &w.backups[w.nbackups];
    if (w.nbackups == BACKUPS)
        return;
    *b = (struct backup){.member = any_member(), .from = sim_now()};
    snprintf(b->dir, sizeof b->dir, "/backup-%zu", w.nbackups);
    b->machine = b->member->machine;
    draw_damage(b->member, 2);
    unsigned harms = b->member->harms;
    struct request *r = member_ask(b->member, REQUEST_BACKUP, b->dir, false);
    b->till = sim_now();
    /* A hard link shares damage that strikes after the file was checked. */
    if (r->code != TSM_OK || b->member->harms != harms)
        return;
    w.nbackups++;
    if (!w.renames)
        restore_beside(b);
}

static void administrator(void *arg)
{
    (void)arg;
    w.administered = true;
    while (!w.over) {
        struct member *m = any_member();
        draw_rollback();
        switch (w.n > 1 ? sim_below(7) : 6) {
        case 0:
            replace_member(m);
            break;
        case 1:
        case 2:
            draw_damage(m, 2);
            if (ask_about(REQUEST_LEAD, find_id(m), m)->code == TSM_OK)
                w.result->counts[LED]++;
            break;
        case 3:
            change_size();
            break;
        default:
            back_up();
        }
        sim_sleep((int64_t)sim_below(6 * TSM_SEC));
    }
    w.administered = false;
}

/* What a backup has is what there was at one moment while it was taken. */
static void check_backup(const struct backup *b)
{
    char who[60], restored[40];
    struct member *m = b->member;
    struct tsm_err err = {0};
    if (m->machine != b->machine)
        return; /* it was lost with its machine */
    snprintf(who, sizeof who, "%s of member %u", b->dir, m->number);
    snprintf(restored, sizeof restored, "%s-restored", b->dir);
    member_kill(m, false);
    struct tsm_backup_run run = {
        .content.opt.fs = power_disk_fs(m->disk), .from = b->dir, .to = restored};
    if (tsm_backup_restore(&run, &err) != TSM_OK) {
        world_blame("%s: %s", who, err.msg);
        return;
    }
    member_start_alone(m, restored);
    while (!m->node && m->code == TSM_OK)
        sim_wait(m, TSM_SEC);
    struct request *r = member_ask(m, REQUEST_READ, "SELECT n FROM a", false);
    if (r->code != TSM_OK)
        world_blame("%s does not answer: %s %s", who, r->message, m->err.msg);
    else
        clients_check(who, LISTS, r->values, r->n, b->from, b->till);
    w.result->counts[RESTORED]++;
}

/* ---- trouble --------------------------------------------------------------------------------- */

/* Who leads, most of the time: that is where it hurts. */
static struct member *any_victim(void)
{
    for (unsigned i = 0; i < w.n && sim_below(8); i++) {
        struct tsm_raft_status st = {0};
        if (w.members[i].node)
            tsm_raft_status(w.members[i].node->raft, &st);
        if (st.leads)
            return &w.members[i];
    }
    return any_machine();
}

/* All members come back at other addresses, as containers do. */
static void move_all(void)
{
    for (struct member *m = w.members; m < w.members + w.n; m++) {
        member_kill(m, false);
        m->back_at = sim_now() + (int64_t)sim_below(2 * TSM_SEC);
    }
    sim_network_move();
    w.result->counts[READDRESSED]++;
}

static void make_trouble(void)
{
    struct member *m = any_victim();
    switch (sim_below(16)) {
    case 0:
    case 1:
        power_disk_plan_cut(m->disk, 1 + (long)sim_below(60));
        break;
    case 2:
        power_disk_plan_failure(m->disk, 1 + (long)sim_below(100), sim_below(2) ? EIO : ENOSPC,
                                sim_below(2));
        m->has_failed = true;
        w.result->counts[FAILURES]++;
        break;
    case 3:
        m->slow_until = sim_now() + (int64_t)sim_below(4 * TSM_SEC);
        w.result->counts[HANGS]++;
        break;
    case 4: /* alone */
        for (unsigned i = 1; i <= w.machines; i++) {
            sim_network_cut(i, m->number, true);
            sim_network_cut(m->number, i, true);
        }
        w.result->counts[PARTITIONS]++;
        break;
    case 5: /* some links, one way */
        for (unsigned i = 0; i < w.machines; i++)
            sim_network_cut(any_machine()->number, any_machine()->number, true);
        w.result->counts[PARTITIONS]++;
        break;
    case 6:
        sim_network_set_lossy((unsigned)sim_below(300));
        break;
    case 7:
        if (m->process) {
            member_kill(m, sim_below(2));
            m->back_at = sim_now() + (int64_t)sim_below(5 * TSM_SEC);
            w.result->counts[KILLS]++;
        }
        break;
    case 8:
        if (m->process && m->node) {
            member_stop(m);
            w.result->counts[STOPS]++;
        }
        break;
    case 9:
        power_disk_limit(m->disk, power_disk_used(m->disk) + sim_below(100000));
        w.result->counts[FILLED]++;
        break;
    case 10: /* a minority has another time */
        if (2 * place_in_group(m) + 2 < w.opt.members && m->process && !votes_alone(m)) {
            set_skew(m, (int64_t)(sim_below(5) - 1) * 2 * TSM_DAY);
            w.result->counts[SKEWED]++;
        }
        break;
    case 11: /* each member loses another file */
        for (unsigned i = 0; i < w.n; i++)
            draw_damage(&w.members[i], 1);
        break;
    case 12: /* the disk works again at once, or after a while */
        m->failures = 1 + (unsigned)sim_below(sim_below(3) ? 2 : 12);
        w.result->counts[HELD_BACK] += m->failures;
        break;
    default:
        if (sim_below(20) == 0)
            move_all();
        power_disk_limit(m->disk, 0);
        m->sync_time = 0;
        sim_network_heal();
        power_disk_plan_failure(m->disk, 0, 0, false);
    }
}

static void end_trouble(void)
{
    sim_network_heal();
    for (struct member *m = w.members; m < w.members + MACHINES && m->disk; m++) {
        power_disk_plan_failure(m->disk, 0, 0, false);
        if (!power_disk_is_off(m->disk))
            power_disk_plan_cut(m->disk, 0);
        power_disk_limit(m->disk, 0);
        m->slow_until = m->sync_time = 0;
        m->failures = 0;
        set_skew(m, 0);
    }
}

/* Whether it waits for an entry that lets it in, though the group has lost that one. This is a
 * limit in docs/design/replication.md. For a member with a vote it is a fault. */
static bool was_never_let_in(const struct member *m)
{
    struct tsm_raft_status st;
    if (!m->left_out || !m->node || !w.calm_at || sim_now() < w.calm_at + HEED_MS * TSM_MSEC)
        return false;
    tsm_raft_status(m->node->raft, &st);
    const struct tsm_raft_known *self = tsm_raft_find_known(
        m->node->raft, tsm_raft_log_member(m->node->raft->log).id);
    return !st.leader && !st.members_agreed && self && self->member.role == TSM_RAFT_LEARNER;
}

/* An administrator, or systemd: who is down starts again. */
static void look_after(struct member *m)
{
    if (m->lost)
        return;
    if (m->process && !sim_process_lives(m->process)) {
        bool killed = sim_below(4) == 0;
        member_kill(m, !killed);
        m->back_at = sim_now() + (int64_t)sim_below(sim_below(3) ? 5 * TSM_SEC : 100 * TSM_MSEC);
        w.result->counts[CUTS]++;
    } else if (m->stopped) {
        member_kill(m, false);
        m->back_at = sim_now() + (int64_t)sim_below(3 * TSM_SEC);
    } else if (m->process && m->stops_at && sim_now() - m->stops_at > STOP_MS * TSM_MSEC) {
        if (w.opt.talks)
            sim_process_print(m->process);
        world_blame("member %u does not stop", m->number);
    } else if (m->process && !m->stops_at && (m->code != TSM_OK || m->outdated)) {
        if (m->code == TSM_ECORRUPT && w.opt.sabotage == HONEST)
            world_blame("member %u does not start: %s", m->number, m->err.msg);
        /* Nobody is there at once. But an outdated program is a fault until it is replaced. */
        if (m->code == TSM_OK && !w.calm_at && sim_below(100))
            return;
        member_kill(m, false);
        m->level = m->outdated || m->code == TSM_EUSAGE ? LEVELS : m->level;
        m->back_at = sim_now() + TSM_SEC;
    } else if (!w.restores && was_never_let_in(m)) {
        member_kill(m, false);
        member_replace(m, m->join);
    } else if (!m->process && m->back_at <= sim_now()) {
        if (m->level && m->level < LEVELS && sim_below(3) == 0)
            m->level++; /* an upgrade */
        member_start(m);
    }
}

static void tell(void)
{
    printf("%8.3f", (double)sim_now() / 1e9);
    for (unsigned i = 0; i < w.n; i++) {
        const struct tsm_raft_node *n = w.members[i].node ? w.members[i].node->raft : NULL;
        if (n)
            printf(" | %s%s term %" PRIu64 " committed %" PRIu64 " applied %" PRIu64,
                   n->leads ? "leads" : "follows", n->status.leader ? "" : " nobody",
                   n->status.term, n->committed, n->applied);
        else
            printf(" | down");
    }
    printf("\n");
}

static void pass(int64_t until_ms, bool trouble)
{
    uint64_t seldom = 10 + sim_below(w.opt.damages ? 150 : 50); /* damage needs equal files */
    while (sim_now() < until_ms * TSM_MSEC && !w.result->fault[0]) {
        for (unsigned i = 0; i < w.machines; i++)
            look_after(&w.members[i]);
        if (trouble && sim_below(seldom) == 0)
            make_trouble();
        if (trouble && w.opt.seed % 2 && w.opt.sabotage == HONEST && sim_below(100) == 0)
            slowness_draw(sim_below(2) ? any_victim() : any_machine());
        draw_damage(any_member(), 100);
        sim_sleep(20 * TSM_MSEC);
    }
}

/* ---- the end --------------------------------------------------------------------------------- */

/* Everything that was acknowledged, once, and nothing that was refused. */
static void check_member(struct member *m)
{
    char who[40];
    struct request *r = member_ask(m, REQUEST_READ, "SELECT n FROM a", false);
    snprintf(who, sizeof who, "member %u in the end", m->number);
    if (r->code != TSM_OK)
        world_blame("member %u does not answer in the end: %s", m->number, r->message);
    else
        clients_check(who, LISTS, r->values, r->n, r->began, r->ended);
    if (!w.renamed)
        return;
    r = member_ask(m, REQUEST_READ, RESTORED_LIST, false);
    snprintf(who, sizeof who, "the restored database of member %u", m->number);
    if (r->code != TSM_OK)
        world_blame("%s does not answer: %s", who, r->message);
    else
        clients_check(who, LISTS, r->values, r->n, w.renamed->from, w.renamed->till);
    w.result->counts[RENAMED] += m == w.members;
}

/* What has not expired is there, though some clock was days ahead. The rest is gone, unless a clock
 * has jumped: then it may stay for a day. */
static void check_retention(struct member *m)
{
    struct request *r = member_ask(m, REQUEST_READ, "SELECT v FROM short.e", false);
    size_t most = w.result->counts[SKEWED] ? 2 : 1;
    if (r->code != TSM_OK || r->n == 0 || r->n > most || r->values[r->n - 1] != LASTS)
        world_blame("member %u has %zu points after the end of their retention: %s", m->number,
                    r->n, r->message);
}

static void print_list(const struct tsm_snapshot *s, struct tsm_buf *out)
{
    for (size_t i = 0; i < s->n; i++)
        for (size_t j = 0; j < s->shards[i].n; j++) {
            const struct tsm_snapshot_file *f = &s->shards[i].files[j];
            tsm_buf_printf(out, "%" PRIu64 "/%.*s %" PRIu64 " %" PRIx64 "; ", s->shards[i].shard,
                           (int)f->name.n, f->name.p, f->size, f->digest);
        }
}

/* The files of a member, with digests. */
static void list_files(struct member *m, struct tsm_buf *out)
{
    struct tsm_snapshot s = {0};
    struct tsm_meta meta;
    const struct tsm_fs *fs = power_disk_fs(m->disk);
    tsm_buf_reset(out);
    if (tsm_meta_load(fs, MEMBER_DIR, &meta, NULL) != TSM_OK)
        return;
    if (tsm_snapshot_list(fs, MEMBER_DIR, &meta, &s, NULL) == TSM_OK) {
        read_digests(fs, MEMBER_DIR, &s);
        print_list(&s, out);
    }
    tsm_snapshot_release(&s);
    tsm_meta_release(&meta);
}

/* Whether all members of each group have the same files; else who has others than the first one of
 * its group. */
static const struct member *odd_one(struct tsm_buf *first, struct tsm_buf *other)
{
    for (unsigned i = 0; i < w.n; i++) {
        list_files(&w.members[i], place_in_group(&w.members[i]) ? other : first);
        if (place_in_group(&w.members[i]) && !tsm_str_eq(tsm_buf_view(first), tsm_buf_view(other)))
            return &w.members[i];
    }
    return NULL;
}

static void check_files(void)
{
    struct tsm_buf first = {0}, other = {0};
    int64_t until = sim_now() / TSM_MSEC + AGREE_MS;
    const struct member *odd = &w.members[0];
    while (odd && sim_now() / TSM_MSEC < until && !w.result->fault[0]) {
        pass(sim_now() / TSM_MSEC + 1000, false);
        odd = odd_one(&first, &other);
    }
    if (odd && w.opt.talks)
        printf("member %u has the files\n%s\nand the first one of its group\n%s\n", odd->number,
               tsm_buf_cstr(&other), tsm_buf_cstr(&first));
    if (odd)
        world_blame("member %u has the files %s, and the first one of its group %s", odd->number,
                    tsm_buf_cstr(&other), tsm_buf_cstr(&first));
    tsm_buf_release(&first);
    tsm_buf_release(&other);
}

/* ---- a run ----------------------------------------------------------------------------------- */

static void insist(enum request_kind kind, const char *text)
{
    struct request *r;
    do {
        pass(sim_now() / TSM_MSEC + 100, false);
        r = member_ask(&w.members[w.machines > w.n ? w.n : 0], kind, text, false);
    } while ((r->code != TSM_OK || r->rejected) && sim_now() < BEGIN_MS * TSM_MSEC &&
             !w.result->fault[0]);
    if (r->code != TSM_OK || r->rejected)
        world_blame("%s: %s", text, r->message);
}

static void begin_cluster(void)
{
    for (unsigned i = w.n; i < w.machines; i++) {
        struct member *proxy = &w.members[i];
        member_init(proxy, i + 1, 0);
        proxy->is_proxy = true;
        proxy->map = FIRST_GROUP;
        proxy->talks = w.opt.talks;
        member_start(proxy);
    }
    insist(REQUEST_CHANGE, "CREATE DATABASE db");
    map_talks = w.opt.talks;
    while (!map_place("db.a", w.opt.groups) && sim_now() < BEGIN_MS * TSM_MSEC &&
           !w.result->fault[0])
        pass(sim_now() / TSM_MSEC + 100, false); /* until there are all groups */
    map_place("db.r", 1);
    for (unsigned lists = 0; lists < 2; lists++)
        w.split[lists] = sim_below(2) && map_split(lists ? "db.a" : "db.r", lists ? "w" : "k");
    pass(sim_now() / TSM_MSEC + LEARN_MS, false);
}

static void begin(void)
{
    unsigned odd = (unsigned)sim_below(2 * w.n); /* perhaps nobody */
    bool bootstraps = w.opt.members > 1 && sim_below(2);
    /* Else trouble meets the joins, and a program may be too old for the founder's level. */
    bool joins_in_peace = w.opt.seed % 10 == 0 && w.opt.sabotage == HONEST;
    w.is_current = w.opt.groups > 1 || w.opt.damages || w.opt.slow || w.opt.seed % 3 == 0;
    damage_set_groups(w.members, w.n, w.opt.members);
    sim_set_observer(w.opt.talks ? tell : NULL);
    sim_set_haste(sim_below(2) ? 0 : 2 + (unsigned)sim_below(200));
    for (unsigned i = 0; i < w.n; i++) {
        unsigned first = i + 1 - i % w.opt.members;
        member_init(&w.members[i], i + 1, first == i + 1 ? 0 : first);
        w.members[i].talks = w.opt.talks;
        w.members[i].first = first;
        w.members[i].listed = w.opt.members;
        w.members[i].odd = i == odd;
        w.members[i].map = w.opt.groups > 1 ? FIRST_GROUP : NULL;
        w.members[i].level = w.is_current ? 0
                                          : TSM_LEVEL_FLOOR + (joins_in_peace ? 0 : sim_below(2));
        if (w.opt.sabotage == NO_FSYNC)
            power_disk_lie(w.members[i].disk);
        if (!bootstraps)
            member_start(&w.members[i]);
    }
    for (unsigned i = 0; i < w.n && bootstraps; i += w.opt.members)
        forming_run(&w.members[i], w.opt.members);
    if (w.opt.groups > 1) {
        begin_cluster();
        return;
    }
    insist(REQUEST_CHANGE, "CREATE DATABASE db");
    insist(REQUEST_CHANGE, "CREATE RETENTION POLICY short ON db DURATION 1h REPLICATION 1");
    insist(REQUEST_WRITE_SHORT, SHORT_LIVED);
    if (joins_in_peace) {
        pass(sim_now() / TSM_MSEC + JOIN_MS, false);
        if (!all_vote())
            world_blame("members have not joined, though nothing has failed");
    }
}

/* Requests that meet a damaged file fail. Its repair may take several flushes, and a timeout at an
 * address that a member has left. */
static void await_repair(void)
{
    int64_t until = sim_now() / TSM_MSEC + AGREE_MS;
    while (damage_remains(NULL) && sim_now() / TSM_MSEC < until && !w.result->fault[0])
        pass(sim_now() / TSM_MSEC + 1000, false);
}

static void go_through_trouble(void)
{
    sim_spawn(NULL, w.opt.groups > 1 ? mover : administrator, NULL);
    w.trouble = true;
    int64_t start = sim_now() / TSM_MSEC;
    pass(start + TROUBLE_MS, true);
    w.trouble = false;
    w.calm_at = sim_now();
    end_trouble();
    pass(start + TROUBLE_MS + CALM_MS - RETRY_MS, false);
    await_repair();
    pass(sim_now() / TSM_MSEC + RETRY_MS, false);
}

static void run(void *ctx)
{
    (void)ctx;
    begin();
    if (w.opt.slow)
        pass(sim_now() / TSM_MSEC + CALM_MS, false);
    clients_start(ask_any);
    spoolers_start(&w.members[w.n], w.machines - w.n);
    if (w.opt.slow)
        slowness_play(w.members, &w.opt);
    else
        go_through_trouble();
    clients_expect_success();
    pass(sim_now() / TSM_MSEC + GOOD_MS, false);
    end_trouble();
    w.over = true;
    while ((!clients_stop() || !spoolers_stop() || w.administered) && !w.result->fault[0])
        pass(sim_now() / TSM_MSEC + 100, false);
    for (unsigned i = w.opt.groups > 1 ? w.n : 0; i < w.machines && !w.result->fault[0]; i++)
        check_member(&w.members[i]);
    for (unsigned i = 0; i < w.n && w.opt.groups == 1 && !w.opt.slow && !w.result->fault[0]; i++)
        check_retention(&w.members[i]);
    if (!w.result->fault[0])
        check_files();
    if (damage_remains(NULL))
        world_blame("damage has not been repaired: %s", damage_remains(NULL));
    if (w.is_current && w.opt.sabotage == HONEST)
        damage_check_alarms();
    for (size_t i = 0; i < w.nbackups && !w.result->fault[0]; i++)
        check_backup(&w.backups[i]);
    clients_check_registers();
}

void world_run(const struct world_options *opt, struct world_result *r)
{
    *r = (struct world_result){0};
    memset(&w, 0, sizeof w);
    w.opt = *opt;
    w.n = opt->members * opt->groups;
    w.machines = w.n + (opt->groups > 1 ? PROXIES : 0);
    w.result = r;
    sim_network_begin();
    if (!sim_run(opt->seed, run, NULL))
        world_blame("everybody waits for somebody else");
    for (unsigned i = 0; i < MACHINES; i++)
        member_release(&w.members[i]);
    damage_release();
    clients_release();
    requests_free();
    sim_network_end();
}
