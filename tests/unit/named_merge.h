/* tests/unit/named_merge.h: compacts files by their names. */
#ifndef TEST_NAMED_MERGE_H
#define TEST_NAMED_MERGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "store/compact/compaction_run.h"
#include "temp_dir.h"

static struct tsm_compaction_run new_run(unsigned jobs)
{
    return (struct tsm_compaction_run){
        .fs = &tsm_fs_posix, .dir = temp_dir, .jobs = jobs, .memory = 64 << 20};
}

/* names: as in a plan, separated by commas. */
static size_t parse_names(const char *names, struct tsm_file_name out[16])
{
    size_t n = 0;
    for (const char *p = names; *p; n++) {
        unsigned generation, level;
        int used;
        /* NOLINTNEXTLINE(cert-err34-c,*-to-number-conversion): the names are the test's own */
        assert_int_equal(sscanf(p, "%u-%u%n", &generation, &level, &used), 2);
        out[n] = (struct tsm_file_name){generation, level};
        p += used + (p[used] == ',');
    }
    return n;
}

static int execute(struct tsm_compaction_run *run, enum tsm_compaction_action action,
                   const char *inputs, const char *output, struct tsm_err *err)
{
    struct tsm_file_name in[16], out[16] = {{0, 0}};
    struct tsm_compaction c = {
        .action = action, .db = TSM_STR("db"), .rp = TSM_STR("rp"), .shard = 1, .inputs = in};
    c.ninputs = parse_names(inputs, in);
    parse_names(output, out);
    c.output = out[0];
    return tsm_compaction_execute(run, &c, err);
}

static struct tsm_compaction_figures merge(const char *inputs, const char *output)
{
    struct tsm_compaction_run run = new_run(2);
    struct tsm_err err;
    if (execute(&run, TSM_COMPACTION_MERGE, inputs, output, &err))
        fail_msg("%s", err.msg);
    return run.figures;
}

#endif
