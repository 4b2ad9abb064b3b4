/*
 * base/dialect.h: which InfluxDB is followed where its versions differ in form only: a column more,
 * another name, a new limit or reserved word. Stored texts and the log never depend on it.
 */
#ifndef TSM_BASE_DIALECT_H
#define TSM_BASE_DIALECT_H

#include <string.h>

enum tsm_dialect { TSM_DIALECT_1_8, TSM_DIALECT_1_12 };

/* From the value of --influxdb-version; NULL: the default. */
static inline enum tsm_dialect tsm_dialect_of(const char *option)
{
    return option && strcmp(option, "1.12") == 0 ? TSM_DIALECT_1_12 : TSM_DIALECT_1_8;
}

/* The release that clients are told, as in X-Influxdb-Version. */
static inline const char *tsm_dialect_release(enum tsm_dialect d)
{
    return d == TSM_DIALECT_1_12 ? "1.12.4" : "1.8.10";
}

#endif
