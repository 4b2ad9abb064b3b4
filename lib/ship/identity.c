/*
 * ship/identity.c: a pool is known by its id, not by its URL.
 *
 * The id is in the object ~id, and moves with the pool. DIR/ship/pools has a line "ID URL" for each
 * place that the directory has used. So an empty mount point is not taken for a new pool, and
 * another pool is not taken for the one that has the evicted files.
 */
#include "pool/remote.h"
#include "ship/impl.h"
#include "base/banned.h"

#define ID "~id"
#define POOLS "pools"
enum { DIGITS = 16, ID_MAX = 4096 };

/* *id NULL: it has none. */
static int read_id(struct tsm_ship *s, struct tsm_pool *pool, const char **id, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    int rc = tsm_pool_get_bytes(pool, ID, ID_MAX, &text, err);
    bool sound = rc == TSM_OK && strspn(tsm_buf_cstr(&text), "0123456789abcdef") == DIGITS;
    *id = sound ? tsm_arena_str(&s->texts, tsm_str((char *)text.data, DIGITS)).p : NULL;
    tsm_buf_release(&text);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static const char *line_end(struct tsm_ship *s)
{
    struct tsm_str place = tsm_ship_place(s->pool->url);
    return tsm_arena_printf(&s->texts, " %.*s\n", (int)place.n, place.p);
}

/* The id in the line for the pool's place; NULL: there is none. */
static char *find_known(struct tsm_ship *s, struct tsm_buf *pools)
{
    char *all = tsm_buf_cstr(pools), *at = strstr(all, line_end(s));
    return at && at - all >= DIGITS ? at - DIGITS : NULL;
}

/* Whether a pool with another id answers at this URL. */
static bool is_other_pool(struct tsm_ship *s, const char *url, const char *id)
{
    struct tsm_pool_options opt = s->content.opt;
    struct tsm_pool *pool;
    const char *other = NULL;
    opt.url = url;
    opt.patience = TSM_REMOTE_PATIENCE;
    if (tsm_pool_open(&opt, &pool, NULL) == TSM_OK)
        read_id(s, pool, &other, NULL);
    tsm_pool_free(pool);
    return other && (!id || strcmp(id, other) != 0);
}

struct facts {
    const char *id, *known;
    bool owned, blank;
    const char *here, *elsewhere; /* the URL in a tail that names this place, or another one */
};

static int find_facts(struct tsm_ship *s, struct facts *k, bool owning, struct tsm_err *err)
{
    struct tsm_manifest tails = {0};
    struct tsm_pool_entries lists = {0};
    uint64_t size;
    int rc = s->pool->list(s->pool, TSM_SHIP_LISTS, &lists, err);
    if (rc == TSM_OK)
        rc = read_id(s, s->pool, &k->id, err);
    if (rc == TSM_OK) {
        rc = s->pool->head(s->pool, TSM_SHIP_OWNER, &size, err);
        k->owned = rc == TSM_OK;
        rc = rc == TSM_ENOTFOUND ? TSM_OK : rc;
    }
    k->blank = !k->id && !k->owned && !lists.n;
    if (rc == TSM_OK && (rc = tsm_ship_tails(s, false, &tails, err)) != TSM_OK && !owning)
        rc = TSM_OK; /* a backup reports an unreadable shard when it pins the files */
    for (size_t i = 0; i < tails.n; i++) {
        const char *url = tails.files[i].pool;
        bool here = url && tsm_str_eq(tsm_ship_place(url), tsm_ship_place(s->pool->url));
        const char **to = here ? &k->here : &k->elsewhere;
        if (url && !*to)
            *to = tsm_arena_str(&s->texts, tsm_str_of(url)).p;
    }
    tsm_manifest_release(&tails);
    tsm_pool_entries_release(&lists);
    return rc;
}

/* Backups may go to any pool, as to disks that take turns at one mount point. */
static int judge(struct tsm_ship *s, const struct facts *k, bool owning, struct tsm_err *err)
{
    bool is_folder = strncmp(s->pool->url, "file:", 5) == 0;
    bool changed = k->known && (!k->id || memcmp(k->known, k->id, DIGITS) != 0);
    if (owning ? !k->owned && (k->here || changed) : k->blank && is_folder && (k->here || changed))
        return tsm_err_set(err, TSM_EBUSY,
                           "%s: is not the pool that %s has used there; is a disk not mounted? If "
                           "it shall be the pool from now on, use --take-over",
                           s->to.url, s->data);
    if (owning && k->elsewhere && !k->here && (!k->owned || is_other_pool(s, k->elsewhere, k->id)))
        return tsm_err_set(err, TSM_EUSAGE,
                           "%s: was evicted to %s, not to %s, which is another pool; --take-over "
                           "copies the evicted files there",
                           s->data, k->elsewhere, s->to.url);
    return TSM_OK;
}

/* The id is written at each run, so that no lifecycle rule of a bucket archives it. */
static int remember(struct tsm_ship *s, struct tsm_buf *pools, struct tsm_err *err)
{
    const char *id;
    char *known = find_known(s, pools);
    int rc = read_id(s, s->pool, &id, err);
    if (rc == TSM_OK && !id)
        rc = tsm_ship_random(s, &id, err);
    if (rc == TSM_OK)
        rc = tsm_pool_put_bytes(s->pool, ID, tsm_str_of(tsm_arena_printf(&s->texts, "%s\n", id)),
                                err);
    if (rc != TSM_OK || (known && memcmp(known, id, DIGITS) == 0))
        return rc;
    if (known)
        memcpy(known, id, DIGITS);
    else
        tsm_buf_printf(pools, "%s%s", id, line_end(s));
    return tsm_fs_write_file(s->fs, tsm_ship_path(s, POOLS), tsm_buf_view(pools), err);
}

int tsm_ship_enter(struct tsm_ship *s, bool owning, struct tsm_err *err)
{
    struct tsm_buf pools = {0};
    struct facts k = {0};
    int rc = owning ? tsm_ship_ask_group(s, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_ship_lock(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_read_note(s, POOLS, &pools, err);
    k.known = find_known(s, &pools);
    if (rc == TSM_OK)
        rc = find_facts(s, &k, owning, err);
    if (rc == TSM_OK && !s->take_over)
        rc = judge(s, &k, owning, err);
    if (rc == TSM_OK && !s->plan)
        rc = tsm_ship_hold(s, err);
    if (rc == TSM_OK)
        rc = tsm_ship_load(s, err);
    if (rc == TSM_OK && !s->plan && owning)
        rc = tsm_ship_own(s, err);
    if (rc == TSM_OK && !s->plan)
        rc = remember(s, &pools, err);
    tsm_buf_release(&pools);
    return rc;
}
