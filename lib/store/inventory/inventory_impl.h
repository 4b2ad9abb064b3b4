/* store/inventory/inventory_impl.h: shared by inventory*.c alone. */
#ifndef TSM_STORE_INVENTORY_IMPL_H
#define TSM_STORE_INVENTORY_IMPL_H

#include "store/inventory/inventory.h"

/* The second line of delete.lock. Releases up to 0.4.0 do not write it. */
#define TSM_LOCK_MARK "\nkeeps the inventory"

/* ---- inventory.c: the state ---- */

/* The name with another ending, in the arena. */
const char *tsm_inventory_sibling(struct tsm_inventory *v, const char *name, const char *ending);
const struct tsm_pending_file *tsm_inventory_pending(const struct tsm_inventory *v,
                                                     const char *name);
bool tsm_inventory_has_missed(const struct tsm_inventory *v, const char *name);
/* Changes v by the items of a line, each with a blank before it. */
void tsm_inventory_apply(struct tsm_inventory *v, struct tsm_str items);
/* Appends the item " VERB:NAME:SIZE:DIGEST". */
void tsm_inventory_put_file(struct tsm_buf *items, const char *verb,
                            const struct tsm_listed_file *f);
void tsm_inventory_put_pending(struct tsm_buf *items, enum tsm_inventory_verb verb,
                               const char *name);
/* Appends the items that make v out of nothing. */
void tsm_inventory_put_all(struct tsm_buf *items, const struct tsm_inventory *v);

/* ---- inventory_traces.c ---- */

/* Whether influxd or an older release has worked on the shard since the last edit. */
bool tsm_inventory_was_visited(struct tsm_inventory *v);
/* After a check. With a shard's last point influxd removes all traces but its series file. */
bool tsm_inventory_was_emptied(struct tsm_inventory *v);
/* Also true if one is gone. That has to be recorded, as it may come again with the same content. */
bool tsm_inventory_traces_differ(struct tsm_inventory *v);
/* Appends an item for each trace that differs from v. The series file, which costs the most, is
 * read only with `all`, or if another trace differs. */
void tsm_inventory_put_traces(struct tsm_buf *items, struct tsm_inventory *v, bool all);

/* ---- inventory_journal.c: its file ---- */

/* Zeroes v, and sets its paths. */
void tsm_inventory_locate(const struct tsm_fs *fs, const char *folder, struct tsm_inventory *v);
/* Appends the lines of the journal that have a right checksum. */
int tsm_inventory_read_lines(const struct tsm_inventory *v, struct tsm_buf *out,
                             struct tsm_err *err);
/* Appends a line, and applies it to v. Does nothing while there is no inventory. */
int tsm_inventory_append(struct tsm_inventory *v, const char *reason, struct tsm_str items,
                         bool durable, struct tsm_err *err);
/* Unless there is an inventory, begins one with the files of the folder. */
int tsm_inventory_begin(struct tsm_inventory *v, struct tsm_err *err);
/* Replaces the journal by one line with the state of v, durably. */
int tsm_inventory_rewrite(struct tsm_inventory *v, const char *reason, struct tsm_err *err);

/* ---- inventory_check.c ---- */

/* Whether it is a whole data file, and all its blocks can be read. */
bool tsm_inventory_is_valid_file(const struct tsm_fs *fs, const char *path);
/* As tsm_inventory_check(). visited: a visit is known, so all digests are compared. */
int tsm_inventory_check_as(const struct tsm_fs *fs, const char *folder, bool visited,
                           struct tsm_inventory *v, struct tsm_err *err);

#endif
