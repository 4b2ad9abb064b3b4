"""tests/bench/senders.py: the server's CPU time for a point of each sender, beside VictoriaMetrics.

5,000 series with 6 tags get a point in each of 200 requests. The time runs from the second request
until the server has written its files. VictoriaMetrics 1.79 has only remote write 1.0 and line
protocol; where it refuses a protocol, the ratio is to its remote write 1.0."""

import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "interop"))

import messages as m  # noqa: E402
from measure import exact_cpu_of  # noqa: E402
from peers import Victoria  # noqa: E402
from raftd import Raftd  # noqa: E402

HOSTS, METRICS, CORES, ROUNDS = 25, 25, 8, int(os.environ.get("ROUNDS", 200))
SERIES = HOSTS * METRICS * CORES
START, MARK = int(time.time()) - 15 * ROUNDS, 0x1122334455667788
NAMES = [f"system_metric_{i}" for i in range(METRICS)]
OWN = [{"cpu": str(i), "state": "user"} for i in range(CORES)]
ORIGINS = [
    {"host": f"host-{i}.example", "job": "machines", "region": "west", "service": "collector"}
    for i in range(HOSTS)
]
ALL = [(n, dict(sorted((o | own).items()))) for o in ORIGINS for n in NAMES for own in OWN]


def otlp():
    points = [m.number_point(0.5, MARK, own) for own in OWN]
    metrics = b"".join(m.metric(name, m.GAUGE, points) for name in NAMES)
    body = b"".join(m.export(metrics, origin) for origin in ORIGINS)
    return lambda t, v: body.replace(m.number_point(0.5, MARK), m.number_point(v, t * 10**9))


def remote_write(kind):
    first = m.sample(0.5, START * 1000)
    body = m.message(kind, [({"__name__": name} | tags, first) for name, tags in ALL])
    return lambda t, v: m.snappy(body.replace(first, m.sample(v, t * 1000)))


def lines():
    keys = [",".join([name, *map("=".join, tags.items())]) for name, tags in ALL]
    return lambda t, v: "".join(f"{key} value={v} {t * 10**9}\n" for key in keys).encode()


# The body for a time and a value, its type, our path, and that of VictoriaMetrics.
PROTOCOLS = {
    "remote write 1.0": (remote_write(m.FIRST), m.FIRST, "/api/v1/prom/write", "/api/v1/write"),
    "remote write 2.0": (remote_write(m.SECOND), m.SECOND, "/api/v1/prom/write", None),
    "OpenTelemetry": (otlp(), m.FIRST, "/v1/metrics", "/opentelemetry/v1/metrics"),
    "InfluxDB 3": (lines(), "text/plain", "/api/v3/write_lp", "/write"),
}


def cost(server, make, kind, path):
    """Microseconds for a point. None: the server refuses the protocol."""
    with server:
        ours = not isinstance(server, Victoria)
        if ours:
            server.execute("CREATE DATABASE d")
        for n in range(ROUNDS):
            body = make(START + 15 * n, n * 1.25)
            if server.request("POST", path + "?db=d", body, {"Content-Type": kind})[0] > 204:
                return sys.exit("senders: a write has failed") if ours or n else None
            if n == 0:
                before = exact_cpu_of(server.process.pid)
        if ours:
            server.flush()
        else:
            server.request("GET", "/internal/force_flush")
        used = exact_cpu_of(server.process.pid) - before
        counter = "tsm_http_points_written_total" if ours else "vm_rows_inserted_total"
        if server.metric(counter) != SERIES * ROUNDS:
            sys.exit("senders: points are missing")
        return used * 1e6 / (SERIES * (ROUNDS - 1))


def main():
    print("| CPU for a point, µs | tsm-raftd | VictoriaMetrics | ratio |\n|---|---:|---:|---:|")
    first = None
    for name, (make, kind, path, their_path) in PROTOCOLS.items():
        with tempfile.TemporaryDirectory(prefix="tsmkit-senders-") as work:
            node, theirs = Raftd(work + "/ours", "--backup-bind", "none"), None
            ours = cost(node, make, kind, path)
            if their_path and shutil.which(Victoria.program):
                theirs = cost(Victoria(work + "/theirs"), make, kind, their_path)
        first = first or theirs
        ratio = f"{ours / (theirs or first):.2f}" if first else ""
        print(f"| {name} | {ours:.2f} | {f'{theirs:.2f}' if theirs else 'none'} | {ratio} |")


main()
