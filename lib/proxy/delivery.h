/* proxy/delivery.h: one request that brings points or a statement to a target, and what its answer
 * means. */
#ifndef TSM_PROXY_DELIVERY_H
#define TSM_PROXY_DELIVERY_H

#include "api/rejected.h"
#include "proxy/parcel.h"
#include "client/target.h"

enum tsm_delivery_end {
    TSM_DELIVERY_DONE,
    TSM_DELIVERY_PARTIAL, /* points were rejected for good, the others are stored; or a statement */
    TSM_DELIVERY_MISSING, /* there is no such database, or no such policy: nothing is stored */
    TSM_DELIVERY_MOVED,   /* other groups may have these measurements by now */
    TSM_DELIVERY_FAILED,  /* try again; code says whether it may have been done */
};

struct tsm_delivery {
    /* Set by the caller: the points were acknowledged earlier, so these limits do not apply. */
    enum tsm_ignored accepted;
    bool all;                           /* also set by the caller: consistency=all */
    bool any_number;                    /* likewise, as in the parcel */
    const struct tsm_answer_form *form; /* likewise; NULL: JSON */
    struct tsm_target_answer answer; /* its text: the cause alone, without the number of points */
    struct tsm_buf body;             /* answer to a statement */
    int code;      /* TSM_DELIVERY_FAILED: TSM_EBUSY, TSM_EUNKNOWN, TSM_ECLOSING */
    bool withheld; /* the body was made for the proxy, and is not for its client */
    uint64_t rejected;
    struct tsm_rejected *list; /* which ones; nlist 0: not known */
    size_t nlist;
    struct tsm_arena causes; /* of the list */
};
void tsm_delivery_release(struct tsm_delivery *d);

/* content: as in struct tsm_parcel. id: with sender 0 it has none. Points that are too
 * large for one request go in several, without the id. */
enum tsm_delivery_end tsm_deliver(struct tsm_target *t, enum tsm_parcel_kind kind,
                                  struct tsm_str database, struct tsm_str rp,
                                  struct tsm_str content, const struct tsm_write_id *id,
                                  struct tsm_delivery *d);

/* Lines have just been delivered, with the end TSM_DELIVERY_PARTIAL. Finds out which ones were
 * rejected: reject() gets each with the cause. When the target has not told which ones, they are
 * sent again. Never returns TSM_DELIVERY_PARTIAL. */
enum tsm_delivery_end tsm_find_rejected(struct tsm_target *t, struct tsm_str database,
                                        struct tsm_str rp, struct tsm_str lines,
                                        void (*reject)(void *ctx, struct tsm_str line,
                                                       struct tsm_str cause),
                                        void *ctx, struct tsm_delivery *d);

/* Appends them as a comment of one line without passwords. */
void tsm_statements_comment(struct tsm_buf *out, struct tsm_str statements);
/* Statements have just been delivered, and were answered in JSON. If they were refused or one has
 * failed, reject() gets them as such a comment, and the cause. */
void tsm_find_failure(struct tsm_str statements,
                      void (*reject)(void *ctx, struct tsm_str line, struct tsm_str cause),
                      void *ctx, const struct tsm_delivery *d);

#endif
