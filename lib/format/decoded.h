/* format/decoded.h: what the decoders of Graphite, collectd and OpenTSDB share: their result, which
 * is line protocol with nanoseconds, and Go's way to split a line into words. */
#ifndef TSM_FORMAT_DECODED_H
#define TSM_FORMAT_DECODED_H

#include "format/line.h"

enum { TSM_DECODED_LINE_MAX = 65536 }; /* bytes in a line of input, without the newline */
#define TSM_DECODED_TOO_LONG "the line is longer than 64 KiB"

/* Decoders add to it. Zeroed, it is empty. The owner releases `lines`. */
struct tsm_decoded {
    struct tsm_buf lines;
    uint64_t nans; /* values that were skipped: senders use NaN for "no value" */
    uint64_t rejected;
    struct tsm_err why; /* of the first rejection */
};

/* Appends a point whose fields are finite floats. Returns why it cannot, or NULL. As in influxd,
 * the measurement counts as escaped already. The tags need no order, but distinct names. */
const char *tsm_decoded_add(struct tsm_decoded *d, struct tsm_series series,
                            const struct tsm_field *fields, size_t n, int64_t time);
/* Counts input that is rejected. The message quotes the beginning of `input`. */
void tsm_decoded_reject(struct tsm_decoded *d, struct tsm_str input, const char *cause);
/* Puts such a message into err, and returns code. */
int tsm_decoded_refuse(struct tsm_str input, const char *cause, int code, struct tsm_err *err);

/* Takes the next word off *rest. Unicode's white space separates words. False: there is none. */
bool tsm_next_word(struct tsm_str *rest, struct tsm_str *word);
/* Takes the next part off *rest. Parts may be empty. After the last one rest->p is NULL. */
bool tsm_next_part(struct tsm_str *rest, char mark, struct tsm_str *part);
bool tsm_is_nan_word(struct tsm_str word);

#endif
