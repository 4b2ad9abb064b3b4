"""tests/interop/raftd.py: our daemon on a free loopback port, or a group of three, with the interface of influxd.Influxd."""

import http.client
import json
import os
import signal
import subprocess
import sys
import time

import influxd
from harness import BUILD, tool


class Raftd(influxd.Influxd):
    program = os.path.join(BUILD, "tsm-raftd")

    def __init__(self, directory, *options):
        super().__init__(directory)
        self.options = options

    def __exit__(self, *exc):
        status = self.stop()
        if status:
            with open(self.directory + ".log", errors="replace") as log:
                raise RuntimeError(f"the daemon has stopped with {status}: {log.read()[-2000:]}")

    def start(self):
        for attempt in range(3):  # a port may be taken between asking for it and using it
            if self._try_start():
                return self
        with open(self.directory + ".log", errors="replace") as log:
            raise RuntimeError("tsm-raftd does not start: " + log.read()[-2000:])

    def _try_start(self):
        self.port = self.fixed or influxd._free_port()
        with open(self.directory + ".log", "a") as log:
            self.process = subprocess.Popen(self._command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=influxd._die_with_parent)
        influxd._running.append(self)
        deadline = time.monotonic() + influxd.START_SECONDS
        while time.monotonic() < deadline and self.process.poll() is None:
            try:
                self.connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)
                if self.request("GET", "/ping")[0] == 204:
                    return True
            except OSError:
                time.sleep(0.02)
        self.kill()
        return False

    def _command(self):
        return [self.program, "-d", self.directory, "--bind", "127.0.0.1:%d" % self.port, *self.options]

    def flush(self):
        """Returns when all points are in TSM files."""
        subprocess.run(["curl", "-sSf", "-X", "POST", "--unix-socket", "raftd.sock", "http://localhost/flush"],
                       cwd=self.directory, stdout=subprocess.DEVNULL, check=True)

    def stop(self):
        """A clean end. The exit status."""
        if self.process is None:
            return None
        self.process.send_signal(signal.SIGTERM)
        try:
            status = self.process.wait(60)
        except subprocess.TimeoutExpired:
            status = None
        self.kill()
        return status


class Group(Raftd):
    """Three daemons with the same data. This one is a member that does not lead; it gets all requests."""

    def __init__(self, directory, *options):
        key = directory + ".key"
        with open(key, "w") as f:
            f.write(os.urandom(32).hex())
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../free_ports.py")
        ports = subprocess.run([sys.executable, script, "3"], stdout=subprocess.PIPE, check=True).stdout.decode().split()
        self.addresses = ["127.0.0.1:" + port for port in ports]
        member = [["--cluster-key", key, "--raft-address", a] for a in self.addresses]
        join = ["--join", self.addresses[0]]
        self.others = [Raftd(directory + "-0", *options, *member[0]), Raftd(directory + "-1", *options, *member[1], *join)]
        super().__init__(directory, *options, *member[2], *join)

    def start(self):
        for other in self.others:
            if other.process is None:
                other.start()
        super().start()
        deadline = time.monotonic() + influxd.START_SECONDS
        while not self._is_ready():
            if time.monotonic() > deadline:
                raise RuntimeError("the group is not complete: %s" % (self.request("GET", "/cluster/status"),))
            time.sleep(0.05)
        return self

    def _is_ready(self):
        """All vote, another one leads, and this one answers."""
        status, body = self.request("GET", "/cluster/status")
        if status != 200 or self.request("GET", "/health")[0] != 200:
            return False
        members = json.loads(body)["members"]
        if len(members) != 3 or any(m["role"] != "voter" for m in members):
            return False
        if any(m["leader"] and m["address"] == self.addresses[2] for m in members):
            tool("tsm-cluster", "-H", "http://127.0.0.1:%d" % self.port, "lead", self.addresses[0])
            return False
        return any(m["leader"] for m in members)

    def stop(self):
        status = super().stop()
        return max([status] + [other.stop() for other in self.others], key=lambda s: (s is None, s or 0))

    def restart(self, which, kill):
        """Ends one of the three, and starts it again."""
        member = ([self] + self.others)[which]
        if kill:
            member.kill()
        else:
            Raftd.stop(member)
        self.start() if member is self else member.start()
