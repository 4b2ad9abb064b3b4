"""tests/interop/cluster.py: two groups of tsm-raftd and a tsm-proxy, with the interface of influxd.Influxd."""

import os
import subprocess

from harness import BUILD
from raftd import Raftd
from testbed import free_port


class Proxy(Raftd):
    """groups: that many groups of one node each; the first one keeps the map."""

    def __init__(self, directory, groups=2):
        super().__init__(directory)
        self.fixed = free_port()
        first = "127.0.0.1:%d" % free_port()
        os.makedirs(directory, exist_ok=True)
        self.groups = []
        for i in range(groups):
            node = Raftd(os.path.join(directory, "group%d" % i), "--map", first, "--backup-bind", "none", "--memory", "64M")
            node.fixed = int(first.split(":")[1]) if i == 0 else None
            self.groups.append(node)
        self.first = first

    def start(self):
        for node in self.groups:
            node.start()
        return super().start().ready("--groups", len(self.groups))

    def access(self):
        return "-H", "http://127.0.0.1:%d" % self.port

    def cluster(self, *arguments):
        """What tsm-cluster says."""
        return subprocess.run([os.path.join(BUILD, "tsm-cluster"), "-H", "http://" + self.first, *arguments],
                              capture_output=True, text=True, check=True).stdout

    def command(self):
        return [os.path.join(BUILD, "tsm-proxy"), "-d", os.path.join(self.directory, "spool"), "--bind", "127.0.0.1:%d" % self.port,
                "--cluster", self.first, "--query-memory", "512M"]

    def stop(self):
        status = super().stop()
        for node in self.groups:
            node.stop()
        return status
