"""Commands that are killed, started twice, or overtaken by another operation."""

import contextlib
import signal
import threading

from model import compare
from registry import BACKUP, POINTS, SINGLE, TAILS, operation
from sites import dense_files

from . import backup, data, dense, tiering

CHANGES = (data.write, data.overwrite, data.delete, data.drop_shard, data.drop_database)


def pause(w, rng, command, most=12):
    """Returns the process, stopped at a drawn call, or None if it has ended before."""
    if command[0] == "tsm-ship" and w.scene.pool != "folder":
        most *= 3
    return w.machine.pause(w.setup.pause, rng.randint(1, most), *command)


def kill(w, rng, command, most=12):
    if process := pause(w, rng, command, most):
        process.kill()
        w.machine.finish(process, (-signal.SIGKILL,))
    return process


@contextlib.contextmanager
def beside(w, process):
    """The paused process goes on after the block, or earlier if the block waits for its locks."""
    ended = threading.Event()

    def go_on():
        # Only once: a SIGCONT during the leak check of a sanitizer makes that wait for ever.
        ended.wait(0.3)
        process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=go_on)
    thread.start()
    w.machine.crowded = True
    try:
        yield
    finally:
        w.machine.crowded = False
        ended.set()
        thread.join()


@operation(racy=True)
def kill_evict(w, rng):
    tiering.something_to_evict(w, rng)
    return kill(w, rng, w.ship_command("--evict"), 16)


@operation(TAILS, racy=True)
def kill_fetch(w, rng):
    return kill(w, rng, w.ship_command("--fetch"), 4)


@operation(POINTS, sites=("directory", "daemon"), racy=True)
def kill_compaction(w, rng):
    for _ in range(2):
        data.write(w, rng)
        w.age()
    return kill(w, rng, ("tsm-compact", "-d", w.site.dir, "--cold", "0"), 4)


def conversion(w, rng):
    """Returns a command that has files to convert, in one direction or the other."""
    choice = "none" if dense_files(w.site.dir) and rng.random() < 0.7 else "all"
    data.write(w, rng)
    dense.prepare(w)
    return dense.compact_command(w.site.dir, choice, "--cold", "0")


@operation(POINTS, sites=SINGLE, racy=True)
def kill_conversion(w, rng):
    return kill(w, rng, conversion(w, rng), 8)


@operation(POINTS, racy=True)
def change_during_conversion(w, rng):
    """Without a daemon, writers are refused while the choice changes, and drops in a compaction."""
    command, changes = conversion(w, rng), CHANGES
    if w.scene.site == "directory":
        changes = data.write, data.overwrite, data.delete
        dense.choose_all(w, data.some_key(w, rng).db)
        command = dense.compact_command(w.site.dir, "all", "--cold", "0")
    if process := pause(w, rng, command, 8):
        with beside(w, process):
            rng.choice(changes)(w, rng)
        w.machine.finish(process, (0, 75))
    return process


@operation(POINTS, racy=True)
def kill_backup(w, rng):
    """Afterwards the earlier backup is there, or the new one."""
    renewed = backup.renewable(w, rng).make()
    rng.choice(CHANGES)(w, rng)
    w.site.settle()
    killed = kill(w, rng, renewed.command(), 8)
    found = renewed.restore()
    if not killed or found == w.model.points:
        renewed.keep()
    compare("a backup whose renewal was killed", found, renewed.model.points)
    return killed


@operation(BACKUP, racy=True)
def kill_restore(w, rng):
    chosen, target = rng.choice(w.kept()), w.machine.path("restored")
    if killed := kill(w, rng, chosen.restore_command(target), 3):
        chosen.check(target)
    return killed


@operation(racy=True)
def start_twice(w, rng):
    tiering.something_to_evict(w, rng)
    made = backup.renewable(w, rng)
    commands = rng.choices(
        (w.ship_command("--evict"), w.ship_command("--fetch"), made.command()), k=2
    )
    first = pause(w, rng, commands[0], 6)
    statuses = [0]
    if first:
        with beside(w, first):
            second = w.machine.run(*commands[1], ok=(0, 75))
        statuses = [w.machine.finish(first, (0, 75)).returncode, second.returncode]
    if (made.command(), 0) in zip(commands, statuses, strict=False):
        made.keep().check()
    return first


@operation(POINTS, racy=True)
def change_during_evict(w, rng):
    tiering.something_to_evict(w, rng)
    option = "--fetch" if w.tails() and rng.random() < 0.3 else "--evict"
    if process := pause(w, rng, w.ship_command(option)):
        with beside(w, process):
            rng.choice(CHANGES)(w, rng)
        w.machine.finish(process, (0, 75))
    return process


@operation(POINTS, racy=True)
def change_during_backup(w, rng):
    """The backup has every point that the change has not touched."""
    made, before = backup.renewable(w, rng), w.model.copy().points.items()
    if process := pause(w, rng, made.command(), 6):
        with beside(w, process):
            rng.choice(CHANGES)(w, rng)
        after = w.model.points.items()
        if w.machine.finish(process, (0, 75)).returncode == 0:
            compare("an overtaken backup", made.restore(), dict(before & after), before | after)
        w.site.settle()
    made.make()
    return process
