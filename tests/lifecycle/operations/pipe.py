"""The pipe of docs/backup.md, which brings selected points back from a backup."""

from backups import FolderBackup
from cluster import CLUSTERS
from model import compare, parse, split_series
from points import DAY
from registry import POINTS, operation

from . import data
from .cluster_backup import ClusterBackup


def selection(rng, key):
    """Returns options that select the key, and the same test for the model."""
    name, tags = split_series(key.series)
    return rng.choice(
        (
            (["-b", key.db], lambda k: k.db == key.db),
            (["--measurement", name], lambda k: split_series(k.series)[0] == name),
            (
                ["--where", f"host::tag = '{tags.get('host', '')}' AND time < {key.time + DAY}"],
                lambda k: split_series(k.series)[1].get("host") == tags.get("host")
                and k.time < key.time + DAY,
            ),
        )
    )


@operation(POINTS, cluster=True)
def bring_back(w, rng):
    """After the backup, some points are deleted and one is corrected. The correction stays."""
    key = data.some_key(w, rng)
    if w.scene.site in CLUSTERS:
        backup = ClusterBackup(w).make(w)
        trust = ["--ca-file", "ca.pem"] if w.site.tls else []
        target = "-H", w.site.some_server().url, *trust
    else:
        backup = FolderBackup(w, "before").make()
        target = "-d", w.site.dir
    data.delete(w, rng)
    data.write_late(w, rng, key)
    options, matches = selection(rng, key)
    lost = {k: v for k, v in backup.model.points.items() if matches(k) and k not in w.model.points}
    lines = w.machine.run(
        "tsm-inspect", "diff", "--header", "--missing-only", *options, *target[1:], backup.path
    ).out
    compare("the output of diff", parse(lines), lost)
    path = w.machine.path("lines")
    path.write_text(lines, "utf-8")
    if w.scene.site in CLUSTERS:
        w.site.written.update(lost.items())  # subscribers get them
    w.machine.run("tsm-ingest", *target, path)
    w.model.points |= lost
    return True
