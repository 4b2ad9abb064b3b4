/*
 * table/reader.h: reads a CSV file into the same batches as line protocol.
 *
 * What the options leave open is decided from a sample, in two steps. table/csv/layout.h finds how
 * the text is cut into rows. This object then finds the time, and a type for each field.
 *
 * Some decisions come later: the type of a column that was empty so far, or of a new measurement,
 * and the columns of a further header. So a piece of text is read in two steps, too. Any thread
 * parses it by what is decided so far. One thread settles the pieces in their order: it makes the
 * decisions that are due, and parses again what they concern.
 *
 * The same interface reads JSON lines (table/json/json.h).
 */
#ifndef TSM_TABLE_READER_H
#define TSM_TABLE_READER_H

#include "format/line.h"
#include "table/columns/known.h"
#include "table/csv/layout.h"
#include "table/series/clash.h"

enum tsm_csv_news {
    TSM_CSV_DECIDED, /* the options that say what was decided, quoted for a shell */
    TSM_CSV_REMARK,  /* belongs to those: what no option says, such as the lines that are no rows */
    TSM_CSV_FIRST,   /* the file begins a measurement; what was detected, or an empty message */
    TSM_CSV_HINT,    /* an option may not be as the user wants it */
    TSM_CSV_FAILURE, /* because of an option nothing was loaded */
    TSM_CSV_REMEDY,  /* what would load rows that were rejected, with choices (table/choice.h) */
    TSM_CSV_CLOSED,  /* nothing more is told of this file; the message is empty */
};

/* The file, and where its points go. */
struct tsm_csv_context {
    const char *name;    /* for messages */
    struct tsm_str stem; /* the measurement when nothing else names one; may be empty */
    struct tsm_str tag;  /* tells the file from the others, if the options have a file_tag */
    int64_t now;         /* for rows without a time */
    bool live;           /* they get tsm_csv_part.now instead */
    bool document;       /* the JSON lines were made of documents */
    struct tsm_str rows, remarks; /* of those, as in struct tsm_json_findings */
    bool stores;                  /* the points go into a database, and stay */
    size_t memory;                /* for examining the sample */
    struct tsm_csv_run *run;      /* from tsm_csv_run_for(), for all files of the load */
    struct tsm_csv_known *known;
    void (*tell)(void *ctx, enum tsm_csv_news news, const char *message);
    void *ctx;
};

struct tsm_csv;

/* Makes the checker of rows for the files of a load, or returns NULL if its options need none.
 * alone: the load has one file. */
struct tsm_csv_run *tsm_csv_run_for(const struct tsm_csv_options *opt, struct tsm_csv_known *known,
                                    bool alone, size_t memory);

/* Borrows the options. sample: the whole records after the header that are there; complete: the
 * file has no more. */
struct tsm_csv *tsm_csv_open(const struct tsm_csv_options *opt, const struct tsm_csv_layout *layout,
                             struct tsm_str header, struct tsm_str sample, bool complete,
                             const struct tsm_csv_context *context);
/* Tells what concerns the whole file, unless nothing was settled. NULL is allowed. */
void tsm_csv_close(struct tsm_csv *csv);

enum { TSM_CSV_ODD_SHOWN = 8 };

struct tsm_csv_odd_lines {
    uint64_t passed, rejected;
    uint64_t first;                    /* the number of a rejected one; 0: there is none */
    uint64_t lines[TSM_CSV_ODD_SHOWN]; /* those of the first that were passed over */
};

/* A piece of whole records on its way into points. */
struct tsm_csv_part {
    /* The caller sets these, and zeroes the rest; `notes` may keep its memory. */
    struct tsm_str text;
    int64_t now;
    struct tsm_points *points;
    tsm_reject_fn *reject;     /* lines count from 1 in the piece */
    void (*forget)(void *ctx); /* takes back all calls of reject() */
    void *ctx;

    uint32_t lines;       /* of the piece before text */
    struct tsm_buf notes; /* struct tsm_csv_note for some points */
    struct tsm_csv_outcome {
        uint64_t table, decisions; /* by which it was parsed; table 0: it was not */
        bool undecided;            /* it met a value whose type is open, and stopped */
        bool guessed;              /* it met a word for "no value" in such a column */
        size_t used;               /* of text: up to a further header */
        uint32_t lines;            /* the same */
        uint64_t valueless;
        struct tsm_csv_odd_lines odd[TSM_CSV_ODD_KINDS];
    } outcome;
};

/* Any thread, before tsm_csv_settle(). It only saves that one's time. */
void tsm_csv_parse(struct tsm_csv *csv, struct tsm_csv_part *part);
/* Afterwards the points and rejections are final. They are those of the rows up to the next header.
 * If part->text is not empty then, the caller takes them away and calls again. line: the number of
 * lines of the file before the piece. TSM_EUSAGE: the options do not fit the file, or it is
 * ambiguous. */
int tsm_csv_settle(struct tsm_csv *csv, struct tsm_csv_part *part, uint64_t line,
                   struct tsm_err *err);

/* What must stand before the rows that were settled last so that they can be loaded again, without
 * its last line end. */
struct tsm_str tsm_csv_header(const struct tsm_csv *csv);
/* Whether a later run could go on behind the rows that were settled. It would know neither a
 * further header, nor which half of a repeated hour has come, nor the numbers of duplicates. */
bool tsm_csv_may_resume(const struct tsm_csv *csv);
/* Whether rows were left out that other options would load. A later run must read all again. */
bool tsm_csv_has_failed(const struct tsm_csv *csv);

#endif
