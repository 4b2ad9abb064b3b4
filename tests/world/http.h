/*
 * tests/world/http.h: HTTP between simulated processes, in the place of libcurl's transfers and of
 * the server's sockets. Everything above them is the program's own: client, server and API.
 *
 * The process at place N (network.h) is http://mN:8086. A thread that belongs to no process reaches
 * all of them.
 */
#ifndef WORLD_HTTP_H
#define WORLD_HTTP_H

void sim_http_begin(void);
void sim_http_end(void);
/* The process there is about to be killed. */
void sim_http_hang_up(unsigned place);

#endif
