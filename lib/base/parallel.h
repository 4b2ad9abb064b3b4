/*
 * base/parallel.h: runs a list of tasks on several threads, and takes their results in order.
 *
 * work() runs on any thread, for several tasks at once. emit() also runs on any thread, but for one
 * task at a time, in the order of the task numbers. So that memory stays bounded, a task is not
 * started when it is more than `ahead` tasks in front of the next one to emit. The first failure of
 * work() or emit() stops the run: tasks that have started still end, and its code and message are
 * returned.
 */
#ifndef TSM_BASE_PARALLEL_H
#define TSM_BASE_PARALLEL_H

#include <stddef.h>

#include "base/err.h"

struct tsm_parallel {
    unsigned jobs; /* threads; 1 runs everything in the caller's thread */
    size_t tasks;  /* number of tasks */
    size_t ahead;  /* 0: four per thread */
    void *ctx;
    /* *slot is this task's own pointer. It is NULL at first, work() sets it, and emit() frees what
     * it points to. When an error has stopped the run, drop() gets the slots of tasks that were
     * worked on and never emitted. thread is 0 … jobs-1. */
    int (*work)(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err);
    int (*emit)(void *ctx, size_t task, void *slot, struct tsm_err *err); /* may be NULL */
    void (*drop)(void *ctx, void *slot);                                  /* may be NULL */
};

int tsm_parallel_run(const struct tsm_parallel *p, struct tsm_err *err);

#endif
