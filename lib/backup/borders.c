/* backup/borders.c: a shard duration whose groups begin and end where a given one does. */
#include "backup/borders.h"

#include "base/time.h"
#include "influxql/ast.h"
#include "base/banned.h"

#define SINCE_YEAR_1 62135596800 /* seconds until 1970; groups are counted from then */

/* The greatest common divisor of both borders, in seconds. */
static int64_t step_of(const struct tsm_shard_group *g)
{
    int64_t a = g->start / TSM_SEC + SINCE_YEAR_1, b = g->end / TSM_SEC + SINCE_YEAR_1;
    while (b) {
        int64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static void add_statement(struct tsm_buf *out, struct tsm_str db, struct tsm_str rp,
                          int64_t seconds)
{
    tsm_buf_puts(out, "ALTER RETENTION POLICY ");
    tsm_quote_ident(out, rp);
    tsm_buf_puts(out, " ON ");
    tsm_quote_ident(out, db);
    tsm_buf_printf(out, " SHARD DURATION %llds", (long long)seconds);
}

bool tsm_interval_bounds_keep(const struct tsm_meta *backup, uint64_t shard, struct tsm_str db,
                              struct tsm_str rp, struct tsm_buf *before, struct tsm_buf *after)
{
    struct tsm_database *database;
    struct tsm_rp *policy;
    struct tsm_shard_group *group;
    if (!tsm_meta_find_shard(backup, shard, &database, &policy, &group))
        return false;
    int64_t step = step_of(group), usual = policy->shard_group_duration / TSM_SEC;
    if (step == usual || step < TSM_HOUR / TSM_SEC ||
        (policy->duration && step > policy->duration / TSM_SEC))
        return false;
    add_statement(before, db, rp, step);
    add_statement(after, db, rp, usual);
    return true;
}
