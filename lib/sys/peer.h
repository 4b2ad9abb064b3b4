/* sys/peer.h: who is at the other end of a TCP connection within this machine. */
#ifndef TSM_SYS_PEER_H
#define TSM_SYS_PEER_H

#include <sys/types.h>

/* Finds the user who owns the other socket. False: the kernel does not tell, as when the peer has
 * closed it, or is on another machine. */
bool tsm_peer_user(int fd, uid_t *user);

#endif
