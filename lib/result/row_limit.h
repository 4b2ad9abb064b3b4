/*
 * result/row_limit.h: where influxd's max-row-limit cuts an answer, and when influxd marks it as
 * partial.
 *
 * influxd makes its answer of pieces. A piece has rows of one series, at most 10000. influxd stops
 * after the piece that reaches the limit, and cuts that piece. The series is marked as partial when
 * rows of it are missing. The statement is marked as partial when it has more pieces after that,
 * but not if that piece was the first one: influxd clears that mark, but in the wrong place.
 */
#ifndef TSM_RESULT_ROW_LIMIT_H
#define TSM_RESULT_ROW_LIMIT_H

#include <stdint.h>

enum { TSM_LIMIT_PIECE = 10000 };

struct tsm_row_limit {
    uint64_t limit; /* 0: none */
    uint64_t rows;  /* written */
    uint64_t piece; /* rows of the present piece */
    bool pieces;    /* the statement's answer is in pieces (SELECT) */
    bool later;     /* the present piece is not the first */
    bool any;       /* there is a piece */
};

enum tsm_limit_says {
    TSM_LIMIT_WRITE,
    TSM_LIMIT_SKIP, /* the row is cut off, but the caller must go on to the end of the piece */
    TSM_LIMIT_STOP,
    TSM_LIMIT_STOP_PARTIAL, /* the same, and the statement is marked as partial */
};

static inline bool tsm_limit_reached(const struct tsm_row_limit *l)
{
    return l->limit && l->rows >= l->limit;
}

static inline void tsm_limit_statement(struct tsm_row_limit *l, bool pieces)
{
    l->pieces = pieces;
    l->later = l->any = false;
    l->piece = 0;
}

static inline enum tsm_limit_says tsm_limit_stop(const struct tsm_row_limit *l)
{
    return l->pieces && l->later ? TSM_LIMIT_STOP_PARTIAL : TSM_LIMIT_STOP;
}

static inline enum tsm_limit_says tsm_limit_series(struct tsm_row_limit *l)
{
    if (tsm_limit_reached(l))
        return tsm_limit_stop(l);
    l->later = l->any;
    l->any = true;
    l->piece = 0;
    return TSM_LIMIT_WRITE;
}

static inline enum tsm_limit_says tsm_limit_row(struct tsm_row_limit *l)
{
    if (l->piece == TSM_LIMIT_PIECE) {
        if (tsm_limit_reached(l))
            return tsm_limit_stop(l);
        l->later = true;
        l->piece = 0;
    }
    l->piece++;
    if (tsm_limit_reached(l))
        return l->pieces && l->later ? TSM_LIMIT_SKIP : TSM_LIMIT_STOP;
    l->rows++;
    return TSM_LIMIT_WRITE;
}

#endif
