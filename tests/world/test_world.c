/*
 * A whole group in simulated trouble, or two of them with two proxies in front (CLUSTER=1). Prints
 * TAP. An argument names one part: groups, clusters, disks or sabotage.
 *
 * SEED: the first seed. Without an argument it asks for RUNS runs with MEMBERS members instead of
 * the parts. A failed run prints the command that repeats it, which belongs in findings.txt.
 * TALK=1: the members print what they tell the administrator, and how they are.
 * SABOTAGE: a number of enum sabotage. DAMAGE=1: files are damaged, and disks rolled back.
 * SLOW=1: nothing fails, but a disk or a link stays slow.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "influxql/regex.h"
#include "settings.h"
#include "slowness.h"
#include "world.h"

/* Of CPU time: a run never waits, but make torture gives it only what other steps leave. */
enum { HANGS_SECONDS = 120 };

static const char *const world_count_names[WORLD_COUNTS] = {
    [WRITTEN] = "writes",
    [READ] = "reads",
    [EMPTIED_LISTS] = "deletes",
    [REFUSED] = "requests refused",
    [UNANSWERED] = "without an answer",
    [CUTS] = "cuts of power",
    [KILLS] = "kills",
    [STOPS] = "stops",
    [PARTITIONS] = "partitions",
    [FAILURES] = "disks that failed",
    [HELD_BACK] = "entries that failed",
    [HANGS] = "that hung",
    [FILLED] = "that were full",
    [SLOWED] = "slow disks and links",
    [SKEWED] = "clocks that were wrong",
    [DAMAGED] = "damaged files",
    [ROLLED_BACK] = "disks rolled back",
    [LED] = "changes of the leader",
    [MOVED] = "measurements moved",
    [SPOOLED] = "writes spooled",
    [REPLACED] = "members replaced",
    [RESIZED] = "groups that grew or shrank",
    [FORMED] = "bootstraps",
    [READDRESSED] = "changes of all addresses",
    [RESTORED] = "backups restored",
    [RENAMED] = "beside the original",
};

static char command[200]; /* repeats the present run */
static unsigned tests, failed;

static void on_signal(int number)
{
    static const char crashed[] = "not ok - crashed: ", hangs[] = "not ok - hangs: ";
    const char *what = number == SIGPROF ? hangs : crashed;
    ssize_t ignored = write(1, what, strlen(what));
    ignored += write(1, command, strlen(command));
    _exit(ignored > 0);
}

static void end_test(bool ok, const char *name)
{
    printf("%sok %u - %s\n", ok ? "" : "not ", ++tests, name);
    fflush(stdout);
    failed += !ok;
}

static void run_one(uint64_t seed, struct world_options opt, struct world_result *r)
{
    opt.seed = seed;
    opt.talks = setting("TALK", 0);
    snprintf(command, sizeof command,
             "SEED=%" PRIu64
             " RUNS=1 CLUSTER=%d MEMBERS=%u DAMAGE=%d SLOW=%d SABOTAGE=%d build/unit/test_world\n",
             seed, opt.groups > 1, opt.members, opt.damages, opt.slow, (int)opt.sabotage);
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = HANGS_SECONDS}, NULL);
    world_run(&opt, r);
}

static void print_counts(uint64_t runs, const struct world_result *r)
{
    printf("# %" PRIu64 " runs:", runs);
    for (size_t i = 0; i < WORLD_COUNTS; i++)
        printf("%s %" PRIu64 " %s", i ? "," : "", r->counts[i], world_count_names[i]);
    printf("\n");
}

enum kind { TROUBLES, DAMAGE, SLOWNESS };
static const char *const kind_names[] = {"the troubles", "damaged disks", "slowness"};

static enum kind kind_of(bool damages, bool slow)
{
    return slow ? SLOWNESS : damages ? DAMAGE : TROUBLES;
}

static void agree(uint64_t first, unsigned groups, unsigned members, uint64_t runs, enum kind kind)
{
    struct world_options opt = {.groups = groups,
                                .members = members,
                                .damages = kind == DAMAGE,
                                .slow = kind == SLOWNESS,
                                .sabotage = (enum sabotage)setting("SABOTAGE", HONEST)};
    struct world_result r, sum = {0};
    char name[60];
    uint64_t faults = 0;
    for (uint64_t seed = first; seed < first + runs; seed++) {
        run_one(seed, opt, &r);
        for (size_t i = 0; i < WORLD_COUNTS; i++)
            sum.counts[i] += r.counts[i];
        if (!r.fault[0])
            continue;
        faults++;
        printf("# %s#   %s\n", command, r.fault);
        fflush(stdout);
    }
    print_counts(runs, &sum);
    snprintf(name, sizeof name, "%s of %u survive%s %s",
             groups > 1 ? "proxies and two groups" : "a group", members, groups > 1 ? "" : "s",
             kind_names[kind]);
    end_test(!faults, name);
}

