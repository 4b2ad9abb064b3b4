"""What a proxy has spooled for a group that is down, against all that comes after it."""

import signal

from cluster import CLUSTERS
from machine import retry, wait_for
from model import expect, parse, split_series
from points import WEEKS
from registry import operation

from . import cluster_moves
from .cluster_members import ENDS


class Spool:
    """A new measurement in each group. One group is down, and two values wait for it."""

    def __init__(self, w, rng):
        self.w, self.rng, self.proxy = w, rng, rng.choice(w.site.proxies)
        self.down, self.up = rng.sample(w.site.groups, 2)
        self.name = cluster_moves.place_new(w, rng, self.down.number)
        self.other = cluster_moves.place_new(w, rng, self.up.number)
        self.write(self.name, 1)
        self.write(self.other, 1)
        self.stop_group()
        self.write(self.name, 2, consistency="any")
        self.write(self.name, 3, consistency="any")
        expect(self.proxy.metric("tsmkit_proxy_spool_bytes"), "nothing is in the spool")

    def stop_group(self):
        for node in self.up.nodes:  # a group that has missed a `place` needs the first group
            node.query("SELECT count(i) FROM autogen././", "plant")
        self.down.stop(signal.SIGKILL)

    def write(self, name, value, **more):
        lines = f"{name},host=spool i={value}i {WEEKS[0]}\n"
        self.w.site.write("plant", "autogen", lines, at=self.proxy, **more)
        self.w.model.points |= parse(lines, "plant", "autogen")

    def maybe_restart(self):
        if self.rng.random() < 0.5:
            self.proxy.stop(self.rng.choice(ENDS))
            self.proxy.start()

    def arrive(self):
        """No client writes or reads at the proxy meanwhile."""
        wait_for("an empty spool", lambda: not self.proxy.metric("tsmkit_proxy_spool_bytes"))
        self.w.site.settle()
        return True


@operation(sites=CLUSTERS)
def spool(w, rng):
    """While a group is down, the other one works."""
    s = Spool(w, rng)
    s.write(s.other, 4)
    text = f"SELECT i FROM autogen.{s.other} WHERE host = 'spool'"
    answer = s.proxy.ask("GET", "/query", db="plant", q=text).body
    expect(b",4]]" in answer, "the group that is up is not read", answer)
    s.maybe_restart()
    s.down.start()
    return s.arrive()


@operation(sites=CLUSTERS)
def spool_then_delete(w, rng):
    """The delete is sent from before the group is back, until it is accepted."""
    s = Spool(w, rng)
    forms = ("DELETE FROM {}", "DROP SERIES FROM {}", "DROP MEASUREMENT {}")
    text = rng.choice((*forms, "DELETE FROM {} WHERE i = 3 OR host != 'spool'")).format(s.name)
    s.maybe_restart()
    s.down.start()
    retry("a delete", lambda: w.site.query(text, "plant", at=s.proxy))
    w.model.remove(lambda key: key.db == "plant" and split_series(key.series)[0] == s.name)
    return s.arrive()


@operation(sites=CLUSTERS)
def spool_then_move(w, rng):
    """The proxy misses the move. The old group may be down again when a newer value comes."""
    s = Spool(w, rng)
    s.proxy.stop(rng.choice(ENDS))
    s.down.start()
    for group in w.site.groups:
        group.settle()
    w.site.order("move", f"plant.{s.name}", s.up.number)
    stays_down = rng.random() < 0.5
    if stays_down:
        s.stop_group()
    s.proxy.start()
    s.write(s.name, 4, consistency="any" if stays_down else rng.choice(("any", "one")))
    if stays_down:
        s.down.start()
    return s.arrive()
