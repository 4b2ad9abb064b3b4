/* meta/used_fields.c: keeps the lists of used fields encoded, as only deletes read them. */
#include "meta/used_fields.h"

#include "base/names.h"
#include "base/pack.h"
#include "base/banned.h"

void tsm_used_fields_put(struct tsm_buf *list, struct tsm_str measurement, struct tsm_str field)
{
    tsm_pack_text(list, measurement);
    tsm_pack_text(list, field);
}

bool tsm_used_fields_next(struct tsm_str *list, struct tsm_str *measurement, struct tsm_str *field)
{
    if (!list->n)
        return false;
    struct tsm_unpacker u = {(const uint8_t *)list->p, (const uint8_t *)list->p + list->n};
    if (!tsm_unpack_text(&u, measurement) || !tsm_unpack_text(&u, field))
        return false;
    *list = tsm_str((const char *)u.p, (size_t)(u.end - u.p));
    return true;
}

static bool add_pairs(struct tsm_name_set *pairs, struct tsm_str list)
{
    struct tsm_str measurement, field;
    for (const char *p = list.p; tsm_used_fields_next(&list, &measurement, &field); p = list.p)
        tsm_name_set_add(pairs, tsm_str(p, (size_t)(list.p - p)), 0);
    return list.n == 0;
}

bool tsm_used_fields_missing(struct tsm_str known, struct tsm_str list, struct tsm_buf *out)
{
    struct tsm_name_set pairs = {0};
    add_pairs(&pairs, known);
    size_t first = pairs.n;
    bool whole = add_pairs(&pairs, list);
    for (size_t i = first; i < pairs.n; i++)
        tsm_buf_str(out, pairs.items[i].s);
    tsm_name_set_release(&pairs);
    return whole;
}

int tsm_meta_use_fields(struct tsm_meta *m, struct tsm_str database, struct tsm_str list,
                        struct tsm_err *err)
{
    struct tsm_database *db = tsm_meta_database(m, database);
    struct tsm_buf all = {0};
    if (!db)
        return tsm_err_set(err, TSM_EQUERY, "database not found: %.*s", (int)database.n,
                           database.p);
    tsm_buf_str(&all, db->used_fields);
    bool whole = tsm_used_fields_missing(db->used_fields, list, &all);
    if (whole)
        db->used_fields = tsm_arena_str(&m->arena, tsm_buf_view(&all));
    tsm_buf_release(&all);
    return whole ? TSM_OK : tsm_err_set(err, TSM_EQUERY, "the list of fields is malformed");
}
