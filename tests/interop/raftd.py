"""tests/interop/raftd.py: a node, alone or in a group, that stands in for an influxd."""

from daemons import Group, Node


class Raftd(Node):
    def start(self):
        """A node without peers or map is ready when it answers. launch() never waits for more."""
        super().start()
        waits = self.program == Raftd.program and {"--map", "--raft-address"} & set(self.options)
        return self.ready() if waits else self


class Follower(Node):
    """A member of a group of three that does not lead. It starts and stops the others, too."""

    fixed_leader = True

    def __init__(self, directory, *options):
        super().__init__(directory, *options)
        self.others = [Raftd("%s-%d" % (directory, i), *options) for i in range(2)]
        self.group = Group([*self.others, self], self.fixed_leader)

    def start(self):
        if self.group.start().leader() is self:
            self.order("lead", self.others[0].raft)
        return self

    def stop(self):
        statuses = [Node.stop(node) for node in reversed(self.group.nodes)]
        return next((status for status in statuses if status != 0), 0)

    def restart(self, which, kill):
        """Ends one of the three, and starts it again."""
        (Node.kill if kill else Node.stop)([self, *self.others][which])
        self.start()
