/* table/needs.c: looks up what a query needs. */
#include "table/needs.h"

#include "base/banned.h"

unsigned tsm_csv_uses(const struct tsm_csv_needs *needs, struct tsm_str name)
{
    for (size_t i = 0; needs && i < needs->n; i++)
        if (tsm_str_eq(needs->columns[i].name, name))
            return needs->columns[i].uses;
    return 0;
}
