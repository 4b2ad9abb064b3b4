/*
 * tsm-inspect/buckets.c: gives each bucket a database and a policy of its own.
 *
 * A bucket asks for the name of --rename, else for that of a mapping, else for its own. Names are
 * given out in that order, too. They do not depend on -b and -p.
 */
#include "tsm-inspect/buckets.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/num.h"
#include "meta/meta_new.h"
#include "meta/meta_rules.h"
#include "tsm-inspect/inspect.h"
#include "base/banned.h"

enum claim { BY_OPTION, BY_MAPPING, BY_NAME, CLAIMS };

struct wish {
    enum claim claim;
    const char *db, *rp;
    bool is_default;
};

static const char *keep(struct tsm_buckets *l, struct tsm_str text)
{
    return tsm_arena_str(&l->meta.arena, text).p;
}

struct tsm_v2_bucket *tsm_buckets_add(struct tsm_buckets *l, const char *id, const char *name,
                                      const char *org_id, const char *org)
{
    TSM_GROW(l->items, l->n + 1, l->cap);
    l->items[l->n] = (struct tsm_v2_bucket){.id = keep(l, tsm_str_of(id)),
                                            .name = keep(l, tsm_str_of(name)),
                                            .org_id = keep(l, tsm_str_of(org_id)),
                                            .org = keep(l, tsm_str_of(org))};
    return &l->items[l->n++];
}

struct tsm_v2_bucket *tsm_buckets_find(const struct tsm_buckets *l, const char *id)
{
    for (size_t i = 0; i < l->n; i++)
        if (strcmp(l->items[i].id, id) == 0)
            return &l->items[i];
    return NULL;
}

void tsm_buckets_release(struct tsm_buckets *l)
{
    tsm_free(l->items);
    tsm_free(l->mappings);
    tsm_meta_release(&l->source);
    tsm_meta_release(&l->meta);
    *l = (struct tsm_buckets){0};
}

bool tsm_bucket_is_system(const struct tsm_v2_bucket *b)
{
    return strcmp(b->name, "_tasks") == 0 || strcmp(b->name, "_monitoring") == 0;
}

void tsm_bucket_split(const char *name, struct tsm_str *db, struct tsm_str *rp)
{
    *db = tsm_str(name, strcspn(name, "/"));
    *rp = tsm_str_of(name + db->n + (name[db->n] == '/'));
}

/* ---- wishes ---- */

static struct wish wish_of_name(struct tsm_buckets *l, enum claim claim, const char *name)
{
    struct tsm_str db, rp;
    tsm_bucket_split(name, &db, &rp);
    return (struct wish){claim, keep(l, db), rp.n ? keep(l, rp) : "autogen", rp.n == 0};
}

/* Of several mappings that which agrees with the bucket's name, else a default, else the first. */
static struct wish wish_of_bucket(struct tsm_buckets *l, const struct tsm_v2_bucket *b)
{
    struct wish own = wish_of_name(l, BY_NAME, b->name), w = own;
    for (const struct tsm_mapping *m = l->mappings; m && m < l->mappings + l->nmappings; m++) {
        struct wish mapped = {BY_MAPPING, m->db, m->rp, m->is_default};
        if (strcmp(m->bucket_id, b->id) != 0)
            continue;
        if (strcmp(m->db, own.db) == 0 && strcmp(m->rp, own.rp) == 0)
            return mapped;
        if (w.claim == BY_NAME || (m->is_default && !w.is_default))
            w = mapped;
    }
    return w;
}

