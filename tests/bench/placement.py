#!/usr/bin/env python3
"""tests/bench/placement.py: the CPU time for new measurements, as their number grows.

Starts two groups of one node and a proxy, and creates at least MEASUREMENTS (default 200,000) in
batches of 5,000. A row of batches ends when both groups have stored another snapshot, so each row
pays for its flushes. After 10,000 and at the end it creates 500 more, one in each request. The
times include storing the points. Environment: BUILD, MEASUREMENTS, and MEMORY of a node (default
64M, which holds the fields of about 290,000). Exit status 1: measurements are missing.
"""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "interop"))
sys.dont_write_bytecode = True

from daemons import Cluster, request  # noqa: E402

BATCH, SINGLES = 5000, 500


def cpu_us(server):
    with open("/proc/%d/stat" % server.process.pid) as f:
        fields = f.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf("SC_CLK_TCK")


def post(proxy, path, body):
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    if (response := request(proxy.port, "POST", "/" + path, body, form)).status >= 400:
        sys.exit("%d: %s" % (response.status, response.body.decode()))


def snapshots(node):
    return node.metric("tsmkit_raft_snapshots_total")


def until_snapshots(proxy):
    before = [snapshots(node) for node in proxy.nodes]
    while any(snapshots(node) == old for node, old in zip(proxy.nodes, before, strict=True)):
        yield


def create(proxy, first, requests, each):
    """Prints the CPU time for one measurement. Returns the new number of measurements."""
    servers, n = [*proxy.nodes, proxy], first
    before = [cpu_us(s) for s in servers]
    for _ in requests:
        names = (i * 2654435761 % 2**32 for i in range(n, n + each))  # in no order
        post(proxy, "write?db=x", "".join("sensor_%08x v=1 1\n" % name for name in names))
        n += each
    used = [(cpu_us(s) - old) / (n - first) for s, old in zip(servers, before, strict=True)]
    print("%8d %8d %8d %12.1f %12.1f %12.1f" % (first, n, each, *used), flush=True)
    return n


def measure(proxy, total):
    post(proxy, "query", "q=CREATE DATABASE x")
    print("    from       to    batch  first group  other group        proxy  (us of CPU for each)")
    n = create(proxy, create(proxy, 0, range(2), BATCH), range(SINGLES), 1)
    while n < total:
        n = create(proxy, n, until_snapshots(proxy), BATCH)
    n = create(proxy, n, range(SINGLES), 1)
    post(proxy, "query", "q=CREATE DATABASE y")  # sends the whole map
    rows = [line.split() for line in proxy.cluster("measurements").splitlines()[1:]]
    return sum(row[1] == "64" and int(row[2]) + int(row[3]) > 0 for row in rows) == n


def main():
    with tempfile.TemporaryDirectory() as directory:
        proxy = Cluster(directory)
        for node in proxy.nodes:
            node.options += ("--memory", os.environ.get("MEMORY", "64M"))
        with proxy:
            complete = measure(proxy, int(os.environ.get("MEASUREMENTS", "200000")))
    sys.exit(0 if complete else "measurements are missing")


if __name__ == "__main__":
    main()
