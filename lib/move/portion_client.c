/* move/portion_client.c: the requests for portions. */
#include "move/portion_client.h"

#include "base/time.h"
#include "query/change/change.h"
#include "base/banned.h"

#define PAGE_TIMEOUT (2 * TSM_MINUTE)
#define DROP_TIMEOUT (60 * TSM_MINUTE)

int tsm_portion_ask(struct tsm_target *t, const struct tsm_portion_request *q, struct tsm_buf *room,
                    struct tsm_portion_page *page, struct tsm_err *err)
{
    struct tsm_buf body = {0};
    tsm_portion_request_pack(&body, q);
    tsm_buf_reset(room);
    const struct tsm_client_request r = {
        .path = "/cluster/portion-read", .body = tsm_buf_view(&body), .timeout = PAGE_TIMEOUT};
    int rc = tsm_target_call(t, &r, room, err);
    tsm_buf_release(&body);
    if (rc == TSM_OK && !tsm_portion_page_unpack(tsm_buf_view(room), page))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: the page is malformed", tsm_target_name(t));
    return rc;
}

int tsm_portion_each(struct tsm_target *t, const struct tsm_portion *p,
                     int (*each)(void *ctx, const struct tsm_portion_page *page,
                                 struct tsm_err *err),
                     void *ctx, struct tsm_err *err)
{
    struct tsm_portion_request r = {.portion = *p, .want = TSM_WANT_BLOCKS};
    struct tsm_portion_page page = {0};
    struct tsm_buf room = {0};
    int rc;
    for (;;) {
        rc = tsm_portion_ask(t, &r, &room, &page, err);
        if (rc == TSM_OK && page.values)
            rc = each(ctx, &page, err);
        if (rc != TSM_OK || (!page.next.key.n && page.tmax >= p->tmax))
            break;
        r.from = page.next;
        r.portion.tmin = page.next.key.n ? r.portion.tmin : page.tmax + 1;
        r.portion.tmax = page.next.key.n ? page.tmax : p->tmax;
    }
    tsm_buf_release(&room);
    return rc;
}

static int change(struct tsm_target *t, const struct tsm_portion *p, struct tsm_change *c,
                  struct tsm_err *err)
{
    struct tsm_buf portion = {0}, body = {0};
    tsm_portion_pack(&portion, p);
    c->portion = tsm_buf_view(&portion);
    tsm_change_encode(c, &body);
    const struct tsm_client_request r = {.path = "/cluster/portion-change",
                                         .body = tsm_buf_view(&body),
                                         .timeout = c->records.n ? PAGE_TIMEOUT : DROP_TIMEOUT};
    int rc = tsm_target_change(t, &r, NULL, err);
    tsm_buf_release(&portion);
    tsm_buf_release(&body);
    return rc;
}

int tsm_portion_import(struct tsm_target *t, const struct tsm_portion *p, struct tsm_str records,
                       struct tsm_err *err)
{
    struct tsm_change c = {.now = tsm_now(), .records = records};
    return records.n ? change(t, p, &c, err) : TSM_OK;
}

int tsm_portion_drop(struct tsm_target *t, const struct tsm_portion *p, struct tsm_str delete,
                     struct tsm_err *err)
{
    struct tsm_change c = {.text = TSM_STR("DELETE WHERE time <= 9223372036854775806"),
                           .now = tsm_now()};
    int rc = delete.n ? tsm_change_decode((const uint8_t *)delete.p, delete.n, &c, err) : TSM_OK;
    return rc == TSM_OK ? change(t, p, &c, err) : rc;
}
