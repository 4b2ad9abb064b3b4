"""A member, a group, a store or a bucket goes silent while clients work.

An activity is a context manager of an Outage. It prepares its work, yields a function that starts
its clients, and checks the result after the failure.
"""

import contextlib
import functools
import itertools
import re
import time

import network
from checks import cells, check_groups, identity
from machine import served, wait_for
from model import compare, expect, split_series
from points import LIVE, SECOND, WEEKS
from progress import Client, expect_soon, finish, read
from registry import REPLICATED, operation

from . import cluster_backup, cluster_continuous, cluster_moves, data, editing

CROWD = 20  # queries at a time, which is more than a server has threads
HOLD_SECONDS = 5  # a failure lasts at least so long
silence = functools.partial(operation, sites=REPLICATED, networks=True)


class Probe:
    """Two measurements in one group: clients read the first, and write the second."""

    def __init__(self, w, rng, group):
        self.w, self.group = w, group
        self.name = cluster_moves.place_new(w, rng, group.number)
        self.cells = {
            (identity(*split_series(key.series)), "s", key.time): value.strip('"')
            for key, value in w.model.points.items()
            if key.series.startswith(f"{self.name},") and key.field == "s"
        }
        self.times, self.written = itertools.count(WEEKS[0]), {}
        w.site.order("place", f"{LIVE}.{self.name}", group.number)
        for server in w.site.servers:  # a new name or shard would need the metadata group
            self.writer(server)()
            server.query(f"SELECT count(s) FROM autogen.{self.name}", "plant")

    def read(self, server, strong):
        found = read(server, f"SELECT s FROM autogen.{self.name} GROUP BY *", "plant", strong)
        compare("a query during a failure", cells(found), self.cells)

    def writer(self, server):
        """Returns an attempt to write a point, and to overwrite it.

        A copy of the first request may wait at the silent member, and must not win later. A refused
        write may still take effect, so each attempt takes a new time.
        """

        def attempt():
            at = next(self.times)
            for value in 1, 2:
                write(self.w, server, LIVE, f"{self.name} n={value}i {at}")
            self.written[at] = 2

        return attempt

    def check_writes(self):
        (series,) = self.w.site.query(f"SELECT n FROM {self.name}", LIVE)[0]
        found = {at: value for at, value in series["values"] if at in self.written}
        compare("what was written during a failure", found, self.written)


def write(w, server, db, lines):
    response = served(w.site.try_write(db, "autogen", lines, at=server), "a write fails")
    expect(response.status == 204, "a write fails", response.body)


