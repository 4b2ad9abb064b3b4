/* table/needs.c: looks up what a query needs, and drops the rest. */
#include "table/needs.h"

#include "base/banned.h"

unsigned tsm_csv_uses(struct tsm_csv_needs *needs, struct tsm_str name, unsigned add)
{
    for (size_t i = 0; needs && i < needs->n; i++) {
        struct tsm_csv_need *c = &needs->columns[i];
        if (tsm_str_eq(c->name, name))
            return add & ~c->uses ? atomic_fetch_or(&c->uses, add) | add : c->uses;
    }
    return 0;
}

bool tsm_csv_doubles(struct tsm_csv_needs *needs, struct tsm_str name, bool is_tag)
{
    return tsm_csv_uses(needs, name, 0) & (is_tag ? TSM_CSV_COMPUTES : TSM_CSV_READS) &&
           tsm_csv_uses(needs, name, TSM_CSV_DOUBLED);
}

/* All cells were parsed before, as any of them can reject its row or show that two rows clash.
 * The first point stays whole, for the hints at misspelt names. */
void tsm_csv_prune(struct tsm_csv_needs *needs, struct tsm_points *points)
{
    enum { PLACES = 64 };
    struct tsm_str names[PLACES] = {0}; /* most points share the memory of their names */
    bool needed[PLACES] = {0};
    for (size_t i = 1; needs && !needs->all && i < points->n; i++) {
        struct tsm_point *p = &points->points[i];
        struct tsm_field *fields = &points->fields[p->first_field];
        uint32_t n = 0;
        for (uint32_t k = 0; p->nfields > 1 && k < p->nfields; k++) {
            struct tsm_str *name = &names[k % PLACES];
            if (memcmp(name, &fields[k].name, sizeof *name) != 0) {
                *name = fields[k].name;
                needed[k % PLACES] = tsm_csv_uses(needs, *name, 0);
            }
            if (needed[k % PLACES])
                fields[n++] = fields[k];
        }
        p->nfields = n ? n : p->nfields;
    }
}
