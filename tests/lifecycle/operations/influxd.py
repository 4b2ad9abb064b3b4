"""The way to influxd and back."""

import contextlib
import functools
import shutil

from checks import check_queries
from machine import wait_for
from model import parse
from registry import POINTS, SINGLE, TAILS, operation
from sites import http_query, http_write

from . import data, dense, tiering

CONFIGURATION = """reporting-disabled = true
reporting-enabled = false
bind-address = "127.0.0.1:{backup}"
[meta]
dir = "{dir}/meta"
[data]
dir = "{dir}/data"
wal-dir = "{dir}/wal"
cache-snapshot-write-cold-duration = "{flush}"
[monitor]
store-enabled = false
[http]
bind-address = "127.0.0.1:{port}"
"""


@contextlib.contextmanager
def influxd(w, flush):
    """Yields the port of an influxd that runs in place of the site."""
    port, backup, path = w.machine.port(), w.machine.port(), w.machine.path("influxdb.conf")
    path.write_text(CONFIGURATION.format(dir=w.site.dir, port=port, backup=backup, flush=flush))
    with w.site.stopped():
        for folder in list(w.site.dir.glob("data/*")):
            if folder.is_symlink():  # influxd passes over a linked database
                target = folder.resolve()
                folder.unlink()
                shutil.move(target, folder)
        server = w.machine.serve(port, "influxd", "-config", path)
        log = w.machine.root / f"influxd-{port}.log"
        wait_for("influxd to handle signals", lambda: b"for signals" in log.read_bytes())
        yield port
        server.terminate()
        w.machine.finish(server)
    w.had_influxd = True


def late_point(w, rng, port, key):
    line = f"m,host=a i={rng.randrange(99)}i {key.time}\n"
    http_write(port, key.db, key.rp, line.encode())
    w.model.points |= parse(line, key.db, key.rp)


@operation(POINTS, sites=SINGLE)
def visit_influxd(w, rng):
    """As documented, after --fetch and --dense none. The new point stays in influxd's WAL."""
    w.machine.run("tsm-ship", "-d", w.site.dir, "--fetch")
    if w.had_dense:
        dense.go_back(w)
    key = data.some_key(w, rng)
    with influxd(w, "1h") as port:
        late_point(w, rng, port, key)
        check_queries(functools.partial(http_query, port), w.model, key.db, key.rp, extended=False)
    return True


@operation(TAILS, sites=SINGLE)
def influxd_on_evicted(w, rng):
    """Without --fetch. influxd writes a file beside tails, whose names it takes for free."""
    if w.had_dense:
        dense.go_back(w)
        if not w.tails() and not tiering.evict(w, rng):
            return False
    shard = rng.choice(sorted(w.tails())).parent
    keys = sorted(filter(data.shards(w)[int(shard.name)], w.model.points))
    if not keys:
        return False
    with influxd(w, "1ms") as port:
        before = w.local_files()
        late_point(w, rng, port, rng.choice(keys))
        wait_for("influxd's file", lambda: any(f.parent == shard for f in w.local_files() - before))
    if w.scene.site == "directory":  # a daemon mends it at its start; readers refuse until then
        export = w.machine.run("tsm-inspect", "export", "--header", w.site.dir, ok=(0, 5))
        if export.returncode:
            w.machine.run("tsm-inspect", "repair", w.site.dir)
    return True
