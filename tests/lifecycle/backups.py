"""The kinds of backup: how each is made, restored and verified."""

from checks import export
from model import compare


class Backup:
    """`model` is that of the backup's day. `pool` is the pool that the backup depends on."""

    def __init__(self, world, name, pool=None):
        self.world, self.name, self.pool = world, name, pool
        self.path = world.machine.backup_disk / name
        self.model = None

    def make(self):
        self.world.machine.run(*self.command())
        return self.keep()

    def consent(self):
        """A site that has gone back may lack files of its later backups."""
        w = self.world
        due = w.went_back and self.name not in w.renewed and not w.outdated
        return ["--take-over"] if due else []

    def keep(self):
        self.world.renewed.add(self.name)
        self.model = self.world.model.copy()
        self.world.backups[self.name] = self
        return self

    def restore(self, target=None):
        """Returns the points of a new directory made from the backup."""
        target = target or self.world.machine.path("restored")
        self.world.machine.run(*self.restore_command(target))
        return export(self.world.machine, target)

    def check(self, target=None):
        compare(f"a restored {type(self).__name__}", self.restore(target), self.model.points)

    def verify(self):
        self.world.machine.run("tsm-inspect", "verify", self.path)


class FolderBackup(Backup):
    """With a pool it refers to evicted files instead of holding them."""

    def command(self):
        options = (["--references"] if self.pool else []) + self.consent()
        return "tsm-cluster", "-d", self.world.site.dir, *options, "backup", self.path

    def pool_options(self):
        return ["--pool", self.pool.url()] if self.pool and self.pool.moved else []

    def restore_command(self, target):
        return "tsm-cluster", *self.pool_options(), "restore", self.path, target

    def verify(self):
        if not self.pool_options():  # verify only knows the URL in the tails
            super().verify()


class InfluxdBackup(Backup):
    def command(self):
        host = self.world.site.next_node().backup
        return "influxd", "backup", "-portable", "-host", host, self.path

    def restore_command(self, target):
        return "tsm-inspect", "restore", self.path, target


class PoolBackup(Backup):
    def command(self):
        options = *self.consent(), "--backup", self.name
        return "tsm-ship", "--to", self.pool.url(), "-d", self.world.site.dir, *options

    def restore_command(self, target):
        return "tsm-ship", "--to", self.pool.url(), "-d", target, "--restore", self.name

    def verify(self):
        self.world.machine.run("tsm-inspect", "verify", self.pool.url())

    def forget(self):
        self.world.machine.run("tsm-ship", "--to", self.pool.url(), "--forget", self.name)
        del self.world.backups[self.name]


class Waiting:
    """Records of evicted files that wait for deletion. Together they hold the `lost` points."""

    def __init__(self, world, names, lost, before):
        self.pool, self.lost, self.before = world.pool, lost, before
        self.records = [PoolBackup(world, name, world.pool) for name in sorted(names)]

    def check(self):
        found = {}
        for record in self.records:
            found |= record.restore()
        compare("what waits in the pool", found, self.lost, self.before.items())
