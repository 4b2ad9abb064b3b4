/* meta/meta_credentials.c: finds, adds and revokes them. */
#include "meta/meta_credentials.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "meta/meta_rules.h"
#include "base/banned.h"

void tsm_credential_id(struct tsm_str hash, char id[TSM_CREDENTIAL_ID_SIZE])
{
    snprintf(id, TSM_CREDENTIAL_ID_SIZE, "%016" PRIx64, tsm_get_be64((const uint8_t *)hash.p));
}

const struct tsm_credential_entry *tsm_meta_credential(const struct tsm_meta *m,
                                                       struct tsm_str hash)
{
    for (size_t i = 0; i < m->credentials.n; i++)
        if (tsm_str_eq(m->credentials.items[i].hash, hash))
            return &m->credentials.items[i];
    return NULL;
}

const struct tsm_credential_entry *tsm_meta_credential_by_id(const struct tsm_meta *m,
                                                             struct tsm_str id)
{
    for (size_t i = 0; i < m->credentials.n; i++) {
        char own[TSM_CREDENTIAL_ID_SIZE];
        tsm_credential_id(m->credentials.items[i].hash, own);
        if (tsm_str_eq(tsm_str_of(own), id))
            return &m->credentials.items[i];
    }
    return NULL;
}

bool tsm_meta_is_holder(const struct tsm_meta *m, struct tsm_str name)
{
    const struct tsm_str prefix = TSM_STR(TSM_CREDENTIAL_USER);
    if (!tsm_str_starts(name, prefix))
        return false;
    struct tsm_str id = tsm_str(name.p + prefix.n, name.n - prefix.n);
    const struct tsm_credential_entry *c = tsm_meta_credential_by_id(m, id);
    return c && !c->revoked;
}

static void encode_logins(const struct tsm_meta *m, struct tsm_buf *out)
{
    struct tsm_meta part = {.users = m->users, .nusers = m->nusers, .credentials = m->credentials};
    tsm_meta_encode(&part, out);
}

bool tsm_meta_same_logins(const struct tsm_meta *a, const struct tsm_meta *b)
{
    struct tsm_buf x = {0}, y = {0};
    encode_logins(a, &x);
    encode_logins(b, &y);
    bool same = tsm_str_eq(tsm_buf_view(&x), tsm_buf_view(&y));
    tsm_buf_release(&x);
    tsm_buf_release(&y);
    return same;
}

static void add(struct tsm_meta *m, struct tsm_credential_entry c)
{
    struct tsm_credential_entries *l = &m->credentials;
    c.hash = tsm_arena_str(&m->arena, c.hash);
    c.holder = tsm_arena_str(&m->arena, c.holder);
    TSM_META_ROOM(&m->arena, l->items, l->n, l->cap);
    l->items[l->n++] = c;
}

static bool is_name(struct tsm_str holder)
{
    for (size_t i = 0; i < holder.n; i++)
        if ((unsigned char)holder.p[i] < ' ')
            return false;
    return holder.n && holder.n <= TSM_CREDENTIAL_HOLDER_MOST;
}

int tsm_meta_edit_credential(struct tsm_meta *m, const struct tsm_map_edit *e, int64_t now,
                             struct tsm_err *err)
{
    struct tsm_credential_entry *c = (struct tsm_credential_entry *)tsm_meta_credential(m, e->hash);
    if (!e->state) {
        if (c && !c->revoked)
            c->revoked = (uint64_t)now;
        return c ? TSM_OK : tsm_err_set(err, TSM_EQUERY, "there is no such credential");
    }
    if (c)
        return c->revoked ? tsm_err_set(err, TSM_EQUERY, TSM_CREDENTIAL_REVOKED) : TSM_OK;
    if (e->hash.n != TSM_CREDENTIAL_HASH || !is_name(e->holder))
        return tsm_err_set(err, TSM_EQUERY,
                           "a credential needs a hash of %d bytes and a holder of one short line",
                           TSM_CREDENTIAL_HASH);
    add(m, (struct tsm_credential_entry){e->hash, e->holder, (uint64_t)now, 0});
    return TSM_OK;
}

void tsm_meta_take_credentials(struct tsm_meta *m, const struct tsm_meta *first)
{
    m->credentials = (struct tsm_credential_entries){0};
    for (size_t i = 0; i < first->credentials.n; i++)
        add(m, first->credentials.items[i]);
}
