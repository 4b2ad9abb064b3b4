/* raft/hello.c: a hello as bytes. Later versions may add to its end. */
#include "raft/hello.h"

#include "base/pack.h"
#include "base/banned.h"

void tsm_raft_hello_encode(const struct tsm_raft_hello *h, struct tsm_buf *out)
{
    tsm_pack_number(out, h->flags);
    tsm_pack_number(out, h->run);
    tsm_pack_number(out, h->tag);
    tsm_pack_number(out, h->n);
    for (size_t i = 0; i < h->n; i++) {
        tsm_pack_number(out, h->members[i].id);
        tsm_pack_number(out, h->members[i].heard);
        tsm_pack_text(out, h->members[i].address);
    }
}

bool tsm_raft_hello_decode(struct tsm_str bytes, struct tsm_raft_hello *h)
{
    struct tsm_unpacker u = {(const uint8_t *)bytes.p, (const uint8_t *)bytes.p + bytes.n};
    uint64_t n, heard;
    *h = (struct tsm_raft_hello){0};
    if (!tsm_unpack_number(&u, UINT64_MAX, &h->flags) ||
        !tsm_unpack_number(&u, UINT64_MAX, &h->run) ||
        !tsm_unpack_number(&u, UINT64_MAX, &h->tag) ||
        !tsm_unpack_number(&u, TSM_RAFT_MEMBERS_MOST, &n))
        return false;
    for (; h->n < n; h->n++) {
        struct tsm_hello_member *m = &h->members[h->n];
        if (!tsm_unpack_number(&u, UINT64_MAX, &m->id) || !tsm_unpack_number(&u, 1, &heard) ||
            !tsm_unpack_text(&u, &m->address) || m->address.n >= TSM_RAFT_ADDRESS_SIZE)
            return false;
        m->heard = heard;
    }
    return true;
}
