/* store/engine/page.h: reads one page of a portion (meta/portion.h) from an engine. Any thread. */
#ifndef TSM_STORE_ENGINE_PAGE_H
#define TSM_STORE_ENGINE_PAGE_H

#include "meta/portion.h"
#include "store/engine/engine.h"

struct tsm_page_reader;

/* Opens the shards, and reads no values. r outlives the reader, which the caller closes also after
 * an error. TSM_ENOTFOUND: the policy was dropped. */
int tsm_page_open(struct tsm_engine *e, const struct tsm_portion_request *r,
                  struct tsm_page_reader **p, struct tsm_err *err);
/* The page will not show later writes. Not for TSM_WANT_CHECK, whose keys are not limited. */
void tsm_page_pin(struct tsm_page_reader *p);
/* Fills all but `tapped` and `behind`; texts are the reader's. TSM_ECONFLICT: overlapping shards
 * have two values for one time. */
int tsm_page_read(struct tsm_page_reader *p, struct tsm_portion_page *page, struct tsm_err *err);
void tsm_page_close(struct tsm_page_reader *p); /* NULL is allowed */

#endif
