"""Where a cluster keeps its points: place, split, move and drain, also interrupted."""

import json
import re
import signal
import time

from checks import check_answers, check_groups, held
from cluster import CLUSTERS, Group
from machine import retry
from model import expect, parse, split_series
from points import DAY, WEEKS, line
from registry import POINTS, operation
from sites import age_files

from . import data


def measurement(key):
    return f"{key.db}.{split_series(key.series)[0]}"


def holders(w, name):
    return [group for group, keys in check_groups(w).items() if name in map(measurement, keys)]


def place_new(w, rng, *where):
    """Places and writes a new measurement. Returns its name."""
    name = w.machine.path("new").name
    data.ensure(w, "plant", "autogen")
    w.site.order("place", f"plant.{name}", *where)
    lines = (line(rng, f"{name},host={host}", WEEKS[0], WEEKS[0]) for host in "abcdefgh")
    data.store(w, "plant", "autogen", "".join(lines))
    return name


@operation(sites=CLUSTERS)
def place(w, rng):
    group = rng.choice(w.site.groups)
    name = place_new(w, rng, group.number)
    expect(holders(w, f"plant.{name}") == [group], "points are not where they were placed")
    return True


@operation(sites=CLUSTERS)
def place_split(w, rng):
    """The type that a field has in one group also counts in the other."""
    name = place_new(w, rng, "--by", "host")
    expect(holders(w, f"plant.{name}") == w.site.groups, "a split measurement is in one group")
    data.store(w, "plant", "autogen", f"{name},host=a typed=1i {WEEKS[0]}\n")
    for host in "bcdefgh":
        response = w.site.try_write("plant", "autogen", f'{name},host={host} typed="" {WEEKS[0]}')
        expect(b"field type conflict" in response.body, "a second type is taken", response.body)
    return True


class Move:
    """Of a measurement that has points, away from a group that has some of them."""

    def __init__(self, w, rng, key=None):
        self.w, self.key = w, key or data.some_key(w, rng)
        self.name = measurement(self.key)
        self.target = w.site.other(rng.choice(holders(w, self.name)))
        self.command = w.site.command("move", self.name, self.target.number)
        data.write_late(w, rng, self.key)  # is not in a file yet

    def has_points(self):
        return self.name in map(measurement, self.w.model.points)

    def run(self):
        self.w.machine.run(*self.command)
        self.check()

    def check(self):
        expect(holders(self.w, self.name) == [self.target], "a move leaves points behind")

    def unfinished(self):
        return "unfinished move" in self.w.site.order("measurements").out

    def pause(self, rng):
        """Returns the process, stopped while the cluster lists the move as unfinished."""
        machine = self.w.machine
        process = machine.pause(self.w.setup.pause, 4, *self.command, again=True)
        while process and not self.unfinished():
            process = machine.resume(process)
        expect(process, "a move is never listed as unfinished")
        for _ in range(rng.randrange(rng.choice((4, 16)))):
            process = process and machine.resume(process)
        return process


@operation(POINTS, sites=CLUSTERS)
def move(w, rng):
    Move(w, rng).run()
    return True


@operation(POINTS, sites=CLUSTERS)
def move_parts(w, rng):
    key = data.some_key(w, rng)
    name = measurement(key)
    data.store(w, *key[:2], "".join(f"{key.series}{n} i={n}i {key.time}\n" for n in range(8)))
    source = rng.choice(holders(w, name))
    w.site.order("move", name, source.number)
    w.site.order("place", name, "--by", "host")
    w.site.order("move", name, w.site.other(source).number, "--parts", rng.randint(20, 44))
    return holders(w, name) == w.site.groups


def moves_between_owners(w):
    rows = map(json.loads, w.site.order("measurements", "-f", "json").out.splitlines())
    return any(row.get("to") and 0 < row["parts"] < 64 for row in rows)


def store_or_postpone(w, db, rp, lines):
    """A line with a field whose type changes may be refused until the move ends."""
    for text in lines.splitlines():
        points, written = parse(text, db, rp), w.site.written.copy()
        response = w.site.try_write(db, rp, text)
        if response.status == 204:
            w.model.points |= points
            continue
        changes = any(key.field in ("changing", "wrong") for key in points)
        postponed = response.status == 503 and re.search(b"field type.*a move", response.body)
        expect(changes and postponed, "a write fails", response.body)
        w.machine.note("(refused until the move ends)")
        w.site.written = written
    return True


def change(w, rng, key):
    """A drawn operation, which aims at the measurement of `key` in most cases."""
    w.focus = key if rng.random() < 0.7 else None
    chosen = rng.choice(
        (data.write, data.overwrite, data.delete, data.delete, data.alter_policy)
        + (data.drop_series, data.drop_measurement, data.drop_policy, data.drop_database)
        + (data.delete_rows, data.delete_rows, data.drop_field)
    )
    if chosen in (data.write, data.drop_field) and moves_between_owners(w):
        chosen(w, rng, store_or_postpone)
    else:
        chosen(w, rng)
    w.focus = None
    data.ensure(w, key.db, key.rp)


