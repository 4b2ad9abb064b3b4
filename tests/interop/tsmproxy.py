"""tests/interop/tsmproxy.py: a tsm-proxy on a free loopback port, with the interface of influxd.Influxd."""

import os

import influxd
from harness import BUILD


class Proxy(influxd.Influxd):
    program = os.path.join(BUILD, "tsm-proxy")

    def __init__(self, directory, *options, password=None):
        super().__init__(directory)
        self.options = options
        self.environment |= {"TSM_PASSWORD": password} if password else {}

    def command(self):
        return [self.program, "-d", self.directory, "--bind", "127.0.0.1:%d" % self.port, *self.options]

    def access(self):
        return "-H", "http://%s127.0.0.1:%d" % ("%s:%s@" % self.user if self.user else "", self.port)

    def is_even(self):
        """Whether all servers are there and have everything."""
        return b"ready for queries" in self.request("GET", "/health")[1]
