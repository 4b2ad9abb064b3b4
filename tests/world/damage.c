/* tests/world/damage.c: draws damage that a group can bear, and follows its repair. */
#include "damage.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/time.h"
#include "cluster/data_node_impl.h"
#include "cluster/inventory/files_impl.h"
#include "disk.h"
#include "process.h"
#include "raft/log_impl.h"
#include "raft/node_impl.h"
#include "world.h"

enum harm { REMOVED, CUT, EXTENDED, CHANGED, UNREADABLE, FOLDER_REMOVED, HARMS };

/* A data file or tombstone that was damaged. */
struct loss {
    const struct member *member;
    unsigned machine;
    char path[DISK_PATH];
    struct power_node *left; /* NULL: it was removed */
};

static struct {
    struct member *members;
    unsigned n, size;
    struct loss *losses;
    size_t nlosses, cap;
    struct power_node *earlier;   /* the copy for a rollback */
    const struct member *rolling; /* its peers are spared, or they would seldom be ready */
    bool happened;
} w;

void damage_set_groups(struct member *members, unsigned n, unsigned size)
{
    w.members = members;
    w.n = n;
    w.size = size;
}

void damage_release(void)
{
    for (size_t i = 0; i < w.nlosses; i++)
        power_node_unref(w.losses[i].left);
    tsm_free(w.losses);
    power_node_unref(w.earlier);
    memset(&w, 0, sizeof w);
}

/* The other members of its group, for i from 1 to w.size - 1. */
static const struct member *peer(const struct member *m, unsigned i)
{
    return &w.members[m->first - 1 + (m->number - m->first + i) % w.size];
}

/* All zero for a member that is down. */
static struct tsm_raft_status status_of(const struct member *m)
{
    return m->node ? m->node->raft->status : (struct tsm_raft_status){0};
}

/* Whether this member knows of a complete group with an inventory. */
static bool sees_all(const struct member *m)
{
    struct tsm_raft_status st = status_of(m);
    return st.voters == w.size && st.members_agreed && m->node->level >= TSM_LEVEL_FLOOR;
}

static bool has_formed(const struct member *m)
{
    bool formed = false;
    for (unsigned i = 1; i < w.size; i++) {
        if (peer(m, i)->lost)
            return false;
        formed |= sees_all(peer(m, i));
    }
    return formed;
}

static void tell(const struct member *m, const char *what, const char *path)
{
    w.happened = true;
    if (m->talks)
        printf("%8.3f disk %u: %s: %s\n", (double)sim_now() / 1e9, m->number, what, path);
}

/* ---- files ----------------------------------------------------------------------------------- */

static bool has_suffix(const char *path, const char *suffix)
{
    const char *dot = strrchr(path, '.');
    return dot && strcmp(dot, suffix) == 0;
}

static bool is_replicated(const char *path)
{
    return has_suffix(path, ".tsm") || has_suffix(path, ".tombstone");
}

typedef void visit_fn(const struct member *m, const char *path, void *ctx);

/* Visits the file at this path, or all files below it. */
static void walk(const struct member *m, const char *path, visit_fn *visit, void *ctx)
{
    const struct power_node *n = disk_find(m->disk, path);
    if (n && !n->dir)
        visit(m, path, ctx);
    for (size_t i = 0; n && i < n->now.n; i++) {
        char child[DISK_PATH];
        snprintf(child, sizeof child, "%.120s/%.70s", path, n->now.items[i].name);
        walk(m, child, visit, ctx);
    }
}

static bool can_be_spared(const struct member *m, const char *path)
{
    unsigned copies = 0;
    for (unsigned i = 1; i < w.size; i++)
        copies += disk_files_equal(disk_find(m->disk, path), disk_find(peer(m, i)->disk, path));
    return copies >= 2;
}

struct choice {
    char path[DISK_PATH];
    unsigned candidates, needed; /* files that may be damaged, and that may not */
};

static void consider(const struct member *m, const char *path, void *ctx)
{
    struct choice *c = ctx;
    const struct power_node *n = disk_find(m->disk, path);
    bool inventory = strstr(path, "/inventory/") && !has_suffix(path, ".tmp");
    if (!inventory && !is_replicated(path))
        return;
    if (!n->size || !(inventory || can_be_spared(m, path)))
        c->needed++;
    else if (sim_below(++c->candidates) == 0)
        snprintf(c->path, sizeof c->path, "%s", path);
}

/* left: the node that takes the file's place, or NULL. */
static void note_loss(const struct member *m, const char *path, void *left)
{
    if (!is_replicated(path))
        return;
    TSM_GROW(w.losses, w.nlosses + 1, w.cap);
    struct loss *l = &w.losses[w.nlosses++];
    *l = (struct loss){.member = m, .machine = m->machine, .left = left};
    snprintf(l->path, sizeof l->path, "%s", path);
    if (left)
        power_node_ref(left);
}

/* Not in the index of a TSM file: queries may trust that until the scrub. */
static size_t byte_to_change(const struct power_node *n, const char *path)
{
    return sim_below(has_suffix(path, ".tsm") ? tsm_get_be64(n->data + n->size - 8) : n->size);
}

