"""Restarts, changes of the leader, and the upgrade."""

import signal

from registry import SERVERS, operation


@operation(sites=SERVERS, early=True)
def restart(w, rng):
    node = rng.choice(w.site.nodes)
    node.stop(rng.choice((signal.SIGTERM, signal.SIGKILL)))
    node.start()
    return True


@operation(sites=("group",))
def change_leader(w, rng):
    heir = rng.choice(w.site.followers())
    w.machine.run("tsm-cluster", "-d", w.site.dir, "lead", heir.raft)
    w.site.settle()
    return w.site.leader is heir


@operation(early=True)
def upgrade(w, _rng):
    w.machine.programs, w.outdated = w.setup.programs, False
    for pool in w.pools:
        pool.upgrade()
    w.site.upgrade()
    return True
