#!/usr/bin/env python3
"""tests/bench/move.py: tsm-cluster move of a measurement with 10 million rows, while eight clients write to it and read it.

Called by run.sh. Starts the cluster of runs.py. Each client writes a point after the other, and tries again what was refused: the
longest time until a point is stored is the pause. Then all points have to be there, once. Environment: BUILD; DEVICES, ROWS (per
device); BESIDE: a folder of other programs, which make the same move first. Exit status 1: points are lost or doubled.
"""

import os
import shutil
import sys
import threading
import time
import urllib.error

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.dont_write_bytecode = True

from results import BENCH, BUILD, DEVICES, ROWS, WORK, Results, seconds  # noqa: E402
from measure import run  # noqa: E402
from runs import Cluster, Wrong, finish_load, load  # noqa: E402
from testbed import Late  # noqa: E402

CLIENTS = 8
READERS = 2
ROW_NAMES = ["time", "longest time until a point was stored (before the move)",
             "points that came meanwhile; requests that were refused",
             "counts meanwhile, all of them right; the slowest"]


class Client(threading.Thread):
    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.cluster, self.number = cluster, number
        self.stored, self.refused, self.longest, self.stop = 0, 0, 0.0, False

    def run(self):
        while not self.stop:
            line, start = "devices,client=%d n=%di %d" % (self.number, self.stored, 10**18 + self.stored), time.monotonic()
            while True:
                try:
                    self.cluster.write("one", line)
                    break
                except (urllib.error.URLError, OSError):
                    self.refused += 1
            self.stored += 1
            self.longest = max(self.longest, time.monotonic() - start)


class Reader(Client):
    """Counts all the time; the count never falls."""

    def run(self):
        last = 0
        while not self.stop:
            start, n = time.monotonic(), count(self.cluster, "humidity")
            self.longest = max(self.longest, time.monotonic() - start)
            self.refused += n != last and last != 0
            last, self.stored = n, self.stored + 1


def count(cluster, field):
    return cluster.ask("SELECT count(%s) FROM devices" % field, "one")["series"][0]["values"][0][1]


def measure(cluster, wrong, path):
    """The time of the move, and a cell for each of ROW_NAMES."""
    cluster.ask("CREATE DATABASE one")
    old, new = [line.split()[0] for line in cluster.tool("tsm-cluster", "-H", cluster.url(1), "groups")[1].splitlines()[1:]]
    cluster.tool("tsm-cluster", "-H", cluster.url(1), "place", "one.devices", old)
    finish_load(load(cluster, "one", path))
    clients = [Client(cluster, i) for i in range(CLIENTS)]
    readers = [Reader(cluster, i) for i in range(READERS)]
    for c in clients + readers:
        c.start()
    time.sleep(3)
    before = max(c.longest for c in clients)
    start = time.monotonic()
    status, _, error = cluster.tool("tsm-cluster", "-H", cluster.url(1), "move", "one.devices", new)
    took = time.monotonic() - start
    time.sleep(1)
    for c in clients + readers:
        c.stop = True
    for c in clients + readers:
        c.join()
    if status:
        wrong.append("tsm-cluster move: " + error)
    found, stored = (count(cluster, "humidity"), count(cluster, "n")), sum(c.stored for c in clients)
    if found != (DEVICES * ROWS, stored):
        wrong.append("%s rows are there, not %s" % (found, (DEVICES * ROWS, stored)))
    if any(r.refused for r in readers):
        wrong.append("some counts were wrong meanwhile")
    return took, [seconds(took),
                  "%s (%s)" % (seconds(max(c.longest for c in clients)), seconds(before)),
                  "%d; %d" % (stored, sum(c.refused for c in clients)),
                  "%d; %s" % (sum(r.stored for r in readers), seconds(max(r.longest for r in readers)))]


def measure_programs(name, programs, wrong, path):
    cluster = Cluster(os.path.join(WORK, name), "10s", programs)
    try:
        cluster.wait()
        return measure(cluster, wrong, path)
    finally:
        cluster.end()


def report(results, sides):
    results.table("A measurement with %d rows moves to another group, while %d clients write to it"
                  % (DEVICES * ROWS, CLIENTS), ["", *sides])
    for i, name in enumerate(ROW_NAMES):
        results.row(name, [cells[i] for _, cells in sides.values()])
    if "beside" in sides:
        results.row("times as fast", ["1", "%.1f" % (sides["beside"][0] / sides["tsmkit"][0])])


def main():
    start, results, wrong = time.monotonic(), Results(), []
    programs = {"tsmkit": BUILD}
    if os.environ.get("BESIDE"):
        programs = {"beside": os.path.abspath(os.environ["BESIDE"]), **programs}
        if not os.path.exists(programs["beside"] + "/tsm-raftd"):
            sys.exit("there is no tsm-raftd in " + programs["beside"])
    shutil.rmtree(WORK, ignore_errors=True)
    os.makedirs(WORK)
    path = os.path.join(WORK, "move.lp")
    run([os.path.join(BENCH, "generate"), "--order", "time", "--devices", str(DEVICES), "--rows", str(ROWS)], out_path=path)
    try:
        report(results, {name: measure_programs(name, folder, wrong, path)
                         for name, folder in programs.items()})
    except (Wrong, Late) as e:
        wrong.append(str(e))
    finally:
        if not os.environ.get("KEEP"):
            shutil.rmtree(WORK, ignore_errors=True)
    return results.finish("move", wrong, time.monotonic() - start)


sys.exit(main())
