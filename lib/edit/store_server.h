/* edit/store_server.h: the store of an edit on a daemon, a group or a cluster. */
#ifndef TSM_EDIT_STORE_SERVER_H
#define TSM_EDIT_STORE_SERVER_H

#include "edit/store.h"
#include "net/client/client.h"

/* The client and the name must outlive the store. A busy server is asked again for the client's
 * patience. Only an administrator's edit ignores the write limits of a policy. TSM_EUSAGE: the
 * server is none of ours. One that is too old refuses the first watch. */
int tsm_edit_store_server(struct tsm_client *client, struct tsm_str database,
                          struct tsm_edit_store *s, struct tsm_err *err);

#endif
