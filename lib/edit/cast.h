/* edit/cast.h: gives a value another type, if that loses nothing. */
#ifndef TSM_EDIT_CAST_H
#define TSM_EDIT_CAST_H

#include "base/num.h"
#include "codec/values.h"

/* Converts *v, or returns false if the new type cannot hold it. A new string points into text. */
bool tsm_edit_cast(enum tsm_type from, enum tsm_type to, union tsm_value *v,
                   char text[TSM_NUM_MAX]);

/* Returns the type with this tsm_type_name(), or TSM_NONE. */
enum tsm_type tsm_edit_type_named(struct tsm_str name);

#endif
