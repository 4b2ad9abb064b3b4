/*
 * tests/world/member.h: a member of a simulated group: a data node as tsm-raftd runs it, in a
 * process of its own, on a disk of its own. Or a proxy (proxy.h), which is started, killed and
 * asked in the same way.
 */
#ifndef WORLD_MEMBER_H
#define WORLD_MEMBER_H

#include <stdint.h>

#include "base/buf.h"
#include "cluster/data_node.h"
#include "power_fs.h"

struct member {
    unsigned number; /* its address; from 1 */
    struct power_disk *disk;
    unsigned machine;            /* the how manieth at this address */
    struct sim_process *process; /* NULL: it is down */
    struct tsm_data_node *node;  /* NULL: it is not open */
    const char *alone;      /* a directory that is opened without peers; NULL: it is a member */
    unsigned join;          /* number of another member; 0: it begins a group */
    unsigned first, listed; /* the members that its group began with: for a list in --join */
    bool bootstraps;        /* with those */
    bool unmounted;         /* it starts on another directory, which is empty at first */
    const char *map;        /* URLs of the first group, if there are several; else NULL */
    bool is_proxy;          /* in front of them */
    struct tsm_api *api;    /* with a map: serves HTTP */
    uint64_t level;         /* that its program knows (cluster/state/entry.h); 0: the present one */
    int64_t slow_until;     /* its disk hangs */
    int64_t sync_time;      /* each sync takes so much longer */
    unsigned failures;      /* so many entries fail half-way, as the disk does */
    int64_t back_at;        /* when it starts again, if it is down */
    bool outdated;          /* its group needs a newer program */
    bool left_out;          /* it was told that it has been removed */
    bool has_failed;        /* its disk, so a file may have seemed unreadable */
    unsigned harms;         /* times that its files were damaged */
    char alarm[200];        /* its first message about damage, unless the disk had failed */
    bool talks;             /* prints what it tells */
    int64_t skew;           /* of its clock */
    int code;               /* of its last start */
    struct tsm_err err;
    uint64_t starts;
    unsigned serves;  /* requests */
    int64_t stops_at; /* since when; 0: it does not */
    bool stopped;
    bool lost;           /* nobody starts it */
    bool odd;            /* its files have other bytes than those of the others */
    struct tsm_buf late; /* an entry that is applied once more (sabotage.c) */
};

enum { MEMBER_FOLDER_MOST = 16 };
#define MEMBER_DIR "/data"
/* Starts to serve the API. routes live as long as the process. */
struct tsm_service;
struct tsm_routes;
int member_serve(struct member *m, struct tsm_service *service, const struct tsm_routes *routes);
/* Opens a directory of its disk as a node without peers, instead of its own. It is down. */
void member_start_alone(struct member *m, const char *dir);

void member_init(struct member *m, unsigned number, unsigned join);
void member_start(struct member *m);
/* Another machine takes its place, whose disk is empty. It is down. */
void member_replace(struct member *m, unsigned join);
/* kill -9, or without power: then what was not durable may be lost. From now on it is down. */
void member_kill(struct member *m, bool power);
/* As by SIGTERM. Later m->stopped tells that its process has ended. */
void member_stop(struct member *m);
void member_release(struct member *m);

/* What a client asks, as by HTTP. */
enum request_kind {
    REQUEST_WRITE,
    REQUEST_WRITE_SHORT, /* into the retention policy "short" */
    REQUEST_WRITE_AGAIN, /* into the database "again" */
    REQUEST_READ,
    REQUEST_CHANGE,
    REQUEST_FIND,   /* the number of a member: gets its id */
    REQUEST_REMOVE, /* an id */
    REQUEST_LEAD,   /* an id */
    REQUEST_BACKUP, /* a path on the member's disk */
};

struct request {
    struct request *next;
    enum request_kind kind;
    struct member *member;
    char text[600];
    bool weak; /* it may read what is old, or be written to a spool */
    int64_t began, ended;
    bool done;
    int code; /* TSM_EUNKNOWN: nobody can tell what became of it */
    uint64_t rejected;
    char message[200];
    int64_t *values; /* of the answer: integers of the second column */
    size_t n, cap;
};

/* Asks, and waits at most so long. The request stays until requests_free(): its answer may come
 * later. */
struct request *member_ask(struct member *m, enum request_kind kind, const char *text, bool weak);
void requests_free(void);
/* For who answers. */
void request_finish(struct request *r, int code, const char *message);

#endif
