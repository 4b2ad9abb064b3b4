"""tests/bench/spool.py: how much of a narrow link a proxy's spool uses while it drains.

It needs user namespaces and iptables. It fails on a wrong count, never on a time.
"""

import os
import random
import subprocess
import sys
import tempfile
import time

import links
from daemons import SMALL, Node, Proxy
from testbed import wait_until

KBITS, ROUND_TRIP_MS = 2000, 50
DATABASES, WRITES, LINES = "abcd", 4000, 10


def fill(proxy: Proxy) -> int:
    """Spools writes for the databases in turn. Returns the bytes of their lines."""
    size, rng = 0, random.Random(1)
    for i in range(WRITES):
        lines = "".join(
            f"cpu,host=server{host} user={rng.random():.6f},idle={rng.random():.6f} "
            f"{1_600_000_000 + i}000000000\n" for host in range(LINES))
        path = f"/write?consistency=any&db={DATABASES[i % len(DATABASES)]}"
        if (answer := proxy.request("POST", path, lines))[0] != 204:
            sys.exit(f"spool: a write gets {answer}")
        size += len(lines)
    return size


def measure(work: str) -> None:
    node = Node(f"{work}/node", *SMALL).fix_port()
    proxy = Proxy(f"{work}/spool", "--cluster", node.url)
    with node:
        for name in DATABASES:
            node.execute(f"CREATE DATABASE {name}")
        with proxy:
            proxy.ready()  # it keeps the list of databases
    with proxy:
        size = fill(proxy)
    ways = f"-p tcp --dport {node.port}", f"-p tcp --sport {node.port}"
    with node, links.slow(KBITS, ROUND_TRIP_MS // 2, *ways):
        start = time.monotonic()
        with proxy:
            wait_until(lambda: not proxy.metric("tsmkit_proxy_spool_writes"), "an empty spool")
            seconds = time.monotonic() - start
        for name in DATABASES:
            answer = node.execute("SELECT count(idle) FROM cpu", name)
            if b",%d]" % (WRITES * LINES // len(DATABASES)) not in answer:
                sys.exit(f"spool: database {name} has {answer}")
    print(f"{WRITES} writes to {len(DATABASES)} databases, {size / 1e6:.1f} MB in {seconds:.1f} s: "
          f"{size * 8 / seconds / (KBITS * 1000):.0%} of {KBITS} kbit/s")


def main() -> None:
    if sys.argv[1:] != ["unshared"]:
        os.execvp("unshare", ["unshare", "-rn", sys.executable, __file__, "unshared"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory() as work:
        measure(work)


if __name__ == "__main__":
    main()
