/* tests/unit/one_node.h: starts and stops a data node. */
#ifndef TEST_ONE_NODE_H
#define TEST_ONE_NODE_H

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "cluster/data_node.h"
#include "temp_dir.h"

#undef stop /* a macro of cmocka 2 */

static const struct tsm_fs *node_fs = &tsm_fs_posix;
static struct tsm_data_node *node;
static struct tsm_service *service;
static size_t entry_max, pending, log_bytes;
static int64_t retention_interval, flush_interval, compact_interval, future_limit;
static bool flush_patient;
static char told[8192];
static pthread_mutex_t telling = PTHREAD_MUTEX_INITIALIZER;

static void on_log(void *ctx, const char *message)
{
    (void)ctx;
    pthread_mutex_lock(&telling);
    size_t n = strlen(told);
    snprintf(told + n, sizeof told - n, "%s\n", message);
    pthread_mutex_unlock(&telling);
}

static int open_node(struct tsm_err *err)
{
    struct tsm_data_node_options opt = {
        .fs = node_fs,
        .dir = temp_dir,
        .memory = 32 << 20,
        .log_bytes = log_bytes,
        .pending = pending,
        .entry_max = entry_max,
        .retention_interval = retention_interval,
        .flush_interval = flush_interval,
        .flush_patient = flush_patient,
        .compact_interval = compact_interval,
        .future_limit = future_limit,
        .jobs = 1,
        .log = on_log,
    };
    told[0] = '\0';
    int rc = tsm_data_node_open(&opt, &node, err);
    service = rc == TSM_OK ? tsm_data_node_service(node) : NULL;
    return rc;
}

static void start(void)
{
    struct tsm_err err = {0};
    if (open_node(&err) != TSM_OK)
        fail_msg("%s", err.msg);
}

static void stop(void)
{
    struct tsm_err err = {0};
    int rc = tsm_data_node_close(node, &err);
    node = NULL;
    if (rc != TSM_OK)
        fail_msg("%s", err.msg);
}

static int setup(void **state)
{
    entry_max = pending = log_bytes = 0;
    retention_interval = flush_interval = compact_interval = future_limit = 0;
    flush_patient = false;
    return make_temp(state);
}

static int teardown(void **state)
{
    if (node)
        tsm_data_node_close(node, NULL);
    node = NULL;
    return remove_temp(state);
}

#endif
