/*
 * format/collectd.h: turns packets of collectd's network plugin into line protocol.
 *
 * A packet is a row of parts: a type and a length of 16 bits each, then the content. Names and the
 * time hold for all later values of the packet. A signature covers the rest of the packet, and an
 * encrypted part contains a packet of its own.
 *
 * docs/loading.md has the rules. Sources: collectd's src/libcollectdclient/network_parse.c, and
 * influxdb v1.8 services/collectd for the names.
 */
#ifndef TSM_FORMAT_COLLECTD_H
#define TSM_FORMAT_COLLECTD_H

#include "format/collectd_files.h"

enum tsm_collectd_level { TSM_COLLECTD_NONE, TSM_COLLECTD_SIGN, TSM_COLLECTD_ENCRYPT };

struct tsm_collectd {
    enum tsm_collectd_level level; /* values with less protection are rejected */
    bool join;                     /* the values of a part are fields of one point */
    struct tsm_collectd_table types, users;
};

/* Decodes one packet. If it is damaged, the values before the damage count. */
void tsm_collectd_decode(const struct tsm_collectd *c, struct tsm_str packet,
                         struct tsm_decoded *out);

#endif
