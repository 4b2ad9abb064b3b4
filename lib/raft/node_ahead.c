/*
 * raft/node_ahead.c: a thread that reads and decodes committed entries ahead of the applier.
 *
 * It fills a ring of slots, each with one run of entries. Only the applier sets it going, and it
 * rests once it has reached the last committed entry. So a light load never wakes it.
 */
#include "base/alloc.h"
#include "raft/node_impl.h"
#include "base/banned.h"

enum {
    SLOT_BYTES = 64 << 10, /* of entries, unless one alone has more */
    WORTH_BYTES = 4 << 10, /* a smaller run does not pay for waking a thread */
};

/* Releases the mutex while it works. */
static void fill_slot(struct tsm_raft_node *n, unsigned number)
{
    struct tsm_raft_slot *s = &n->ahead.slots[number];
    uint64_t first = n->ahead.next, committed = n->committed;
    pthread_mutex_unlock(&n->mutex);
    s->code = tsm_raft_log_read(n->log, first, SLOT_BYTES, &s->run, &s->err);
    s->last = s->code == TSM_OK ? first + s->run.n - 1 : first;
    s->last = s->last < committed ? s->last : committed; /* later entries may still change */
    TSM_GROW(s->decoded, s->run.n, s->cap);
    pthread_mutex_lock(&n->mutex);
    for (size_t i = 0, calls = 0; s->code == TSM_OK && first + i <= s->last; i++) {
        struct tsm_raft_log_entry e = s->run.entries[i];
        s->decoded[i] = NULL;
        if (tsm_raft_pending_is_ours(&n->pending, &e) || !tsm_raft_to_command(&e))
            continue;
        pthread_mutex_unlock(&n->mutex);
        s->decoded[i] = n->machine.decode(n->machine.ctx, number, calls++ == 0, e.p, e.len);
        pthread_mutex_lock(&n->mutex);
    }
    n->ahead.next = s->last + 1;
    n->ahead.filled++;
}

static void *ahead_main(void *node)
{
    struct tsm_raft_node *n = node;
    struct tsm_raft_ahead *a = &n->ahead;
    pthread_mutex_lock(&n->mutex);
    while (!n->closing) {
        if (a->next <= n->given) /* the applier does not read the entries of this node */
            a->next = n->given + 1;
        a->reads &= a->next <= n->committed && a->filled - a->freed < TSM_RAFT_SLOTS;
        pthread_cond_signal(&a->turn);
        if (a->reads)
            fill_slot(n, a->filled % TSM_RAFT_SLOTS);
        else
            pthread_cond_wait(&a->turn, &n->mutex);
    }
    pthread_mutex_unlock(&n->mutex);
    return NULL;
}

const struct tsm_raft_slot *tsm_raft_ahead_find(struct tsm_raft_node *n, uint64_t index)
{
    struct tsm_raft_ahead *a = &n->ahead;
    bool worth = a->foreign_bytes >= WORTH_BYTES && n->machine.decode;
    if (!a->thread.runs && (!worth || tsm_job_start(&a->thread, ahead_main, n, NULL) != TSM_OK))
        return NULL;
    for (;;) {
        for (; a->freed < a->filled && a->slots[a->freed % TSM_RAFT_SLOTS].last < index; a->freed++)
            a->foreign_bytes = 0;
        if (worth && a->next <= n->committed && a->filled - a->freed < TSM_RAFT_SLOTS) {
            a->reads = true;
            pthread_cond_signal(&a->turn);
        }
        if (a->freed < a->filled)
            return &a->slots[a->freed % TSM_RAFT_SLOTS];
        if (!a->reads)
            return NULL;
        pthread_cond_wait(&a->turn, &n->mutex);
    }
}

void tsm_raft_ahead_drop(struct tsm_raft_node *n)
{
    struct tsm_raft_ahead *a = &n->ahead;
    while (a->reads)
        pthread_cond_wait(&a->turn, &n->mutex);
    a->next = a->filled = a->freed = a->foreign_bytes = 0;
}

void tsm_raft_ahead_release(struct tsm_raft_ahead *a)
{
    pthread_cond_signal(&a->turn);
    tsm_job_stop(&a->thread);
    pthread_cond_destroy(&a->turn);
    for (size_t i = 0; i < TSM_RAFT_SLOTS; i++) {
        tsm_raft_run_release(&a->slots[i].run);
        tsm_free((void *)a->slots[i].decoded);
    }
}
