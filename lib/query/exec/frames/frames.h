/*
 * query/exec/frames/frames.h: the rows of one measurement in the order of their arrival, held in
 * columns. A query of a text file aggregates these, which spares it the memtable.
 *
 * A frame has up to TSM_BATCH_ROWS rows. Frames beyond the memory go to a temporary file. Rows of
 * the same series and time stay separate rows.
 */
#ifndef TSM_QUERY_FRAMES_H
#define TSM_QUERY_FRAMES_H

#include "format/field_numbers.h"
#include "format/line.h"
#include "query/exec/source.h"

struct tsm_frames {
    /*
     * Answers a SELECT whose functions have accumulators. For any other it sets `refused` and
     * fails, before it has given anything. The rows must then be stored in an engine.
     */
    struct tsm_select_source source; /* first */
    bool refused;

    struct tsm_str measurement;
    struct tsm_frame_series {
        struct tsm_str key;
        uint64_t hash;
        struct tsm_series parsed;
    } * series;
    size_t nseries, capseries;
    struct tsm_frame_field {
        struct tsm_str name;
        enum tsm_type type;
        struct tsm_frame_stage *stage;
    } * fields;
    size_t nfields, capfields;
    int64_t last; /* the latest time */
    struct tsm_frame *all;
    size_t n, cap;

    /* For frames.c alone. */
    size_t memory;
    uint8_t *block; /* the frames in memory take `bytes` of its `room` */
    size_t bytes, room;
    struct tsm_map keys;
    struct tsm_field_numbers numbers;
    struct tsm_arena arena;
    struct tsm_frame_rows *rows;
    struct tsm_buf packed;
    int fd;
    uint64_t filed; /* bytes in the temporary file */
};

struct tsm_frames *tsm_frames_new(size_t memory);
void tsm_frames_free(struct tsm_frames *f); /* NULL is allowed */
/* Adds points. *taken is less than their number if the next has another measurement, or another
 * type in a field, or if the series and fields outgrow the memory. */
int tsm_frames_add(struct tsm_frames *f, const struct tsm_points *points, size_t *taken,
                   struct tsm_err *err);
/* Ends the last frame. Call it before any is read. */
int tsm_frames_finish(struct tsm_frames *f, struct tsm_err *err);

/* One frame as it is read. A zeroed one is ready; each thread needs its own. */
struct tsm_frame_view {
    size_t n;
    const int64_t *t;
    const uint32_t *series;
    struct tsm_cells *columns; /* for each field; of type TSM_NONE if no row has a value */
    struct tsm_buf read;
    struct tsm_arena arena;
};

int tsm_frames_read(const struct tsm_frames *f, size_t frame, struct tsm_frame_view *v,
                    struct tsm_err *err);
void tsm_frame_view_release(struct tsm_frame_view *v);
/* Replaces the points by the rows of a view, from which they borrow. */
void tsm_frame_points(const struct tsm_frames *f, const struct tsm_frame_view *v,
                      struct tsm_points *points);
/* Gives back the memory of the frames before this one, which will not be read again. */
void tsm_frames_drop(struct tsm_frames *f, size_t frame);
/* Appends one point that has each tag and field, at the latest time. There must be rows. */
void tsm_frames_outline(const struct tsm_frames *f, struct tsm_points *points);

/* frames_source.c: sets f->source. */
void tsm_frames_serve(struct tsm_frames *f);
/* Returns the names of all tags, ascending, in the arena. */
struct tsm_str *tsm_frames_tags(const struct tsm_frames *f, struct tsm_arena *arena, size_t *n);

#endif
