/* cli/influx_env.h: the variables by which InfluxDB 1.x and its Docker image are set up. */
#ifndef TSM_CLI_INFLUX_ENV_H
#define TSM_CLI_INFLUX_ENV_H

#include "cli/influx_keys.h"
#include "cli/options.h"

/* For a server that has its options: warns of each such variable in the environment, also with -q,
 * and says what takes its place. Never prints a value. A switch that agrees with its option gets no
 * warning, nor do the variables of clients, such as INFLUXDB_URL. */
void tsm_influx_env_warn(const struct tsm_program *p);
/* The same for a server that has read influxdb.conf, except for the variables in `used`. */
void tsm_influx_env_warn_unused(const struct tsm_program *p, const struct tsm_influx_text *used);

#endif
