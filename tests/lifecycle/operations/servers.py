"""Restarts, changes of the leader, a limit on series, and the upgrade."""

import signal
from urllib.parse import urlencode

from machine import request
from model import expect
from points import DATABASES
from registry import POINTS, SERVERS, operation

from . import data


@operation(sites=SERVERS, early=True)
def restart(w, rng):
    node = rng.choice(w.site.nodes)
    node.stop(rng.choice((signal.SIGTERM, signal.SIGKILL)))
    node.start()
    return True


@operation(POINTS, sites=SERVERS)
def delete_beside_unflushed(w, rng):
    """Both databases have points in memory before and after a delete in one. Then a kill comes."""
    for db in DATABASES:
        data.ensure(w, db, "autogen")
        data.store_batch(w, db, "autogen", rng)
    outer, w.focus = w.focus, data.some_key(w, rng)
    data.write_late(w, rng, w.focus)
    deleted = data.delete(w, rng)
    data.write_late(w, rng, w.focus)
    w.focus = outer
    w.site.stop(signal.SIGKILL)
    w.site.start()
    return deleted


@operation(sites=("group",), racy=True)
def change_leader(w, rng):
    heir = rng.choice(w.site.followers())
    w.machine.run("tsm-cluster", "-d", w.site.dir, "lead", heir.raft)
    w.site.settle()
    return w.site.leader is heir


@operation(POINTS, sites=SERVERS)
def limit_series(w, rng):
    """Series count wherever they are. One that several deletes have emptied may count, too."""
    key, name = data.some_key(w, rng), w.machine.path("limited").name
    stored = len({k.series for k in w.model.points if k.db == key.db})
    # Without FROM, SHOW SERIES is empty while the default policy has no shard, as in influxd.
    shown = w.site.query(f'SHOW SERIES FROM "{key.rp}"./.*/', key.db)[0]
    listed = sum(len(series["values"]) for series in shown)
    expect(listed >= stored, "SHOW SERIES lacks series", f"{listed} of {stored}")
    most = listed + 1
    options = {node: node.options for node in w.site.nodes}
    with w.site.stopped():
        for node in w.site.nodes:
            node.options = [*options[node], "--max-series-per-database", most]
    data.store(w, key.db, key.rp, f"{name},host=a i=1i {key.time}\n")
    w.site.settle()
    data.write_late(w, rng, key)
    path = "/write?" + urlencode({"db": key.db, "rp": key.rp})
    lines = "".join(f"{name},host=b{n} i=1i {key.time}\n" for n in range(most - stored))
    response = request(w.site.next_node().port, "POST", path, lines.encode())
    expect(b"limit exceeded" in response.body, "a series beyond the limit is taken", response.body)
    with w.site.stopped():
        for node in w.site.nodes:
            node.options = options[node]
    return True


@operation(early=True)
def upgrade(w, _rng):
    w.machine.programs, w.outdated = w.setup.programs, False
    for pool in w.pools:
        pool.upgrade()
    w.steady_leader()
    w.site.upgrade()
    return True