class Outage:
    """A failure in `group` or in its pool. `down` has the groups and pools that cannot serve."""

    def __init__(self, w, rng, group):
        self.w, self.rng, self.site, self.group = w, rng, w.site, group
        self.other, self.proxy = w.site.other(group), rng.choice(w.site.proxies)
        self.down, self.clients, self.failing = set(), [], False
        cluster_continuous.begin(w, rng)
        self.near, self.far = Probe(w, rng, group), Probe(w, rng, self.other)
        name = cluster_moves.place_new(w, rng, group.number)  # for the activity
        self.key = max(key for key in w.model.points if key.series.startswith(f"{name},"))
        w.site.settle()

    def client(self, what, attempt, needs=()):
        self.clients.append(Client(self.w.machine, what, attempt, needs))

    def expect_progress(self):
        finish([client for client in self.clients if not client.needs & self.down])

    def query(self, what, probe, server):
        strong = self.rng.random() < 0.5 and self.site.first not in self.down
        self.client(what, lambda: probe.read(server, strong), (probe.group, probe.group.pool))

    def read_and_write(self):
        """Each group is asked through the proxy, and through a node of either group."""
        usable = (group for group in self.site.groups if group not in self.down)
        for server in self.proxy, *(self.site.some_of(group.nodes) for group in usable):
            for probe, where in (self.near, ""), (self.far, " for another group"):
                self.query(f"a query{where}", probe, server)
                self.client(f"a write{where}", probe.writer(server), [probe.group])

    def command(self, what, command, pause=None):
        """Returns a function that starts a client. With pause(), the command may begin earlier."""
        machine = self.w.machine
        paused = [pause()] if pause and self.rng.random() < 0.6 else []

        def attempt():
            may_fail = bool(self.down) and self.failing  # it may need the silent machine
            if not paused:
                process = machine.start(*command)
            elif process := paused.pop():
                machine.release(process)
            else:  # it has ended before the failure
                return
            machine.finish(process, (0, 1) if may_fail else (0,))
            expect_soon(process.returncode == 0, f"{what} fails", process.err)

        return lambda: self.client(what, attempt, {*self.site.groups, self.group.pool})

    def interrupted(self, what, command):
        """Like command(), with a pause at a drawn call."""
        pause = functools.partial(self.w.machine.pause, self.w.setup.pause, self.rng.randint(4, 40))
        return self.command(what, command, lambda: pause(*command))

    def status(self, node, ok=(0, 1, 3, 75)):
        """The command exits with 1 if a slow node misses its short time limit."""
        return self.site.order("status", at=node, ok=ok)

    def expect_status(self, what, nodes, statuses, pattern=""):
        def attempt(node):
            done = self.status(node)
            text = (done.out + done.err)[-300:]
            shown = done.returncode in statuses and re.search(pattern, done.out)
            expect_soon(shown, f"status at {node.dir.name}", text)

        for node in nodes:
            self.client(what, functools.partial(attempt, node))

    def check_member_missing(self):
        member, outsider = self.site.some_of(self.group.nodes), self.other.leader
        self.expect_status("the status 'degraded'", [member], [3], "silent|cut off")
        self.expect_progress()
        self.site.order("wait", "--voters", 3, "--timeout", f"{HOLD_SECONDS}s", at=member, ok=(75,))
        self.status(member, ok=(1, 3, 75))
        self.expect_status("the status 'degraded' in another group", [outsider], [3])

    def check_group_missing(self):
        self.expect_status("the status 'degraded' in another group", self.other.nodes[:1], [3, 75])
        health = self.proxy.ask("GET", "/health")
        expect(health.status == 200, "a proxy that serves a group fails /health", health.body)

    def run(self, failure, victims, activity, check_health=None):
        names = " and ".join(f"{victim.dir.name} ({victim.host})" for victim in victims)
        drawn = f"({failure.__name__}: {names}, during {activity.__name__}; "
        drawn += f"{self.group.leader.dir} led group {self.group.number})"
        try:
            return self.play(failure, victims, activity, check_health)
        finally:  # the report of a failed run has only the last lines
            self.w.machine.note(drawn)

    def play(self, failure, victims, activity, check_health):
        with self.site.avoiding(victims), activity(self) as start_activity:
            with failure(*victims):
                self.failing, end = True, time.monotonic() + HOLD_SECONDS
                start_activity()
                self.read_and_write()
                self.expect_progress()
                if check_health:
                    check_health()
                time.sleep(max(0, end - time.monotonic()))
                self.read_and_write()
                self.expect_progress()
            self.expect_status("the status 'healthy'", self.site.nodes, [0])
            finish(self.clients[-len(self.site.nodes) :], "after the failure")
            self.failing = False
            self.read_and_write()
            finish(self.clients, "after the failure")
            self.site.settle()
            for group in self.site.groups:
                group.leader.ready("--voters", len(group.nodes))
            self.wait_for_all_routes()
        self.near.check_writes()
        self.far.check_writes()
        return check_groups(self.w)

    def wait_for_all_routes(self):
        """A server avoids a silent member until that answers a probe. Later steps do not retry."""
        for server, probe in itertools.product(self.site.servers, (self.near, self.far)):
            self.client("a query", functools.partial(probe.read, server, True))
        finish(self.clients, "after the failure")


@contextlib.contextmanager
def many_queries(o):
    def start():
        for _ in range(CROWD):
            o.query("a query", o.near, o.proxy)

    yield start


@contextlib.contextmanager
def move(o):
    moving = cluster_moves.Move(o.w, o.rng, o.key)
    if o.group.pool is None and o.rng.random() < 0.4:  # the target has the failure instead
        moving.run()
        moving = cluster_moves.Move(o.w, o.rng, o.key)
    start_move = o.command("a move", moving.command, lambda: moving.pause(o.rng))
    key = o.key._replace(field="i", time=o.key.time + SECOND)

    def start():
        start_move()
        attempt = functools.partial(write, o.w, o.proxy, key.db, editing.line_of(key, "1i"))
        o.client("a write beside a move", attempt, o.site.groups)

    yield start
    o.w.model.points[key] = "1i"
    moving.check()


@contextlib.contextmanager
def edit(o):
    o.w.focus = o.key
    renames = editing.Subject.rename_measurement, editing.Subject.shift_time
    kinds = [kind for kind in editing.KINDS if kind not in renames]
    run = editing.Run(o.w, o.rng, o.rng.choice(kinds))  # a new name could be that of a probe
    o.w.focus = None
    if run.decide():
        yield o.command("an edit", run.command(), run.pause)
        o.w.model.points = run.effect(run.before)
    else:
        yield lambda: None


@contextlib.contextmanager
def backup(o):
    """The end of the run restores the backup."""
    made = cluster_backup.ClusterBackup(o.w)
    yield o.interrupted("a backup", o.site.command("backup", made.path))
    made.keep(o.w)


