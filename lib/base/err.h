/*
 * base/err.h: error codes and messages.
 *
 * A function that can fail returns an int: TSM_OK (0) or one of the negative codes below. It also
 * fills a struct tsm_err with a message for a person. The message is lower case, names the cause
 * last, and has no full stop. Callers put the context in front with tsm_err_wrap(): "dev/7.tsm:
 * block at offset 12: checksum mismatch". Every function takes NULL for the struct, and then
 * returns the code alone.
 */
#ifndef TSM_BASE_ERR_H
#define TSM_BASE_ERR_H

enum tsm_code {
    TSM_OK = 0,
    TSM_EIO = -1,
    TSM_ECORRUPT = -2,
    TSM_EPARSE = -3,
    TSM_EUSAGE = -4, /* wrong options or arguments */
    TSM_ENOTFOUND = -5,
    TSM_EEXISTS = -6,
    TSM_ELOCKED = -7,   /* by another process */
    TSM_ELIMIT = -8,    /* a limit of the format, or one that the user has set, is exceeded */
    TSM_ECONFLICT = -9, /* of field types */
    TSM_EQUERY = -10,
    TSM_EPIPE = -11, /* the reader of the output has closed it */
    TSM_ESTOP = -12, /* a callback asked to stop */
    TSM_ENOSPC = -13,
    TSM_EACCESS = -14,   /* the user has no right to do this */
    TSM_EBUSY = -15,     /* not done: too much work is waiting, or there is no room now */
    TSM_ENOLEADER = -16, /* not done: this node does not lead its group */
    TSM_ECLOSING = -17,  /* not done: the server is shutting down */
    TSM_EUNKNOWN = -18,  /* nobody can tell yet whether it was done */
    /* a daemon's log has points that are not in files (store/disk/data_dir.h) */
    TSM_EUNFLUSHED = -19,
    TSM_EAWAY = -20,  /* a file is in a pool, and cannot be read from there now */
    TSM_EMOVED = -21, /* another group of the cluster may have it by now: ask for the map again */
    TSM_ELAST = TSM_EMOVED,
};

struct tsm_err {
    int code;
    char msg[1020]; /* always terminated; a longer message is cut */
    /* An enum tsm_reason (format/reason.h) that refines the code, or 0. tsm_err_set() and
     * tsm_err_sys() replace it, and tsm_err_wrap() keeps it. */
    int reason;
};

/* Whether the same call may succeed later without any change: TSM_ELOCKED, TSM_EBUSY,
 * TSM_ENOLEADER, TSM_ECLOSING, TSM_EUNKNOWN, TSM_EUNFLUSHED, TSM_EAWAY, TSM_EMOVED. */
bool tsm_is_passing(int code);

/* Fills *err (when not NULL) and returns code. */
int tsm_err_set(struct tsm_err *err, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* As tsm_err_set(), and appends ": " and the text of errno. ENOSPC and EDQUOT give TSM_ENOSPC,
 * ENOENT gives TSM_ENOTFOUND, EEXIST gives TSM_EEXISTS, EPIPE gives TSM_EPIPE, everything else
 * gives TSM_EIO. */
int tsm_err_sys(struct tsm_err *err, int errnum, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Puts "<fmt>: " before the message, sets the code and returns it. */
int tsm_err_wrap(struct tsm_err *err, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
