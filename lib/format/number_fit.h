/* format/number_fit.h: gives a number the type that its field already has, if no digit changes. */
#ifndef TSM_FORMAT_NUMBER_FIT_H
#define TSM_FORMAT_NUMBER_FIT_H

#include "format/line.h"

/* Returns true if f has the type `to` afterwards. It is converted if `fit` allows that, and that
 * type has exactly its value; otherwise it stays as it is. */
[[nodiscard]] bool tsm_field_fit(struct tsm_field *f, enum tsm_type to, enum tsm_fit fit);

#endif
