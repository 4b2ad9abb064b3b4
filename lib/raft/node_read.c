/*
 * raft/node_read.c: a member that follows others answers nothing that is outdated.
 *
 * Who asks for a read point waits for a barrier: an empty proposal that went to the log after he
 * had asked. When it comes out here everything that was acknowledged before has come out, too. Only
 * one barrier is on its way at a time; those who come meanwhile share the next one.
 */
#include "base/time.h"
#include "base/wait.h"
#include "raft/node_impl.h"
#include "base/banned.h"

enum { READ_MS = 5000 };

/* Whoever waits begins another one. */
static void on_failed(struct tsm_raft_proposal *p, int code, const char *message)
{
    struct tsm_raft_barrier *b = (struct tsm_raft_barrier *)p;
    (void)code;
    (void)message;
    pthread_mutex_lock(&b->node->mutex);
    b->flies = false;
    pthread_cond_broadcast(&b->node->changed);
    pthread_mutex_unlock(&b->node->mutex);
}

/* It goes in front of all that waits: what waits has not been acknowledged. */
static void begin_barrier(struct tsm_raft_node *n)
{
    struct tsm_raft_queue one;
    n->barrier.begun++;
    n->barrier.flies = true;
    n->barrier.node = n;
    n->barrier.proposal = (struct tsm_raft_proposal){.failed = on_failed};
    tsm_raft_queue_init(&one);
    tsm_raft_queue_push(&one, &n->barrier.proposal);
    tsm_raft_queue_return(&n->waiting, &one);
    pthread_cond_signal(&n->work);
}

void tsm_raft_barrier_reached(struct tsm_raft_node *n, uint64_t index)
{
    n->barrier.flies = false;
    n->barrier.reached = n->barrier.begun;
    n->barrier.index = index;
    pthread_cond_broadcast(&n->changed);
}

static int late(const struct tsm_raft_node *n, struct tsm_err *err)
{
    return n->status.leader ? tsm_err_set(err, TSM_EBUSY, "no majority of the group answers")
                            : tsm_err_set(err, TSM_ENOLEADER, "no member leads the group");
}

int tsm_raft_read_index(struct tsm_raft_node *n, uint64_t *index, struct tsm_err *err)
{
    int64_t left, until = tsm_monotonic() + READ_MS * TSM_MSEC;
    int rc = TSM_OK;
    pthread_mutex_lock(&n->mutex);
    uint64_t mine = n->peers ? n->barrier.begun + 1 : 0; /* a group of one knows it */
    n->watchers++;
    while (rc == TSM_OK && n->barrier.reached < mine) {
        rc = n->leaving ? tsm_err_set(err, TSM_ECLOSING, "shutting down")
                        : tsm_raft_not_writable(n, err);
        if (rc == TSM_OK)
            rc = tsm_raft_check_paused(n, err);
        if (rc == TSM_OK && (left = until - tsm_monotonic()) <= 0)
            rc = late(n, err);
        if (rc != TSM_OK)
            break;
        if (!n->barrier.flies)
            begin_barrier(n);
        tsm_cond_wait_for(&n->changed, &n->mutex, left);
    }
    n->watchers--;
    *index = mine ? n->barrier.index : n->committed;
    pthread_mutex_unlock(&n->mutex);
    return rc;
}

int tsm_raft_wait(struct tsm_raft_node *n, uint64_t index, unsigned timeout_ms, struct tsm_err *err)
{
    int64_t left, until = tsm_monotonic() + timeout_ms * TSM_MSEC;
    int rc = TSM_OK;
    pthread_mutex_lock(&n->mutex);
    n->watchers++;
    while (rc == TSM_OK && n->applied < index) {
        if (n->leaving)
            rc = tsm_err_set(err, TSM_ECLOSING, "shutting down");
        else if (n->unreadable)
            rc = tsm_raft_not_writable(n, err);
        else if ((left = until - tsm_monotonic()) <= 0)
            rc = tsm_err_set(err, TSM_EBUSY, "this member has not caught up");
        else
            tsm_cond_wait_for(&n->changed, &n->mutex, left);
    }
    n->watchers--;
    pthread_mutex_unlock(&n->mutex);
    return rc;
}
