"""tests/bench/inlets.py [POINTS]: CPU time for a point of collectd and OpenTSDB, beside influxd.

Each server gets the same points of 1,000 series, 300,000 by default, with its default batches. Its
CPU time counts from the first point until all are stored and it is idle. Flushes to TSM files come
later, and do not count. Datagrams are sent no faster than the server takes them."""

import contextlib
import json
import socket
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "interop"))

import packets  # noqa: E402
from daemons import connect, exchange  # noqa: E402
from measure import exact_cpu_of, wait_idle  # noqa: E402
from sections import both, rows  # noqa: E402
from testbed import wait_until  # noqa: E402

SERIES, IN_PACKET, IN_REQUEST, BURST = 1000, 25, 500, 40
POINTS = int(sys.argv[1]) // 10000 * 10000 if sys.argv[1:] else 300000


def points(size):
    """Lists of (host, core, time, value)."""
    every = [(f"host{n % SERIES // IN_PACKET}", str(n % IN_PACKET), 1700000000 + n // SERIES * 10,
              n * 7919 % 10000 / 100) for n in range(POINTS)]
    return [every[at:at + size] for at in range(0, POINTS, size)]


def datagrams():
    return [packets.names(host=some[0][0], plugin="cpu", type="percent", type_instance="user")
            + b"".join(packets.fine_time(t << 30) + packets.names(instance=core) + packets.values(v)
                       for _, core, t, v in some) for some in points(IN_PACKET)]


def queued(port):
    lines = map(str.split, Path("/proc/net/udp").read_text().splitlines())
    return any(w[1].endswith(f":{port:04X}") and int(w[4].split(":")[1], 16) for w in lines)


def send_datagrams(port, pieces):
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        for n, piece in enumerate(pieces):
            while n % BURST == 0 and queued(port):
                time.sleep(0.002)
            sender.sendto(piece, ("127.0.0.1", port))


def send_lines(port, pieces):
    with socket.create_connection(("127.0.0.1", port)) as sender:
        sender.sendall(b"".join(pieces))


def send_requests(port, pieces):
    with contextlib.closing(connect(port)) as connection:
        for piece in pieces:
            assert exchange(connection, "POST", "/api/put", piece).status == 204


def cost(server, send, pieces):
    """Microseconds for a point. The query that checks the points does not count."""
    pid = server.process.pid
    server.execute("CREATE DATABASE d")
    wait_idle(pid)
    before = exact_cpu_of(pid)
    send(server.inlets["d"], pieces)
    time.sleep(1.2)  # for the last batch
    wait_idle(pid)
    spent = exact_cpu_of(pid) - before
    wait_until(lambda: rows(server, "d", "SELECT count(value) FROM /cpu/") == [[0, POINTS]])
    return spent / POINTS * 1e6


def inputs(work):
    Path(work, "types.db").write_text("percent value:GAUGE:0:100.1\n")
    Path(work, "users").write_text("u: p\n")
    keys = {"typesdb": f"{work}/types.db", "auth-file": f"{work}/users",
            "parse-multivalue-plugin": "split"}
    plain = datagrams()
    yield "collectd", "collectd", keys | {"security-level": "none"}, send_datagrams, plain
    yield ("collectd, signed", "collectd", keys | {"security-level": "sign"}, send_datagrams,
           [packets.signed(packet, "u", "p") for packet in plain])
    yield "OpenTSDB, lines", "opentsdb", {}, send_lines, [
        f"put cpu.user {t} {v} host={host} core={core}\n".encode()
        for host, core, t, v in points(POINTS)[0]]
    yield "OpenTSDB, /api/put", "opentsdb", {}, send_requests, [
        json.dumps([{"metric": "cpu.user", "timestamp": t, "value": v,
                     "tags": {"host": host, "core": core}} for host, core, t, v in some]).encode()
        for some in points(IN_REQUEST)]


def main():
    print("| input | tsm-raftd, µs | influxd, µs | ratio |\n|---|---|---|---|")
    with tempfile.TemporaryDirectory(prefix="tsmkit-inlets-") as work:
        for name, kind, keys, send, pieces in inputs(work):
            with (tempfile.TemporaryDirectory(dir=work) as folder,
                  both(folder, kind, [{"database": "d"} | keys]) as servers):
                theirs, ours = (cost(server, send, pieces) for server in servers)
            print(f"| {name} | {ours:.2f} | {theirs:.2f} | {ours / theirs:.2f} |", flush=True)


main()
