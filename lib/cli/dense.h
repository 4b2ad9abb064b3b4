/* cli/dense.h: the option --dense, which changes what a directory or a group remembers. */
#ifndef TSM_CLI_DENSE_H
#define TSM_CLI_DENSE_H

#include "cli/server.h"
#include "store/engine/engine.h"

#define TSM_OPT_DENSE(value)                                                               \
    {                                                                                      \
        0, "dense", TSM_OPT_CHOICE, "FILES",                                               \
            "which files use the dense format, which influxd cannot read; the setting is " \
            "stored in the directory",                                                     \
            "none cold all", NULL, (value)                                                 \
    }

/* The value of the option; TSM_DENSE_OFF if it was not given. */
enum tsm_dense tsm_dense_option(const char *value);

/* Each makes a choice as tsm_dense_after() does. It is durable when they return. */
int tsm_dense_ask(struct tsm_client *server, enum tsm_dense choice, struct tsm_err *err);
int tsm_dense_choose_in(struct tsm_engine *e, const char *dir, enum tsm_dense choice,
                        struct tsm_err *err);
/* Asks the daemon of the directory, or takes the directory's lock. stop may be NULL. */
int tsm_dense_choose(const struct tsm_common *common, const char *holder, const atomic_bool *stop,
                     enum tsm_dense choice, struct tsm_err *err);

#endif
