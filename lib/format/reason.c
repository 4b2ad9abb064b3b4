/* format/reason.c: maps error reasons to header values, and recognises older servers' messages. */
#include "format/reason.h"

#include "base/banned.h"

/* The words are those of released programs, so they stay when our own messages change. */
static const struct {
    const char *name;
    long status, or_status;
    const char *words;
} reasons[] = {
    [TSM_REASON_NONE] = {"other", 0, 0, ""},
    [TSM_REASON_NO_DATABASE] = {"no-database", 404, 500, "database not found"},
    [TSM_REASON_NO_POLICY] = {"no-policy", 404, 500, "retention policy not found"},
    [TSM_REASON_EXPIRED] = {"expired", 400, 400, "points beyond retention policy"},
    [TSM_REASON_FOREIGN_INDEX] = {"foreign-index", 400, 400, "X-Tsm-Index"},
    [TSM_REASON_NO_ADMIN] = {"no-admin", 401, 403, "create admin user first"},
    [TSM_REASON_REVOKED] = {"revoked", 401, 401, "the credential was revoked"},
    [TSM_REASON_NO_FIELDS] = {"no-fields", 0, 400, "fields not supported in WHERE clause"},
    [TSM_REASON_BAD_REQUEST] = {"bad-question", 0, 0, "question of another machine cannot be"},
    [TSM_REASON_TYPE_PENDING] = {"unsettled-type", 503, 503, TSM_TYPE_PENDING},
    [TSM_REASON_OTHER_GROUP] = {"other-group", 421, 421, ""},
    [TSM_REASON_NO_ROUTE] = {"no-route", 404, 404, ""},
};

struct tsm_str tsm_reason_name(enum tsm_reason reason)
{
    return tsm_str_of(reasons[reason].name);
}

enum tsm_reason tsm_reason_of(struct tsm_str name, long status, struct tsm_str message)
{
    for (size_t i = 1; i < sizeof reasons / sizeof *reasons; i++) {
        const char *words = reasons[i].words;
        bool matches = (status == reasons[i].status || status == reasons[i].or_status) &&
                       (!*words ||
                        (message.n && memmem(message.p, message.n, words, strlen(words))));
        if (name.n ? tsm_str_eq(name, tsm_str_of(reasons[i].name)) : matches)
            return (enum tsm_reason)i;
    }
    return TSM_REASON_NONE;
}
