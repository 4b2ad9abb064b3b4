"""Damaged, full and rolled-back disks in a group of three, which has to heal itself.

Damage begins when all members have the same files, and leaves an intact copy of each file.
"""

import contextlib
import functools
import shutil
import signal
import time

import disk
from checks import check_answers, check_queries
from machine import LOST, flush, retry, wait_for
from model import Difference, expect
from registry import POINTS, REPLICATED, TAILS, operation

from . import backup, cluster_backup, cluster_moves, data, tiering

GROUPS = ("group", *REPLICATED)
CHECK_SECONDS = 3  # two rounds of checks, at a scrub interval of 1 s
ENDS = (signal.SIGTERM, signal.SIGKILL)
CHANGES = (data.write, data.overwrite, data.delete, data.drop_series)
FOLDERS = (".", ".", "data", "meta data wal", "meta/inventory", "meta", "raft")


class Incident:
    def __init__(self, w, rng):
        self.w, self.rng = w, rng
        self.group = w.site if w.scene.site == "group" else w.site.largest()
        self.evident = True  # no reader can miss the damage
        self.unflushed = False  # members may have other files until the next flush
        self.noticed_at = 0.0  # by then a damaged inventory has been checked
        self.dropped = set()  # folders of shards that no longer exist
        self.make_files()
        followers = [node for node in self.group.nodes if node is not self.group.leader]
        self.victim = rng.choice((self.group.leader, rng.choice(followers)))
        self.others = [node for node in self.group.nodes if node is not self.victim]
        w.machine.note(f"({self.group.leader.dir} leads)")

    def make_files(self):
        """The group gets a data file, and mostly a tombstone."""
        w = self.w
        if self.group is w.site:
            data.write(w, self.rng)
        else:
            name = cluster_moves.place_new(w, self.rng, self.group.number)
            self.key = max(key for key in w.model.points if key.series.startswith(f"{name},"))
        self.flush()
        if self.rng.random() < 0.7:
            db = data.some_key(w, self.rng).db
            w.site.query("DELETE WHERE host = 'b'", db)
            w.model.remove(lambda key: key.db == db and "host=b" in key.series.split(","))
            self.flush()
        self.heal()

    def catch_up(self, nodes=None):
        for node in nodes or self.group.nodes:
            wait_for("a member to catch up", lambda n=node: n.query("SHOW DATABASES"))

    def flush(self):
        self.catch_up()
        wait_for("a flush", lambda: flush(self.group.leader.dir), not_yet=LOST)
        self.catch_up()
        self.unflushed = False

    def stop(self, node):
        how = self.rng.choice(ENDS)
        node.stop(how)
        self.unflushed |= how == signal.SIGKILL

    @contextlib.contextmanager
    def running_or_stopped(self, nodes):
        self.w.damaged = True
        stopped = [node for node in nodes if self.rng.random() < 0.4]
        for node in stopped:
            self.stop(node)
        yield
        for node in stopped:
            node.start()
        self.catch_up()

    def harm(self, node, name):
        with contextlib.suppress(FileNotFoundError):  # the daemon has just compacted it
            how, path = self.rng.choice(disk.HARMS), node.dir / name
            self.evident &= disk.harm(self.w.machine, path, how, self.rng)
        if name not in self.names:
            self.noticed_at = time.monotonic() + CHECK_SECONDS

    def draw_file(self, but=()):
        names = (self.names | disk.inventory_files(self.victim.dir)).difference(but)
        return names and disk.draw_file(self.rng, names)

    def strike(self):
        """One member loses a file, or the folder of a shard."""
        name = self.draw_file()
        with self.running_or_stopped([self.victim]):
            if name in self.names and self.rng.random() < 0.2:
                self.w.machine.note(f"(removed: {self.victim.dir / name.parent})")
                shutil.rmtree(self.victim.dir / name.parent)
            else:
                self.harm(self.victim, name)

    def ask(self, nodes=None, strong=(True, False)):
        """A member that has caught up answers right, or with an error."""
        for node in (nodes or self.group.nodes) if self.evident else ():
            query = functools.partial(node.query, strong=self.rng.choice(strong))
            self.w.machine.note(f"(queries at {node.dir})")
            for policy in sorted({key[:2] for key in self.w.model.points}):
                try:
                    check_queries(query, self.w.model, *policy, self.w.up_to_date)
                except Difference as difference:
                    if difference.kind != "a statement fails":
                        raise

    def go_on(self):
        """Clients read and write. Or none does, and the scrub has to find the damage."""
        if self.rng.random() < 0.7:
            self.ask()
        if self.rng.random() < 0.6:
            self.rng.choice(CHANGES)(self.w, self.rng)
            self.flush()
            self.ask()

    def lead(self, node):
        """A member that lacks files may decline."""
        self.w.machine.run("tsm-cluster", "-d", node.dir, "lead", node.raft, ok=(0, 1, 75))
        self.catch_up()

    def have_equal_files(self):
        directories = [node.dir for node in self.group.nodes]
        names = set().union(*map(disk.shard_files, directories))
        self.names = {name for name in names if name.parent not in self.dropped}
        for name in self.names:
            copies = {d.name: disk.content(d / name) for d in directories}
            sizes = {member: copy and len(copy) for member, copy in copies.items()}
            expect(len(set(copies.values())) == 1, f"{name} differs", sizes)
        return True

    def heal(self):
        """Waits until all members are healthy, and have the same files."""
        for node in self.group.nodes:
            expect(node.process.poll() is None, "a daemon has ended", node.dir.name)
        if self.unflushed:
            self.flush()
        wait_for("equal files", self.have_equal_files)
        time.sleep(max(0, self.noticed_at - time.monotonic()))  # equal files do not show that
        wait_for("the alarm to end", lambda: not any(map(shows_damage, self.group.nodes)))
        self.group.settle()

    def end(self):
        self.heal()
        self.catch_up()
        check_answers(self.w, self.victim)
        return True


