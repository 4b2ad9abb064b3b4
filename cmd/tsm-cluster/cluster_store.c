/* tsm-cluster/cluster_store.c: tsm-cluster store: the list of machines that keep finished files. */
#include <string.h>

#include "base/time.h"
#include "tsm-cluster/cluster.h"
#include "base/banned.h"

int tsm_cluster_store(struct tsm_cluster *c, struct tsm_err *err)
{
    const char *verb = c->operands[0], *url = c->operands[1];
    bool add = strcmp(verb, "add") == 0;
    if (!add && strcmp(verb, "remove") != 0)
        return tsm_err_set(err, TSM_EUSAGE, "store '%s': is neither add nor remove", verb);
    int rc = c->dry_run
                 ? TSM_OK
                 : tsm_cluster_ask(c, add ? "/cluster/store-add" : "/cluster/store-remove", "url",
                                   url, c->timeout ? c->timeout : 20 * TSM_SEC, NULL, err);
    if (rc == TSM_OK)
        tsm_cluster_say(c, "%s %s the list of stores", url,
                        c->dry_run ? (add ? "would come to" : "would go from")
                        : add      ? "has come to"
                                   : "goes from");
    return rc;
}
