"""Uploads, eviction, the grace period, and pools that move."""

from backups import Waiting
from checks import check_site
from machine import wait_for
from model import expect
from registry import POINTS, TAILS, operation
from sites import dense_files, is_guarded, select_files

from . import data


def something_to_evict(w, rng):
    """Makes sure that there is a large finished file."""
    if not select_files(w.site.dir, lambda path: path.stat().st_size >= 15000):
        data.write(w, rng)
    w.age()


def members_follow(w):
    """What is evicted or fetched on the leader is so on the other members a little later."""

    def tails(directory):
        return {name: (directory / name).read_bytes() for name in w.tails(directory)}

    if len(w.site.dirs) > 1:
        wait_for("equal tails", lambda: all(tails(d) == tails(w.site.dir) for d in w.site.dirs))


def members_catch_up(w):
    """A run that was killed has not told the members of its work. The next run does."""
    if len(w.site.dirs) > 1:
        w.ship()
    members_follow(w)


def records(w):
    return {row[0] for row in w.table("--waiting")}


@operation(early=True)
def upload(w, rng):
    before = set(w.pool.objects())
    data.write(w, rng)
    w.age()
    w.ship()
    w.ship("--check", "--read")
    return set(w.pool.objects()) - before


@operation(early=True)
def evict(w, rng):
    something_to_evict(w, rng)
    before = w.tails()
    w.ship("--evict")
    return w.tails() - before


@operation()
def import_history(w, rng):
    """New files with old points are evicted without waiting for a day."""
    db = w.machine.path("history").name
    w.age()
    data.ensure(w, db, "autogen")
    data.store_batch(w, db, "autogen", rng)
    w.ship("--evict")
    if is_guarded(w.site.dir) and all(f.parts[1] != db for f in dense_files(w.site.dir)):
        w.compact("-b", db, "--cold", "0")  # --dense cold
        w.ship("--evict")
    expect(any(tail.parts[1] == db for tail in w.tails()), "imported history stays on disk")
    return True


@operation(TAILS, early=True)
def fetch(w, rng):
    before = w.tails()
    if rng.random() < 0.3:
        w.machine.run("tsm-ship", "-d", w.site.dir, "--fetch", "--newer-than", "2020-01-20")
    if w.tails() == before:
        w.machine.run("tsm-ship", "-d", w.site.dir, "--fetch")
        expect(not w.tails(), "--fetch leaves tails", w.tails())
    return True


@operation(TAILS)
def rewrite_evicted(w, rng):
    """Most points of evicted files are deleted, and the next eviction frees their space."""
    before = w.tails()
    db = rng.choice(sorted(before)).parts[1]
    w.site.query("DROP SERIES WHERE host::tag != 'b'", db)
    w.model.remove(lambda key: key.db == db and "host=b" not in key.series.split(","))
    w.ship("--evict")
    return before - w.tails()


@operation(POINTS)
def get_back(w, rng):
    """Evicted shards are dropped by mistake, and restored from what waits in the pool."""
    for holds in data.shards(w).values():  # the pool only gets files: a writer empties a WAL
        if keys := sorted(filter(holds, w.model.points)):
            data.write_late(w, rng, rng.choice(keys))
    evict(w, rng)
    w.ship()
    known, before, shards, tails = records(w), w.model.copy().points, data.shards(w), w.tails()
    rng.choice((data.drop_database, data.drop_policy, data.drop_shard, data.expire))(w, rng)
    w.site.settle()
    w.ship()
    gone = [shards[int(tail.parent.name)] for tail in tails - w.tails()]
    lost = {key: value for key, value in before.items() if any(holds(key) for holds in gone)}
    w.waiting.append(Waiting(w, records(w) - known, lost, before))
    w.waiting[-1].check()
    return lost


@operation(POINTS, TAILS)
def end_grace(w, rng):
    w.ship()
    while not (before := records(w)) and w.model.points:
        data.drop_shard(w, rng)
        w.site.settle()
        w.ship()
    w.ship(*w.no_grace())
    left = [row for row in w.table("--waiting") if row[1] != "missing"]
    expect(not left, "files still wait after --grace 0", left)
    return before


@operation(TAILS)
def move_pool(w, rng):
    members_catch_up(w)
    if w.scene.pool == "bucket" and rng.random() < 0.5:
        w.pool.change_address()
    else:
        w.pool.move()
    if rng.random() < 0.3:
        w.ship("--fetch")
    w.ship()
    members_follow(w)
    return True


@operation(TAILS)
def switch_pool(w, rng):
    """Evicted files go to another, empty pool. The first one keeps its backups."""
    first, w.pool = w.pool, w.new_pool()
    w.ship("--take-over")
    w.pool.used = True
    members_follow(w)
    with first.unmounted():
        check_site(w, rng, w.site.dirs)
    return True
