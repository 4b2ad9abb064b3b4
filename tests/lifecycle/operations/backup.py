"""Making, restoring and forgetting backups."""

import signal
import sys
from pathlib import Path

from backups import FolderBackup, InfluxdBackup, PoolBackup
from checks import export
from machine import expect
from model import compare, parse
from registry import BACKUP, FOLDER_BACKUP, POINTS, POOL_BACKUP, SERVERS, TAILS, operation

from . import data

INFLUX2 = Path(__file__).parents[2] / "tools/influx2.py"


def in_pool(w, rng):
    """There are two names in each pool, so backups are often renewed."""
    return PoolBackup(w, f"{rng.choice(('mon', 'tue'))}{w.pools.index(w.pool)}", w.pool)


def in_folder(w, rng, pool=None):
    backup = FolderBackup(w, rng.choice(("nightly", "weekly")), pool)
    if not w.outdated and not backup.path.exists() and rng.random() < 0.2:
        (backup.path / "lost+found").mkdir(parents=True)
    return backup


def renewable(w, rng):
    return rng.choice((in_pool, in_folder))(w, rng)


@operation(POINTS, early=True)
def backup_to_pool(w, rng):
    return in_pool(w, rng).make()


@operation(POINTS)
def backup_to_second_pool(w, rng):
    w.second_pool = w.second_pool or w.new_pool(rng.choice(("folder", w.scene.pool)))
    return PoolBackup(w, rng.choice(("far", "farther")), w.second_pool).make()


@operation(POINTS, early=True)
def backup_to_folder(w, rng):
    in_folder(w, rng).make()
    return True


@operation(TAILS)
def backup_references(w, rng):
    return in_folder(w, rng, w.pool).make()


@operation(POINTS)
def renew_after_drop(w, rng):
    """A database is dropped and written again, and two renewals follow."""

    def formers():
        if isinstance(backup, PoolBackup):
            return {row[0] for row in w.table("--waiting")}
        return {f"{backup.name}/before-drop/{p.name}" for p in backup.path.glob("before-drop/*Z")}

    backup = renewable(w, rng).make()
    before, known, key = backup.model, formers(), data.some_key(w, rng)
    w.site.query(f'DROP DATABASE "{key.db}"')
    w.model.policies = {policy for policy in w.model.policies if policy[0] != key.db}
    w.model.remove(lambda k: k.db == key.db)
    data.ensure(w, key.db, key.rp)
    data.store_batch(w, key.db, key.rp, rng)
    backup.make().make()
    new = formers() - known
    expect(len(new) == 1, "a renewal has not kept the state from before a DROP", new)
    former = type(backup)(w, new.pop(), backup.pool)
    former.model = before
    former.check()
    return True


def add_generations(w, rng, series, command, names):
    """Keeps the last two. `names` lists the generations, which become backups like any other."""
    for turn in range(rng.randint(2, 3)):
        if turn:
            rng.choice((data.write, data.delete) if w.model.points else (data.write,))(w, rng)
        before = sorted(names())
        said = w.machine.run(*command(), "--keep-last", 2).out
        *older, new = sorted(names())
        # One that has deleted points stays, and the run says so.
        due = [name for name in before[:-1] if f"{name}: stays until" in said] + before[-1:]
        expect(older == due, "the wrong generations are kept", f"{before}: {older}")
        for name in set(before) - set(due):
            w.backups.pop(name, None)
        w.renewed.add(series.name)
        type(series)(w, new, series.pool).keep()
    return True


@operation(POINTS)
def generations_in_folder(w, rng):
    series = FolderBackup(w, "dated", w.pool if w.tails() and rng.random() < 0.5 else None)

    def command():
        if w.scene.site in SERVERS and rng.random() < 0.5:
            return *series.command(), "-H", f"http://127.0.0.1:{w.site.next_node().port}"
        return series.command()

    def names():
        return [f"dated/{path.name}" for path in series.path.glob("*Z")]

    return add_generations(w, rng, series, command, names)


