"""tests/bench/idle.py: the memory of servers with 2,000 idle connections, with and without TLS.

Memory is that of all resident anonymous pages of the process, two seconds after the last request.
BESIDE: a second folder of programs."""

import contextlib
import os
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "interop"))

from devices import (  # noqa: E402
    answer, ask, certificate, client_of, connect, listening, memory_of, post)
from daemons import Proxy  # noqa: E402
from influxd import Influxd  # noqa: E402
from peers import Victoria  # noqa: E402
from raftd import Raftd  # noqa: E402

CONNECTIONS = 2000
COLUMNS = (0, False), (CONNECTIONS, False), (CONNECTIONS, True)
TOGETHER = 50  # devices that write at the same moment
WRITE = post("/write?db=fleet", "m v=1")


def measure(server, tls, connections, write):
    """One cell. It is empty if the server does not keep the connections."""
    with listening(server), contextlib.ExitStack() as held:
        with connect(server.port, tls) as s:
            ask(s, post("/query?q=CREATE+DATABASE+fleet"))
            ask(s, WRITE)
        for _ in range(connections // TOGETHER):
            batch = [held.enter_context(connect(server.port, tls)) for _ in range(TOGETHER)]
            for s in batch * write:
                s.sendall(WRITE)
            if write and any(answer(s)[0] != 204 for s in batch):
                sys.exit("idle: a write has failed")
        time.sleep(2)
        kept = len(os.listdir(f"/proc/{server.process.pid}/fd")) > connections
        return f"{memory_of(server) / 1e6:.0f}" if kept else ""


def servers(work, tls):
    pem, key = certificate(work)
    ours = ["--tls-certificate", pem, "--tls-key", key] * tls
    yield "tsm-raftd", Raftd(f"{work}/node", *ours)
    if beside := os.environ.get("BESIDE"):
        other = Raftd(f"{work}/beside", *ours)
        other.program = f"{beside}/tsm-raftd"
        yield Path(beside).name, other
    with Raftd(f"{work}/backend") as backend:
        url = f"http://127.0.0.1:{backend.port}"
        yield "tsm-proxy", Proxy(f"{work}/spool", "--backend", url, *ours)
    https = f'https-enabled = true\nhttps-certificate = "{pem}"\nhttps-private-key = "{key}"'
    yield "influxd", Influxd(f"{work}/influxd", http=https * tls)
    flags = ["-tls", f"-tlsCertFile={pem}", f"-tlsKeyFile={key}"] * tls
    yield "VictoriaMetrics", Victoria(f"{work}/victoria", "-http.idleConnTimeout=10m", *flags)


def main():
    client = client_of()
    client.set_ecdh_curve("X25519")  # as Go's clients choose, whatever this system prefers
    print("\n| memory, MB | no connection | connected | after a write on each |")
    print("|---|---:|---:|---:|")
    for tls in False, True:
        with tempfile.TemporaryDirectory() as work:
            for name, server in servers(work, tls):
                cells = [measure(server, client if tls else None, *how) for how in COLUMNS]
                print(f"| {name}{', TLS' * tls} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
