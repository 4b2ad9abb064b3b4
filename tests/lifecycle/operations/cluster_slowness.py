"""A disk, a link or the name server is slow while clients work, or connections are forgotten.

No machine is down, so all clients must be served meanwhile.
"""

import base64
import contextlib

import network
from machine import wait_for
from model import expect
from points import LIVE, WEEKS

from .cluster_silence import ACTIVITIES, Outage, many_queries, silence, write


def some_follower(o):
    return o.rng.choice([node for node in o.group.nodes if node is not o.group.leader])


def some_server(o):
    return o.rng.choice((o.proxy, o.group.leader, some_follower(o)))


@silence()
def slow_disk(w, rng):
    """A leader hands over. It may have to wait for a minute after an earlier step."""
    leads, activity = rng.random() < 0.5, rng.choice(ACTIVITIES)
    o = Outage(w, rng, w.site.largest())
    follower = some_follower(o)

    def another_leads(node):
        o.near.writer(o.proxy)()  # an idle disk does not show its speed
        return any(m["leader"] and m["address"] != node.raft for m in follower.status()["members"])

    @contextlib.contextmanager
    def slow_syncs(node):
        with network.slowed(node, network.SYNCS, 300 if leads else 30):
            wait_for("a leader with a fast disk", lambda: another_leads(node))
            yield

    if leads:
        return o.run(slow_syncs, [o.group.leader], many_queries)
    return o.run(slow_syncs, [follower], activity)


@contextlib.contextmanager
def large_write(o):
    """Its megabyte hardly compresses, and needs longer than a silent server is waited for."""
    name, count = o.w.machine.path("large").name, 1000
    values = (base64.b64encode(o.rng.randbytes(750)).decode() for _ in range(count))
    lines = "".join(f'{name} s="{value}" {WEEKS[0] + n}\n' for n, value in enumerate(values))
    o.site.order("place", f"{LIVE}.{name}", o.group.number)

    def attempt():
        write(o.w, o.proxy, LIVE, lines)

    yield lambda: o.client("a large write", attempt)
    (series,) = o.site.query(f"SELECT count(s) FROM {name}", LIVE)[0]
    expect(series["values"][0][1] == count, "a large write lacks points", series)
    o.site.query(f"DROP MEASUREMENT {name}", LIVE)


@silence()
def narrow_link(w, rng):
    """The link is a proxy's, or that of a leader, which sends each write twice."""
    at_proxy = rng.random() < 0.5
    o = Outage(w, rng, w.site.largest())

    def narrow(server):
        return network.slow_link(server, 1200 if at_proxy else 2400, 0)

    return o.run(narrow, [o.proxy if at_proxy else o.group.leader], large_write)


@silence()
def delay_packets(w, rng):
    milliseconds, activity = rng.randint(10, 50), rng.choice(ACTIVITIES)
    o = Outage(w, rng, w.site.largest())

    def distant(server):
        return network.slow_link(server, 0, milliseconds)

    return o.run(distant, [some_server(o)], activity)


@silence()
def slow_name_server(w, rng):
    """A group restarts, so the proxy needs new connections."""
    o = Outage(w, rng, w.site.largest())

    @contextlib.contextmanager
    def slow_lookups(proxy):
        with network.slowed(proxy, network.LOOKUPS, 6000):
            o.group.stop()
            o.group.start()
            yield

    return o.run(slow_lookups, [o.proxy], many_queries)


@silence()
def forget_connections(w, rng):
    at_proxy = rng.random() < 0.5
    o = Outage(w, rng, w.site.largest())
    with many_queries(o) as start:  # the proxy keeps their connections
        start()
    o.expect_progress()
    victim = o.proxy if at_proxy else rng.choice(o.group.nodes)
    return o.run(network.forgotten, [victim], many_queries)
