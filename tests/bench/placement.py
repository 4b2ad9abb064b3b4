#!/usr/bin/env python3
"""tests/bench/placement.py: the CPU time for new measurements, as their number grows.

Starts two groups of one node and a proxy, and creates MEASUREMENTS (default 200,000) in batches of
5,000. After 10,000 and at the end it creates 500 more, one in each request. The times include
storing the points. Environment: BUILD, MEASUREMENTS. Exit status 1: measurements are missing.
"""

import os
import sys
import tempfile
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "interop"))
sys.dont_write_bytecode = True

from cluster import Proxy  # noqa: E402

BATCH, SINGLES = 5000, 500


def cpu_ms(server):
    with open("/proc/%d/stat" % server.process.pid) as f:
        fields = f.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) * 1000 / os.sysconf("SC_CLK_TCK")


def post(proxy, path, body):
    urllib.request.urlopen("http://127.0.0.1:%d/%s" % (proxy.port, path), body.encode(), 90).close()


def create(proxy, first, requests, each):
    """Prints the CPU time for one request. Returns the new number of measurements."""
    servers = [*proxy.groups, proxy]
    before = [cpu_ms(s) for s in servers]
    for start in range(first, first + requests * each, each):
        names = (i * 2654435761 % 2**32 for i in range(start, start + each))  # in no order
        post(proxy, "write?db=x", "".join("sensor_%08x v=1 1\n" % name for name in names))
    used = [(cpu_ms(s) - old) / requests for s, old in zip(servers, before, strict=True)]
    print("%8d %8d %12.2f %12.2f %12.2f" % (first, each, *used), flush=True)
    return first + requests * each


def measure(proxy, total):
    post(proxy, "query", "q=CREATE DATABASE x")
    print("existing      new  first group  other group        proxy  (ms of CPU for a request)")
    n = create(proxy, create(proxy, 0, 2, BATCH), SINGLES, 1)
    while n < total:
        n = create(proxy, n, min(8, (total - n - 1) // BATCH + 1), BATCH)
    n = create(proxy, n, SINGLES, 1)
    post(proxy, "query", "q=CREATE DATABASE y")  # sends the whole map
    rows = [line.split() for line in proxy.cluster("measurements").splitlines()[1:]]
    return sum(row[1] == "64" and int(row[2]) + int(row[3]) > 0 for row in rows) == n


def main():
    with tempfile.TemporaryDirectory() as directory:
        proxy = Proxy(directory).start()
        try:
            complete = measure(proxy, int(os.environ.get("MEASUREMENTS", "200000")))
        finally:
            proxy.stop()
    sys.exit(0 if complete else "measurements are missing")


if __name__ == "__main__":
    main()
