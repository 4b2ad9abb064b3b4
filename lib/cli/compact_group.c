/* cli/compact_group.c: tsm-compact beside a daemon that has peers: all of them run the
 * compactions. */
#include <inttypes.h>
#include <stdio.h>

#include "base/time.h"
#include "base/wait.h"
#include "cli/compact.h"
#include "cli/server.h"
#include "store/compact/compaction_report.h"
#include "base/banned.h"

#define PATIENCE (3 * TSM_SEC)  /* for a daemon that says whether it has peers */
#define SETTLING (20 * TSM_SEC) /* for a member that takes over the files of its group */

static int ask(struct tsm_compact *c, struct tsm_str line, struct tsm_buf *answer,
               struct tsm_response *head, struct tsm_err *err)
{
    char max_file[24], io_limit[24];
    snprintf(max_file, sizeof max_file, "%" PRIu64, c->max_file);
    snprintf(io_limit, sizeof io_limit, "%" PRIu64, c->io_limit);
    struct tsm_client_parameter parameters[] = {{"max-file", tsm_str_of(max_file)},
                                                {"io-limit", tsm_str_of(io_limit)}};
    struct tsm_client_request r = {.path = "/cluster/compact",
                                   .parameters = parameters,
                                   .nparameters = 2,
                                   .body = line,
                                   .otherwise = TSM_EIO,
                                   .response = head};
    int rc = tsm_client_call(c->group, &r, answer, err);
    if (head->code == TSM_EBUSY)
        rc = err->code = TSM_ELOCKED;
    return rc;
}

static int connect_daemon(struct tsm_compact *c, int64_t timeout, struct tsm_err *err)
{
    struct tsm_client_options opt = {.stop = c->stop, .timeout = timeout};
    tsm_client_free(c->group);
    return tsm_server_client(&c->common, &opt, &c->group, err);
}

/* Compacting without the group does no harm. So whoever cannot be asked, or does not answer, is not
 * waited for: the members compare their files later. */
int tsm_compact_find_group(struct tsm_compact *c, struct tsm_err *err)
{
    struct tsm_response head = {0};
    int rc = connect_daemon(c, PATIENCE, err);
    if (rc == TSM_OK && c->group)
        rc = ask(c, tsm_str(NULL, 0), NULL, &head, err);
    c->beside_daemon = head.code == TSM_EMOVED;
    if (rc == TSM_OK && head.status == 204)
        return connect_daemon(c, 0, err);
    tsm_client_free(c->group);
    c->group = NULL;
    return rc == TSM_ESTOP ? rc : TSM_OK;
}

bool tsm_compact_await_files(struct tsm_compact *c)
{
    const struct tsm_client_request r = {.path = "/cluster/compact?settled=1"};
    struct tsm_err err;
    int64_t until = tsm_monotonic() + SETTLING;
    int rc;
    while ((rc = tsm_client_call(c->group, &r, NULL, &err)) == TSM_EBUSY &&
           tsm_monotonic() < until && !atomic_load(c->stop))
        tsm_sleep(50 * TSM_MSEC, c->stop);
    if (rc != TSM_OK)
        tsm_complain(c->program, "the group may undo this run, so repeat it later: %s", err.msg);
    return rc == TSM_OK;
}

int tsm_compact_ask_group(struct tsm_compact_shard *s, const struct tsm_compaction *item,
                          struct tsm_err *err)
{
    struct tsm_buf line = {0}, answer = {0};
    struct tsm_response head = {0};
    tsm_compaction_print(&line, item);
    int rc = ask(s->c, tsm_str((char *)line.data, line.len - 1), &answer, &head, err);
    if (rc == TSM_OK)
        rc = tsm_compaction_report_read(tsm_buf_view(&answer), &s->run.figures, err);
    tsm_buf_release(&line);
    tsm_buf_release(&answer);
    return rc;
}
