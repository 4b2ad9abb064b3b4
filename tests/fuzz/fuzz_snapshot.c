/* Snapshots from any bytes: nothing is read out of bounds, and what is accepted is encoded as the same again. */
#include <stdlib.h>

#include "base/alloc.h"
#include "backup/manifest.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/banned.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The same bytes as the manifest of a backup, with the right checksum. */
static void as_manifest(const uint8_t *data, size_t size)
{
    struct tsm_buf bytes = {0};
    struct tsm_manifest m, again;
    tsm_buf_add(&bytes, data, size);
    tsm_put_be64(tsm_buf_room(&bytes, 8), tsm_hash(tsm_str((const char *)data, size)));
    bytes.len += 8;
    if (tsm_manifest_decode(tsm_buf_view(&bytes), false, &m, NULL) == TSM_OK) {
        tsm_buf_reset(&bytes);
        tsm_manifest_encode(&m, &bytes);
        if (tsm_manifest_decode(tsm_buf_view(&bytes), false, &again, NULL) != TSM_OK ||
            again.n != m.n)
            abort();
        tsm_manifest_release(&again);
        tsm_manifest_release(&m);
    }
    tsm_buf_release(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tsm_snapshot s, again;
    struct tsm_buf first = {0}, second = {0};
    as_manifest(data, size);
    if (tsm_snapshot_decode(data, size, &s, NULL) != TSM_OK)
        return 0;
    tsm_snapshot_encode(&s, &first);
    if (tsm_snapshot_decode(first.data, first.len, &again, NULL) != TSM_OK)
        abort();
    tsm_snapshot_encode(&again, &second);
    if (!tsm_str_eq(tsm_buf_view(&first), tsm_buf_view(&second)))
        abort();
    tsm_snapshot_release(&s);
    tsm_snapshot_release(&again);
    tsm_buf_release(&first);
    tsm_buf_release(&second);
    return 0;
}
