#!/usr/bin/env python3
"""tests/bench/writes.py [ROW]...: what a write costs the servers, in CPU time and bytes of the log.

Environment: BUILD, with `make all build/bench/{aging,load,tsbs}`. BESIDE is the folder of another
build, which runs in turn with this one. Each figure is the least of RUNS (3).
"""

import contextlib
import os
import random
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

sys.dont_write_bytecode = True

from daemons import Cluster, Node, share_map  # noqa: E402
from measure import exact_cpu_of  # noqa: E402
from testbed import BUILD  # noqa: E402


def generated(program, *arguments):
    return lambda: subprocess.check_output([f"{BUILD}/bench/{program}", *map(str, arguments)])


fleet = generated("aging", "fleet", 2000, 0, 3000, 15)


def mixed_fleet():
    """A sender with many queues puts a random fifth of each scrape into a request."""
    lines, order = fleet().splitlines(keepends=True), random.Random(1)
    return b"".join(line for at in range(0, len(lines), 2000)
                    for line in order.sample(lines[at:at + 2000], 2000))


def sensors():
    return b"".join(b"air,sensor=s%d temperature=%.1f\n" % (i % 50, 15 + i % 97 / 10)
                    for i in range(3000))


class Row(NamedTuple):
    lines: object
    batch: int
    clients: int = 1
    fields: int = 1
    proxy: bool = False


ROWS = {
    "fleet": Row(fleet, 2000),
    "mixed": Row(mixed_fleet, 400),
    "hosts": Row(generated("tsbs", "cpu", 100_000, 10), 10_000, clients=2, fields=10),
    "single": Row(sensors, 1),
    "proxied": Row(sensors, 1, proxy=True),
}


@contextlib.contextmanager
def servers(programs, work, with_proxy):
    """Yields the node, and after it the proxy if there is one."""
    node = Node(f"{work}/node", "-q", "--backup-bind", "none")
    front = Cluster(f"{work}/proxy", "-q", servers=share_map([node])) if with_proxy else node
    for server in node, front:
        server.program = f"{programs}/{os.path.basename(server.program)}"
    front.start()
    try:
        front.execute("CREATE DATABASE d")
        yield [node, front] if with_proxy else [node]
    finally:
        for server in front, node:
            server.kill()


def written(server):
    lines = Path(f"/proc/{server.process.pid}/io").read_text().splitlines()
    return int(dict(line.split(": ") for line in lines)["wchar"])


def measure(programs, row, points):
    """Returns the CPU seconds of all servers, and the bytes that the node has written."""
    with tempfile.TemporaryDirectory(dir=BUILD) as work, servers(programs, work, row.proxy) as each:
        def costs():
            return sum(exact_cpu_of(server.process.pid) for server in each), written(each[0])

        before = costs()
        subprocess.run([f"{BUILD}/bench/load", f"--batch={row.batch}", f"--clients={row.clients}",
                        f"{each[-1].url}/write?db=d", points], check=True, capture_output=True)
        return [after - then for after, then in zip(costs(), before, strict=True)]


def main():
    builds = list(filter(None, (BUILD, os.environ.get("BESIDE"))))
    for name in sys.argv[1:] or ROWS:
        row = ROWS[name]
        with tempfile.NamedTemporaryFile(dir=BUILD) as file:
            Path(file.name).write_bytes(text := row.lines())
            lines = text.count(b"\n")
            runs = [[measure(build, row, file.name) for build in builds]
                    for _ in range(int(os.environ.get("RUNS", 3)))]
        for build, results in zip(builds, zip(*runs, strict=True), strict=True):
            cpu, size = map(min, zip(*results, strict=True))
            print(f"{name}: {1e6 * cpu / lines:.3g} µs a line, "
                  f"{size / lines / row.fields:.1f} bytes a sample ({build})")


if __name__ == "__main__":
    main()
