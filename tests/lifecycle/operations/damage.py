"""Damaged tails, lists, objects and backups, and a pool that misbehaves."""

import shutil

import s3
from backups import InfluxdBackup, PoolBackup
from checks import export
from model import compare, expect
from registry import POINTS, POOL_BACKUP, SERVERS, TAILS, operation

from . import backup, data, servers, tiering


def damaged(content, rng):
    at = rng.randrange(len(content))
    if rng.random() < 0.3:
        return content[:at]
    return content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]


def damage_file(w, path, rng):
    """Replaces the file, so that its hard links in backups stay sound."""
    new = path.with_name("damaged")
    new.write_bytes(damaged(path.read_bytes(), rng))
    w.machine.note(f"(damaged: {path}, {new.stat().st_size} of {path.stat().st_size} bytes)")
    new.rename(path)


def damage_in_pool(w, pool, name, rng):
    """Returns the sound bytes."""
    w.machine.note(f"(damaged: {name})")
    content = pool.get(name)
    pool.put(name, damaged(content, rng))
    return content


def only_copies(w):
    """Returns the objects of evicted files that still have points. An upload run frees the rest."""
    w.ship()
    tiering.members_follow(w)
    tails = b"".join((w.site.dir / tail).read_bytes() for tail in w.tails())
    return [name for name in w.pool.objects() if name.encode() in tails]


@operation(TAILS)
def damage_tail(w, rng):
    tiering.members_follow(w)
    w.damaged = True
    damage_file(w, w.site.dir / rng.choice(sorted(w.tails())), rng)
    options = rng.choice(([], ["--fetch"]))
    # A leader that notices damage hands the lead over.
    if w.ship(*options, ok=(0, 75) if w.scene.site == "group" else (0,)).returncode:
        w.site.settle()
        w.ship(*options)
    if w.scene.site == "group":  # else the lead might still move during the next operation
        tiering.members_follow(w)
        servers.change_leader(w, rng)
    return True


@operation(POOL_BACKUP)
def damage_list(w, rng):
    victim = rng.choice(w.kept(PoolBackup))
    damage_in_pool(w, victim.pool, f"~list/{victim.name}", rng)
    listed = w.machine.run("tsm-ship", "--to", victim.pool.url(), "--list", ok=(5,)).out.split()
    for other in w.kept(PoolBackup):
        if other.pool is victim.pool and other is not victim:
            expect(other.name in listed, "a damaged list hides another backup", other.name)
    w.machine.run(*victim.restore_command(w.machine.path("restored")), ok=(5,))
    rng.choice((victim.make, victim.forget))()
    return True


@operation()
def damage_uploaded(w, rng):
    """An object rots between its upload and the eviction of its file."""
    w.age()
    w.ship()
    before = set(w.pool.objects())
    data.write(w, rng)
    w.age()
    w.ship()
    new = [n for n in w.pool.objects() if n not in before and len(w.pool.get(n)) > 15000]
    if new:
        name = rng.choice(new)
        sound = damage_in_pool(w, w.pool, name, rng)
        w.ship("--check", "--read", ok=(5,))
        w.ship("--evict")
        # An eviction compacts shards with deleted points. The file is then gone and cannot be
        # uploaded again, but the record of the shard's waiting files still names its object.
        shard, stem = name.rpartition("-")[0].split("/")[-2:]
        if name in w.pool.objects() and not any(w.site.dir.glob(f"data/*/*/{shard}/{stem}.tsm*")):
            w.pool.put(name, sound)
        if name not in only_copies(w):  # an eviction reads back only the files that leave
            w.ship("--read")
        w.ship("--check", "--read")
    return new


@operation(TAILS)
def damage_evicted(w, rng):
    """The only copy is damaged. It must stay, so that it can be mended."""
    if not (names := only_copies(w)):
        return False
    name, w.damaged = rng.choice(names), True
    sound = damage_in_pool(w, w.pool, name, rng)
    w.ship(*w.no_grace(), ok=(0, 5))
    expect(name in w.pool.objects(), "the damaged only copy is deleted", name)
    w.ship("--check", "--read", ok=(5,))
    w.pool.put(name, sound)
    return True


@operation(POINTS)
def damage_backup(w, rng):
    """A file of a backup is lost or damaged in copying. A restore says so, or has all points."""
    makers = [backup.in_folder(w, rng)]
    if w.scene.site in SERVERS:
        makers.append(InfluxdBackup(w, w.machine.path("portable").name))
    original = rng.choice(makers).make()
    copy, target = type(original)(w, w.machine.path("copy").name), w.machine.path("restored")
    shutil.copytree(original.path, copy.path, symlinks=True)
    patterns = ("backup", "meta.db", "*.tsm", "*.tombstone", "*.tar.gz")
    victim = rng.choice(sorted(path for pattern in patterns for path in copy.path.rglob(pattern)))
    if victim.name != "backup" and rng.random() < 0.5:
        w.machine.note(f"(lost: {victim})")
        victim.unlink()
    else:
        damage_file(w, victim, rng)
    refused = w.machine.run(*copy.restore_command(target), ok=(0, 1, 5)).returncode
    if not refused:
        compare("a damaged backup", export(w.machine, target), original.model.points)
    else:
        w.machine.run("tsm-inspect", "verify", copy.path, ok=(5,))
        rescued = w.machine.path("rescued")
        w.machine.run(*copy.restore_command(rescued), "--skip-corrupt", ok=(5,))
        w.machine.run("tsm-inspect", "repair", "--dry-run", rescued)
        if victim.name == "backup" and not (copy.path / "content").exists():
            compare("a rescued backup", export(w.machine, rescued), original.model.points)
    return refused


@operation(TAILS)
def short_listing(w, _rng):
    names = only_copies(w)
    with w.pool.short_listing(names):
        w.ship(*w.no_grace(), ok=(0, 5))
    return names


@operation(pools=("bucket",))
def archived_objects(w, rng):
    data.write(w, rng)
    w.age()
    w.ship()
    tiering.members_follow(w)
    before = w.tails()
    with w.pool.endpoint.behaving(s3.archived):
        w.ship("--evict", ok=(5,) if before else (1,))  # 5: what is evicted is unreadable
    expect(w.tails() <= before, "a file is evicted to an archived object")
    return True


@operation(pools=("bucket",))
def passing_error(w, rng):
    tiering.something_to_evict(w, rng)
    error = rng.choice(((400, "RequestTimeout"), (500, "InternalError"), (503, "SlowDown")))
    answers = [s3.refusal(*error), *[None] * rng.randrange(10)]

    def fail_once(method, _target, forward):  # the answer to HEAD has no body for the code
        return (method != "HEAD" and answers and answers.pop()) or forward()

    with w.pool.endpoint.behaving(fail_once):
        w.ship("--evict")
    return not answers
