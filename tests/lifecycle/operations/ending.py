"""The end of every run: all backups are restored, and the pool gives its space back."""

import random

from checks import check_answers, check_groups, check_site
from model import expect

from . import cluster_backup


def forget_released(w):
    """As documented: a new leader does not know why the one before it took a tail away."""
    rows = w.table("--waiting") if w.released_elsewhere else []
    missing = [(row[0], row[-1]) for row in rows if row[1] == "missing"]
    unexplained = {record for record, name in missing if name not in w.released_elsewhere}
    for record in sorted({record for record, _ in missing} - unexplained):
        w.ship("--forget", record)


def end(w):
    check_site(w, random.Random(0), w.site.dirs)
    for waiting in w.waiting:
        waiting.check()
    if w.pool.used:  # no backup may live on what the site keeps in the pool
        for db in sorted({db for db, _ in w.model.policies}):
            w.site.query(f'DROP DATABASE "{db}"')
        w.site.settle()
        w.ship(*w.no_grace())
    for backup in w.kept():
        backup.check()
    if w.pool.used:
        for name, *_ in w.table("--list"):
            if name != "finished":
                w.ship("--forget", name)
        forget_released(w)
        w.ship(*w.no_grace())
        left = [name for name in w.pool.names() if ".tsm" in name]
        expect(not left, "objects stay in the pool for ever", left)


def end_cluster(w):
    for server in w.site.servers:
        check_answers(w, server)
    check_groups(w)
    for backup in w.kept(cluster_backup.ClusterBackup):
        if not backup.restored:
            backup.restore(w)
