/*
 * ship/identity.c: a pool is known by its id, not by its URL.
 *
 * The id is in the object ~id, and moves with the pool. DIR/ship/pools has a line "ID URL" for each
 * place that the directory has used. So an empty mount point is not taken for a new pool, and
 * another pool is not taken for the one that has the evicted files.
 * A line "at URL?endpoint=ADDRESS" tells where a bucket was; the last one is the newest.
 */
#include "pool/remote.h"
#include "ship/impl.h"
#include "store/read/sources.h"
#include "base/banned.h"

#define ID "~id"
#define POOLS "pools"
#define ENDPOINT "?endpoint="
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

/* Adds the line for a URL that has an endpoint. False: there is nothing new. */
static bool note_endpoint(struct tsm_ship *s, const char *url, struct tsm_buf *pools)
{
    const char *line = tsm_arena_printf(&s->texts, "at %.*s\n", (int)strcspn(url, "&"), url);
    bool is_new = strstr(line, ENDPOINT) && !strstr(tsm_buf_cstr(pools), line);
    if (is_new)
        tsm_buf_puts(pools, line);
    return is_new;
}

/* Where the directory has used the pool's place: an endpoint, or "" for Amazon's. NULL: nowhere,
 * or at the pool's present endpoint. */
static const char *former_endpoint(struct tsm_ship *s, struct tsm_buf *pools)
{
    struct tsm_manifest tails = {0};
    struct tsm_str place = tsm_ship_place(s->pool->url);
    const char *former = find_known(s, pools) ? "" : NULL;
    (void)tsm_ship_tails(s, false, &tails, NULL); /* a run that needs them reports a failure */
    for (size_t i = 0; i < tails.n; i++)
        if (tails.files[i].pool && tsm_str_eq(tsm_ship_place(tails.files[i].pool), place)) {
            note_endpoint(s, tails.files[i].pool, pools);
            former = "";
        }
    tsm_manifest_release(&tails);
    for (const char *p = tsm_buf_cstr(pools); (p = strstr(p, "at s3://")); p++) {
        const char *at = strstr(p, ENDPOINT);
        if (at && tsm_str_eq(tsm_ship_place(p + strlen("at ")), place))
            former = tsm_arena_str(&s->texts, tsm_str(at, strcspn(at, "\n"))).p + strlen(ENDPOINT);
    }
    return note_endpoint(s, s->pool->url, pools) ? former : NULL;
}

int tsm_ship_open(struct tsm_ship *s, struct tsm_err *err)
{
    struct tsm_buf pools = {0};
    int rc = tsm_pool_open(&s->to, &s->pool, err);
    if (rc == TSM_OK && s->pool->by_settings && s->data && tsm_is_data_dir(s->fs, s->data) &&
        (rc = tsm_ship_read_note(s, POOLS, &pools, err)) == TSM_OK &&
        (s->to.endpoint = former_endpoint(s, &pools))) {
        tsm_ship_say(
            s, TSM_SHIP_NOTICE,
            "%s stays at %s, not at the endpoint of the profile or of AWS_ENDPOINT_URL_S3; "
            "--endpoint names another place",
            s->to.url, *s->to.endpoint ? s->to.endpoint : "Amazon");
        tsm_pool_free(s->pool);
        rc = tsm_pool_open(&s->to, &s->pool, err);
    }
    tsm_buf_release(&pools);
    return rc;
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
    bool noted = note_endpoint(s, s->pool->url, pools);
    char *known = find_known(s, pools);
    int rc = read_id(s, s->pool, &id, err);
    if (rc == TSM_OK && !id)
        rc = tsm_ship_random(s, &id, err);
    if (rc == TSM_OK)
        rc = tsm_pool_put_bytes(s->pool, ID, tsm_str_of(tsm_arena_printf(&s->texts, "%s\n", id)),
                                err);
    if (rc != TSM_OK || (!noted && known && memcmp(known, id, DIGITS) == 0))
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
