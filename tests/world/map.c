/* tests/world/map.c: an administrator with tsm-cluster. */
#include "map.h"

#include <stdio.h>

#include "tsm-cluster/cluster.h"
#include "process.h"

bool map_talks;

typedef int cluster_command(struct tsm_cluster *c, struct tsm_err *err);

static bool run(cluster_command *command, const char *measurement, unsigned group, const char *by,
                unsigned parts)
{
    static const struct tsm_program program = {.name = "tsm-cluster"};
    char number[8], host[32];
    char *operands[] = {(char *)measurement, number};
    struct tsm_err err = {0};
    snprintf(number, sizeof number, "%u", group);
    snprintf(host, sizeof host, "http://m%d:8086", 1 + (int)sim_below(3));
    struct tsm_cluster c = {.program = &program,
                            .common = {.host = host, .quiet = true},
                            .by = by,
                            .parts = parts,
                            .io_limit = sim_below(3) ? 0 : 1024 << sim_below(6), /* more pages */
                            .operands = operands,
                            .noperands = by ? 1 : 2};
    int64_t began = sim_now();
    bool done = command(&c, &err) == TSM_OK && c.status == TSM_EXIT_OK;
    if (map_talks)
        printf("%8.3f to %.3f %s to group %u, %u parts: %s\n", (double)began / 1e9,
               (double)sim_now() / 1e9, measurement, group, parts, done ? "done" : err.msg);
    return done;
}

bool map_place(const char *measurement, unsigned group)
{
    return run(tsm_cluster_place, measurement, group, NULL, 0);
}

bool map_split(const char *measurement, const char *tag)
{
    return run(tsm_cluster_place, measurement, 0, tag, 0);
}

bool map_move(const char *measurement, unsigned group, unsigned parts)
{
    return run(tsm_cluster_move, measurement, group, NULL, parts);
}
