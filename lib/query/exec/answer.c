/*
 * query/exec/answer.c: the output of the outermost SELECT. It gives series and their rows to a
 * sink.
 */
#include "query/exec/operator.h"

#include "base/alloc.h"
#include "base/banned.h"

struct answer {
    struct tsm_select_output output; /* first */
    struct tsm_sink *sink;
    struct tsm_series_head head;
    bool begun; /* the sink has got the head; a series without rows is not shown */
};

static uint32_t name_series(struct tsm_select_output *o, const struct tsm_series_head *head)
{
    ((struct answer *)o)->head = *head;
    return 0;
}

static int take(struct tsm_select_output *o, const struct tsm_batch *b, struct tsm_err *err)
{
    struct answer *a = (struct answer *)o;
    struct tsm_printed p = b->printed;
    if (p.text)
        a->head.printed = tsm_str((const char *)p.text->data + p.at[0], p.at[1] - p.at[0]);
    int code = a->begun ? TSM_OK : tsm_sink_series_begin(a->sink, &a->head, err);
    a->begun = true;
    a->head.printed.n = 0;
    if (!code && p.text)
        return a->sink->printed_rows(a->sink, p, b->n, err);
    return code ? code : a->sink->rows(a->sink, &(struct tsm_rows){b->n, b->columns}, err);
}

static int end_series(struct tsm_select_output *o, struct tsm_err *err)
{
    struct answer *a = (struct answer *)o;
    bool begun = a->begun;
    a->begun = false;
    return begun ? tsm_sink_series_end(a->sink, err) : TSM_OK;
}

static void answer_free(struct tsm_select_output *o)
{
    tsm_free(o);
}

struct tsm_select_output *tsm_answer_new(struct tsm_sink *sink)
{
    struct answer *a = tsm_calloc(1, sizeof *a);
    a->output = (struct tsm_select_output){
        .series = name_series, .take = take, .end_series = end_series, .free = answer_free};
    a->sink = sink;
    a->output.prints = a->output.unchanged = sink->printer ? sink : NULL;
    return &a->output;
}
