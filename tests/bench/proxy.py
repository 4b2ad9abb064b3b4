"""tests/bench/proxy.py: what tsm-proxy costs: writes and queries through it, and straight to the server behind it.

Called by run.sh. Environment: BUILD; DEVICES, ROWS (per device), KEEP=1; PARTS (default: "writes queries group").
The part "group" also takes BESIDE=FOLDER with other programs, GROUP_ROWS and RUNS.
"""

import contextlib
import json
import os
import shutil
import statistics
import sys
import time

sys.path[:0] = [os.path.dirname(os.path.abspath(__file__)),
                os.path.join(os.path.dirname(os.path.abspath(__file__)), "../interop")]
sys.dont_write_bytecode = True

from daemons import SMALL, Cluster, Group, Proxy, share_map  # noqa: E402
from measure import cpu_of, run  # noqa: E402
from raftd import Raftd  # noqa: E402
from results import BENCH, BUILD, DEVICES, ROWS, WORK, Results, fresh, ratio  # noqa: E402

# Clients, rows of a request, requests.
LOADS = [(1, 1, 3000), (8, 10, 10000), (8, 1000, DEVICES * ROWS // 1000)]
MOST_MS = 2  # that a write may take longer
TIMES = 31
GROUP_ROWS = int(os.environ.get("GROUP_ROWS", 800000))
RUNS = int(os.environ.get("RUNS", 3))
# Name, hosts, clients, rows of a request, separate cores. The first is the load of TSBS on two cores.
BATCHES = [("shared series", 4000, 2, 10000, False), ("disjoint series", 40000, 8, 2500, False),
           ("shared series, separate cores", 4000, 2, 10000, True)]
QUERIES = [("the last value of a series", "SELECT last(humidity) FROM devices WHERE devname = 'dev_7'"),
           ("one series by hours", "SELECT mean(humidity) FROM devices WHERE devname = 'dev_7' GROUP BY time(1h)"),
           ("all series by a tag", "SELECT max(humidity) FROM devices GROUP BY devgroup"),
           ("the ten highest rows", "SELECT * FROM devices ORDER BY humidity DESC LIMIT 10"),
           ("100,000 rows", "SELECT humidity FROM devices LIMIT 100000"),
           ("the values of a tag", "SHOW TAG VALUES FROM devices WITH KEY = devgroup")]


def part(path, rows):
    """The first rows of the data."""
    short = os.path.join(WORK, "part.lp")
    with open(path, "rb") as source, open(short, "wb") as out:
        for _, line in zip(range(rows), source):
            out.write(line)
    os.sync()
    return short


def measure(results, path):
    results.table("Writes through tsm-proxy, and straight to tsm-raftd; all on this machine",
                  ["clients × rows", "rows per second", "of those without it", "p50", "p99.9", "CPU of the proxy, per million rows"])
    with Raftd(fresh("behind"), "-q") as server, Proxy(fresh("spool"), "-q", "--cluster", "127.0.0.1:%d" % server.port) as proxy:
        for clients, batch, requests in LOADS:
            lines, done = part(path, batch * requests), {}
            for name, door in (("straight", server), ("proxy", proxy)):
                proxy.execute("CREATE DATABASE %s%d" % (name, batch))
                before = cpu_of(proxy.process.pid)
                done[name] = json.loads(run([os.path.join(BENCH, "load"), "--clients", str(clients), "--batch", str(batch),
                                             "http://127.0.0.1:%d/write?db=%s%d" % (door.port, name, batch), lines], timeout=1800).out)
                done[name]["cpu"] = cpu_of(proxy.process.pid) - before
            a, b = done["straight"], done["proxy"]
            rates = [x["rows"] / x["seconds"] for x in (a, b)]
            more = {p: b["writes"][p] - a["writes"][p] for p in ("p50", "p999")}
            results.figures["%d x %d" % (clients, batch)] = done
            results.row("%d × %d" % (clients, batch),
                        ["%.0f" % rates[1], ratio(rates[1], rates[0]), *["%.2f ms (%+.2f)" % (b["writes"][p], more[p]) for p in more],
                         "%.2f s" % (b["cpu"] * 1e6 / b["rows"])])
            if batch < 1000:
                results.goal("%d × %d: at most %d ms more (p50)" % (clients, batch, MOST_MS), "%.2f" % more["p50"], more["p50"] <= MOST_MS)


def milliseconds(server, query):
    start = time.monotonic()
    status, body = server.query(query, "db")
    taken = (time.monotonic() - start) * 1000
    if status != 200 or b'"series"' not in body:
        raise RuntimeError("%s: %s" % (query, body[:200]))
    return taken


def ask(results, path):
    """The group is one of a cluster, so that the proxy goes by the map."""
    results.table("Queries through tsm-proxy, and straight to the group; median of %d" % TIMES, ["query", "straight", "through the proxy"])
    group = Raftd(fresh("asked"), *SMALL)
    with Cluster(fresh("asking"), "--query-memory", "512M", servers=share_map([group])) as proxy:
        proxy.execute("CREATE DATABASE db")
        run([os.path.join(BENCH, "load"), "--clients", "4", "--batch", "5000", "http://127.0.0.1:%d/write?db=db" % proxy.port, path],
            timeout=1800)
        for name, query in QUERIES:
            taken = [sorted(x) for x in zip(*((milliseconds(group, query), milliseconds(proxy, query)) for _ in range(TIMES)))]
            results.figures[name] = taken
            results.row(name, ["%.1f ms" % x[TIMES // 2] for x in taken])


def split(results):
    results.table("The top hosts of a measurement that is split by host", ["hosts", "through the proxy"])
    query = "SELECT top(v, 5) FROM (SELECT mean(v) AS v FROM m%d GROUP BY host)"
    with Cluster(fresh("split")) as proxy:
        proxy.execute("CREATE DATABASE db")
        for hosts in 6000, 60000:
            proxy.cluster("place", "db.m%d" % hosts, "--by", "host")
            proxy.request("POST", "/write?db=db", "".join("m%d,host=h%d v=%d 1\n" % (hosts, h, h) for h in range(hosts)))
            taken = results.figures["top of %d" % hosts] = min(milliseconds(proxy, query % hosts) for _ in range(3))
            results.row(str(hosts), ["%.1f ms" % taken])


def load_group(programs, proxied, path, clients, batch, separate):
    """Loads a new group of three. The proxy's list of members begins with a follower. With `separate`,
    the client and the proxy share one core and the group has the others, as if on two machines."""
    with contextlib.ExitStack() as stack:
        cores = sorted(os.sched_getaffinity(0))
        stack.callback(os.sched_setaffinity, 0, cores)
        os.sched_setaffinity(0, (cores[1:] or cores) if separate else cores)
        nodes = [Raftd(fresh("node%d" % i), "-q", "--backup-bind", "none") for i in range(3)]
        for node in nodes:
            node.program = os.path.join(programs, "tsm-raftd")
        door = leader = stack.enter_context(Group(nodes)).leader()
        leader.execute("CREATE DATABASE db")
        os.sched_setaffinity(0, cores[:1] if separate else cores)
        if proxied:
            members = ["127.0.0.1:%d" % n.port for n in sorted(nodes, key=lambda n: n is leader)]
            door = Proxy(fresh("spool"), "-q", "--cluster", ",".join(members))
            door.program = os.path.join(programs, "tsm-proxy")
            stack.enter_context(door).execute("SHOW DATABASES")
        servers = nodes + [door] * proxied
        before = [cpu_of(s.process.pid) for s in servers]
        done = json.loads(run([os.path.join(BENCH, "load"), "--clients", str(clients), "--batch", str(batch),
                               "http://127.0.0.1:%d/write?db=db" % door.port, path], timeout=600).out)
        cpu = [cpu_of(s.process.pid) - b for s, b in zip(servers, before)]
        counted = door.query("SELECT count(usage_user) FROM cpu", "db")[1]
        if b",%d]]" % done["rows"] not in counted:
            raise RuntimeError("%d rows were written: %s" % (done["rows"], counted))
        return {"rate": done["rows"] / done["seconds"], "cores": sum(cpu) / done["seconds"],
                "nodes": sum(cpu[:3]) * 1e6 / done["rows"], "proxy": sum(cpu[3:]) * 1e6 / done["rows"]}


def keep_up(results):
    results.table("TSBS rows into a group of three: straight to the leader; through a proxy. Median of %d" % RUNS,
                  ["batches", "rows per second", "ratio", "busy cores", "CPU of the nodes, µs a row", "of the proxy"])
    builds = {"ours": BUILD} | ({"beside": os.environ["BESIDE"]} if os.environ.get("BESIDE") else {})
    path = os.path.join(WORK, "tsbs.lp")
    for name, hosts, clients, batch, separate in BATCHES:
        run([os.path.join(BENCH, "tsbs"), "cpu", str(hosts), str(GROUP_ROWS // hosts)], out_path=path)
        os.sync()
        runs = [{(build, proxied): load_group(programs, proxied, path, clients, batch, separate)
                 for build, programs in builds.items() for proxied in (False, True)} for _ in range(RUNS)]
        for build in builds:
            f = {key: tuple(statistics.median(r[build, proxied][key] for r in runs) for proxied in (False, True))
                 for key in ("rate", "cores", "nodes", "proxy")}
            share, label = f["rate"][1] / f["rate"][0], "%s, %s" % (name, build)
            results.figures[label] = f
            results.row(label, ["%.0f; %.0f" % f["rate"], "%.2f" % share, "%.2f; %.2f" % f["cores"],
                                "%.2f; %.2f" % f["nodes"], "%.2f" % f["proxy"][1]])
            if build == "ours":
                results.goal("%s: 0.8 of the leader's rate" % name, "%.2f" % share, share >= 0.8)


def main():
    start, results = time.monotonic(), Results()
    os.makedirs(WORK, exist_ok=True)
    path = os.path.join(WORK, "proxy.lp")
    parts = os.environ.get("PARTS", "writes queries group").split()
    if parts != ["group"]:
        run([os.path.join(BENCH, "generate"), "--devices", str(DEVICES), "--rows", str(ROWS)], out_path=path)
    os.sync()  # else it comes to the disk while others wait for their writes
    try:
        if "writes" in parts:
            measure(results, path)
        if "queries" in parts:
            ask(results, path)
            split(results)
        if "group" in parts:
            keep_up(results)
    finally:
        if not os.environ.get("KEEP"):
            shutil.rmtree(WORK, ignore_errors=True)
    return results.finish("proxy", [], time.monotonic() - start)


if __name__ == "__main__":
    sys.exit(main())
