/* cli/foreign.c: the one message for the folders of InfluxDB 2. */
#include "cli/foreign.h"

#include <stdlib.h>

#include "store/disk/influx2.h"
#include "base/banned.h"

static void check(const struct tsm_program *p, const char *dir, bool refuse)
{
    static const char *const what[] = {
        [TSM_INFLUX2_HOME] = "is a directory of InfluxDB 2 (it has influxd.bolt)",
        [TSM_INFLUX2_ENGINE] = "is the engine folder of InfluxDB 2",
        [TSM_INFLUX2_SHARDS] = "is in the engine folder of InfluxDB 2",
    };
    if (!dir)
        return;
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
