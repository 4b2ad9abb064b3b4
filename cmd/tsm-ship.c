/* cmd/tsm-ship.c: keeps files and backups of a data directory in a pool: a bucket, a folder or
 * stores. */
#include <signal.h>

#include "cli/ship.h"
#include "cli/stop.h"
#include "base/time.h"
#include "base/banned.h"

static atomic_bool stop;

static void on_signal(int sig)
{
    (void)sig;
    atomic_store(&stop, true);
}

static struct tsm_ship ship = {.stop = &stop, .older_than = 7 * TSM_DAY};

static const struct tsm_option options[] = {
    TSM_OPT_DATA(&ship.common),
    {0, "to", TSM_OPT_STRING, "URL",
     "the pool: s3://BUCKET/PREFIX, file:///PATH or http://STORE,http://STORE", NULL, "TSM_POOL",
     &ship.to},
    {0, "replicas", TSM_OPT_COUNT, "N", "copies of each file in different stores (default 2)",
     "1..100", NULL, &ship.replicas},
    {0, "cluster-key", TSM_OPT_STRING, "FILE", "the key that the stores have, too", NULL, NULL,
     &ship.key_file},
    {0, "evict", TSM_OPT_FLAG, NULL, "also free the disk of what the pool has; it still answers",
     NULL, NULL, &ship.evict},
    {0, "older-than", TSM_OPT_DURATION, "DURATION",
     "evict only files whose points are all older (default 7d)", NULL, NULL, &ship.older_than},
    {0, "fetch", TSM_OPT_FLAG, NULL, "bring evicted files back", NULL, NULL, &ship.fetch},
    {0, "newer-than", TSM_OPT_STRING, "TIME", "with --fetch: only files with points since then",
     NULL, NULL, &ship.newer_than},
    {0, "plan", TSM_OPT_FLAG, NULL, "print what would be done, a line for each file", NULL, NULL,
     &ship.plan},
    {0, "run", TSM_OPT_STRING, "FILE", "do what the lines of a plan say; - is stdin", NULL, NULL,
     &ship.run},
    {0, "take-over", TSM_OPT_FLAG, NULL, "the pool belongs to this directory from now on", NULL,
     NULL, &ship.take_over},
    {0, "backup", TSM_OPT_STRING, "NAME", "make a backup, or renew the one with this name", NULL,
     NULL, &ship.backup},
    {0, "restore", TSM_OPT_STRING, "NAME", "make the new directory -d from a backup", NULL, NULL,
     &ship.restore},
    {0, "forget", TSM_OPT_STRING, "NAME", "delete a backup, and what no other one needs", NULL,
     NULL, &ship.forget},
    {0, "list", TSM_OPT_FLAG, NULL, "print the backups: name, time, files, bytes", NULL, NULL,
     &ship.list},
    {0, "check", TSM_OPT_FLAG, NULL, "print what the pool lacks of its backups and of -d", NULL,
     NULL, &ship.check},
    {0, "read", TSM_OPT_FLAG, NULL, "with --check: also read every object", NULL, NULL, &ship.read},
    {0, "endpoint", TSM_OPT_STRING, "URL", "address of the object store (default: Amazon's)", NULL,
     "AWS_ENDPOINT_URL", &ship.endpoint},
    {0, "region", TSM_OPT_STRING, "NAME", "region of the bucket (default us-east-1)", NULL, NULL,
     &ship.region},
    {0, "path-style", TSM_OPT_FLAG, NULL, "the bucket is in the path, not in the host's name", NULL,
     NULL, &ship.path_style},
    {0, "profile", TSM_OPT_STRING, "NAME", "take the keys from this part of ~/.aws/credentials",
     NULL, NULL, &ship.profile},
    {0, "io-limit", TSM_OPT_SIZE, "SIZE", "send or receive at most so much per second", "0, 1K..",
     NULL, &ship.io_limit},
    TSM_OPT_CA_FILE(&ship.common),
    TSM_OPT_INSECURE(&ship.common),
    TSM_OPT_CONFIG(&ship.common),
    TSM_OPT_SUMMARY(&ship.common),
    TSM_OPT_QUIET(&ship.common),
    TSM_OPT_VERBOSE(&ship.common),
};

