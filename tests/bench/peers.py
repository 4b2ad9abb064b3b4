"""tests/bench/peers.py: VictoriaMetrics, ClickHouse and DuckDB, which benchmarks run beside us."""

import contextlib
import fcntl
import os
import shutil
import subprocess
import time
from pathlib import Path

from daemons import Service
from influxd import Influxd
from measure import Failed, run, settle
from raftd import Raftd
from results import BENCH, HERE, say

DUCK_VERSION = "2.0.1-r.2"


def settle_influxd(server):
    """Waits until it has flushed and fully compacted. False if the compaction does not end.

    It is idle before each of the two, for its `cold` and `full`, so silence alone proves nothing.
    """
    server.wait_flushed(400)
    return (server.wait_compacted(400) is None
            and settle(server.process.pid, server.directory + "/data", quiet=1))


class Victoria(Raftd):
    program = "victoria-metrics"
    __exit__ = Influxd.__exit__

    def command(self):
        return [self.program, "-storageDataPath=" + self.directory, "-retentionPeriod=100y",
                f"-httpListenAddr=127.0.0.1:{self.port}", "-loggerLevel=WARN", *self.options]


class ClickHouse(Service):
    """It speaks only HTTP, on the loopback address."""

    program = "/usr/sbin/clickhouse-server"

    def command(self):
        os.makedirs(self.directory, exist_ok=True)
        config = Path(self.directory, "config.xml")
        config.write_text(f"""<yandex>
            <path>{self.directory}/</path> <timezone>UTC</timezone>
            <listen_host>127.0.0.1</listen_host> <http_port>{self.port}</http_port>
            <logger><console>1</console><level>warning</level></logger>
            <mark_cache_size>5368709120</mark_cache_size>
            <profiles><default/></profiles> <quotas><default/></quotas>
            <users><default><password/><profile>default</profile><quota>default</quota>
                <networks><ip>127.0.0.1</ip></networks></default></users>
        </yandex>""")
        return [self.program, f"--config-file={config}"]

    def answers(self):
        super().answers()
        return self.request("GET", "/ping")[0] == 200

    def execute(self, text):
        self.connection.close()  # the server closes an idle one
        status, body = self.request("POST", "/", text)
        if status != 200:
            raise Failed(f"{text}: {body.decode(errors='replace')}")


class Duck:
    """A database in a directory. npm installs DuckDB below the build folder when it is missing."""

    def __init__(self, directory):
        self.folder = os.path.join(BENCH, "node")
        self.path = os.path.join(directory, "bench.duckdb")
        os.makedirs(self.folder, exist_ok=True)
        shutil.copy(os.path.join(HERE, "duck.mjs"), self.folder)
        if not os.path.isdir(os.path.join(self.folder, "node_modules/@duckdb/node-api")):
            say(f"installing @duckdb/node-api {DUCK_VERSION} below {self.folder}")
            run(["npm", "install", "--no-audit", "--no-fund", "--silent", "--prefix", self.folder,
                 "@duckdb/node-api@" + DUCK_VERSION])

    def command(self, *sql):
        return ["node", os.path.join(self.folder, "duck.mjs"), self.path, *sql]

    @contextlib.contextmanager
    def session(self, threads):
        """The id of a process, and a function that runs SQL there. The function returns the
        seconds until the last byte of the answer has arrived, and the number of its rows."""
        def execute(sql):
            start, rows = time.monotonic(), 0
            print(sql, file=process.stdin, flush=True)
            while size := os.readv(process.stdout.fileno(), [buffer]):
                rows += buffer.count(b"\n", 0, size)
                if buffer[size - 1] == 0:
                    return time.monotonic() - start, rows
            raise Failed("DuckDB has ended")

        buffer = bytearray(1 << 20)
        environment = os.environ | {"DUCK_THREADS": str(threads)}
        with subprocess.Popen(self.command(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              env=environment, text=True) as process:
            fcntl.fcntl(process.stdout, fcntl.F_SETPIPE_SZ, len(buffer))
            execute("SELECT 1")  # waits for the start, which must not count
            yield process.pid, execute
