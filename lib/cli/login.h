/* cli/login.h: the name and the password for the servers of a cluster. */
#ifndef TSM_CLI_LOGIN_H
#define TSM_CLI_LOGIN_H

#include "cli/options.h"
#include "client/client.h"

#define TSM_OPT_PASSWORD_FILE(value)                                            \
    {                                                                           \
        0, "password-file", TSM_OPT_STRING, "FILE",                             \
            "file with the password of --user, instead of $TSM_PASSWORD", NULL, \
            "TSM_PASSWORD_FILE", value                                          \
    }

/* Sets o->user and o->password, which live in common->texts. The first of these counts: --user
 * with the file, a URL of the list that has a password, --user with $TSM_PASSWORD.
 * password_file and urls may be NULL. */
int tsm_login_find(struct tsm_common *common, const char *password_file, const char *urls,
                   struct tsm_client_options *o, struct tsm_err *err);
/* The URLs without names and passwords, for a message. */
const char *tsm_login_hide(struct tsm_common *common, const char *urls);

#endif
