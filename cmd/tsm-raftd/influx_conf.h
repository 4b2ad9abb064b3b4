/* The settings that influxd gets from its defaults, influxdb.conf and the
 * INFLUXDB_* variables. */
#ifndef RAFTD_INFLUX_CONF_H
#define RAFTD_INFLUX_CONF_H

#include <stdint.h>

#include "base/err.h"
#include "cli/influx_keys.h"

struct tsm_influx_setting {
    const struct tsm_influx_key *key;
    const char *origin; /* where the value was set: "FILE:LINE: [http] realm", or a variable */
    bool given;         /* true if the file or an environment variable sets the key */
    int64_t number;     /* the value of a BOOL, INT or DURATION (nanoseconds) key */
    const char *text;   /* the value of a TEXT or BOOL key; empty for other types */
    struct tsm_influx_text *items;
};

/* A table holds the settings of one occurrence of a section, such as one [[udp]]. */
struct tsm_influx_table {
    const struct tsm_influx_section *section;
    struct tsm_influx_setting *settings; /* one setting for each key of the section */
    struct tsm_influx_table *next;
};

struct tsm_influx_conf {
    const char *path;
    bool empty;                        /* the file has no key or section */
    struct tsm_influx_table *tables;   /* all sections, also those that the file omits */
    struct tsm_influx_text *unknown;   /* a message for each key that influxd would ignore */
    struct tsm_influx_text *variables; /* the names of the environment variables that were used */
    struct tsm_arena arena;            /* owns all lists; the caller releases it, also on error */
};

/* Reads the file and the environment into c. Error messages never quote a setting's value. */
int tsm_influx_conf_read(const char *path, struct tsm_influx_conf *c, struct tsm_err *err);

/* Returns the key's setting, or NULL for an unknown key. Case is ignored, as by influxd. */
struct tsm_influx_setting *tsm_influx_setting(const struct tsm_influx_table *t, const char *key);
bool tsm_influx_is_default(const struct tsm_influx_setting *s);

#endif
