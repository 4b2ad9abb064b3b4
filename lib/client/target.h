/*
 * client/target.h: whom the proxy asks: a group, any member of which will do, or a single
 * server.
 *
 * No answer is older than one that was given before: a group says how new its answers are
 * (X-Tsm-Index), and is told so with the next request.
 *
 * Any thread may ask, and several at a time: each request has a connection of its own while it
 * lasts, and connections are kept.
 */
#ifndef TSM_NET_CLIENT_TARGET_H
#define TSM_NET_CLIENT_TARGET_H

#include "base/clocks.h"
#include "format/write_id.h"
#include "client/client.h"

struct tsm_meta;
struct tsm_target;
struct tsm_group_entry;
struct tsm_group_map;

/* urls: those of the members, separated by commas; a URL may be HOST:PORT alone. opt has everything
 * but the URL; texts outlive the target. jwt_secret: signs tokens for opt->user, who needs no
 * password then; or NULL. TSM_EUSAGE: one of them is no URL. */
int tsm_target_new(struct tsm_str urls, const struct tsm_client_options *opt,
                   const char *jwt_secret, struct tsm_target **t, struct tsm_err *err);
void tsm_target_free(struct tsm_target *t); /* NULL is allowed */

/* From now on these members are asked, and no others; urls as above. One thread at a time; others
 * may ask meanwhile. */
int tsm_target_aim(struct tsm_target *t, struct tsm_str urls, struct tsm_err *err);

/* From now on requests say that they are meant for this group of the map; g NULL: for the first
 * group. A node that is not of it answers 421, and counts as down. Any thread may call. */
void tsm_target_expect(struct tsm_target *t, const struct tsm_group_map *map,
                       const struct tsm_group_entry *g);
/* tsm_target_new() and tsm_target_expect() for the members of g. TSM_EBUSY: it has none. */
int tsm_target_of_group(const struct tsm_group_map *map, const struct tsm_group_entry *g,
                        const struct tsm_client_options *opt, const char *jwt_secret,
                        struct tsm_target **t, struct tsm_err *err);
/* The same for a target that exists: tsm_target_aim() and tsm_target_expect(). */
int tsm_target_follow(struct tsm_target *t, const struct tsm_group_map *map,
                      const struct tsm_group_entry *g, struct tsm_err *err);

/* The first member as it was given, without a password. When that has left, the next first one. */
const char *tsm_target_name(const struct tsm_target *t);

/* tsm_client_login() for the first member. */
bool tsm_target_login(struct tsm_target *t, struct tsm_buf *user, struct tsm_buf *password);
/* The newest X-Tsm-Index of all answers, also of those that have only begun; or empty. */
void tsm_target_index(struct tsm_target *t, char text[64]);
/* What the successful responses have told of the server's time. */
struct tsm_clock_range tsm_target_clock(struct tsm_target *t);
/* X-Tsm-Limits of the last answer that had it; or empty. */
void tsm_target_limits(struct tsm_target *t, char text[64]);

/* Which answer it was: for tsm_target_ask(). */
struct tsm_target_answer {
    struct tsm_response head;
    struct tsm_buf text; /* of an error */
    char index[64];      /* X-Tsm-Index, or empty */
};
void tsm_target_answer_release(struct tsm_target_answer *a);

/*
 * As tsm_client_call(). A member that cannot be reached, or that answers 503, is passed over: the
 * next one is asked, each once, beginning with the one that answered last. A request that has been
 * sent and got no answer goes to the next one, too, unless r->take has got a part of the answer, or
 * r->once is set. 502 or 504 of a web proxy in front of a member is no answer.
 *
 * A member that goes silent has given no answer, too. With r->repeatable and without r->once, the
 * request counts as one that changes nothing: after silence, 502 or 504 it is TSM_EBUSY.
 *
 * With r->to_leader, the member that has last called itself the leader is asked first. After a
 * follower's response, such requests try the other members in turn until they find the leader.
 *
 * Members are probed while a request waits (client/prober.h). A suspect member is asked after
 * the others, and a silent one not at all. A query that waits lets others run (r->control).
 *
 * TSM_EBUSY: no member takes the request, and none has done it. TSM_EUNKNOWN: one may have.
 */
int tsm_target_call(struct tsm_target *t, const struct tsm_client_request *r, struct tsm_buf *body,
                    struct tsm_err *err);
/* The same, but any response that does not pass a member over is TSM_OK. a may be NULL. */
int tsm_target_ask(struct tsm_target *t, const struct tsm_client_request *r,
                   struct tsm_target_answer *a, struct tsm_err *err);

/* tsm_credential_keep() for the credential of the options, if there is one. first: the first
 * group. */
void tsm_target_keep_credential(struct tsm_target *first, const struct tsm_meta *m);

/*
 * What the target is to do once, however often it is sent, gets an id before it is sent for the
 * first time. The id goes along as the parameter "id", and ends when nobody will send it any more.
 */
struct tsm_write_id tsm_target_take_id(struct tsm_target *t);
void tsm_target_end_id(struct tsm_target *t, const struct tsm_write_id *id);
/* As tsm_target_call(), with an id of its own. */
int tsm_target_change(struct tsm_target *t, const struct tsm_client_request *r,
                      struct tsm_buf *body, struct tsm_err *err);

#endif
