"""How an operation is declared.

An operation is a function of (world, rng). It runs commands, changes the model, and returns
whether it had its effect: an eviction that frees no file covers nothing.
"""

from collections import namedtuple
from collections.abc import Callable
from dataclasses import dataclass

from backups import FolderBackup, PoolBackup
from cluster import CLUSTERS
from pools import POOLS
from sites import SITES, is_guarded

# Where a run takes place. Its release is "last" if it begins with the programs of that one.
Scene = namedtuple("Scene", "site pool release")
SCENES = [Scene(s, p, r) for s in SITES | CLUSTERS for p in POOLS for r in ("present", "last")]
# A precondition, and the operation that establishes it.
Need = namedtuple("Need", "holds provider")

POINTS = Need(lambda w: w.model.points, "write")
TAILS = Need(lambda w: w.tails(), "evict")
DENSE = Need(lambda w: is_guarded(w.site.dir), "to_dense")
BACKUP = Need(lambda w: w.backups, "backup_to_pool")
POOL_BACKUP = Need(lambda w: w.kept(PoolBackup), "backup_to_pool")
FOLDER_BACKUP = Need(
    lambda w: any(b.model.points for b in w.kept(FolderBackup)), "backup_to_folder"
)

SERVERS = ("daemon", "group")
SINGLE = ("directory", "daemon")
REPLICATED = tuple(name for name in CLUSTERS if "3" in name)
OPERATIONS = {}


@dataclass
class Operation:
    run: Callable
    needs: tuple
    sites: tuple = tuple(SITES)
    pools: tuple = tuple(POOLS)
    early: bool = False  # the last release does it right, so it may come before the upgrade
    cluster: bool = False  # it also runs on clusters
    disks: bool = False  # it is drawn only with --disks
    networks: bool = False  # it is drawn only with --networks
    racy: bool = False  # timing decides whether it has its effect, or what it leaves

    @property
    def name(self):
        return self.run.__name__

    @property
    def harmful(self):
        return self.disks or self.networks

    def fits(self, scene):
        if self.name == "upgrade":
            return scene.release == "last"
        if self.cluster and scene.site in CLUSTERS:
            return True
        return scene.site in self.sites and scene.pool in self.pools

    def allowed(self, world):
        if not self.fits(world.scene):
            return False
        return self.early if world.outdated else self.name != "upgrade"

    def lacks(self, world):
        """Returns the operation that has to come first, or None."""
        return next((OPERATIONS[n.provider] for n in self.needs if not n.holds(world)), None)


def operation(*needs, **limits):
    def register(function):
        OPERATIONS[function.__name__] = Operation(function, needs, **limits)
        return function

    return register
