/*
 * store/memory/stage.h: the newest rows of a series, before their values go to its columns.
 *
 * A value that goes straight to its column touches three cache lines, and with thousands of series
 * they are not in the cache. A staged row touches two in all. The columns get the values of many
 * rows at a time, in the order of their arrival, so they end up the same.
 */
#ifndef TSM_STORE_STAGE_H
#define TSM_STORE_STAGE_H

#include <math.h>

#include "format/line.h"
#include "store/memory/column.h"

enum { TSM_STAGE_ROWS = 16, TSM_STAGE_LEAST = 4, TSM_STAGE_FIELDS = 32 }; /* least, most fields */

/* The fields of a series' first columns. None is a string. Series share it. */
struct tsm_row_form {
    uint32_t n;
    const struct tsm_field_def *fields[TSM_STAGE_FIELDS];
};

struct tsm_stage {
    const struct tsm_row_form *form;
    int64_t newest;
    uint64_t step;    /* of the first column, or 0 */
    int32_t gaps;     /* that the rows will open, less those that they fill; an estimate */
    uint32_t shard;   /* of the columns */
    uint32_t n;       /* rows */
    uint64_t cells[]; /* each row: its time, and a value for each field */
};

/* All stages of a memtable. A zeroed struct is ready. */
struct tsm_stages {
    struct tsm_stage **all; /* by their numbers, less 1 */
    size_t n, cap, bytes;
    struct tsm_row_form **forms;
    size_t nforms, capforms;
    int64_t gaps; /* of all, in values */
};

/* Gives the first n columns of a series a stage if that pays. number: of the empty one that it has
 * for another shard, or 0. Returns the number of the one that it has now, or 0. */
uint32_t tsm_stage_begin(struct tsm_stages *all, struct tsm_slab *slab, uint32_t number,
                         const struct tsm_column *columns, uint32_t n, uint32_t shard);
/* Moves its rows to the columns. */
void tsm_stage_empty(struct tsm_stages *all, struct tsm_stage *s, struct tsm_column_memory *m,
                     struct tsm_column *columns);
void tsm_stages_release(struct tsm_stages *all); /* the slab has the stages themselves */

/* Whether these are the fields of the form, in its order. like: fields that are, or NULL. */
bool tsm_row_form_fits(const struct tsm_row_form *form, const struct tsm_field *fields, uint32_t n,
                       const struct tsm_field *like);

static inline uint64_t *tsm_stage_next(struct tsm_stage *s)
{
    return s->cells + (size_t)s->n * (s->form->n + 1);
}

/* Adds a row that fits to a stage that is not full. False: a value is not finite. */
static inline bool tsm_stage_add(struct tsm_stages *all, struct tsm_stage *s, int64_t t,
                                 const struct tsm_field *fields)
{
    enum { FAR = 64 };
    uint64_t *row = tsm_stage_next(s), distance = (uint64_t)t - (uint64_t)s->newest;
    uint32_t n = s->form->n;
    bool finite = true;
    row[0] = (uint64_t)t;
    for (uint32_t i = 0; i < n; i++) {
        finite &= fields[i].type != TSM_FLOAT || isfinite(fields[i].value.f);
        row[i + 1] = fields[i].type == TSM_BOOLEAN ? fields[i].value.b : fields[i].value.u;
    }
    if (!finite)
        return false;
    s->n++;
    if (s->step && distance != s->step && distance) {
        uint64_t steps = distance / s->step;
        int32_t gaps = t < s->newest ? -1 : steps && steps < FAR ? (int32_t)steps - 1 : 0;
        s->gaps += gaps;
        all->gaps += (int64_t)gaps * n;
    }
    s->newest = t > s->newest ? t : s->newest;
    return true;
}

#endif
