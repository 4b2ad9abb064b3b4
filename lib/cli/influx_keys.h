/* cli/influx_keys.h: the keys of influxdb.conf in InfluxDB 1.6 to 1.12, and what becomes of each. */
#ifndef TSM_CLI_INFLUX_KEYS_H
#define TSM_CLI_INFLUX_KEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/arena.h"

#define TSM_INFLUX_PREFIX "INFLUXDB_"

enum tsm_influx_type {
    TSM_INFLUX_ANY, /* the value is not looked at */
    TSM_INFLUX_BOOL,
    TSM_INFLUX_INT,
    TSM_INFLUX_DURATION,
    TSM_INFLUX_TEXT,
    TSM_INFLUX_LIST,  /* of texts */
    TSM_INFLUX_TABLE, /* only its keys are kept; it has no variable */
};

enum tsm_influx_use {
    TSM_INFLUX_TUNES, /* passes silently */
    TSM_INFLUX_MAPS,  /* is the value of the option */
    TSM_INFLUX_RULE,  /* depends on other keys: see cli/influx_options.c */
    /* Unless it has its default, or its section is disabled: */
    TSM_INFLUX_WARNS,
    TSM_INFLUX_STOPS,
};

struct tsm_influx_key {
    const char *name;
    enum tsm_influx_use use;
    enum tsm_influx_type type;
    const char *initial; /* influxd's default, as a variable would give it */
    const char *option;  /* of tsm-raftd; for TUNES the nearest one. May be NULL. */
    const char *advice;  /* for WARNS and STOPS */
};

struct tsm_influx_section {
    const char *name; /* empty: the top of the file */
    bool repeated;    /* as [[udp]] */
    const struct tsm_influx_key *keys;
    size_t nkeys;
};

extern const struct tsm_influx_section tsm_influx_sections[]; /* up to one without a name */

/* The variable of a key, as INFLUXDB_UDP_0_DATABASE. index: "" for none. */
const char *tsm_influx_variable(const struct tsm_influx_section *s, const char *index,
                                const char *key, struct tsm_arena *a);

#endif
