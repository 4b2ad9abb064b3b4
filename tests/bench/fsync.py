#!/usr/bin/env python3
"""tests/bench/fsync.py: 200 clients write single points to nodes whose fsync is slow.

Environment: BUILD, with `make all test-helpers`.
"""

import json
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True

from daemons import Group, Node  # noqa: E402
from testbed import BUILD  # noqa: E402

CLIENTS, SECONDS, POINTS = 200, 7, 1_000_000


def new_node(folder: Path) -> Node:
    node = Node(str(folder), "-q", "--backup-bind", "none")
    node.environment |= {"LD_PRELOAD": f"{BUILD}/torture/hang.so", "HANG": f"{folder}.ms"}
    return node


def delay(ms: int, *nodes: Node) -> None:
    for node in nodes:
        Path(f"{node.directory}.new").write_text(str(ms))
        Path(f"{node.directory}.new").rename(f"{node.directory}.ms")


def load(points: Path, *nodes: Node) -> tuple[float, float]:
    """Returns the writes per second, and the longest lag that the first node has reported."""
    command = [f"{BUILD}/bench/load", "--batch=1", f"--seconds={SECONDS}"]
    command.append(f"--clients={CLIENTS // len(nodes)}")
    loads = [
        subprocess.Popen([*command, f"{node.url}/write?db=d", points], stdout=subprocess.PIPE)
        for node in nodes
    ]
    lags = [0.0]
    while any(one.poll() is None for one in loads):
        metrics = nodes[0].request("GET", "/metrics")[1]
        lags += map(float, re.findall(rb"^tsmkit_member_behind_seconds\S* (\S+)", metrics, re.M))
        time.sleep(0.2)
    if any(one.returncode for one in loads):
        sys.exit("a write has failed")
    results = [json.loads(one.communicate()[0]) for one in loads]
    return sum(one["requests"] / one["seconds"] for one in results), max(lags)


def measure(work: Path) -> None:
    points = work / "points"
    points.write_text("".join(f"m,c={i % CLIENTS} v=1 {i}\n" for i in range(POINTS)))
    with new_node(work / "alone") as node:
        node.execute("CREATE DATABASE d")
        delay(10, node)
        alone = load(points, node)[0]
    print(f"10 ms, one node: {alone:.0f} writes/s")
    with Group([new_node(work / name) for name in "abc"]) as group:
        leader, followers = group.leader(), group.followers()
        leader.execute("CREATE DATABASE d")
        delay(30, followers[0])
        rate, lag = load(points, leader)
        print(f"30 ms on one follower: {rate:.0f} writes/s, at most {lag:.2f} s behind")
        delay(10, *group.nodes)
        ways = {"the leader": [leader], "a follower": followers[:1], "all members": group.nodes}
        for way, nodes in ways.items():
            rate = load(points, *nodes)[0]
            print(f"10 ms, a group through {way}: {rate:.0f} writes/s, {rate / alone:.0%}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=BUILD) as temporary:
        measure(Path(temporary))
