/*
 * ship/generations.c: names and prunes the generations of a backup in a pool.
 *
 * A generation is a manifest NAME-STAMP with a serial number in the field `grace`. Other backups
 * leave that field at 0, so a user's backup with such a name is never taken for a generation.
 */
#include "base/alloc.h"
#include "ship/impl.h"
#include "base/banned.h"

static struct tsm_history find_history(const struct tsm_ship *s, const char *name)
{
    struct tsm_history h = {0};
    size_t n = strlen(name);
    for (const struct tsm_ship_list *l = s->lists; l; l = l->next) {
        struct tsm_generation g = {
            .name = l->name, .serial = (uint64_t)l->m.grace, .complete = !l->m.ngaps};
        if (!l->damage && g.serial && strncmp(l->name, name, n) == 0 && l->name[n] == '-' &&
            tsm_keep_parse_time(l->name + n + 1, &g.time))
            tsm_history_add(&h, g);
    }
    return h;
}

const char *tsm_ship_newest(const struct tsm_ship *s, const char *name)
{
    struct tsm_history h = find_history(s, name);
    tsm_free(h.items);
    return h.newest.name;
}

const char *tsm_ship_next_generation(struct tsm_ship *s, const char *name, struct tsm_manifest *m)
{
    struct tsm_history h = find_history(s, name);
    struct tsm_generation g = tsm_history_next(&h, tsm_now());
    for (; !g.name || tsm_ship_find(s, g.name); g.time += TSM_SEC)
        g.name = tsm_arena_printf(&s->texts, "%s-%s", name,
                                  tsm_keep_format_time(&s->texts, g.time));
    m->grace = (int64_t)g.serial;
    tsm_free(h.items);
    return g.name;
}

int tsm_ship_prune(struct tsm_ship *s, const char *name, struct tsm_err *err)
{
    struct tsm_history h = find_history(s, name);
    int rc = TSM_OK;
    tsm_history_choose(&h, &s->keep);
    for (size_t i = h.n; i-- > 0 && rc == TSM_OK;)
        if (!h.items[i].kept &&
            (rc = tsm_ship_replace(s, h.items[i].name, NULL, NULL, err)) == TSM_OK)
            tsm_ship_say(s, TSM_SHIP_DETAIL, "removed the generation '%s'", h.items[i].name);
    tsm_free(h.items);
    if (rc == TSM_EACCESS)
        tsm_ship_say(s, TSM_SHIP_NOTICE, "old generations stay: %s", err->msg);
    return rc == TSM_EACCESS ? TSM_OK : rc;
}
