/* tests/unit/live_engine.h: databases and points for the engine of open_live(). */
#ifndef LIVE_ENGINE_H
#define LIVE_ENGINE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/time.h"
#include "engine_grid.h"

static inline int create(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    return tsm_meta_create_database(m, tsm_str_of(ctx), NULL, err);
}

static inline void create_database(struct tsm_engine *e, const char *name)
{
    struct tsm_err err;
    if (tsm_engine_change_meta(e, create, (void *)name, &err) != TSM_OK)
        fail_msg("%s", err.msg);
}

static inline struct rejected put(struct tsm_engine *e, const char *db, const char *lines)
{
    struct tsm_engine_policy *policy;
    struct tsm_points points = {0};
    struct tsm_line_options opt = {.unit = 1, .now = START};
    struct rejected rejected = {0};
    struct tsm_err err;
    tsm_line_parse(tsm_str_of(lines), &opt, &points, count_rejected, &rejected);
    if (tsm_engine_policy(e, tsm_str_of(db), TSM_STR(""), &policy, &err) != TSM_OK ||
        tsm_engine_write_to(e, policy, tsm_now(), &points, count_rejected, &rejected, &err) !=
            TSM_OK)
        fail_msg("%s", err.msg);
    tsm_points_release(&points);
    return rejected;
}

static inline void must(int rc, const struct tsm_err *err)
{
    if (rc != TSM_OK)
        fail_msg("%s", err->msg);
}

#endif
