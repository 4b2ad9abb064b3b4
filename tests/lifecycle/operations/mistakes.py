"""Disks that are not mounted, copied directories, changed keys, and the wrong node."""

import shutil

from checks import export
from model import compare, expect
from registry import POINTS, SERVERS, SINGLE, TAILS, operation
from sites import Directory

from . import backup, data, tiering


@operation(TAILS)
def pool_not_mounted(w, rng):
    tiering.something_to_evict(w, rng)
    tiering.members_follow(w)
    if not (before := w.tails()):  # the upload run has freed files whose points are all deleted
        return False
    command, ok = rng.choice(
        (
            (w.ship_command("--evict"), (75,)),
            (("tsm-ship", "-d", w.site.dir, "--fetch"), (5, 75)),
            (backup.in_pool(w, rng).command(), (5, 75)),
        )
    )
    with w.pool.unmounted():
        w.machine.run(*command, ok=ok)
    expect(w.tails() == before, "tails change without their pool")
    return True


@operation(POINTS, sites=SINGLE)
def link_to_other_disk(w, rng):
    db = data.some_key(w, rng).db
    with w.site.stopped():
        top = w.site.dir / "data" / db
        folders = [p for p in (top, *sorted(top.glob("*/[0-9]*"))) if p.parent.name != "_series"]
        folder, target = rng.choice(folders), w.machine.other_disk / w.machine.path("disk").name
        w.machine.note(f"({folder} becomes a link to {target})")
        shutil.move(folder.resolve(), target)
        folder.unlink(missing_ok=True)
        folder.symlink_to(target)
    return True


@operation(TAILS, sites=SINGLE)
def data_not_mounted(w, rng):
    """The nightly commands run while a folder with evicted files is missing."""
    earlier = backup.renewable(w, rng).make()
    with w.site.stopped():
        folder = (w.site.dir / rng.choice(sorted(w.tails())).parents[rng.randrange(3)]).resolve()
        w.machine.note(f"({folder} is not mounted)")
        disk = w.machine.root if folder.is_relative_to(w.machine.root) else w.machine.other_disk
        away = folder.rename(disk / "away")
        w.ship(*w.no_grace(), ok=(0, 75))
        w.machine.run(*earlier.command(), ok=(75,))
        away.rename(folder)
    return True


@operation(TAILS, sites=SINGLE)
def copy_directory(w, rng):
    """A clone for a trial drops a database, and runs the crontab of the original."""
    clone = Directory(w.machine, w.machine.path("clone"))
    with w.site.stopped():
        shutil.copytree(w.site.dir, clone.dir, ignore_dangling_symlinks=True)
    compare("a copied directory", export(w.machine, clone.dir), w.model.points)
    taken = rng.random() < 0.4
    if taken:
        w.ship("--take-over", directory=clone.dir)
    clone.query(f'DROP DATABASE "{rng.choice(sorted(w.tails())).parts[1]}"')
    if taken:
        w.ship(*w.no_grace(), directory=clone.dir)
        compare("the former owner", export(w.machine, w.site.dir), w.model.points)
        w.ship(ok=(75,))
        w.ship("--take-over")
    elif rng.random() < 0.5:
        w.ship("--evict", directory=clone.dir, ok=(75,))
    else:
        w.ship("--backup", "finished", directory=clone.dir, ok=(2, 75))
    return True


@operation(sites=("directory",))
def older_catalog(w, _rng):
    """A meta.db that lacks the newest shard is put back. A tool refuses to reuse its id."""
    catalog = w.site.dir / "meta" / "meta.db"
    w.site.write("rewound", "autogen", "m v=1 1\n")
    older = catalog.read_bytes()
    w.site.write("rewound", "autogen", f"m v=2 {10**15}\n")
    newer = catalog.read_bytes()
    catalog.write_bytes(older)
    options, point = ("-d", w.site.dir, "-b", "rewound"), f"m v=4 {2 * 10**15}\n"
    path = w.machine.root / "rewound.lp"
    path.write_text(point)
    w.machine.run("tsm-ingest", *options, path, ok=(1,))
    catalog.write_bytes(newer)
    w.site.write("rewound", "autogen", point)
    answer = w.machine.run("tsm-query", *options, "-f", "csv", "SELECT sum(v) FROM m").out
    expect(answer.strip().endswith(",7"), "a new shard takes an unknown folder", answer)
    w.site.query("DROP DATABASE rewound")
    return True


@operation(TAILS, pools=("bucket",))
def change_keys(w, _rng):
    w.change_key()
    for directory in w.site.dirs:
        shutil.rmtree(directory / "cache", ignore_errors=True)
    return True


@operation(sites=("group",))
def wrong_node(w, rng):
    w.age()
    follower = rng.choice(w.site.followers())
    w.ship(rng.choice(("--evict", "--fetch")), directory=follower.dir, ok=(75,))
    return True


@operation(sites=SERVERS, pools=("bucket",))
def daemon_lacks_keys(w, rng):
    """Only the crontab has keys that the bucket accepts."""
    data.write(w, rng)
    w.age()
    tiering.members_follow(w)
    before, key, w.key = w.tails(), w.key, "cron"
    env = {"AWS_ACCESS_KEY_ID": w.key, "AWS_SECRET_ACCESS_KEY": "secret"}
    w.machine.finish(w.machine.start(*w.ship_command("--evict"), env=env), ok=(1,))
    w.key = key
    expect(w.tails() <= before, "a file is evicted that the daemon cannot read")
    return True
