/* table/csv/layout.h: finds how a file is written: line end, separator, and the header. */
#ifndef TSM_TABLE_CSV_LAYOUT_H
#define TSM_TABLE_CSV_LAYOUT_H

#include "base/err.h"
#include "table/csv/record.h"
#include "table/options.h"

struct tsm_csv_layout {
    /* What the reader of the file has converted; the caller sets them. */
    bool cr;     /* line ends */
    size_t most; /* columns that there is memory for; 0: any number */
    bool json;   /* true for JSON lines, which leave the following members zero */

    struct tsm_csv_shape shape;
    bool excel;     /* it begins with a byte order mark, and lines end in CR LF */
    uint64_t skip;  /* lines before the header */
    bool units;     /* lines of words below the header count as part of it */
    uint64_t lines; /* up to the end of the header */
    size_t header;  /* offset of the header's record */
    size_t rows;    /* offset of what follows it */
};

/* '\r' when lines end in that alone, else '\n'; 0: the text does not tell yet. */
char tsm_csv_line_end(struct tsm_str text, bool complete);
/* text begins the file, and has '\n' as its line end. complete: no more will come, or is wanted.
 * TSM_EBUSY: more is needed, as no row has come. TSM_EUSAGE: an option is. */
int tsm_csv_find_layout(const struct tsm_csv_options *opt, struct tsm_str text, bool complete,
                        struct tsm_csv_layout *layout, struct tsm_err *err);

/* The error for a header with more columns than `most`. */
int tsm_csv_refuse_width(size_t most, struct tsm_err *err);

#endif
