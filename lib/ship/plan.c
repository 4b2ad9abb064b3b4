/* ship/plan.c: plans of tsm-ship: lines that other programs may filter. */
#include "ship/impl.h"

#include <inttypes.h>

#include "base/banned.h"

/* "DB/RP/SHARD/NAME" */
static void add_file(struct tsm_buf *out, const struct tsm_backup_file *file)
{
    tsm_pool_add_part(out, file->db);
    tsm_buf_byte(out, '/');
    tsm_pool_add_part(out, file->rp);
    tsm_buf_printf(out, "/%" PRIu64 "/%s", file->shard, file->name);
}

bool tsm_ship_is_chosen(struct tsm_ship *s, const char *action, const struct tsm_backup_file *file)
{
    struct tsm_buf line = {0};
    bool chosen = !s->plan;
    if (s->plan) {
        tsm_buf_printf(&s->out->buf, "%s\t%" PRIu64 "\t", action, file->size);
        add_file(&s->out->buf, file);
        tsm_buf_byte(&s->out->buf, '\n');
    } else if (s->run) {
        tsm_buf_printf(&line, "%s\t", action);
        add_file(&line, file);
        chosen = tsm_map_get(&s->chosen, tsm_buf_view(&line), tsm_hash(tsm_buf_view(&line))) !=
                 TSM_MAP_NONE;
        tsm_buf_release(&line);
    }
    return chosen;
}
