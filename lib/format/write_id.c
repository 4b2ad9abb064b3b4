/* format/write_id.c: as text. */
#include "format/write_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/num.h"
#include "base/time.h"
#include "base/banned.h"

uint64_t tsm_write_id_sender(void)
{
    uint64_t sender;
    bool random = getrandom(&sender, sizeof sender, 0) == sizeof sender && sender;
    return random ? sender : (uint64_t)tsm_now();
}

void tsm_write_id_print(const struct tsm_write_id *o, char text[TSM_WRITE_ID_SIZE])
{
    snprintf(text, TSM_WRITE_ID_SIZE, "%" PRIu64 ".%" PRIu64 ".%" PRIu64, o->sender, o->number,
             o->first);
}

bool tsm_write_id_parse(struct tsm_str text, struct tsm_write_id *o)
{
    uint64_t *parts[] = {&o->sender, &o->number, &o->first};
    bool good = true;
    o->watched = false;
    for (size_t i = 0; i < 3; i++) {
        const char *dot = i < 2 && text.n ? memchr(text.p, '.', text.n) : NULL;
        size_t n = dot ? (size_t)(dot - text.p) : text.n;
        good = good && (dot || i == 2) && tsm_parse_uint(tsm_str(text.p, n), parts[i]);
        text = dot ? tsm_str(dot + 1, text.n - n - 1) : TSM_STR("");
    }
    good = good && o->sender && o->number && o->first <= o->number;
    if (!good)
        *o = (struct tsm_write_id){0};
    return good;
}
