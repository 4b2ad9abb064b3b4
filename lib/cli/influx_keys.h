/* cli/influx_keys.h: describes how tsm-raftd treats each key of influxdb.conf (1.6 to 1.12). */
#ifndef TSM_CLI_INFLUX_KEYS_H
#define TSM_CLI_INFLUX_KEYS_H

#include <stddef.h>

#include "base/arena.h"

#define TSM_INFLUX_PREFIX "INFLUXDB_"

enum tsm_influx_type {
    TSM_INFLUX_ANY, /* any value, which is not parsed */
    TSM_INFLUX_BOOL,
    TSM_INFLUX_INT,
    TSM_INFLUX_DURATION,
    TSM_INFLUX_TEXT,
    TSM_INFLUX_LIST,  /* a list of strings */
    TSM_INFLUX_TABLE, /* a TOML table; only its keys are kept, and no variable can set it */
};

enum tsm_influx_use {
    TSM_INFLUX_TUNES, /* the key only tunes influxd, and is ignored silently */
    TSM_INFLUX_MAPS,  /* the key's value becomes the value of an option */
    TSM_INFLUX_RULE,  /* the effect depends on other keys: see tsm-raftd's influx_options.c */
    TSM_INFLUX_WARNS, /* in an enabled section, a non-default value causes a warning */
};

/* An element of a linked list of strings. */
struct tsm_influx_text {
    const char *text;
    struct tsm_influx_text *next;
};

struct tsm_influx_key {
    const char *name;
    enum tsm_influx_use use;
    enum tsm_influx_type type;
    const char *initial; /* influxd's default, in the syntax of an environment variable */
    const char *option;  /* the equivalent tsm-raftd option (the nearest, if ignored), or NULL */
    const char *advice;  /* the message if the key causes a warning */
};

struct tsm_influx_section {
    const char *name; /* empty for the keys before the first section header */
    bool repeated;    /* true if the section may occur several times, as [[udp]] may */
    const struct tsm_influx_key *keys;
    size_t nkeys;
};

extern const struct tsm_influx_section tsm_influx_sections[]; /* the last entry's name is NULL */

/* Returns a key's environment variable, such as INFLUXDB_UDP_0_DATABASE. `index` may be "". */
const char *tsm_influx_variable(const struct tsm_influx_section *s, const char *index,
                                const char *key, struct tsm_arena *a);

#endif
