/* inlet/kinds.c: joins each kind of listener to its decoder. */
#include "inlet/kinds.h"

#include "format/opentsdb.h"
#include "inlet/listeners.h"
#include "base/banned.h"

static void graphite(const struct tsm_inlet_listener *l, struct tsm_str line, int64_t now,
                     struct tsm_decoded *out)
{
    tsm_graphite_decode(l->graphite, line, now, out);
}

static void collectd(const struct tsm_inlet_listener *l, struct tsm_str packet, int64_t now,
                     struct tsm_decoded *out)
{
    (void)now;
    tsm_collectd_decode(&l->collectd->decoder, packet, out);
}

static void opentsdb(const struct tsm_inlet_listener *l, struct tsm_str line, int64_t now,
                     struct tsm_decoded *out)
{
    (void)l, (void)now;
    tsm_opentsdb_decode_line(line, out);
}

const struct tsm_inlet_traits *tsm_inlet_traits(enum tsm_inlet_kind kind)
{
    static const struct tsm_inlet_traits all[TSM_INLET_KINDS] = {
        [TSM_INLET_UDP] = {"udp", "UDP", .udp = true},
        [TSM_INLET_GRAPHITE] = {"graphite", "Graphite", .udp = true, .tcp = true,
                                .makes_policy = true, .by_lines = true, .decode = graphite},
        [TSM_INLET_COLLECTD] = {"collectd", "collectd", .udp = true, .decode = collectd},
        [TSM_INLET_OPENTSDB] = {"opentsdb", "OpenTSDB", .tcp = true, .by_lines = true,
                                .decode = opentsdb},
    };
    return &all[kind];
}