static const struct tsm_program program = {
    .name = "tsm-ship",
    .synopsis = "--to URL [OPTION]...",
    .summary = "Send finished files of a data directory to an S3-compatible bucket, a folder or\n"
               "stores ('tsm-raftd --role store'), and free the disk; queries still see them.\n"
               "Keep backups there, too. Only files that are not there yet are uploaded. Other\n"
               "programs may work meanwhile.",
    .details = "examples:\n"
               "  tsm-ship -d data --to s3://bucket/plant --evict --older-than 30d\n"
               "  tsm-ship -d data --to s3://bucket/plant --evict --plan | grep db1 |\n"
               "    tsm-ship -d data --to s3://bucket/plant --run -\n"
               "  tsm-ship -d data --fetch --newer-than 2024-01-01\n"
               "  tsm-ship -d data --to s3://bucket/plant --backup monday\n"
               "  tsm-ship --to s3://bucket/plant --list\n"
               "  tsm-ship --to s3://bucket/plant --restore monday -d new\n"
               "\n"
               "The keys are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a profile.\n"
               "\n"
               "exit status: 0 done, 1 failed, 2 wrong usage, 5 something is damaged or missing,\n"
               "75 try again later: the pool does not answer, or another run works on it\n",
    .options = options,
    .noptions = sizeof options / sizeof *options,
    .common = &ship.common,
};

static void check_options(void)
{
    int commands = !!ship.backup + !!ship.restore + !!ship.forget + ship.list + ship.check +
                   ship.fetch + !!ship.run;
    if (!ship.to && !ship.fetch)
        tsm_usage(&program, "no pool: use option --to");
    if (commands > 1)
        tsm_usage(&program, "--backup, --restore, --forget, --list, --check, --fetch and --run "
                            "exclude each other");
    if (ship.evict && commands)
        tsm_usage(&program, "option --evict goes with an upload only");
    if (ship.plan && commands > ship.fetch)
        tsm_usage(&program, "option --plan is for uploads, --evict and --fetch");
    if (ship.newer_than && !ship.fetch)
        tsm_usage(&program, "option --newer-than needs --fetch");
    const char *name = ship.backup ? ship.backup : ship.restore ? ship.restore : ship.forget;
    if (name && !*name)
        tsm_usage(&program, "the name of a backup must not be empty");
    if (ship.read && !ship.check)
        tsm_usage(&program, "option --read needs --check");
    if (ship.restore && !ship.common.data)
        tsm_usage(&program, "option --restore needs a new directory: use option -d");
    if ((ship.backup || ship.fetch || ship.run) && !ship.common.data)
        ship.common.data = "./tsm-data";
    if (!commands && !ship.common.data)
        tsm_usage(&program, "no data directory: use option -d");
}

int main(int argc, char **argv)
{
    tsm_program_start();
    int first = tsm_options_parse(&program, argc, argv);
    if (first < argc)
        tsm_usage(&program, "unexpected operand '%s'", argv[first]);
    check_options();
    tsm_stop_on_signals(on_signal);
    signal(SIGPIPE, SIG_IGN); /* a reader of our messages may go away */
    ship.program = &program;
    ship.fs = &tsm_fs_posix;

    struct tsm_err err = {0};
    int rc = tsm_ship_start(&ship, &err);
    if (rc == TSM_OK)
        rc = ship.fetch     ? tsm_ship_fetch(&ship, &err)
             : ship.run     ? tsm_ship_run(&ship, &err)
             : ship.restore ? tsm_ship_restore(&ship, &err)
             : ship.forget  ? tsm_ship_forget(&ship, &err)
             : ship.list    ? tsm_ship_list(&ship, &err)
             : ship.check   ? tsm_ship_check(&ship, &err)
                            : tsm_ship_backup(&ship, &err);
    tsm_progress_clear(&ship.progress);
    int status = ship.totals.different ? TSM_EXIT_CORRUPT
                 : ship.totals.delayed ? TSM_EXIT_LATER
                                       : TSM_EXIT_OK;
    if (rc != TSM_OK) {
        tsm_complain(&program, "%s%s", err.msg,
                     rc == TSM_ESTOP ? "; the same command goes on where this one has ended" : "");
        status = tsm_exit_status(rc);
    }
    if (tsm_output_close(&ship.out, &err) != TSM_OK && rc == TSM_OK) {
        tsm_complain(&program, "%s", err.msg);
        status = TSM_EXIT_FAILED;
    }
    tsm_ship_summary(&ship);
    tsm_ship_end(&ship);
    return status;
}