static struct power_node *harmed(const struct power_node *n, const char *path, enum harm how)
{
    if (how == REMOVED || how == FOLDER_REMOVED)
        return NULL;
    size_t size = how == CUT ? sim_below(n->size) : n->size;
    if (how == EXTENDED)
        size += 1 + sim_below(POWER_SECTOR);
    struct power_node *copy = disk_copy_changed(
        n, size, how == CHANGED ? byte_to_change(n, path) : SIZE_MAX);
    copy->unreadable |= how == UNREADABLE;
    return copy;
}

void damage_file(struct member *m)
{
    static const char *const names[HARMS] = {"removed", "cut",        "extended",
                                             "changed", "unreadable", "folder removed"};
    struct choice file = {0}, folder = {0};
    enum harm how = (enum harm)sim_below(HARMS);
    /* Without any intact inventory the group needs an operator, so one member keeps its own. */
    bool inventory = how != FOLDER_REMOVED && sim_below(6) == 0 && m->number != m->first + 1;
    /* Before, its inventory is not durable: a power cut could take the knowledge of the file. */
    bool has_begun = disk_find(m->disk, MEMBER_DIR "/raft/replicated");
    if (has_begun && has_formed(m) && (!w.rolling || w.rolling == m))
        walk(m, inventory ? MEMBER_DIR "/meta/inventory" : MEMBER_DIR "/data", consider, &file);
    if (file.candidates && how == FOLDER_REMOVED) {
        *strrchr(file.path, '/') = '\0';
        walk(m, file.path, consider, &folder);
    }
    if (!file.candidates || folder.needed)
        return;
    struct power_node *left = harmed(disk_find(m->disk, file.path), file.path, how);
    walk(m, file.path, note_loss, left);
    disk_put(m->disk, file.path, left);
    power_node_unref(left);
    tell(m, names[how], file.path);
    m->harms++;
    world_count(DAMAGED, 1);
}

/* An old `data` can bring back the folder of a dropped shard, which is left to the operator. */
static bool is_of_dropped_shard(const struct loss *l)
{
    const char *id = strrchr(l->path, '/');
    while (id[-1] != '/')
        id--;
    return l->member->node && l->member->node->caught_up &&
           !tsm_files_is_live(l->member->node->files, strtoull(id, NULL, 10));
}

/* A file that no member has any more was compacted, or has expired. */
static bool is_repaired(const struct loss *l)
{
    const struct member *m = l->member;
    if (m->number > w.n || m->machine != l->machine)
        return true;
    const struct power_node *now = disk_find(m->disk, l->path);
    for (unsigned i = 1; i < w.size && !now; i++)
        if (disk_find(peer(m, i)->disk, l->path))
            return is_of_dropped_shard(l);
    return !now || !(now->unreadable || disk_files_equal(now, l->left));
}

const char *damage_remains(const struct member *except)
{
    for (size_t i = 0; i < w.nlosses; i++)
        if (w.losses[i].member != except && !is_repaired(&w.losses[i]))
            return w.losses[i].path;
    return NULL;
}

void damage_check_alarms(void)
{
    for (const struct member *m = w.members; m < w.members + w.n && !w.happened; m++) {
        if (m->alarm[0])
            world_blame("member %u raises an alarm without damage: %s", m->number, m->alarm);
        if (!m->has_failed && disk_find(m->disk, MEMBER_DIR "/raft/found"))
            world_blame("member %u has raft/found without damage", m->number);
    }
}

/* ---- rollback -------------------------------------------------------------------------------- */

/* Whether the member may forget its votes up to this term, and its entries up to this index. */
static bool peers_have(const struct member *m, uint64_t term, uint64_t index)
{
    for (unsigned i = 1; i < w.size; i++) {
        struct tsm_raft_status st = status_of(peer(m, i));
        if (!st.leader || st.term < term || peer(m, i)->node->raft->applied < index)
            return false;
    }
    return !damage_remains(m);
}

static void put_back(struct member *m)
{
    static const char *const choices[][4] = {{NULL},   {NULL},  {"data"}, {"meta", "data", "wal"},
                                             {"meta"}, {"raft"}};
    const char *const *folder = choices[sim_below(sizeof choices / sizeof *choices)];
    walk(m, MEMBER_DIR "/data", note_loss, NULL);
    if (!*folder) {
        disk_put(m->disk, MEMBER_DIR, w.earlier);
        tell(m, "put back", MEMBER_DIR);
    }
    for (; *folder; folder++) {
        char path[DISK_PATH];
        snprintf(path, sizeof path, MEMBER_DIR "/%s", *folder);
        disk_put(m->disk, path, power_entries_get(&w.earlier->now, *folder));
        tell(m, "put back", path);
    }
    world_count(ROLLED_BACK, 1);
}

void damage_roll_back(struct member *m, const bool *allowed)
{
    if (!sees_all(m) || !has_formed(m))
        return;
    power_node_unref(w.earlier);
    w.earlier = disk_copy(disk_find(m->disk, MEMBER_DIR));
    w.rolling = m;
    sim_sleep((int64_t)sim_below(8 * TSM_SEC));
    w.rolling = NULL;
    if (!*allowed || !m->node)
        return;
    const struct tsm_raft_log *stored = m->node->raft->log;
    uint64_t term = stored->member.term, index = stored->last;
    int64_t until = sim_now() + 4 * TSM_SEC;
    m->lost = true;
    member_kill(m, false);
    while (*allowed && sim_now() < until && !peers_have(m, term, index))
        sim_sleep(20 * TSM_MSEC);
    if (*allowed && peers_have(m, term, index))
        put_back(m);
    m->lost = false;
}
