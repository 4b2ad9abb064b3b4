"""tests/interop/influxd.py: a real influxd on free loopback ports, over a data directory of the caller's.

    with Influxd(directory) as server:
        server.write("db", "cpu value=1 1\n")
        status, body = server.query("SELECT * FROM cpu", db="db")

The directory has the parts that the tools know: meta/, data/ and wal/. The server is killed when its Influxd is
stopped or collected, when the test ends in whatever way, and, by the kernel, when the test itself is killed.
"""

import base64
import contextlib
import functools
import glob
import http.client
import os
import re
import shutil
import signal
import subprocess
import urllib.parse

from testbed import Server, becomes, end_all, free_port, wait_until

CONFIG = """
reporting-disabled = true
bind-address = "127.0.0.1:{rpc}"
[meta]
  dir = "{dir}/meta"
[data]
  dir = "{dir}/data"
  wal-dir = "{dir}/wal"
  query-log-enabled = false
  cache-snapshot-write-cold-duration = "{cold}"
  compact-full-write-cold-duration = "{full}"
  max-values-per-tag = 0
  max-series-per-database = {max_series}
  {data}
[coordinator]
  query-timeout = "300s"
  {coordinator}
[retention]
  enabled = false
[shard-precreation]
  enabled = false
[monitor]
  store-enabled = false
[http]
  bind-address = "127.0.0.1:{port}"
  log-enabled = false
  max-body-size = {max_body}
  auth-enabled = {auth}
  {http}
[continuous_queries]
  enabled = {continuous}
  log-enabled = false
  run-interval = "200ms"
"""

for _number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
    signal.signal(_number, lambda number, frame: os._exit(end_all() or 128 + number))


def available():
    return shutil.which("influxd") is not None


@functools.cache
def go_version():
    """Of the compiler that has built influxd, as (1, 19)."""
    with open(shutil.which("influxd"), "rb") as program:
        return 1, int(re.search(rb"Go buildinf:.{18}.go1\.(\d+)", program.read(), re.S)[1])


class Influxd(Server):
    stop_signal = signal.SIGINT  # what is in the cache stays in the log

    def __init__(self, directory, cold="10m", full="4h", data="", processors=None, auth=False, continuous=False,
                 http="", max_body=0, coordinator="", max_series=0):
        """cold: how soon an idle cache is written to a TSM file; full: how soon an idle shard is compacted
        fully; data: more lines of the [data] section; processors: how many it uses (None: all); auth: users
        have to log in; continuous: continuous queries are run; http, coordinator: more lines of their sections."""
        super().__init__(directory)
        self.fixed = None
        self.settings = {"cold": cold, "full": full, "data": data, "http": http, "max_body": max_body, "coordinator": coordinator,
                         "max_series": max_series,
                         "auth": "true" if auth else "false", "continuous": "true" if continuous else "false"}
        self.environment = dict(os.environ, **({"GOMAXPROCS": str(processors)} if processors else {}))
        self.connection = None
        self.user = None  # (name, password)

    def start_again(self):
        """At the same port, for those who know it."""
        self.fixed = self.port
        return self.start()

    def __enter__(self):
        return self.start()

    def __exit__(self, *exc):
        self.stop()

    def launch(self):
        for _ in range(3):  # a port may be taken between asking for it and using it
            self.port = self.fixed or free_port()
            if super().launch():
                return True
        return False

    def command(self):
        os.makedirs(self.directory, exist_ok=True)
        self.log_path, path = (os.path.join(self.directory, "influxd." + x) for x in ("log", "conf"))
        with open(path, "w") as f, open(self.log_path, "w"):
            f.write(CONFIG.format(dir=self.directory, rpc=free_port(), port=self.port, **self.settings))
        return ["influxd", "-config", path]

    def answers(self):
        self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)
        return self.request("GET", "/ping")[0] == 204

    def _headers(self):
        if not self.user:
            return {}
        return {"Authorization": "Basic " + base64.b64encode(":".join(self.user).encode()).decode()}

    def _fate(self):
        """Whether the server still runs, and the end of its log."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(0.2)  # its sockets close before it has ended
        status = self.process.returncode
        text = "the server still runs" if status is None else "the server has ended with status %d" % status
        return text + "; its log ends:\n" + "\n".join(self.log().splitlines()[-6:])

    def request(self, method, path, body=None, headers=None):
        try:
            self.connection.request(method, path, body, {**(headers or {}), **self._headers()})
            response = self.connection.getresponse()
            return response.status, response.read()
        except (ConnectionResetError, BrokenPipeError) as e:
            if self.process is None:
                raise
            raise type(e)("%s: %s" % (e, self._fate())) from None

    def query(self, text, db="", rp="", epoch="", method="GET"):
        """The answer as (HTTP status, the bytes of the body)."""
        args = {"q": text}
        for name, value in (("db", db), ("rp", rp), ("epoch", epoch)):
            if value:
                args[name] = value
        encoded = urllib.parse.urlencode(args)
        if method == "POST" or len(encoded) > 8000:
            return self.request("POST", "/query", encoded, {"Content-Type": "application/x-www-form-urlencoded"})
        return self.request("GET", "/query?" + encoded)

    def execute(self, text, db=""):
        """A statement that must succeed."""
        status, body = self.query(text, db, method="POST")
        if status != 200 or b'"error"' in body:
            raise RuntimeError("influxd: %s: %s" % (text, body.decode(errors="replace")))
        return body

    def write(self, db, lines, rp="", precision="ns"):
        """(HTTP status, body); 204 when every line was taken."""
        args = {"db": db, "precision": precision}
        if rp:
            args["rp"] = rp
        if isinstance(lines, str):
            lines = lines.encode()
        return self.request("POST", "/write?" + urllib.parse.urlencode(args), lines)

    def wait_flushed(self, seconds=60):
        """Waits until the log holds nothing that is not in a TSM file; needs a short cold=."""
        pattern = os.path.join(glob.escape(self.directory), "wal/*/*/*/*.wal")
        wait_until(lambda: not any(map(os.path.getsize, glob.glob(pattern))), "a flush", seconds, FileNotFoundError)

    def wait_compacted(self, seconds=60):
        """Waits until no shard has more than one TSM file; needs a short full=. The shard that is not, at the end."""
        def left():
            shards = glob.glob(os.path.join(glob.escape(self.directory), "data/*/*/[0-9]*"))
            return next((s for s in shards if len(glob.glob(glob.escape(s) + "/*.tsm*")) > 1), None)

        return None if becomes(lambda: not left(), seconds=seconds) else left()
