/* meta/meta_view.h: whether two versions of the catalog give a group's query the same points. */
#ifndef TSM_META_VIEW_H
#define TSM_META_VIEW_H

#include "meta/meta_db.h"

/* A digest of the fence, the databases and the policies. New measurements, members and users do
 * not change it. A group that has the digest of a newer map can answer without that map. */
uint64_t tsm_meta_view(const struct tsm_meta *m);

#endif
