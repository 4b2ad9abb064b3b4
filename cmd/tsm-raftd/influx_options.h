/* Applies InfluxDB's settings to the unset options of tsm-raftd. */
#ifndef RAFTD_INFLUX_OPTIONS_H
#define RAFTD_INFLUX_OPTIONS_H

#include "influx_conf.h"
#include "cli/options.h"

/* Derives options that the user has not set from c, and logs unsupported settings. Returns false,
 * after logging each reason, if the program must not start. Unless `serving` is true, only the
 * folders are applied, so that the settings of listeners cannot prevent the start. */
bool tsm_influx_options_set(const struct tsm_program *p, struct tsm_influx_conf *c, bool serving);

#endif