/* Runs the findings that belong to a part. */
static void replay(const char *part)
{
    char line[200];
    unsigned seed, cluster, members, damages;
    FILE *f = fopen("tests/world/findings.txt", "r");
    while (f && fgets(line, sizeof line, f)) {
        if (strchr("#\n", line[0]))
            continue;
        if (sscanf(line, "SEED=%u RUNS=1 CLUSTER=%u MEMBERS=%u DAMAGE=%u", &seed, &cluster,
                   &members, &damages) != 4)
            end_test(false, "each line of tests/world/findings.txt is a run");
        else if (strcmp(part, damages ? "disks" : cluster ? "clusters" : "groups") == 0)
            agree(seed, cluster ? 2 : 1, members, 1, kind_of(damages, strstr(line, "SLOW=1")));
    }
    if (!f || fclose(f))
        end_test(false, "tests/world/findings.txt is readable");
}

/* Some run notices what the program does wrong. The search begins with the seed `likely`, which
 * only saves time: if a change has spoilt it, put the printed one in its place. */
static void notice(enum sabotage sabotage, unsigned groups, uint64_t likely, const char *what)
{
    enum { MOST = 200 };
    struct world_options opt = {.groups = groups,
                                .members = 3,
                                .sabotage = sabotage,
                                .damages = sabotage == BELIEVES_SIZES};
    struct world_result r = {0};
    uint64_t seed = 0;
    for (uint64_t i = 0; i < MOST && !r.fault[0]; i++) {
        seed = (likely - 1 + i) % MOST + 1;
        run_one(seed, opt, &r);
    }
    printf("# run %" PRIu64 ": %s\n", seed, r.fault);
    end_test(r.fault[0], what);
}

int main(int argc, char **argv)
{
    signal(SIGSEGV, on_signal);
    signal(SIGABRT, on_signal);
    signal(SIGPROF, on_signal);
    /* RE2 keeps what it allocates at its first use, so no simulated process may own that. */
    struct tsm_regex *first = NULL;
    (void)tsm_regex_compile(TSM_STR("."), &first, NULL);
    tsm_regex_free(first);
    uint64_t seed = setting("SEED", 1);
    if (argc < 2 && getenv("SEED")) {
        printf("1..1\n");
        agree(seed, setting("CLUSTER", 0) ? 2 : 1, (unsigned)setting("MEMBERS", 3),
              setting("RUNS", 1), kind_of(setting("DAMAGE", 0), setting("SLOW", 0)));
        return failed > 0;
    }
#if defined __SANITIZE_ADDRESS__ || defined __SANITIZE_THREAD__
    /* They do not know stacks that are changed by hand. */
    printf("1..1\nok 1 - a simulated group # skip with this sanitizer\n");
    return 0;
#endif
    if (argc < 2 || strcmp(argv[1], "groups") == 0) {
        replay("groups");
        agree(seed, 1, 3, sized(25, 100), TROUBLES);
        agree(seed, 1, 5, sized(5, 20), TROUBLES);
        agree(seed, 1, 3, sized(1, 5) * SLOW_EPISODES, SLOWNESS);
    }
    if (argc < 2 || strcmp(argv[1], "clusters") == 0) {
        replay("clusters");
        agree(seed, 2, 3, sized(8, 30), TROUBLES);
        agree(seed, 2, 3, sized(1, 4), SLOWNESS);
    }
    if (argc < 2 || strcmp(argv[1], "disks") == 0) {
        replay("disks");
        agree(seed, 1, 3, sized(8, 20), DAMAGE);
        agree(seed, 1, 5, sized(2, 4), DAMAGE);
        agree(seed, 2, 3, sized(2, 4), DAMAGE);
    }
    if (argc < 2 || strcmp(argv[1], "sabotage") == 0) {
        notice(NO_FSYNC, 1, 1, "disks that lie are noticed");
        notice(FORGETS_VOTES, 1, 8, "forgotten votes are noticed");
        notice(IGNORES_TERMS, 1, 47, "a leader that ignores terms is noticed");
        notice(READS_AT_ONCE, 1, 1, "outdated reads are noticed");
        notice(APPLIES_TWICE, 1, 3, "a write that comes twice is noticed");
        notice(FORGETS_SENDERS, 2, 39, "a write that a proxy sends twice is noticed");
        notice(LOSES_WRITES, 1, 1, "a write that is missing on one member is noticed");
        notice(BELIEVES_SIZES, 1, 1, "digests that are not compared are noticed");
    }
    printf("1..%u\n", tests);
    return failed > 0 || !tests;
}
