/* cli/influx_conf.h: the settings that influxd gets from its defaults, influxdb.conf and the
 * INFLUXDB_* variables. */
#ifndef TSM_CLI_INFLUX_CONF_H
#define TSM_CLI_INFLUX_CONF_H

#include <stdint.h>

#include "base/err.h"
#include "cli/influx_keys.h"

struct tsm_influx_text {
    const char *text;
    struct tsm_influx_text *next;
};

struct tsm_influx_setting {
    const struct tsm_influx_key *key;
    const char *origin; /* for messages: "FILE:LINE: [http] realm", or the variable */
    bool given;         /* by the file or a variable */
    int64_t number;     /* of a BOOL, INT or DURATION */
    const char *text;   /* of a TEXT or BOOL; else empty */
    struct tsm_influx_text *items;
};

/* One occurrence of a section. */
struct tsm_influx_table {
    const struct tsm_influx_section *section;
    struct tsm_influx_setting *settings; /* one for each key */
    struct tsm_influx_table *next;
};

struct tsm_influx_conf {
    const char *path;
    bool empty;                        /* the file has no key or section */
    struct tsm_influx_table *tables;   /* every section that is not repeated has one */
    struct tsm_influx_text *unknown;   /* a message for each key that influxd would ignore */
    struct tsm_influx_text *variables; /* the names of those that were used */
    struct tsm_arena arena;            /* holds all of it; the caller releases it, also on error */
};

/* No message has a value in it. */
int tsm_influx_conf_read(const char *path, struct tsm_influx_conf *c, struct tsm_err *err);

/* NULL: the section has no such key. Case does not matter, as for influxd. */
struct tsm_influx_setting *tsm_influx_setting(const struct tsm_influx_table *t, const char *key);
bool tsm_influx_is_default(const struct tsm_influx_setting *s);

#endif
