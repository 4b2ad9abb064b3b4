/* move/move_link.c: the requests of a move to one group. */
#include <inttypes.h>

#include "base/time.h"
#include "base/wait.h"
#include "move/move_impl.h"
#include "base/banned.h"

int tsm_move_link_open(struct tsm_move_link *l, struct tsm_move *m, uint64_t group,
                       struct tsm_err *err)
{
    const struct tsm_group_map *map = &m->meta->map;
    const struct tsm_group_entry *g = tsm_group_find(map, group);
    *l = (struct tsm_move_link){.move = m, .group = group};
    if (!g)
        return tsm_err_set(err, TSM_EUSAGE, "there is no group %" PRIu64, group);
    int rc = tsm_target_of_group(map, g, &m->opt->client, NULL, &l->reads, err);
    return rc == TSM_OK ? tsm_target_of_group(map, g, &m->opt->client, NULL, &l->changes, err) : rc;
}

void tsm_move_link_close(struct tsm_move_link *l)
{
    tsm_target_free(l->reads);
    tsm_target_free(l->changes);
    tsm_buf_release(&l->room);
}

/* After a request that returned *rc: whether to send it again. b is zeroed before the first. */
static bool again(struct tsm_move_link *l, struct tsm_backoff *b, int *rc, struct tsm_err *err)
{
    if (*rc == TSM_OK)
        return false;
    if (!b->until)
        *b = (struct tsm_backoff){5 * TSM_MSEC, TSM_SEC / 2,
                                  .until = tsm_monotonic() + l->move->opt->patience};
    if (!tsm_is_passing(*rc) || !tsm_backoff_wait(b, 0)) {
        *rc = tsm_err_wrap(err, tsm_is_passing(*rc) ? TSM_EBUSY : *rc, "group %" PRIu64, l->group);
        return false;
    }
    /* The step of any move is a fence. */
    *rc = *rc == TSM_EMOVED ? tsm_move_look(l->move, err) : TSM_OK;
    return *rc == TSM_OK;
}

int tsm_move_link_ask(struct tsm_move_link *l, struct tsm_portion_request r,
                      struct tsm_portion_page *page, struct tsm_err *err)
{
    struct tsm_backoff b = {0};
    int rc;
    r.taken = l->taken;
    do {
        r.portion.map = l->move->portion.map;
        rc = tsm_portion_ask(l->reads, &r, &l->room, page, err);
    } while (again(l, &b, &rc, err));
    return rc;
}

int tsm_move_link_import(struct tsm_move_link *l, struct tsm_portion p, struct tsm_str records,
                         struct tsm_err *err)
{
    struct tsm_backoff b = {0};
    int rc;
    do {
        p.map = l->move->portion.map;
        rc = tsm_portion_import(l->changes, &p, records, err);
    } while (again(l, &b, &rc, err));
    return rc;
}

int tsm_move_link_drop(struct tsm_move_link *l, struct tsm_portion p, struct tsm_str change,
                       struct tsm_err *err)
{
    struct tsm_backoff b = {0};
    int rc;
    do {
        p.map = l->move->portion.map;
        rc = tsm_portion_drop(l->changes, &p, change, err);
    } while (again(l, &b, &rc, err));
    return rc;
}
