/* tests/fuzz/fuzz_opentsdb.c: the input is decoded as a body of /api/put, and line by line. */
#include "decoded.h"
#include "format/opentsdb.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct tsm_str text = tsm_str((const char *)p, n);
    struct tsm_decoded out = {0};
    struct tsm_err err;
    (void)tsm_opentsdb_decode_json(text, &out, &err);
    (void)check_decoded(&out);
    for (struct tsm_str line; tsm_next_part(&text, '\n', &line);) {
        out = (struct tsm_decoded){0};
        for (int i = 0; i < 2; i++)
            tsm_opentsdb_decode_line(line, &out);
        check_two_outcomes(&out);
    }
    return 0;
}
