/* format/string_limit.h: InfluxDB 1.12 takes no string field of more than 1 MiB. */
#ifndef TSM_FORMAT_STRING_LIMIT_H
#define TSM_FORMAT_STRING_LIMIT_H

#include "format/line.h"

/* Takes the points with such a string out of the batch. reject() gets them with influxd's text. */
void tsm_points_limit_strings(struct tsm_points *points, tsm_reject_fn *reject, void *ctx);

#endif
