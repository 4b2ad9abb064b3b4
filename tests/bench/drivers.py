"""tests/bench/drivers.py: one way to load, query and compact tsm-raftd and its peers."""

import contextlib
import http.client
import json
import os
import shutil
import subprocess
import time
import urllib.parse

import influxd
from measure import Failed, bytes_below, run, settle
from peers import ClickHouse, Victoria
from raftd import Raftd
from results import BENCH, BUILD
from tsbs_queries import CLICKHOUSE_TABLE

BESIDE = os.environ.get("BESIDE")
CORES = len(os.sched_getaffinity(0))
FAILURES = Failed, OSError, RuntimeError, http.client.HTTPException, subprocess.SubprocessError
OURS = "tsmkit", "dense"  # the same programs, the second with --dense all


class Server:
    """How the benchmark drives one kind of server. self.server is like influxd.Influxd."""

    buffer = bytearray(1 << 20)
    write_path = "/write?db=bench"

    def create(self, clause):
        self.server.execute("CREATE DATABASE bench" + clause)

    def loaded(self):
        """Makes the acknowledged rows visible."""

    def flush(self):
        """Writes them to files, if the server can be told to."""
        self.loaded()

    @contextlib.contextmanager
    def running(self):
        try:
            self.server.start()
            self.create("")
            yield self
        finally:
            self.server.kill()

    @property
    def pid(self):
        return self.server.process.pid

    def load(self, path):
        """Posts a file of line protocol. Returns the figures of load.c."""
        url = f"http://127.0.0.1:{self.server.port}{self.write_path}"
        done = json.loads(subprocess.check_output(
            [BENCH + "/load", "--clients", str(CORES), "--batch", "10000", "--again",
             "--seconds", "600", url, path]))
        if not done["complete"]:
            raise Failed("the load does not end")
        return done

    def path_of(self, query):
        return "/query?" + urllib.parse.urlencode({"db": "bench", "q": query.influxql})

    def ask(self, query, keep):
        """The seconds, and with keep the answer. Otherwise all of it passes through one buffer."""
        connection = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=600)
        with contextlib.closing(connection):
            connection.connect()
            start = time.monotonic()
            connection.request("GET", self.path_of(query))
            response = connection.getresponse()
            body = response.read(None if keep else 1000)
            while response.readinto(self.buffer):
                pass
            took = time.monotonic() - start
        if response.status != 200 or b'"error"' in body:
            raise Failed(f"{response.status} {body[-300:].decode(errors='replace').strip()}")
        return took, body


class Tsmkit(Server):
    def __init__(self, directory, programs, *options):
        self.programs = os.path.abspath(programs)
        self.server = Raftd(directory, "--backup-bind", "none", *options)
        self.server.program = self.programs + "/tsm-raftd"

    def flush(self):
        self.server.flush()

    def compact(self):
        self.server.stop()
        run([self.programs + "/tsm-compact", "-q", "-d", self.server.directory, "--cold", "0"])
        self.server.start()
        return bytes_below(self.server.directory, ".tsm")

    def count_values(self):
        command = [self.programs + "/tsm-inspect", "report", "-f", "csv", self.server.directory]
        names, cells = subprocess.check_output(command, text=True).splitlines()[:2]
        return int(dict(zip(names.split(","), cells.split(","), strict=True))["values"])


class Influx(Server):
    def __init__(self, directory):
        self.server = influxd.Influxd(directory, data='cache-max-memory-size = "8g"',
                                      coordinator='write-timeout = "600s"')

    def compact(self):
        self.server.stop()
        self.server.settings.update(cold="1s", full="1s")
        self.server.start()
        if not settle(self.server.process.pid, self.server.directory + "/data", quiet=5):
            raise Failed("its compaction does not end")
        return bytes_below(self.server.directory, ".tsm")


class Metrics(Server):
    def __init__(self, directory):
        self.server = Victoria(directory, "-search.disableCache", "-search.maxQueryDuration=300s",
                               "-search.maxUniqueTimeseries=100000000")

    def create(self, clause):
        pass

    def loaded(self):
        self.force("flush")

    def force(self, what):
        self.server.connection.close()  # the server closes an idle one
        self.server.request("GET", "/internal/force_" + what)

    def path_of(self, query):
        if query.labels:
            name, parameters = query.labels
            return f"/api/v1/label/{name}/values?" + urllib.parse.urlencode(parameters)
        return query.ranged and "/api/v1/query_range?" + urllib.parse.urlencode(query.ranged)

    def ask(self, query, keep):
        took, body = super().ask(query, keep)
        if (b'"data":["' if query.labels else b'"values"') not in body:
            raise Failed("an empty answer")
        return took, None

    def compact(self):
        self.force("merge")
        if not settle(self.server.process.pid, self.server.directory, quiet=5):
            raise Failed("its compaction does not end")
        return bytes_below(self.server.directory)


class Tables(Server):
    """ClickHouse with the table of the shape cpu. It takes CSV without a header."""

    write_path = "/?" + urllib.parse.urlencode({"query": "INSERT INTO cpu FORMAT CSV"})

    def __init__(self, directory):
        self.server = ClickHouse(directory)

    def create(self, clause):
        self.server.execute(CLICKHOUSE_TABLE)

    def path_of(self, query):
        return query.clickhouse and "/?" + urllib.parse.urlencode({"query": query.clickhouse})

    def ask(self, query, keep):
        took, body = super().ask(query, keep)
        return took, body.count(b"\n")

    def compact(self):
        self.server.execute("OPTIMIZE TABLE cpu FINAL")
        return bytes_below(self.server.directory)


SERVERS = {"tsmkit": lambda directory: Tsmkit(directory, BUILD),
           "dense": lambda directory: Tsmkit(directory, BUILD, "--dense", "all"),
           "beside": lambda directory: Tsmkit(directory, BESIDE),
           "victoria": Metrics, "influxd": Influx, "clickhouse": Tables}


def why_missing(peer):
    if peer == "dense":
        return None
    if peer == "beside":
        return None if BESIDE else "BESIDE names no folder"
    if peer == "duckdb":
        check = os.path.join(os.path.dirname(__file__), "../../scripts/check-node.sh")
        return subprocess.run(["sh", check], capture_output=True, text=True).stdout.strip() or None
    program = {"victoria": Victoria.program, "influxd": "influxd",
               "clickhouse": ClickHouse.program}[peer]
    return None if shutil.which(program) else program + " is not installed"
