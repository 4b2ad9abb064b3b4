/* inlet/collectd_setup.h: gives a collectd listener's decoder the contents of its files. */
#ifndef TSM_NET_COLLECTD_SETUP_H
#define TSM_NET_COLLECTD_SETUP_H

#include "format/collectd.h"

/* The caller sets the paths, and the decoder's level and `join`. The rest is zeroed at first. */
struct tsm_collectd_setup {
    const char *typesdb; /* a file, or a folder of them */
    const char *auth_file;
    struct tsm_collectd decoder;
    struct tsm_buf users; /* the text from which the decoder has its users */
};

/* Reads the files. Without a security level the auth-file may be missing. */
int tsm_collectd_setup_load(struct tsm_collectd_setup *s, struct tsm_err *err);
/* Reads the auth-file again. While that fails, there are no users. */
int tsm_collectd_setup_refresh(struct tsm_collectd_setup *s, struct tsm_err *err);
void tsm_collectd_setup_release(struct tsm_collectd_setup *s);

#endif
