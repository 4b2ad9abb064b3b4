/* Entries of the raft log from any bytes: nothing is read out of bounds, and what is accepted can
 * be encoded again, packed or not, and stays the same. */
#include <stdlib.h>

#include "base/alloc.h"
#include "cluster/state/entry.h"
#include "base/banned.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_lines(const struct tsm_points *points, struct tsm_buf *out)
{
    for (size_t i = 0; i < points->n; i++)
        tsm_line_point(out, &points->points[i], points->fields);
}

static bool are_same(const struct tsm_points *a, const struct tsm_points *b)
{
    struct tsm_buf x = {0}, y = {0};
    as_lines(a, &x);
    as_lines(b, &y);
    bool same = tsm_str_eq(tsm_buf_view(&x), tsm_buf_view(&y));
    tsm_buf_release(&x);
    tsm_buf_release(&y);
    return same;
}

static void encode_again(const struct tsm_raft_entry *entry, const struct tsm_points *points)
{
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_raft_entry again;
    struct tsm_buf unpacked = {0}, why = {0};
    struct tsm_points copy = {0};
    size_t len;
    for (size_t i = 0; i < points->n; i++)
        if (!tsm_entry_can_hold(points, &points->points[i], &why))
            abort();
    uint8_t *p = tsm_entry_batch(e, entry, points, 0, points->n, &len);
    if (tsm_entry_decode(p, len, &again, NULL) != TSM_OK || again.now != entry->now ||
        again.unit != entry->unit || again.id.sender != entry->id.sender ||
        again.id.number != entry->id.number || !tsm_str_eq(again.db, entry->db) ||
        !tsm_str_eq(again.rp, entry->rp) ||
        tsm_entry_points(&again, &unpacked, &copy, NULL) != TSM_OK || copy.n != points->n ||
        copy.nfields != points->nfields || (points->n < 1000 && !are_same(points, &copy)))
        abort();
    tsm_free(p);
    tsm_points_release(&copy);
    tsm_buf_release(&unpacked);
    tsm_buf_release(&why);
    tsm_entry_encoder_free(e);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tsm_raft_entry entry;
    struct tsm_buf unpacked = {0};
    struct tsm_points points = {0};
    if (tsm_entry_decode(data, size, &entry, NULL) == TSM_OK && entry.kind == TSM_ENTRY_BATCH &&
        entry.size <= 1 << 20 && tsm_entry_points(&entry, &unpacked, &points, NULL) == TSM_OK &&
        points.n)
        for (int i = 0; i < 2; i++, entry.packs = !entry.packs)
            encode_again(&entry, &points);
    tsm_points_release(&points);
    tsm_buf_release(&unpacked);
    return 0;
}
