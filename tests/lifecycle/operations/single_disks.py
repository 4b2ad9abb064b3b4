"""Damaged and rolled-back disks of a directory or a single daemon, where no peer can help."""

import shutil

import disk
from checks import check_site, export
from machine import wait_for
from model import compare, expect
from registry import POINTS, SINGLE, operation

from . import backup, data, group_disks


def make_files(w, rng):
    if w.had_influxd:
        # Until its changes are adopted, a lost file counts as removed by influxd (docs/damage.md).
        with w.site.stopped():
            w.machine.run("tsm-inspect", "repair", w.site.dir)
    data.write(w, rng)
    w.age()


def expect_refusal(w, shard):
    db, text = shard.parts[1], f'SELECT count(*) FROM "{shard.parts[2]}"./.*/'
    if w.scene.site == "daemon":
        wait_for("damage in /health", lambda: group_disks.shows_damage(w.site.leader))
        answer = w.site.leader.ask("POST", "/query", q=text, db=db).body.decode()
    else:
        done = w.machine.run("tsm-query", "-d", w.site.dir, "-b", db, "-f", "json", text, ok=(5,))
        answer = done.out + done.err
    refused = "incomplete shard" in answer and '"values"' not in answer
    expect(refused, "a query answers without a lost file", answer)


@operation(sites=SINGLE, disks=True)
def repair_from_backup(w, rng):
    """The nightly backups run before anybody has noticed the damage."""
    make_files(w, rng)
    data.delete(w, rng)
    with w.site.stopped():
        if not (names := {n for n in disk.shard_files(w.site.dir) if n.suffix != ".tail"}):
            return False
        backups = backup.in_folder(w, rng).make(), backup.in_pool(w, rng).make()
        name, how, w.damaged = disk.draw_file(rng, names), rng.choice(disk.HARMS), True
        disk.harm(w.machine, w.site.dir / name, how, rng)
        for made in backups:
            # A renewal need not read a file that has kept its size and time.
            unseen = how in ("changed", "unreadable")
            status = w.machine.run(*made.command(), ok=(0, 5)).returncode
            made.check()
            expect(status or unseen, "the backup of a damaged directory exits with 0")
        w.machine.run("tsm-inspect", "verify", w.site.dir, ok=(5,))
        w.machine.run("tsm-inspect", "repair", "--from", backups[0].path, w.site.dir)
        w.machine.run("tsm-inspect", "verify", w.site.dir)
    return True


@operation(sites=SINGLE, disks=True)
def accept_loss(w, rng):
    """Somebody removes the files of a shard to get space. Points in its WAL may stay."""
    make_files(w, rng)
    shards = data.shards(w)
    with w.site.stopped():
        if not (local := {f.parent for f in w.local_files()} - {t.parent for t in w.tails()}):
            return False
        shard, w.damaged = rng.choice(sorted(local)), True
        for name in sorted(disk.shard_files(w.site.dir)):
            if name.parent == shard:
                disk.harm(w.machine, w.site.dir / name, "removed", rng)
        w.machine.run("tsm-inspect", "verify", w.site.dir, ok=(5,))
    expect_refusal(w, shard)
    with w.site.stopped():
        w.machine.run("tsm-inspect", "repair", "--accept-loss", w.site.dir, ok=(5,))
        w.machine.run("tsm-inspect", "verify", w.site.dir)
    before, left = w.model.copy().points, export(w.machine, w.site.dir)
    w.model.remove(shards[int(shard.name)])
    compare("the export after a loss", left, w.model.points, before.items())
    w.model.points = left
    return True


@operation(POINTS, sites=("daemon",), disks=True)
def put_folders_back(w, rng):
    """A restore as with InfluxDB wins over raft/. A copy takes it, as the pool is not put back."""
    if any(w.machine.other_disk.iterdir()):  # a copy would share the linked folders
        return False
    with w.site.stopped():
        earlier, then = disk.copy(w.machine, w.site.dir), w.model.copy()
    rng.choice((data.delete, data.drop_policy, data.drop_database))(w, rng)
    data.write(w, rng)
    with w.site.stopped():
        original, now = w.site.dir.rename(w.machine.path("original")), w.model
        disk.copy(w.machine, original).rename(w.site.dir)
        disk.put_back(w.machine, earlier, w.site.dir, ("meta", "data", "wal"))
        w.model, w.damaged = then, True
    data.write(w, rng)
    check_site(w, rng, w.site.dirs)
    with w.site.stopped():
        shutil.rmtree(w.site.dir)
        original.rename(w.site.dir)
        w.model = now
    return True
