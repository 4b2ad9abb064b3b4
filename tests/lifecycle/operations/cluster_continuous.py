"""Continuous queries of a cluster, also while their leader or a group is down."""

import signal
import time

from cluster import CLUSTERS
from machine import wait_for
from model import expect
from points import LIVE, SECOND
from registry import operation

from . import data

TICK = SECOND // 2


def begin(w, rng):
    if (LIVE, "autogen") in w.model.policies:
        return
    data.ensure(w, LIVE, "autogen")
    w.site.order("place", f"{LIVE}.source", "--by", "host")
    w.site.order("place", f"{LIVE}.total", rng.choice(w.site.groups).number)
    w.site.query(
        f"CREATE CONTINUOUS QUERY total ON {LIVE} RESAMPLE EVERY 1s FOR 10m BEGIN "
        "SELECT sum(n) INTO total FROM source GROUP BY time(1m), turn END"
    )


def write_source(w, times):
    """Writes eight points at each time, to both groups. Returns their tag `turn`."""
    turn = w.machine.path("turn").name
    lines = (f"source,host={host},turn={turn} n=1i {t}\n" for t in times for host in "abcdefgh")
    w.site.write(LIVE, "autogen", "".join(lines))
    return turn


def sums(w, measurement, turn):
    found = w.site.query(f"SELECT sum FROM {measurement} WHERE turn = '{turn}'", LIVE)[0]
    return {t: value for series in found for t, value in series["values"]}


@operation(sites=CLUSTERS)
def continuous_query(w, rng):
    """It reads both groups, and keeps running beside all later steps."""
    begin(w, rng)
    turn = write_source(w, [time.time_ns() - 120 * SECOND])
    return wait_for(
        "the result of a continuous query", lambda: [*sums(w, "total", turn).values()] == [8]
    )


@operation(sites=CLUSTERS, racy=True)
def continuous_outage(w, rng):
    """Each interval is computed once, so one that is missed stays missing."""
    begin(w, rng)
    w.site.settle()
    now = time.time_ns() // TICK * TICK
    ticks = range(now - 10 * TICK, now + 60 * TICK, TICK)
    turn, asked = write_source(w, ticks), time.time_ns()
    w.site.query(
        f"CREATE CONTINUOUS QUERY ticks ON {LIVE} BEGIN SELECT sum(n) INTO ticks FROM source "
        f"WHERE turn = '{turn}' GROUP BY time({TICK}ns), turn END"
    )
    created = time.time_ns()
    down = rng.choice(([w.site.first.leader], *(group.nodes for group in w.site.groups)))
    for node in down:
        node.stop(signal.SIGKILL)
    wait_for("some intervals to end", lambda: time.time_ns() > created + 3 * TICK)
    for node in down:
        node.start()
    w.site.settle()
    due = {t: 8 for t in ticks if created - TICK < t < time.time_ns() - TICK}
    wait_for("the missed intervals", lambda: due.items() <= sums(w, "ticks", turn).items())
    first = min(sums(w, "ticks", turn), default=asked)
    expect(first > asked - TICK, "a new continuous query computes history", first)
    w.site.query(f"DROP CONTINUOUS QUERY ticks ON {LIVE}")
    return bool(due)
