"""tests/interop/raftd.py: our daemon on a free loopback port, or a group of three, with the interface of influxd.Influxd."""

import os
import signal
import subprocess

import influxd
from harness import BUILD
from testbed import free_port, retry, start_group


class Raftd(influxd.Influxd):
    program = os.path.join(BUILD, "tsm-raftd")
    stop_signal = signal.SIGTERM

    def __init__(self, directory, *options):
        super().__init__(directory)
        self.options = options

    def __exit__(self, *exc):
        status = self.stop()
        if status:
            raise RuntimeError(f"the daemon has stopped with {status}: {self.log()[-2000:]}")

    def start(self):
        """A node without peers or map is ready when it answers. launch() never waits for more."""
        super().start()
        waits = self.program == Raftd.program and {"--map", "--raft-address"} & set(self.options)
        return self.ready() if waits else self

    def command(self):
        return [self.program, "-d", self.directory, "--bind", "127.0.0.1:%d" % self.port, *self.options]

    def flush(self):
        """Returns when all points are in TSM files."""
        subprocess.run(["curl", "-sSf", "-X", "POST", "--unix-socket", "raftd.sock", "http://localhost/flush"],
                       cwd=self.directory, stdout=subprocess.DEVNULL, check=True)


def unite(nodes):
    """Gives new nodes the options of a group that the first one founds."""
    key = nodes[0].directory + ".key"
    with open(key, "w") as f:
        f.write(os.urandom(32).hex())
    for node in nodes:
        node.raft = "127.0.0.1:%d" % free_port()
        node.options += ("--cluster-key", key, "--raft-address", node.raft)
        node.options += ("--join", nodes[0].raft) * (node is not nodes[0])
    return nodes


class Group(Raftd):
    """Three daemons with the same data. This one is a member that does not lead; it gets all requests."""

    def __init__(self, directory, *options):
        super().__init__(directory, *options)
        self.others = [Raftd("%s-%d" % (directory, i), *options) for i in range(2)]
        self.nodes = unite([*self.others, self])

    def start(self):
        if start_group(self.nodes) is self:
            done = retry(lambda: self._ask("lead", self.others[0].raft), "another leader")
            if done.returncode:
                raise RuntimeError(f"tsm-cluster lead exits with {done.returncode}: {done.stderr}")
        return self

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