@operation(POINTS, sites=CLUSTERS, racy=True)
def kill_move(w, rng):
    moving = Move(w, rng)
    if not (process := moving.pause(rng)):
        return False
    process.kill()
    w.machine.finish(process, (-signal.SIGKILL,))
    unfinished = moving.unfinished()
    check_answers(w)
    if rng.random() < 0.5:
        change(w, rng, moving.key)
    if not moving.has_points():
        data.write_late(w, rng, moving.key)
    moving.run()
    return unfinished


def during_move(w, rng, act):
    """Calls act(move) while the command is paused. Returns whether the move was unfinished."""
    moving, start = Move(w, rng), time.monotonic()
    if not (process := moving.pause(rng)):
        return False
    unfinished = moving.unfinished()
    w.site.copies = True
    act(moving)
    check_answers(w)
    w.machine.release(process)
    w.site.copies = False
    if w.machine.finish(process, (0, 1, 75)).returncode:
        # The cluster gives up a move that has held writes back for ten seconds, or is silent for
        # longer. So long a pause may also outlast the time limit of a request.
        given_up = process.returncode == 75 or "given up" in process.err
        given_up &= time.monotonic() - start > 10
        expect(given_up or not moving.has_points(), "a move fails", process.err)
        data.write_late(w, rng, moving.key)
        moving.run()
    elif moving.has_points():
        moving.check()
    return unfinished


@operation(POINTS, sites=CLUSTERS, racy=True)
def change_during_move(w, rng):
    return during_move(w, rng, lambda moving: change(w, rng, moving.key))


@operation(POINTS, sites=CLUSTERS, racy=True)
def move_during_move(w, rng):
    def act(first):
        others = [key for key in sorted(w.model.points) if measurement(key) != first.name]
        Move(w, rng, rng.choice(others)).run()

    place_new(w, rng, rng.choice(w.site.groups).number)
    return during_move(w, rng, act)


@operation(POINTS, sites=CLUSTERS)
def drain(w, rng):
    """The second group is emptied and removed, and a new one is added."""
    old = w.site.groups[1]
    place_new(w, rng, old.number)
    w.site.order("drain", old.number)
    expect(not check_groups(w)[old], "a drained group has points")
    data.write(w, rng)
    old.stop()
    w.site.order("forget", old.number)
    w.site.groups.remove(old)
    check_answers(w)
    w.site.groups.append(Group(w.site, len(old.nodes)))
    w.site.groups[1].start()
    w.site.settle()
    return True


@operation(POINTS, sites=CLUSTERS)
def evict_in_group(w, rng):
    return evict(w, rng.choice(holders(w, measurement(data.some_key(w, rng)))))


def evict(w, group):
    group.pool = group.pool or w.new_pool()

    def ship(*options):
        group.settle()
        command = "tsm-ship", "-d", group.leader.dir, "--to", group.pool.url(), *options
        w.machine.run(*command)

    retry("an upload", ship)
    age_files(group.leader.dir)
    retry("an eviction", lambda: ship("--evict"))
    return w.tails(group.leader.dir)


@operation(POINTS, sites=CLUSTERS)
def drop_listed_shard(w, rng):
    """A row of SHOW SHARDS stands for a shard of one group, at whichever server."""
    key, before = data.some_key(w, rng), check_groups(w)
    listed = [shard for shard in data.shards(w).items() if shard[1](key)]
    expect(listed, "SHOW SHARDS lacks a shard", key)
    effect = False
    for number, holds in listed:
        w.site.query(f"DROP SHARD {number}")
        after = {group: held(w, group) for group in before}
        changed = [before[group] for group in before if before[group] != after[group]]
        if changed:
            effect = w.model.remove(set(filter(holds, changed[0])).__contains__)
        before = check_groups(w)
    expect(key not in w.model.points, "a point outlives its shard", key)
    return effect


@operation(POINTS, sites=CLUSTERS)
def expire_in_groups(w, rng):
    key = data.some_key(w, rng)
    limit = key.time + 14 * DAY
    alter = f'ALTER RETENTION POLICY "{key.rp}" ON "{key.db}" DURATION'
    w.site.query(f"{alter} {(time.time_ns() - limit) // DAY}d")
    w.model.remove(lambda k: k[:2] == key[:2] and k.time < limit)
    check_groups(w)
    w.site.query(f"{alter} INF")
    w.site.spread(f'SHOW RETENTION POLICIES ON "{key.db}"')
    return True