/* text: BUCKET=DB or BUCKET=DB/RP. */
static int take_rename(struct tsm_buckets *l, const char *text, struct wish *wishes,
                       struct tsm_err *err)
{
    const char *equals = strrchr(text, '=');
    size_t found = 0, count = 0;
    if (!equals || equals == text || !equals[1])
        return tsm_err_set(err, TSM_EUSAGE, "is not BUCKET=DATABASE or BUCKET=DATABASE/POLICY");
    struct tsm_str name = tsm_str(text, (size_t)(equals - text));
    for (size_t i = 0; i < l->n; i++)
        if (tsm_str_eq(name, tsm_str_of(l->items[i].name)) ||
            tsm_str_eq(name, tsm_str_of(l->items[i].id))) {
            found = i;
            count++;
        }
    if (count != 1)
        return tsm_err_set(err, TSM_EUSAGE,
                           count ? "several organizations have this bucket: give its id, which "
                                   "-n shows"
                                 : "there is no such bucket");
    if (wishes[found].claim == BY_OPTION)
        return tsm_err_set(err, TSM_EUSAGE, "this bucket is renamed twice");
    wishes[found] = wish_of_name(l, BY_OPTION, equals + 1);
    return TSM_OK;
}

static int take_renames(struct tsm_buckets *l, const char *lines, struct wish *wishes,
                        struct tsm_err *err)
{
    while (lines && *lines) {
        size_t n = strcspn(lines, "\n");
        const char *text = keep(l, tsm_str(lines, n));
        if (take_rename(l, text, wishes, err) != TSM_OK)
            return tsm_err_wrap(err, TSM_EUSAGE, "option --rename '%s'", text);
        lines += n + (lines[n] == '\n');
    }
    return TSM_OK;
}

/* Privileges hold for a whole database, so organizations share none unless the user says so. */
static bool is_shared(const struct tsm_buckets *l, const struct wish *wishes, size_t i)
{
    for (size_t k = 0; k < l->n; k++)
        if (wishes[k].claim != BY_OPTION && strcmp(wishes[k].db, wishes[i].db) == 0 &&
            strcmp(l->items[k].org_id, l->items[i].org_id) != 0)
            return true;
    return false;
}

/* ---- names ---- */

static const char *without_slashes(struct tsm_buckets *l, const char *name)
{
    char *copy = tsm_arena_printf(&l->meta.arena, "%s", name);
    for (char *p = copy; (p = strpbrk(p, "/\\")) != NULL;)
        *p = '_';
    return copy;
}

/* Adds an empty policy to m. TSM_EQUERY: the name is invalid, or somebody has it. */
static int add_policy(struct tsm_meta *m, const char *db, const char *rp, struct tsm_err *err)
{
    struct tsm_rp_spec spec = {.name = tsm_str_of(rp)};
    const struct tsm_database *old = tsm_meta_database(m, tsm_str_of(db));
    if (!*rp || strcmp(rp, "_series") == 0) /* a folder of influxd beside the policies */
        return tsm_err_set(err, TSM_EQUERY, "invalid name");
    if (old && tsm_meta_rp(old, spec.name))
        return tsm_err_set(err, TSM_EQUERY, "another bucket has this name");
    return old ? tsm_meta_create_rp(m, tsm_str_of(db), &spec, err)
               : tsm_meta_create_database(m, tsm_str_of(db), &spec, err);
}

/* given: has the names that are gone. */
static int give_name(struct tsm_buckets *l, const struct wish *wishes, size_t i,
                     struct tsm_meta *given, struct tsm_err *err)
{
    struct tsm_v2_bucket *b = &l->items[i];
    b->db = wishes[i].db;
    b->rp = wishes[i].rp;
    if (wishes[i].claim == BY_OPTION)
        return add_policy(given, b->db, b->rp, err) == TSM_OK
                   ? TSM_OK
                   : tsm_err_wrap(err, TSM_EUSAGE, "option --rename: '%s/%s'", b->db, b->rp);
    if (is_shared(l, wishes, i))
        b->db = tsm_arena_printf(&l->meta.arena, "%s_%s", b->org, b->db);
    b->db = without_slashes(l, b->db);
    b->rp = without_slashes(l, b->rp);
    bool foreign = false;
    for (size_t k = 0; k < l->n && !foreign; k++)
        foreign = l->items[k].db && wishes[k].claim != BY_OPTION &&
                  strcmp(l->items[k].db, b->db) == 0 && strcmp(l->items[k].org_id, b->org_id) != 0;
    if (!foreign && add_policy(given, b->db, b->rp, NULL) == TSM_OK)
        return TSM_OK;
    b->db = b->id;
    b->rp = "autogen";
    return add_policy(given, b->db, b->rp, err) == TSM_OK
               ? TSM_OK
               : tsm_err_wrap(err, TSM_EUSAGE, "bucket %s needs option --rename", b->id);
}