@contextlib.contextmanager
def continuous_queries(o):
    """Each group has a query of its own. The metadata group runs both."""
    names = {group: o.w.machine.path("counted").name for group in (o.group, o.other)}
    at = time.time_ns() - 120 * SECOND

    def count(name, n):
        write(o.w, o.proxy, LIVE, f"{name},number={n} n=1i {at}")
        found = read(o.proxy, f"SELECT count FROM {name}_total WHERE count = {n}", LIVE)
        expect_soon(found, "no result")
        return True

    for group, name in names.items():
        for measurement in name, f"{name}_total":
            o.site.order("place", f"{LIVE}.{measurement}", group.number)
        o.site.query(
            f"CREATE CONTINUOUS QUERY {name} ON {LIVE} RESAMPLE EVERY 1s FOR 30m BEGIN "
            f"SELECT count(n) INTO {name}_total FROM {name} GROUP BY time(1m) fill(none) END"
        )
        wait_for("the result of a continuous query", functools.partial(count, name, 1))

    def start():
        for group, name in names.items():
            o.client("a continuous query", functools.partial(count, name, 2), (group, o.site.first))

    yield start
    for name in names.values():
        o.site.query(f"DROP CONTINUOUS QUERY {name} ON {LIVE}")


@contextlib.contextmanager
def upload(o):
    data.write_late(o.w, o.rng, o.key)
    ship = "tsm-ship", "-d", o.group.leader.dir, "--to", o.group.pool.url()
    yield o.interrupted("an upload", (*ship, "--backup", o.w.machine.path("backup").name))
    o.w.machine.run("tsm-inspect", "verify", o.group.pool.url())


ACTIVITIES = many_queries, move, edit, backup, continuous_queries


def fail_member(w, rng, failures=network.OF_FOLLOWERS, activities=ACTIVITIES):
    failure, activity = rng.choice(failures), rng.choice(activities)
    leads = rng.random() < 0.6 and failure in network.OF_LEADERS
    o = Outage(w, rng, w.site.largest())
    victim = rng.choice([node for node in o.group.nodes if (node is o.group.leader) == leads])
    replicates = failure is network.http_port_closed
    return o.run(failure, [victim], activity, None if replicates else o.check_member_missing)


@silence()
def freeze_member(w, rng):
    return fail_member(w, rng, [network.frozen])


@silence()
def drop_packets(w, rng):
    return fail_member(w, rng, network.DROPS)


@silence()
def close_raft_port(w, rng):
    return fail_member(w, rng, [network.raft_port_closed])


@silence()
def silence_in_queries(w, rng):
    return fail_member(w, rng, activities=[many_queries])


@silence()
def silence_in_move(w, rng):
    return fail_member(w, rng, activities=[move])


@silence()
def silence_in_edit(w, rng):
    return fail_member(w, rng, activities=[edit])


@silence()
def silence_in_backup(w, rng):
    return fail_member(w, rng, activities=[backup])


@silence()
def silence_in_continuous(w, rng):
    return fail_member(w, rng, activities=[continuous_queries])


@silence()
def silence_group(w, rng):
    """The only member of a group goes silent. The other group goes on."""
    failure, activity = rng.choice(network.OF_SERVERS), rng.choice((many_queries, *ACTIVITIES))
    o = Outage(w, rng, w.site.other(w.site.largest()))
    o.down = {o.group}
    return o.run(failure, o.group.nodes, activity, o.check_group_missing)


@silence()
def swap_members(w, rng):
    """The members are of one group, or of both."""
    across, activity = rng.random() < 0.3, rng.choice(ACTIVITIES)
    o = Outage(w, rng, w.site.largest())
    one, other = rng.sample(o.group.nodes, 2)
    victims = one, o.other.leader if across else other
    o.down = {victim.group for victim in victims}
    return o.run(network.swapped, victims, activity)


def fail_pool(w, rng, failure):
    activity = rng.choice((many_queries, move, edit, backup, upload))
    o = Outage(w, rng, rng.choice(w.site.groups))
    if not cluster_moves.evict(w, o.group):
        return False
    servers = o.group.pool.servers
    victims = rng.sample(servers, 2 if failure is network.swapped else 1)
    if len(servers) - len(victims) < 2:
        o.down = {o.group.pool}
    return o.run(failure, victims, activity)


@silence(pools=("stores",))
def silence_store(w, rng):
    return fail_pool(w, rng, rng.choice(network.OF_SERVERS))


@silence(pools=("stores",))
def swap_stores(w, rng):
    return fail_pool(w, rng, network.swapped)


@silence(pools=("bucket",))
def silence_bucket(w, rng):
    return fail_pool(w, rng, rng.choice(network.OF_SERVERS))
