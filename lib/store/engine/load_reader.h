/* store/engine/load_reader.h: reads the input files of a load, in pieces of whole lines. */
#ifndef TSM_STORE_LOAD_READER_H
#define TSM_STORE_LOAD_READER_H

#include "format/input.h"
#include "format/recode.h"
#include "store/disk/checkpoint.h"
#include "store/engine/load.h"
#include "table/decoding.h"
#include "table/json/input.h"

/* An input file; it lives as long as the reader. */
struct tsm_load_file {
    const char *name;
    enum tsm_load_format format; /* as the options, name and content suggest */
    struct tsm_csv *csv;         /* NULL: line protocol; or the writer is done with it */
    struct tsm_str path;         /* absolute; empty without a checkpoint */
    uint64_t lines; /* before the text: the header, and lines that were loaded earlier */
    /* for the text that follows, as an earlier run has found; empty: none */
    struct tsm_str database, rp;
    struct tsm_load_file *next;
};

struct tsm_load_reader {
    const struct tsm_fs *fs;
    const struct tsm_load_options *opt;
    size_t piece;   /* size of a piece, in bytes of text */
    size_t longest; /* the longest line, in bytes */
    size_t next_path;
    struct tsm_input *input; /* the open input, or NULL */
    int fd;                  /* its descriptor */
    bool regular;
    struct tsm_load_file *file;
    struct tsm_load_file *files;       /* all files, the newest first */
    struct tsm_buf carry;              /* text after the last whole line */
    bool skipping;                     /* skips the rest of a line that is too long */
    bool before_header;                /* the header of a CSV file has not been read yet */
    struct tsm_csv_layout layout;      /* of a CSV file; zeroed for line protocol */
    struct tsm_str stem;               /* of the file's name */
    struct tsm_recoder recoder;        /* open if an encoding is given; the text is what it gives */
    struct tsm_csv_text_check check;   /* of the text up to the end of a table's sample */
    bool begun, judged;                /* bytes have come; so have whole lines of line protocol */
    struct tsm_err refusal;            /* of a binary file; code 0: none */
    struct tsm_str csv_database;       /* where CSV goes */
    struct tsm_csv_known known;        /* of that; only for the thread that writes */
    struct tsm_csv_run *run;           /* the rows of the tables so far, or NULL; the same */
    uint64_t text;                     /* bytes of text read or skipped in this file */
    uint64_t whole;                    /* the same, up to the end of the last complete line */
    uint8_t head[TSM_CHECKPOINT_HEAD]; /* the beginning of the text; only with a checkpoint */
    size_t nhead;
    /* where an earlier run ended in this file; zero: there was none */
    struct tsm_checkpoint_place from;
    bool unrecognized;          /* the input may yet turn out to be JSON */
    bool fresh;                 /* carry has text of a pipe that must not wait for more */
    struct tsm_json_input json; /* in use if it has options; the text is what it gives */
    bool skip_file;             /* the same file was in the list before */
    bool stopped;
    atomic_bool quit; /* nobody needs more text */
    uint64_t input_bytes, input_total;
    uint64_t done_bytes; /* bytes of the files before this one */
    struct tsm_arena arena;
};

/* A piece of one file. */
struct tsm_load_piece {
    struct tsm_buf text; /* whole lines */
    struct tsm_load_file *file;
    struct tsm_csv *csv; /* that of the file, as it was then */
    bool first;          /* the first piece of its file */
    /* the place after it, without the number of lines; only with a checkpoint */
    struct tsm_checkpoint_place place;
    bool too_long; /* there was a line that is too long; text is empty */
    int64_t now;   /* when it was read */
    bool end;      /* there are no more */
    int code;      /* reading failed after this piece */
    struct tsm_err err;
    uint64_t input_bytes;
};

/* Checks that all files can be opened. */
int tsm_load_reader_init(struct tsm_load_reader *r, const struct tsm_fs *fs,
                         const struct tsm_load_options *opt, size_t piece, struct tsm_err *err);
/* Fills an empty piece with the next text. When a pipe gives nothing for a while, the piece stays
 * empty, so that the writer can do what is due by the clock. */
void tsm_load_reader_next(struct tsm_load_reader *r, struct tsm_load_piece *p);
void tsm_load_reader_release(struct tsm_load_reader *r);

#endif
