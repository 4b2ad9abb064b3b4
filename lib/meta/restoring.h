/*
 * meta/restoring.h: the mark of a database that a restore has not finished.
 *
 * The mark is an empty retention policy. So it goes wherever the catalog goes: through the log, to
 * other groups and proxies, into backups, and through influxd. Any client can set it by a
 * statement, and a user who accepts the database as it is drops it.
 */
#ifndef TSM_META_RESTORING_H
#define TSM_META_RESTORING_H

#include "meta/meta_db.h"

#define TSM_RESTORING_POLICY "unfinished_restore"

/* Whether db has the mark. It may be NULL. */
static inline bool tsm_is_restoring(const struct tsm_database *db)
{
    return db && tsm_meta_rp(db, TSM_STR(TSM_RESTORING_POLICY));
}

#endif
