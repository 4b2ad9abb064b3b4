/*
 * tests/unit/served.h: an HTTP server with a service of the test's own behind it, and a client that does what a test tells it to.
 * For cmocka_run_group_tests(tests, set_up_served, tear_down_served).
 */
#ifndef SERVED_H
#define SERVED_H

#include <pthread.h>

#include "api/api.h"

/* What becomes of writes: taken, refused, of unknown outcome, partly refused, or answered by release_pending(). */
enum served_mode { TAKE, BUSY, UNKNOWN, REJECT, LATER };

struct served_write {
    tsm_written_fn *done;
    void *ctx;
};

struct served_options {
    struct tsm_http_options http;
    struct tsm_api_options api;
};

struct served {
    struct tsm_meta meta;                 /* with the database db, and 20,000 with long names */
    const struct tsm_meta *meta_at_start; /* of the server: what it sees */
    struct tsm_tasks *tasks;
    struct tsm_service service;
    struct tsm_backend backend;
    const struct tsm_routes *more; /* endpoints besides the API's; NULL: none */
    struct tsm_api *server;
    char *socket_path;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    enum served_mode mode;
    size_t points;
    char last[200]; /* the last line that came */
    struct served_write pending[64];
    size_t npending;
    bool hold;       /* SHOW STATS waits for release_queries() */
    size_t nholding; /* so many do */
};
extern struct served served;

int set_up_served(void **state);
int set_up_small(void **state); /* without the databases with long names: faster */
int tear_down_served(void **state);
/* On any port of 127.0.0.1, and on a Unix socket. change (NULL: none) sets further options. */
void start_server(void (*change)(struct served_options *o));
void with_auth(struct served_options *o);
void stop_server(void);

void set_mode(enum served_mode mode);
size_t release_pending(void);  /* gives the late writes their answer; how many */
size_t wait_pending(size_t n); /* until there are so many late writes; how many there are */
void hold_queries(void);       /* from now on SHOW STATS waits */
size_t wait_holding(size_t n); /* until so many wait; how many do */
void release_queries(void);
bool wait_no_tasks(void);

int dial(void);
int dial_from(unsigned last_byte); /* the client has the address 127.0.0.N */
int dial_slow(void);               /* with a small window */
int dial_local(void);              /* over the Unix socket */
void put(int fd, const char *p, size_t n);
void say(int fd, const char *text);
/* Reads one answer (head and body) into out; its status, 0 when the connection ended before. */
int hear(int fd, struct tsm_buf *out);
void hear_all(int fd, struct tsm_buf *out);     /* what comes until the server closes */
int ask(const char *text, struct tsm_buf *out); /* over a connection of its own */
void assert_has(const struct tsm_buf *b, const char *text);

#define GET(path) "GET " path " HTTP/1.1\r\nHost: x\r\n\r\n"
#define WRITE "POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n\r\ncpu value=1 1"
/* Some 18 MB: more than the sockets' buffers hold. */
#define SHOW                                                                                   \
    GET("/query?q=SHOW+DATABASES;SHOW+DATABASES;SHOW+DATABASES;SHOW+DATABASES;SHOW+DATABASES;" \
        "SHOW+DATABASES;SHOW+DATABASES;SHOW+DATABASES")

#endif