def shows_damage(node):
    return b"damaged" in node.ask("GET", "/health").body


@operation(sites=GROUPS, disks=True)
def damage_member(w, rng):
    incident = Incident(w, rng)
    incident.strike()
    if incident.evident and w.scene.site in REPLICATED:
        check_answers(w, rng.choice(w.site.proxies))  # it turns to another member
    incident.go_on()
    return incident.end()


@operation(TAILS, sites=("group",), disks=True)
def damage_member_with_tails(w, rng):
    return damage_member(w, rng)


@operation(sites=GROUPS, disks=True, racy=True)
def damage_each_member(w, rng):
    incident, names = Incident(w, rng), []
    with incident.running_or_stopped(incident.group.nodes):
        for node in incident.group.nodes:
            if name := incident.draw_file(but=names):
                names.append(name)
                incident.harm(node, name)
    incident.go_on()
    return incident.end() and len(names) == 3


@operation(sites=GROUPS, disks=True)
def damage_two_copies(w, rng):
    incident = Incident(w, rng)
    name = disk.draw_file(rng, incident.names)
    with incident.running_or_stopped(incident.others):
        for node in incident.others:
            incident.harm(node, name)
    incident.go_on()
    return incident.end()


@operation(sites=("group",), disks=True)
def damage_without_peers(w, rng):
    """The member cannot fetch the file, so the alarm lasts long enough to be checked."""
    incident = Incident(w, rng)
    victim, before, w.damaged = incident.victim, disk.alarms(w.machine), True
    for node in incident.others:
        incident.stop(node)
    name = disk.draw_file(rng, incident.names)
    incident.harm(victim, name)

    def compacted():
        return disk.shard_files(victim.dir) - incident.names

    wait_for("damage in /health", lambda: shows_damage(victim) or compacted())
    if not compacted():
        wait_for("damage in the metrics", lambda: victim.metric("tsmkit_files_damaged"))
        wait_for("damage in the log", lambda: disk.alarms(w.machine) - before)
        incident.evident = True
    incident.ask([victim], strong=[False])
    for node in incident.others:
        node.start()
    return incident.end()


@operation(sites=GROUPS, disks=True)
def damage_before_lead(w, rng):
    incident = Incident(w, rng)
    incident.strike()
    led = incident.victim is incident.group.leader
    incident.lead(rng.choice(incident.others) if led else incident.victim)
    incident.go_on()
    return incident.end()


@operation(sites=("group",), disks=True)
def damage_before_compaction(w, rng):
    incident = Incident(w, rng)
    incident.strike()
    w.machine.run("tsm-compact", "-d", w.site.dir, "--cold", "0", ok=(0, 5, 75))
    incident.go_on()
    return incident.end()


@operation(sites=("group",), disks=True)
def damage_before_backup(w, rng):
    """Whatever the renewal says, the backup still has all points."""
    incident = Incident(w, rng)
    made = backup.renewable(w, rng)
    source = w.site.dir if made.pool else incident.victim.dir
    command = [source if word == w.site.dir else word for word in made.command()]
    w.machine.run(*command)
    incident.strike()
    w.machine.run(*command, ok=(0, 5, 75))
    made.keep().check()
    return incident.end()


@operation(sites=REPLICATED, disks=True)
def damage_before_cluster_backup(w, rng):
    """If the backup succeeds, the end of the run restores it."""
    incident = Incident(w, rng)
    incident.strike()
    cluster_backup.ClusterBackup(w).make(w, ok=(0, 5, 75))
    return incident.end()


