/* cli/influx_options.h: InfluxDB's settings as the lowest layer of tsm-raftd's options. */
#ifndef TSM_CLI_INFLUX_OPTIONS_H
#define TSM_CLI_INFLUX_OPTIONS_H

#include "cli/influx_conf.h"
#include "cli/options.h"

/* Sets the options that nothing else has given; they do not point into c. Logs what does not carry
 * over. False: the program must not go on, and each reason is logged. A program that is not
 * `serving` gets only the folders, so listeners cannot stop it. */
bool tsm_influx_options_set(const struct tsm_program *p, struct tsm_influx_conf *c, bool serving);

#endif
