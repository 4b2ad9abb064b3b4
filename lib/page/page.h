/*
 * page/page.h: a web page for people, at "/": it asks the HTTP API of the server that it comes
 * from, and shows the answers as charts and tables.
 *
 * The files of the page stand beside this header. The Makefile packs them, and page.c has them in
 * the program. They are static: what the page shows, it gets from /query and /metrics, with the
 * rights of its reader.
 */
#ifndef TSM_NET_PAGE_H
#define TSM_NET_PAGE_H

#include "http/route.h"

/* The routes of the page: "/" for clients that ask for HTML, and "/page/…" for its parts. */
struct tsm_routes tsm_page_routes(void);

#endif