@operation(sites=REPLICATED, disks=True)
def damage_before_move(w, rng):
    incident = Incident(w, rng)
    moving = cluster_moves.Move(w, rng, incident.key)
    incident.flush()
    incident.heal()
    incident.strike()
    if not incident.evident:  # a move reads like a query
        incident.heal()
    if w.machine.run(*moving.command, ok=(0, 5, 75)).returncode:
        incident.heal()
        w.machine.run(*moving.command)
    incident.flush()
    incident.end()
    moving.check()
    return True


@operation(sites=REPLICATED, disks=True)
def scrub_after_rot(w, rng):
    """The member runs no scrub of its own, so the repair is due to the command."""
    incident = Incident(w, rng)
    victim, usual = incident.victim, incident.victim.scrub_interval

    def restart(interval):
        victim.stop()
        victim.scrub_interval = interval
        victim.start()
        w.site.settle()

    restart("0s")
    incident.flush()
    incident.heal()
    path = victim.dir / rng.choice(sorted(n for n in incident.names if n.suffix == ".tsm"))
    intact, w.damaged = disk.content(path), True
    with contextlib.suppress(FileNotFoundError):  # the daemon has just compacted it
        disk.harm(w.machine, path, "changed", rng)
    w.site.order("scrub", at=rng.choice(w.site.nodes))
    expect(disk.content(path) in (intact, None), "scrub leaves a damaged file", path)
    restart(usual)
    incident.flush()
    return incident.end()


@operation(sites=GROUPS, disks=True)
def roll_back_member(w, rng):
    """The others have all that the member had acknowledged, and keep running."""
    incident = Incident(w, rng)
    victim, folders = incident.victim, rng.choice(FOLDERS).split()
    incident.stop(victim)
    earlier = disk.copy(w.machine, victim.dir)
    victim.start()
    w.site.settle()
    rng.choice((*CHANGES, data.drop_database))(w, rng)
    incident.make_files()
    if "data" in folders:  # files that no inventory knows may stay
        shards = {name.parent for name in disk.shard_files(earlier)}
        incident.dropped = {shard for shard in shards if not (victim.dir / shard).exists()}
    incident.stop(victim)
    disk.put_back(w.machine, earlier, victim.dir, folders)
    w.damaged = incident.unflushed = True
    victim.start()
    if rng.random() < 0.3:  # what it has noticed must outlast a kill
        victim.stop(signal.SIGKILL)
        victim.start()
    incident.catch_up()
    incident.go_on()
    incident.end()
    for shard in incident.dropped:
        shutil.rmtree(victim.dir / shard, ignore_errors=True)
    return True


def dropped_files(w, node):
    return {name for name in disk.shard_files(node.dir) if name.parts[1:3] not in w.model.policies}


@operation(sites=("group",), disks=True)
def fill_disk(w, rng):
    """The two others go on. A full disk is no damage, unless a file is lost meanwhile."""
    incident = Incident(w, rng)
    victim = incident.victim
    with disk.full(w.machine, victim.dir), w.site.avoiding(victim):
        if rng.random() < 0.3:
            w.damaged = True
            incident.harm(victim, incident.draw_file())
        incident.ask(strong=[False])
        key = data.some_key(w, rng)
        # Clients repeat a write that is refused while a full leader hands over.
        retry("a write", lambda: data.write_late(w, rng, key))
        if victim is not w.site.leader:
            flush(w.site.dir)
            rng.choice(CHANGES)(w, rng)
            check_answers(w, w.site.leader)
            if w.model.points and rng.random() < 0.5:
                data.drop_database(w, rng)
                wait_for("a drop to free the full disk", lambda: not dropped_files(w, victim))
    incident.flush()
    return incident.end()


@operation(POINTS, TAILS, sites=("group",), disks=True)
def lead_with_old_files(w, rng):
    """A member misses a fetch, and leads as soon as it is back. Its tails must not spread."""
    tiering.members_catch_up(w)
    incident = Incident(w, rng)
    absent = incident.victim = rng.choice(w.site.followers())
    incident.stop(absent)
    with w.site.avoiding(absent):
        w.machine.run("tsm-ship", "-d", w.site.dir, "--fetch")
        data.delete(w, rng)
    absent.start()
    w.site.settle()
    incident.lead(absent)
    data.write(w, rng)
    incident.flush()
    incident.end()
    expect(not w.tails(), "fetched files are evicted again", w.tails())
    return True


@operation(sites=("group",))
def kill_after_delete(w, rng):
    """The replay writes points again that are in files already. That is no damage."""
    incident = Incident(w, rng)
    data.write(w, rng)
    data.delete(w, rng)
    incident.catch_up()
    incident.victim.stop(signal.SIGKILL)
    incident.victim.start()
    incident.flush()
    return incident.end()
