/* edit/store_server.h: the store of an edit on a daemon, a group or a cluster. */
#ifndef TSM_EDIT_STORE_SERVER_H
#define TSM_EDIT_STORE_SERVER_H

#include "edit/store.h"
#include "net/client/client.h"

/* Opens a database on a server. `client` and `database` must outlive the store. Requests to a busy
 * server are retried for the client's `patience`. Only an administrator's edit ignores write
 * limits. Returns TSM_EUSAGE if the server is not tsmkit; an old one refuses the first watch. */
int tsm_edit_store_server(struct tsm_client *client, struct tsm_str database,
                          struct tsm_edit_store *s, struct tsm_err *err);

#endif
