/*
 * store/engine/load.h: loads input files into an engine or a server. Reads them in pieces of whole
 * lines, parses the pieces on several threads, and writes the points in the order of the input.
 */
#ifndef TSM_STORE_LOAD_H
#define TSM_STORE_LOAD_H

#include <stdatomic.h>

#include "store/disk/checkpoint.h"
#include "store/engine/engine.h"
#include "table/reader.h"

struct tsm_load_reject {
    const char *file;
    uint64_t line;       /* from 1 */
    struct tsm_str text; /* as it was written, without its end; p NULL: too long to keep */
    const char *cause;   /* influxd's message */
    bool csv;            /* else line protocol, which may have comments */
    bool jsonl;          /* the line is JSON; `csv` is set, too */
    /* What must be written before the line so that it can be loaded again: the header of a CSV
     * file, or comments that name the database and policy (format/import_line.h). May be empty. */
    struct tsm_str header;
};

struct tsm_load_progress {
    uint64_t bytes;       /* of text, decompressed */
    uint64_t input_bytes; /* of the input files, as they are */
    uint64_t input_total; /* of all of them; 0 when some are not regular files */
    struct tsm_engine_stats engine;
    uint64_t rejected;
};

/* Where the points go. For mark and durable see tsm_engine_mark(). */
struct tsm_load_target {
    void *ctx;
    /* As tsm_engine_write(). An empty batch lets the target do what is due by the clock. */
    int (*write)(void *ctx, const struct tsm_points *batch, tsm_reject_fn *reject, void *reject_ctx,
                 struct tsm_err *err);
    /* From now on points go to this database and policy (rp empty: the default). They are created
     * when they are missing. */
    int (*use)(void *ctx, struct tsm_str database, struct tsm_str rp, struct tsm_err *err);
    uint64_t (*mark)(void *ctx);
    uint64_t (*durable)(void *ctx);
    void (*stats)(void *ctx, struct tsm_engine_stats *st);
};
struct tsm_load_target tsm_load_into_engine(struct tsm_engine *e);

struct tsm_load_options {
    char *const *paths; /* "-" is stdin */
    size_t npaths;      /* 0: stdin */
    /* The database and policy at the beginning. Comments in a file may name others
     * (format/import_line.h). Without one, CSV goes to a database that has the name of the first
     * such file. */
    struct tsm_str database, rp;
    bool csv, jsonl; /* at most one is set; the members for CSV also apply to JSON lines */
    /* Without these, a file has the format that its name says, unless it has line protocol. */
    bool csv_by_name;
    struct tsm_csv_options csv_options;
    /* Calls tsm_csv_known_add() for the names in a measurement; if that is empty, in all. The
     * thread that writes calls it. May be NULL. */
    void (*describe)(void *ctx, struct tsm_str database, struct tsm_str measurement,
                     struct tsm_csv_known *known);
    /* Reads stored rows, as tsm_csv_known.fetch does, in the same thread. describe() needs it. */
    int (*fetch)(void *ctx, struct tsm_str database, const struct tsm_csv_request *request,
                 struct tsm_err *err);
    bool stores; /* the target is a database that keeps the points */
    /* Also gets the hint at the precision of line protocol. */
    void (*csv_news)(void *ctx, enum tsm_csv_news news, const char *message); /* may be NULL */
    bool limit_strings; /* format/string_limit.h */
    /* A table is named after its file. This name is for input without one, and may be empty. */
    struct tsm_str pipe_measurement;
    /* Of timestamps in line protocol: tsm_precision_unit(). Lines without a timestamp get the time
     * at which they were read, in whole units. */
    int64_t unit;
    unsigned jobs;
    size_t memory; /* for text and points that are being worked on */
    /* When this becomes true, nothing more is read, and everything read so far is written. May be
     * NULL. */
    const atomic_bool *stop;
    /* Says where to begin, and gets how far the input is durable. May be NULL. */
    struct tsm_checkpoint *checkpoint;
    /* Called before the checkpoint is saved: makes durable what reject() has written. May be
     * NULL. */
    int (*sync_rejects)(void *ctx, struct tsm_err *err);
    /* Gets messages for the user. Any thread may call it. May be NULL. */
    void (*warn)(void *ctx, const char *message);
    /* Gets the rejected lines, in the order of the input. Any thread may call it, but only one at a
     * time. */
    int (*reject)(void *ctx, const struct tsm_load_reject *r, struct tsm_err *err);
    /* Runs a statement from between "# DDL" and "# DML". If it fails, the line is rejected with the
     * message. */
    int (*statement)(void *ctx, struct tsm_str text, struct tsm_err *err);
    void (*progress)(void *ctx, const struct tsm_load_progress *p); /* may be NULL */
    void *ctx;
};

struct tsm_load_result {
    uint64_t bytes;    /* of text */
    uint64_t rejected; /* lines */
    bool stopped;
    bool no_room; /* stopped because the disk was full: the rest was not loaded */
    char *file;   /* the last input (tsm_free), and how many of its lines were written */
    uint64_t lines;
    char *csv_database; /* where CSV went for want of a database; else NULL */
};

enum tsm_load_format { TSM_LOAD_LINE, TSM_LOAD_CSV, TSM_LOAD_JSONL };

/* Returns the format that the options or the file's suffix suggest. *stem: the name without its
 * folders and suffixes. */
enum tsm_load_format tsm_load_format_of(const struct tsm_load_options *opt, const char *path,
                                        struct tsm_str *stem);

/* Writes all points; afterwards the caller syncs the target. *result is filled also after a
 * failure. */
int tsm_load_run(const struct tsm_fs *fs, const struct tsm_load_target *target,
                 const struct tsm_load_options *opt, struct tsm_load_result *result,
                 struct tsm_err *err);
void tsm_load_result_release(struct tsm_load_result *r);

#endif
