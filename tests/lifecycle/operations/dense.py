"""Conversion to dense files and back."""

import signal

from checks import held
from cluster import CLUSTERS
from machine import wait_for
from model import expect
from registry import DENSE, POINTS, SERVERS, operation
from sites import dense_files, files, is_guarded

from . import cluster_moves, data, tiering


def compact_command(directory, choice, *options):
    return "tsm-compact", "-d", directory, "--dense", choice, *options


def convert(w, directory, choice, *options):
    w.compact("--dense", choice, *options, directory=directory)


def prepare(w):
    w.had_dense = True
    w.age()


def choose_all(w, db):
    """Converts nothing."""
    path = w.machine.path("lines")
    path.touch()
    w.machine.run("tsm-ingest", "-d", w.site.dir, "-b", db, "--dense", "all", path)


def wait_until_dense(directories):
    def done(directory):
        others = dense_files(directory) ^ files(directory, "*.tsm")
        expect(not others, "files are not dense", f"{directory.name}: {sorted(map(str, others))}")
        return is_guarded(directory)

    wait_for("all files to be dense", lambda: all(map(done, directories)))


def wait_until_tsm(directories):
    """The guard must outlast the dense files."""
    wait_for("the guard to go", lambda: not any(map(is_guarded, directories)))
    for directory in directories:
        expect(not dense_files(directory), "a dense file has no guard", directory)


def go_back(w):
    """As documented: evicted dense files stop the way back until they are fetched."""
    first = w.machine.run(*compact_command(w.site.dir, "none"), ok=(0, 75))
    if first.returncode and w.tails():
        expect(is_guarded(w.site.dir), "the way back is unfinished, but the guard has gone")
        tiering.members_catch_up(w)
        w.machine.run("tsm-ship", "-d", w.site.dir, "--fetch")
    convert(w, w.site.dir, "none")
    wait_until_tsm(w.site.dirs)


@operation(POINTS, early=True)
def to_dense(w, rng):
    """All shards, or only one."""
    data.write(w, rng)
    prepare(w)
    choice = rng.choice(("cold", "all", "all"))
    if rng.random() < 0.3:
        shard = rng.choice(sorted(w.local_files())).parent.name
        convert(w, w.site.dir, choice, "--cold", "0", "--shard", shard)
    else:
        convert(w, w.site.dir, choice, "--cold", "0")
        wait_until_dense(w.site.dirs)
    return dense_files(w.site.dir)


@operation(POINTS, early=True)
def flush_dense(w, rng):
    """Only new files are dense, so shards have both formats."""
    key = data.some_key(w, rng)
    prepare(w)
    choose_all(w, key.db)
    before = w.local_files()
    data.store_batch(w, key.db, key.rp, rng)
    w.age()
    expect(dense_files(w.site.dir) - before, "--dense all makes no dense file")
    return True


@operation(DENSE)
def to_tsm(w, _rng):
    go_back(w)
    return True


@operation(POINTS, sites=SERVERS, racy=True)
def crash_in_conversion(w, rng):
    """A daemon is killed between two requests of the command, or while it works on one."""
    choice = "none" if dense_files(w.site.dir) and rng.random() < 0.5 else "all"
    data.write(w, rng)
    prepare(w)
    command = compact_command(w.site.dir, choice, "--cold", "0")
    if process := w.machine.pause(w.setup.pause, rng.randint(1, 8), *command):
        node = rng.choice(w.site.nodes)
        process.send_signal(signal.SIGCONT)
        node.stop(signal.SIGKILL)
        node.start()
        w.machine.finish(process, (0, 1, 75))
        w.site.settle()
    if choice == "none":
        go_back(w)
    else:
        convert(w, w.site.dir, choice, "--cold", "0")
        wait_until_dense(w.site.dirs)
    return process


def convert_group(w, group, choice):
    group.settle()
    directories = [node.dir for node in group.nodes]
    if choice == "none" and w.tails(group.leader.dir):
        w.machine.run("tsm-ship", "-d", group.leader.dir, "--fetch")
    convert(w, group.leader.dir, choice, "--cold", "0")
    (wait_until_tsm if choice == "none" else wait_until_dense)(directories)


@operation(POINTS, sites=CLUSTERS)
def move_dense(w, rng):
    """Each group has its own choice. Points leave dense files for a group with either format."""
    moving = cluster_moves.Move(w, rng)
    source = w.site.other(moving.target)
    held(w, source)  # makes a member write its files
    convert_group(w, source, "all")
    convert_group(w, moving.target, rng.choice(("none", "none", "all")))
    effect = any(dense_files(node.dir) for node in source.nodes)
    moving.run()
    if not is_guarded(moving.target.leader.dir):
        wait_until_tsm([node.dir for node in moving.target.nodes])
    return effect
