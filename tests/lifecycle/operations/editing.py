"""tsm-edit: each command and its undo, also killed, and beside writers, failovers and moves.

Other operations rely on the tag host and on the types of the usual fields. An edit that changes
those is undone within its step.
"""

import functools
import signal
from collections import defaultdict
from urllib.parse import urlencode

import edits
from checks import check_groups, export, held
from cluster import CLUSTERS
from machine import request
from model import compare, expect, split_series
from points import DAY, SECOND
from registry import POINTS, SERVERS, Need, operation

from . import cluster_moves, data

EDITED = Need(lambda w: w.edits, "rename_measurement")
everywhere = operation(POINTS, cluster=True)


def line_of(key, value):
    return f"{key.series} {key.field}={value} {key.time}\n"


def stored(w):
    if w.scene.site in CLUSTERS:
        return {key: value for group in w.site.groups for key, value in held(w, group).items()}
    w.site.settle()
    return export(w.machine, w.site.dir)


def check(w):
    if w.scene.site in CLUSTERS:
        check_groups(w)
    else:
        compare("the export", stored(w), w.model.points)


class Subject:
    """A measurement with points. Its methods named like commands draw an edit that may stay."""

    def __init__(self, w, rng):
        self.w, self.rng, self.key = w, rng, data.some_key(w, rng)
        self.name, self.tags = split_series(self.key.series)
        in_database = sorted(key for key in w.model.points if key.db == self.key.db)
        self.names = sorted({split_series(key.series)[0] for key in in_database})
        self.keys = [key for key in in_database if split_series(key.series)[0] == self.name]

    def put(self, field, *values, **tags):
        """Gives the field to some points, under further tags."""
        lines = defaultdict(dict)
        for n, key in enumerate((self.key, *self.rng.choices(self.keys, k=5))):
            series = edits.join_series(self.name, split_series(key.series)[1] | tags)
            key = key._replace(series=series, field=field)
            lines[key.rp][key] = line_of(key, values[n % len(values)])
        for rp, some in lines.items():
            data.store(self.w, self.key.db, rp, "".join(some.values()))

    def limited(self, edit):
        rng, host, time = self.rng, self.tags["host"], self.key.time
        conditions = (
            (f"host = '{host}'", lambda k: split_series(k.series)[1]["host"] == host),
            (f"time >= {time}", lambda k: k.time >= time),
            (f"time < {time + 2 * SECOND}", lambda k: k.time < time + 2 * SECOND),
        )
        edit.db, edit.rp = self.key.db, rng.choice(("", "", self.key.rp))
        if edit.words[0] != "convert":  # it takes whole shards
            edit.where |= dict(rng.sample(conditions, rng.choice((0, 0, 1, 2))))
        return edit

    def rename_measurement(self):
        others = sorted({*self.names, "m", "re named,é"} - {self.name})
        return edits.rename_measurement(self.name, self.rng.choice(others))

    def rename_field(self):
        old = self.key.field.replace("\\", "")
        new = {"s": "odd field", "odd field": "s"}.get(old, f"{old},2")
        return edits.rename_field(self.name, old, new)

    def rename_tag(self):
        old = self.w.machine.path("area").name
        self.put("i", "1i", "2i", **{old: "x y"})
        return edits.rename_tag(self.name, old, f"a {old}")

    def set_tag(self):
        host = "b" if self.tags["host"] == "a" else "a"
        choices = [("host", host), ("area", self.w.machine.path("x, y").name)]
        choices += [(tag, "") for tag in self.tags if tag != "host"]
        return edits.set_tag(self.name, *self.rng.choice(choices))

    def convert(self):
        field = self.w.machine.path("c").name
        values, types = self.rng.choice(
            (
                (('"7"', '"-2"', '"1.5"', '"none"'), ("float", "integer", "unsigned")),
                (("7i", "-2i"), ("float", "string", "unsigned")),
                (("7", "1.5"), ("integer", "string")),
            )
        )
        self.put(field, *values)
        return edits.convert(self.name, field, self.rng.choice(types))

    def set_field(self):
        field, value = self.rng.choice((("i", f"{2**53 + 1}i"), ("f", "0.125")))
        self.put(field, value)
        return edits.add(self.name, field, self.rng.randint(1, 9))

    def field_to_tag(self):
        field = self.w.machine.path("label").name
        self.put(field, '"x y"', '"z"')
        return edits.field_to_tag(self.name, field)

    def shift_time(self):
        """Each point stays within its second, and so within its shard."""
        return edits.shift_time(*self.rename_measurement().words[1:], SECOND // 1000)

    def delete_values(self):
        self.put("f", "900.125", "0.125")
        return edits.delete_above(self.name, "f", 500)

    def passing(self):
        return self.rng.choice(
            (
                edits.rename_tag(self.name, "host", self.rng.choice(("a b", "s"))),
                edits.set_tag(self.name, "host", ""),
                edits.convert(self.name, "changing", self.rng.choice(("string", "float"))),
                edits.convert(self.name, "i", "string"),
                edits.convert(self.name, "b", "string"),
            )
        )


KINDS = (
    *(Subject.rename_measurement, Subject.rename_field, Subject.rename_tag, Subject.set_tag),
    *(Subject.convert, Subject.set_field),
    *(Subject.field_to_tag, Subject.shift_time, Subject.delete_values),
)


class Run:
    """An edit, or after turn() its undo. `effect` maps points to points, or to None if refused."""

    def __init__(self, w, rng, kind=None):
        self.w, self.rng, self.subject = w, rng, Subject(w, rng)
        self.edit = self.subject.limited((kind or rng.choice(KINDS))(self.subject))
        self.file, self.before = w.machine.path("saved"), dict(w.model.points)
        self.effect, self.undoes = self.edit.apply, False
        self.only_place, self.ignores_deletes = None, False

    def decide(self):
        """Chooses who wins. Returns whether the edit changes something then."""
        if self.edit.in_place:
            self.edit.on_invalid = "drop"
        else:
            self.edit.on_conflict = self.rng.choice(("source", "target"))
        return self.effect(self.before) not in (None, self.before)

    def turn(self):
        self.effect, self.undoes = functools.partial(self.edit.undo, self.before), True

    def place(self):
        """Each time another server. There a saved file counts only if one of its values is left."""
        site = self.w.site
        if self.only_place:
            return self.only_place
        if self.w.scene.site in CLUSTERS:
            return "-H", site.some_server().url, "--ca-file", "ca.pem"
        if self.w.scene.site in SERVERS and self.rng.randrange(2):
            return "-H", f"http://127.0.0.1:{site.next_node().port}"
        return "-d", site.dir

    def command(self):
        words = ("--save", self.file, *self.edit.arguments())
        words += ("--again",) if "set-field" in words else ()  # a run may draw it twice
        words += ("--ignore-deletes",) if self.ignores_deletes else ()
        words = ("undo", self.file) if self.undoes else words
        return "tsm-edit", *self.place(), *words

    def finish(self, ok=(0,)):
        """Returns whether the model has changed."""
        before, after = self.w.model.points, self.effect(self.w.model.points)
        if after is not None:
            self.w.machine.run(*self.command(), ok=ok)
            self.w.model.points = after
        elif self.effect(before, edits.SHORTEST_SHARD) is None:  # the model has no shards
            self.w.machine.run(*self.command(), ok=(1,))
        return self.w.model.points != before

    def phase(self):
        words = self.file.read_bytes().split(maxsplit=4) if self.file.exists() else []
        return words[3].decode() if words else "saving"

    def changing(self):
        return self.phase() in ("editing", "undoing")

    def start(self, ok=(0,)):
        """Returns the process at the first of its pauses."""
        calls = 1 if self.w.scene.site == "directory" else self.rng.randint(2, 4)
        return self.w.machine.pause(self.w.setup.pause, calls, *self.command(), again=True, ok=ok)

    def pause(self):
        """Returns the process, mostly stopped amid its changes. None: it has ended."""
        process, early = self.start(), self.rng.random() < 0.1
        while process and not early and not self.changing():
            process = self.w.machine.resume(process)
        days = {(key.rp, key.time // DAY) for key in self.edit.moves(self.before)}
        each = 5 if self.w.scene.site == "directory" else 2  # about the pauses for a shard
        for _ in range(self.rng.randint(0, each * len(days))):
            process = process and self.w.machine.resume(process)
        return process

    def kill(self):
        if process := self.pause():
            process.kill()
            self.w.machine.finish(process, (-signal.SIGKILL,))
        return process

    def expect_stop(self, process, loses_canary):
        """A move or an installed snapshot takes the canary, and convert then needs an option."""
        self.ignores_deletes = loses_canary and self.edit.words[0] == "convert" and not self.undoes
        process.ok = (0, 1, 75) if self.ignores_deletes else (0, 75)

    def go_on(self, process):
        """It may give up, and is then started again."""
        self.w.machine.release(process)
        if self.w.machine.finish(process, process.ok).returncode:
            self.w.machine.run(*self.command())


def edit_or_undo(w, rng, one_place=False):
    """Returns a run that will change something, or None."""
    run = Run(w, rng)
    run.only_place = one_place and run.place()
    if not run.decide():
        return None
    if rng.random() < 0.3:
        run.finish()
        run.turn()
    return run


def perform(w, rng, kind):
    """A refusal and a dry run change nothing."""
    run = Run(w, rng, kind)
    if run.effect(run.before) is None:
        run.finish()
        check(w)
        run.decide()
    if run.effect(run.before) in (None, run.before):
        return False
    if rng.random() < 0.3:
        w.machine.run(*run.command(), "-n")
        check(w)
    w.edits.append(run)
    return run.finish()


@everywhere
def rename_measurement(w, rng):
    return perform(w, rng, Subject.rename_measurement)


@everywhere
def rename_field(w, rng):
    return perform(w, rng, Subject.rename_field)


@everywhere
def rename_tag(w, rng):
    return perform(w, rng, Subject.rename_tag)


@everywhere
def set_tag(w, rng):
    return perform(w, rng, Subject.set_tag)


@everywhere
def convert_field(w, rng):
    return perform(w, rng, Subject.convert)


@everywhere
def set_field(w, rng):
    return perform(w, rng, Subject.set_field)


@everywhere
def field_to_tag(w, rng):
    return perform(w, rng, Subject.field_to_tag)


@everywhere
def shift_time(w, rng):
    return perform(w, rng, Subject.shift_time)


@everywhere
def delete_values(w, rng):
    return perform(w, rng, Subject.delete_values)


@operation(EDITED, cluster=True)
def undo_edit(w, rng):
    """Anything may have happened since the edit. Status 3 tells of newer values."""
    run = w.edits.pop()
    run.rng, after = rng, run.effect(run.before)
    untouched = after == w.model.points
    if not untouched and w.model.points.items().isdisjoint(after.items() ^ run.before.items()):
        return False  # see place()
    for policy in sorted({key[:2] for key in run.edit.moves(run.before)}):
        data.ensure(w, *policy)
    run.turn()
    return run.finish((0,) if untouched else (0, 3))


@everywhere
def edit_and_undo(w, rng):
    if not perform(w, rng, rng.choice((Subject.passing, None))):
        return False
    check(w)
    return undo_edit(w, rng)


@operation(POINTS, cluster=True, racy=True)
def kill_edit(w, rng):
    """An edit or an undo is killed up to twice. It goes on, or the edit is taken back."""
    if not (run := edit_or_undo(w, rng)):
        return False
    killed = [run.kill() for _ in range(rng.randint(1, 2))]
    if run.phase() == "editing" and rng.random() < 0.3:
        w.model.points = run.effect(run.before)
        run.turn()
    run.finish()
    return any(killed)


@operation(POINTS, sites=SERVERS, cluster=True, racy=True)
def kill_server_in_edit(w, rng):
    """The request that is under way may or may not have been carried out."""
    if not (run := edit_or_undo(w, rng)):
        return False
    if process := run.pause():
        group = rng.choice(w.site.groups) if w.scene.site in CLUSTERS else w.site
        process.send_signal(signal.SIGCONT)
        group.leader.stop(signal.SIGKILL)
        group.leader.start()
        w.site.settle()
        run.expect_stop(process, loses_canary=len(group.nodes) > 1)
        if w.machine.paused(process):
            run.go_on(process)
    run.finish()
    return process


@operation(POINTS, sites=CLUSTERS, racy=True)
def move_during_edit(w, rng):
    """The move is of the old measurement, or of the new one."""
    if not (run := edit_or_undo(w, rng)):
        return False
    if process := run.pause():
        moves = run.edit.moves(run.before).items()
        names = {cluster_moves.measurement(k) for old, (new, _) in moves for k in (old, new)}
        group = rng.choice(w.site.groups)
        for name in sorted(names & set(map(cluster_moves.measurement, held(w, group)))):
            w.site.order("move", name, w.site.other(group).number)
        run.expect_stop(process, loses_canary=True)
        run.go_on(process)
    w.model.points = run.effect(w.model.points)
    return process


def try_write(w, key, value):
    """Returns whether it is acknowledged. A directory may be locked, and a type may be taken."""
    line = line_of(key, value)
    w.machine.note(f"(writes to {key.rp}: {line.strip()})")
    if w.scene.site == "directory":
        path = w.machine.path("lines")
        path.write_text(line, "utf-8")
        place = "-d", w.site.dir, "-b", key.db, "-p", key.rp
        return w.machine.run("tsm-ingest", "-q", *place, path, ok=(0, 3, 75)).returncode == 0
    if w.scene.site in CLUSTERS:
        response = w.site.try_write(key.db, key.rp, line)
    else:
        path = "/write?" + urlencode({"db": key.db, "rp": key.rp})
        response = request(w.site.next_node().port, "POST", path, line.encode())
    expect(
        response.status == 204 or b"type conflict" in response.body, "a write fails", response.body
    )
    return response.status == 204


def write_beside(run, writes, ok):
    """Writes during pauses, or as they end. Returns the status and the acknowledged points."""
    w, rng, written = run.w, run.rng, {}
    process = paused = run.start(ok)
    early, rate = rng.choice((0, 0, 0.1)), rng.choice((0.3, 0.8))
    while paused and writes:
        if racing := rng.randrange(2):
            process.send_signal(signal.SIGCONT)
        if rng.random() < (rate if run.changing() else early):
            key, value = writes.pop()
            written |= {key: value} if try_write(w, key, value) else {}
        paused = w.machine.paused(process) if racing else w.machine.resume(process)
    if paused:
        w.machine.release(process)
        w.machine.finish(process, ok)
    return process.returncode, written


def write_after_kill(run, writes, ok):
    """The same between a kill and the next start."""
    run.kill()
    written = {key: value for key, value in writes if try_write(run.w, key, value)}
    if run.phase() == "edited" and not run.undoes:  # another start would be a second edit
        return 0, written
    return run.w.machine.run(*run.command(), ok=ok).returncode, written


def another(value, rng):
    """Of the same type. No edit of the runs makes it from another value."""
    n = 1000 * rng.randrange(5, 10**6)
    forms = {"string": f'"{n}"', "integer": f"{n}i", "unsigned": f"{n}u", "float": f"{n}"}
    return forms.get(edits.type_of(value), "true" if value == "false" else "false")


def by_time(points):
    parts = defaultdict(dict)
    for key, value in points.items():
        parts[key.db, key.rp, key.time // SECOND][key] = value
    return parts


def rival_writes(run, rng):
    """For old and new names, at and between the saved times. Each has a second of its own."""
    writes, moves = {}, sorted(run.edit.moves(run.before).items())
    sides = rng.choice(((0,), (1,)) if run.edit.in_place else ((0,), (1,), (0, 1)))
    for old, new in rng.choices(moves, k=16):
        key, value = ((old, run.before[old]), new)[rng.choice(sides)]
        key = key._replace(time=key.time + rng.randrange(3) * SECOND)
        # Of a boolean, a new value may be the one that the edit has saved.
        if not value or edits.type_of(value) == "boolean" or rng.random() < 0.2:
            key, value = key._replace(field=run.file.name), "0i"
        writes[key.rp, key.time // SECOND] = key, another(value, rng)
    return list(writes.values())


def convert_back(run, written):
    """The way on for an undo that meets values of the new type. Returns what becomes of them."""
    old = edits.type_of(run.before[min(run.edit.moves(run.before))])
    edit = edits.convert(*run.edit.words[1:3], old)
    edit.db = run.edit.db
    run.w.machine.run("tsm-edit", *run.place(), *edit.arguments())
    run.w.machine.run(*run.command(), ok=(0, 3))
    return edit.apply(written)


@operation(POINTS, cluster=True, racy=True)
def write_during_edit(w, rng):
    """At each time the result is that of the write before the edit, or of the write after it."""
    if not (run := edit_or_undo(w, rng, one_place=True)):
        return False
    start, locked = w.model.points, w.scene.site == "directory"
    refusals = {"convert": (1, 75), "set-field": (75,)}.get(run.edit.words[0], ())
    writer = write_after_kill if rng.random() < (0.8 if locked else 0.2) else write_beside
    status, written = writer(run, rival_writes(run, rng), (0, 3, *refusals))
    expect(written or not status, "an edit blames a writer that is not there", status)
    if status not in refusals:
        results = [run.effect(start) | written, run.effect(start | written)]
    elif run.undoes:
        results = [run.effect(start) | convert_back(run, written)]
    else:
        results = [start | written]
    found = stored(w)
    found_at, *allowed = (by_time(points) for points in (found, *results) if points is not None)
    for time in sorted(set().union(found_at, *allowed)):
        if all(found_at[time] != result[time] for result in allowed):
            compare("an edit beside a writer", found_at[time], allowed[0][time])
    w.model.points = found
    return bool(written)


@operation(POINTS, sites=SERVERS, cluster=True, racy=True)
def edit_behind_writer(w, rng):
    """A writer of later points in the same series and shard does not disturb an edit."""
    run = Run(w, rng, rng.choice([kind for kind in KINDS if kind is not Subject.convert]))
    end = run.subject.key.time + SECOND
    run.edit.where[f"time < {end}"] = lambda key: key.time < end
    if not run.decide():
        return False
    key = max(run.edit.moves(run.before), key=lambda key: (key.time, key))
    writes = [
        (key._replace(time=end + n * SECOND), another(run.before[key], rng)) for n in range(12)
    ]
    _, written = write_beside(run, writes, (0,))
    w.model.points = run.effect(run.before) | written
    return bool(written)
