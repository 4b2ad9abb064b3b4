/* cli/foreign.c: folders of InfluxDB 2, and those of another data directory. */
#include "cli/foreign.h"

#include <stdlib.h>

#include "backup/generations.h"
#include "store/disk/home.h"
#include "store/disk/influx2.h"
#include "sys/place.h"
#include "base/banned.h"

static void check(const struct tsm_program *p, const char *dir, bool refuse)
{
    static const char *const what[] = {
        [TSM_INFLUX2_HOME] = "is a directory of InfluxDB 2 (it has influxd.bolt)",
        [TSM_INFLUX2_ENGINE] = "is the engine folder of InfluxDB 2",
        [TSM_INFLUX2_SHARDS] = "is in the engine folder of InfluxDB 2",
    };
    struct tsm_err err;
    if (!dir)
        return;
    if (tsm_generations_refuse(&tsm_fs_posix, dir, &err) != TSM_OK) {
        tsm_complain(p, "%s", err.msg);
        exit(TSM_EXIT_FAILED);
    }
    struct tsm_influx2 f = tsm_influx2_find(&tsm_fs_posix, dir);
    bool refused = f.kind && refuse && !f.also_ours;
    if (refused || (f.kind && !p->common->quiet))
        tsm_complain(
            p, "%s%s: %s; 'tsm-inspect restore %s NEW_DIR' makes a data directory with its points",
            refused ? "" : "note: ", dir,
            f.also_ours ? "has an InfluxDB 2 as well, which is not used" : what[f.kind], dir);
    tsm_influx2_release(&f);
    if (refused)
        exit(TSM_EXIT_FAILED);
}

void tsm_foreign_refuse(const struct tsm_program *p, const char *dir)
{
    check(p, dir, true);
}

void tsm_foreign_tell(const struct tsm_program *p, const char *dir)
{
    check(p, dir, false);
}

const char *tsm_foreign_follow(const struct tsm_program *p, const char *dir)
{
    struct tsm_err err;
    const char *meant = tsm_given(dir) ? dir : "tsm-data";
    const char *home = tsm_home_follow(meant, &p->common->texts);
    int rc = tsm_home_check(home, &err);
    if (rc == TSM_OK)
        return home == meant ? dir : home;
    tsm_complain(p, "%s", err.msg);
    exit(tsm_exit_status(rc));
}

void tsm_foreign_follow_all(const struct tsm_program *p, char **operands)
{
    for (; *operands; operands++) {
        struct tsm_arena a = {0};
        const char *way = *operands;
        bool is_copy = tsm_home_has_marker(way) && tsm_home_follow(way, &a) == way;
        if (*way && !is_copy && !tsm_home_above(*operands, &way, &a))
            way = tsm_foreign_follow(p, *operands);
        if (way != *operands && strcmp(way, tsm_place_resolve(*operands, &a)) != 0)
            *operands = tsm_arena_printf(&p->common->texts, "%s", way);
        tsm_arena_release(&a);
    }
}
