/* edit/store_server.h: lets an edit read and change a database on a server or cluster, by HTTP. */
#ifndef TSM_EDIT_STORE_SERVER_H
#define TSM_EDIT_STORE_SERVER_H

#include "edit/store.h"
#include "client/client.h"

/* Opens a database on a server. `client` and `database` must outlive s. Requests to a busy server
 * are retried up to the client's time limit. Only an administrator's edit ignores write limits.
 * Returns TSM_EUSAGE if the server is not tsmkit; an old tsmkit fails later, in s->watch(). */
int tsm_edit_store_server(struct tsm_client *client, struct tsm_str database,
                          struct tsm_edit_store *s, struct tsm_err *err);

#endif
