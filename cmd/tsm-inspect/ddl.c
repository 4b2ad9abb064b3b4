/* tsm-inspect/ddl.c: prints CREATE statements. The file is separate because the headers of the
 * storage engine and of InfluxQL each define a struct tsm_source. */
#include "tsm-inspect/ddl.h"

#include <inttypes.h>

#include "base/time.h"
#include "influxql/ast.h"
#include "base/banned.h"

void tsm_ddl_add(struct tsm_buf *out, struct tsm_str db, struct tsm_str rp)
{
    tsm_buf_puts(out, "CREATE DATABASE ");
    tsm_quote_ident(out, db);
    tsm_buf_puts(out, " WITH NAME ");
    tsm_quote_ident(out, rp);
    tsm_buf_byte(out, '\n');
}

void tsm_ddl_add_policy(struct tsm_buf *out, const struct tsm_database *db, const struct tsm_rp *rp,
                        const struct tsm_database *present)
{
    bool is_default = tsm_str_eq(rp->name, db->default_rp), founds = is_default && !present;
    tsm_buf_puts(out, out->len ? "CREATE " : "# DDL\nCREATE ");
    tsm_buf_puts(out, founds ? "DATABASE " : "RETENTION POLICY ");
    if (!founds) {
        tsm_quote_ident(out, rp->name);
        tsm_buf_puts(out, " ON ");
    }
    tsm_quote_ident(out, db->name);
    tsm_buf_printf(out, "%s DURATION INF REPLICATION 1 SHARD DURATION %" PRId64 "s%s",
                   founds ? " WITH" : "", (int64_t)(rp->shard_group_duration / TSM_SEC),
                   founds ? " NAME " : "");
    if (founds)
        tsm_quote_ident(out, rp->name);
    tsm_buf_puts(out,
                 is_default && present && !tsm_meta_rp(present, TSM_STR("")) ? " DEFAULT\n" : "\n");
}