/* ---- meta.db ---- */

static int add_to_meta(struct tsm_meta *m, const struct tsm_v2_bucket *b, struct tsm_err *err)
{
    int rc = add_policy(m, b->db, b->rp, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_rp *rp = tsm_meta_rp(tsm_meta_database(m, tsm_str_of(b->db)), tsm_str_of(b->rp));
    rp->duration = b->shards.duration;
    rp->shard_group_duration = tsm_meta_shard_duration(b->shards.shard_group_duration,
                                                       rp->duration);
    for (size_t i = 0; i < b->shards.ngroups; i++) {
        const struct tsm_shard_group *g = &b->shards.groups[i];
        m->max_shard_group_id = tsm_max_u64(m->max_shard_group_id, g->id);
        for (size_t k = 0; k < g->nshards; k++)
            m->max_shard_id = tsm_max_u64(m->max_shard_id, g->shards[k]);
        if (g->deleted_at || !g->nshards)
            continue;
        TSM_META_ROOM(&m->arena, rp->groups, rp->ngroups, rp->capgroups);
        rp->groups[rp->ngroups++] = *g;
    }
    tsm_meta_sort_groups(rp);
    return TSM_OK;
}

/* TSM_DB is meant for other commands. */
static const char *chosen_database(const struct tsm_inspect *in)
{
    return in->common.database == getenv("TSM_DB") ? NULL : tsm_given(in->common.database);
}

static bool is_taken(const struct tsm_inspect *in, const struct tsm_v2_bucket *b, enum claim claim)
{
    const char *db = chosen_database(in), *rp = tsm_given(in->common.rp);
    return (!rp || strcmp(rp, b->rp) == 0) &&
           (db ? strcmp(db, b->db) == 0 : !tsm_bucket_is_system(b) || claim != BY_NAME);
}

/* The first policy of a database is its default, so those that ask for it come first. */
static int make_meta(const struct tsm_inspect *in, struct tsm_buckets *l, const struct wish *wishes,
                     struct tsm_err *err)
{
    int rc = TSM_OK;
    for (unsigned turn = 0; turn <= CLAIMS; turn++)
        for (size_t i = 0; i < l->n && rc == TSM_OK; i++) {
            struct tsm_v2_bucket *b = &l->items[i];
            b->taken = is_taken(in, b, wishes[i].claim);
            if (b->taken && turn == (wishes[i].is_default ? wishes[i].claim : CLAIMS))
                rc = add_to_meta(&l->meta, b, err);
        }
    if (rc == TSM_OK && !l->meta.ndatabases && (chosen_database(in) || tsm_given(in->common.rp)))
        return tsm_err_set(err, TSM_ENOTFOUND,
                           "no bucket gets the database and policy of -b and -p; -n without them "
                           "shows the names");
    return rc;
}

int tsm_buckets_place(const struct tsm_inspect *in, struct tsm_buckets *l, struct tsm_err *err)
{
    struct tsm_meta given = {0};
    struct wish *wishes = tsm_calloc(l->n + 1, sizeof *wishes);
    for (size_t i = 0; i < l->n; i++)
        wishes[i] = wish_of_bucket(l, &l->items[i]);
    int rc = take_renames(l, in->renames, wishes, err);
    for (unsigned claim = 0; claim < CLAIMS; claim++)
        for (size_t i = 0; i < l->n && rc == TSM_OK; i++)
            if (wishes[i].claim == claim)
                rc = give_name(l, wishes, i, &given, err);
    l->meta.cluster_id = tsm_meta_new_cluster_id();
    if (rc == TSM_OK)
        rc = make_meta(in, l, wishes, err);
    tsm_meta_release(&given);
    tsm_free(wishes);
    return rc;
}