@operation(POINTS)
def generations_in_pool(w, rng):
    """Each call has its own series, as other operations forget and replace single backups."""
    series = PoolBackup(w, w.machine.path("dated").name, w.pool)

    def names():
        listed = w.machine.run("tsm-ship", "--to", w.pool.url(), "--list").out
        return [word for word in listed.split() if word.startswith(f"{series.name}-")]

    return add_generations(w, rng, series, series.command, names)


@operation(POINTS, sites=SERVERS)
def backup_by_influxd(w, _rng):
    return InfluxdBackup(w, w.machine.path("portable").name).make()


@operation(BACKUP, early=True)
def restore(w, rng):
    backup = rng.choice(w.kept())
    backup.verify()
    backup.check()
    return True


@operation(BACKUP)
def go_back(w, rng):
    """The site is lost. One that is made from a backup takes its place and its pool."""
    backup, directory = rng.choice(w.kept()), w.machine.path("site")
    w.site.stop(signal.SIGKILL)
    backup.check(directory)
    w.model = backup.model.copy()
    w.open_site(directory)
    w.went_back, w.renewed = True, set()
    if w.pool.used:
        w.ship(ok=(75,))
        w.ship("--take-over")
    return True


@operation(BACKUP)
def restore_from_influxdb2(w, rng):
    """The shards of a backup, as a directory or a backup of InfluxDB 2."""
    backup = rng.choice(w.kept())
    shards, old, new = (w.machine.path(name) for name in ("shards", "influxdb2", "restored"))
    backup.check(shards)
    if not backup.model.points or w.tails(shards) or any(shards.glob("wal/*/*/*/*.log")):
        return False  # InfluxDB has neither tails nor our kind of log
    if w.had_dense:
        w.machine.run("tsm-compact", "-d", shards, "--dense", "none")
    # A backup has no WAL: the server would write it to files first.
    as_backup = rng.random() < 0.5 and not any(shards.glob("wal/*/*/*/*"))
    w.machine.run(sys.executable, INFLUX2, shards, old, *(["--backup"] if as_backup else []))
    w.machine.run("tsm-inspect", "restore", old, new)
    compare("a restored InfluxDB 2", export(w.machine, new), backup.model.points)
    return True


@operation(FOLDER_BACKUP, sites=SERVERS)
def restore_database(w, rng):
    backup = rng.choice([b for b in w.kept(FolderBackup) if b.model.points])
    db, new = rng.choice(sorted(backup.model.points)).db, w.machine.path("again").name
    options = ["-H", f"http://127.0.0.1:{w.site.next_node().port}", *backup.pool_options()]
    w.machine.run("tsm-cluster", *options, "restore", backup.path, db, new)
    w.model.policies |= {(new, rp) for name, rp in backup.model.policies if name == db}
    w.model.points |= {k._replace(db=new): v for k, v in backup.model.points.items() if k.db == db}
    return True


@operation(POINTS, sites=SERVERS)
def restore_by_influxd(w, rng):
    """Another member is read as soon as the command has ended."""
    backup = InfluxdBackup(w, w.machine.path("portable").name)
    w.machine.run(*backup.command())
    db, new = rng.choice(sorted(w.model.points)).db, w.machine.path("side").name
    options = "-portable", "-host", w.site.next_node().backup, "-db", db, "-newdb", new
    w.machine.run("influxd", "restore", *options, backup.path)
    url = f"http://127.0.0.1:{w.site.next_node().port}"
    found = parse(w.machine.run("tsm-inspect", "export", "--header", "-b", new, url).out)
    wanted = {k._replace(db=new): v for k, v in w.model.points.items() if k.db == db}
    compare("a database from influxd restore", found, wanted)
    w.site.query(f'DROP DATABASE "{new}"')
    return True


@operation(POOL_BACKUP, early=True)
def forget(w, rng):
    rng.choice(w.kept(PoolBackup)).forget()
    return True
