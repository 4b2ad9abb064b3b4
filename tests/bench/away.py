#!/usr/bin/env python3
"""tests/bench/away.py: a group of a cluster (examples/cluster.sh) is away while its points come in; none may be lost.

    away.py [--seconds N] [--rate ROWS] [--dir DIR]

All machines of a group are killed with kill -9, and start again after N seconds (default 300). Meanwhile four writers send ROWS rows a
second (default 20,000) for it to the proxy, with consistency=any, and a database is dropped. It is made again afterwards. The count must be
exact, each writer's last value must have won, and nothing of the dropped database may be there. Environment: BUILD. Exit status 1:
something is wrong.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.dont_write_bytecode = True

from runs import PATH, Cluster, Wrong, tool  # noqa: E402
from testbed import Late, wait_until  # noqa: E402

WRITERS = 4
GROUP = (7, 8, 9)  # nodes
DRAIN_SECONDS = 600


def write(cluster, db, lines):
    url = "%s/write?consistency=any&db=%s" % (cluster.url(), db)
    with urllib.request.urlopen(url, "\n".join(lines).encode(), timeout=60):
        pass


class Writer(threading.Thread):
    """Sends requests until it is told to stop. All its points of the series `last` have the same time."""

    def __init__(self, cluster, number, rate):
        super().__init__(daemon=True)
        self.cluster, self.number, self.rate = cluster, number, rate
        self.rows, self.requests, self.slowest, self.wrong, self.stop = 0, 0, 0.0, None, False
        self.start()

    def run(self):
        begun, batch = time.monotonic(), max(1, self.rate // 10)
        try:
            while not self.stop:
                time.sleep(max(0, begun + self.requests / 10 - time.monotonic()))
                start = time.monotonic()
                lines = ["rows,writer=%d,n=%d v=%d %d" % (self.number, i % 100, i, self.rows + i + 1) for i in range(batch)]
                write(self.cluster, "d", lines + ["last,writer=%d v=%d 1" % (self.number, self.requests)])
                self.slowest = max(self.slowest, time.monotonic() - start)
                self.rows += batch
                self.requests += 1
        except OSError as e:
            self.wrong = e


def values(cluster, query, db="d"):
    """The rows of all series, without their time; None: there is no answer yet."""
    answer = cluster.ask(query, db)
    return None if "error" in answer else [row[1:] for s in answer.get("series", []) for row in s["values"]]


def measure(cluster, seconds, rate):
    commands = {}
    for db in "d", "dropped":
        cluster.ask("CREATE DATABASE " + db)
    groups = tool("tsm-cluster", "-H", cluster.url(1), "groups")[1]
    number = next(line.split()[0] for line in groups.splitlines() if ":%d" % (cluster.port + GROUP[0]) in line)
    for name in "d.rows", "d.last", "dropped.m":
        status, _, error = tool("tsm-cluster", "-H", cluster.url(1), "place", name, number)
        if status != 0:
            raise Wrong("tsm-cluster place: " + error)
    write(cluster, "dropped", ["m v=1 1"])
    for n in GROUP:
        with open("/proc/%d/cmdline" % cluster.pids["node%d" % n], "rb") as f:
            commands[n] = f.read().split(b"\0")[:-1]
    for n in GROUP:
        cluster.kill("node%d" % n)
    writers = [Writer(cluster, i, rate // WRITERS) for i in range(WRITERS)]
    time.sleep(seconds / 2)
    write(cluster, "dropped", ["m v=2 2"])
    cluster.ask("DROP DATABASE dropped")
    time.sleep(seconds / 2)
    nodes = [subprocess.Popen(commands[n], cwd=cluster.directory, env=dict(os.environ, PATH=PATH), stdin=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) for n in GROUP]
    try:
        started = time.monotonic()
        time.sleep(5)  # it has to catch up under load
        for w in writers:
            w.stop = True
            w.join()
            if w.wrong:
                raise Wrong("a write failed: %s" % w.wrong)
        rows = sum(w.rows for w in writers)
        wait_until(lambda: values(cluster, "SELECT count(v) FROM rows") == [[rows]], "all %d rows" % rows, DRAIN_SECONDS)
        drained = time.monotonic() - started
        last = [[w.requests - 1] for w in writers]
        if values(cluster, "SELECT v FROM last GROUP BY writer") != last:
            raise Wrong("an older value has won: %s, not %s" % (values(cluster, "SELECT v FROM last GROUP BY writer"), last))
        cluster.ask("CREATE DATABASE dropped")
        if values(cluster, "SELECT v FROM m", "dropped") != []:
            raise Wrong("points of a dropped database are there, or nobody can tell")
        print("away for %d s: %d rows, all there %.1f s after the start; slowest write %.0f ms" %
              (seconds, rows, drained, 1000 * max(w.slowest for w in writers)))
    finally:
        for node in nodes:
            node.terminate()
            node.wait(60)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=300)
    parser.add_argument("--rate", type=int, default=20000)
    parser.add_argument("--dir")
    options = parser.parse_args()
    work, status = tempfile.mkdtemp(prefix="tsm-away.", dir=options.dir), 0
    cluster = Cluster(os.path.join(work, "cluster"), "1m")
    try:
        cluster.wait()
        measure(cluster, options.seconds, options.rate)
    except (Wrong, Late) as e:
        print("WRONG: %s; see %s" % (e, work))
        status = 1
    finally:
        cluster.end()
    if not status:
        shutil.rmtree(work)
    return status


if __name__ == "__main__":
    sys.exit(main())
