"""What a release stores, and what it offers to programs. releases.test holds today's to that.

    release.py PROGRAMS VERSION

records both in tests/interop/releases. Do that once for each release, and never again.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

import release_group
from raftd import Raftd
from testbed import free_port, wait_until

HERE = Path(__file__).resolve().parent
POINTS = [f'boiler,site={site} heat={i * i % 997 / 7!r},n={i}i,on=t,note="n {i}" {i * 10**12}'
          for site in ("north", "south") for i in range(600)]
CORRECTION = 'boiler,site=north heat=-1,n=-1i,on=f,note="late" 0'
STATEMENTS = """CREATE RETENTION POLICY year ON db DURATION 52w REPLICATION 1;
    CREATE USER reader WITH PASSWORD 'word'; GRANT READ ON db TO reader;
    CREATE CONTINUOUS QUERY hourly ON db BEGIN
        SELECT mean(heat) INTO year.boiler FROM boiler GROUP BY time(1h) END;
    DELETE FROM boiler WHERE site = 'south' AND time < 100000s"""
PATHS = """/ /query /write /ping /status /health /metrics /debug/vars /debug/requests?seconds=0
    /flush /api/v2/write /api/v2/query /api/v2/delete /api/v2/buckets /api/v1/prom/write
    /api/v1/prom/read /cluster/status /cluster/meta /cluster/lead /cluster/vote /cluster/remove
    /cluster/copy /cluster/compact /cluster/map /cluster/change /cluster/tap /cluster/files
    /source /cluster/read-object /cluster/store-add /cluster/store-remove /proxy/status
    /proxy/look /objects /objects/a /scan /api/v2/buckets/a /cluster/backup /cluster/dense
    /cluster/enrol /cluster/is-group /cluster/portion-change /cluster/portion-read /cluster/revoke
    /cluster/sizes /cluster/strays /cluster/types /proxy/fill /proxy/mark /proxy/map
    /api/v3/write_lp /v1/metrics /ready /edit /hints /cluster/scrub /cluster/shard-types
    /proxy/databases /proxy/groups"""


def run(programs, name, *arguments, text=""):
    return subprocess.run([programs / name, *arguments], input=text, text=True, check=True,
                          stdout=subprocess.PIPE, timeout=60).stdout


def address():
    return f"127.0.0.1:{free_port()}"


def options(programs, name):
    """{long name: (letter, argument, choices)}"""
    rows = (line.split("\t") for line in run(programs, name, "--help-options").splitlines())
    return {row[0]: row[1:] for row in rows}


def server(programs, directory, *more, name="tsm-raftd"):
    closed = ["--backup-bind", "none"] if "backup-bind" in options(programs, name) else []
    result = Raftd(str(directory), *closed, *more)
    result.program = str(programs / name)
    return result


def of_server(role, running):
    for method in "GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS":
        for path in PATHS.split():
            running.connection.close()
            status, body = running.request(method, path)
            if status != 405 and (status != 404 or (body and b"page not found" not in body)):
                yield f"route {role} {method} {path}"
    text = running.request("GET", "/metrics")[1].decode()
    for name, labels in re.findall(r"^([a-z_]+)(\{.*\})? \S+$", text, re.MULTILINE):
        yield f"metric {role} {name}"
        yield from (f"label {role} {name} {label}" for label in re.findall(r'(\w+)="', labels))
    status, body = running.request("GET", "/debug/vars")
    for part in json.loads(body).values() if status == 200 else ():
        if isinstance(part, dict):
            yield from (f"statistic {role} {part['name']} {key}" for key in part.get("values", ()))


def of_program(programs, name, work):
    def complaint(key):
        (work / "keys.yaml").write_text(f"{name}:\n  {key}: {{a: b}}\n")
        done = subprocess.run([programs / name, "-c", work / "keys.yaml"], capture_output=True,
                              stdin=subprocess.DEVNULL, text=True, timeout=10, check=False)
        return done.stderr

    assert "no option" in complaint("no-such-key"), complaint("no-such-key")
    for long, (letter, argument, choices) in options(programs, name).items():
        yield f"option {name} --{long}" + ("" if argument == "-" else " VALUE")
        if letter != "-":
            yield f"option {name} --{long} as -{letter}"
        yield from (f"option {name} --{long}={word}" for word in choices.split() if word.isalpha())
        if "no option" not in complaint(long):
            yield f"key {name} {long}"


def interface(programs, work):
    """A line for each option, configuration key, route, metric and statistic."""
    lines = {line for path in programs.glob("tsm-*")
             for line in of_program(programs, path.name, work)}
    known = options(programs, "tsm-raftd")
    with ExitStack() as stack:
        def look(role, *more, **how):
            running = stack.enter_context(server(programs, work / role, *more, **how))
            if role != "store":
                running.execute("CREATE DATABASE db")
                running.write("db", CORRECTION)
            lines.update(of_server(role, running))
            return running

        node = look("node")
        if "cluster-key" in known:
            (work / "key").write_text("k" * 40)
            look("member", "--cluster-key", str(work / "key"), "--raft-address", address())
        if (programs / "tsm-proxy").exists():
            look("store", "--role", "store")
            look("proxy", "--cluster", f"127.0.0.1:{node.port}", name="tsm-proxy")
    return lines


def store_by_tools(programs, work):
    where = ["-q", "-d", work / "loaded", "-b", "db"]
    run(programs, "tsm-ingest", *where, text="\n".join(POINTS))
    run(programs, "tsm-query", *where, STATEMENTS)
    shutil.copytree(work / "loaded", work / "piped")
    run(programs, "tsm-ingest", *where, text=CORRECTION)
    where[2] = work / "piped"
    with subprocess.Popen([programs / "tsm-ingest", *where], stdin=subprocess.PIPE) as pipe:
        pipe.stdin.write(CORRECTION.encode() + b"\n")
        pipe.stdin.flush()
        wait_until(lambda: "late" in run(programs, "tsm-query", *where, "SELECT note FROM boiler"))
        pipe.kill()


def store_by_daemons(programs, work):
    for name in "stopped", "killed", *(["behind"] * (programs / "tsm-proxy").exists()):
        with server(programs, work / name) as node:
            node.execute("CREATE DATABASE db")
            node.write("db", "\n".join(POINTS))
            node.execute(STATEMENTS, "db")
            if name == "behind":
                with server(programs, work / "spool", "--cluster", f"127.0.0.1:{node.port}",
                            name="tsm-proxy") as proxy:
                    proxy.write("db", POINTS[0])
                    node.stop()
                    status, _ = proxy.request("POST", "/write?db=db&consistency=any", CORRECTION)
                    assert status == 204
                continue
            node.write("db", CORRECTION)
            if name == "killed":
                node.kill()
            elif (programs / "tsm-cluster").exists():
                run(programs, "tsm-cluster", "-d", work / name, "backup", work / "backup")


def store_in_pool(programs, work):
    (work / "pool").mkdir()
    to = ["--to", f"file://{work}/pool"]
    run(programs, "tsm-ship", *to, "-d", work / "loaded", "--backup", "monday")
    if "evict" in options(programs, "tsm-ship"):
        shutil.copytree(work / "loaded", work / "evicted")
        run(programs, "tsm-compact", "-d", work / "evicted", "--cold", "0")
        run(programs, "tsm-ship", *to, "-d", work / "evicted", "--evict")
        assert list(work.rglob("*.tail"))


def store_dense(programs, work):
    """A directory, an evicted one, and each kind of backup of that."""
    (work / "dense-pool").mkdir()
    ship = ["--to", f"file://{work}/dense-pool", "-d", work / "dense-evicted"]
    shutil.copytree(work / "loaded", work / "dense", ignore=shutil.ignore_patterns("ship"))
    run(programs, "tsm-compact", "-d", work / "dense", "--cold", "0", "--dense", "all")
    shutil.copytree(work / "dense", work / "dense-evicted", symlinks=True)
    run(programs, "tsm-ship", *ship, "--evict")
    assert list((work / "dense-evicted/data/db").rglob("*.tail"))
    run(programs, "tsm-ship", *ship, "--backup", "monday")
    run(programs, "tsm-cluster", "-d", work / "dense-evicted", "backup", work / "dense-backup")


def store_summaries(programs, work):
    """A directory whose raw points have expired, and what it answers from their summaries."""
    where = ["-d", work / "downsampled", "-b", "summed"]
    shutil.copytree(work / "loaded", where[1], ignore=shutil.ignore_patterns("ship"))
    run(programs, "tsm-ingest", "-q", *where, "--precision", "s",
        text=release_group.rows("m", 0, 60))
    run(programs, "tsm-query", *where,
        "ALTER RETENTION POLICY autogen ON summed DOWNSAMPLE 1h AFTER 30d")
    run(programs, "tsm-compact", "-d", where[1])
    assert not list(work.glob("downsampled/data/summed/autogen/*/*.tsm"))
    (work / "summaries").mkdir()
    (work / "summaries/answer").write_text(summaries(programs, where[1]))


def summaries(programs, directory):
    return run(programs, "tsm-query", "-d", directory, "-b", "summed", "-f", "line",
               release_group.SUMMARIES)


def store_renewed(programs, work):
    """A nested backup, the copy that it keeps after a drop, and a directory restored from it."""
    source, backup = work / "source", work / "nested-backup"
    shutil.copytree(work / "loaded", source, ignore=shutil.ignore_patterns("ship"))
    run(programs, "tsm-ingest", "-q", "-d", source, "-b", "a:b", text=CORRECTION)
    odd_disk = os.environ | release_group.preload("odd_disk", work) | {"NO_COLONS": "1"}
    renew = [programs / "tsm-cluster", "-d", source, "backup", backup]
    subprocess.run(renew, env=odd_disk, check=True)
    run(programs, "tsm-query", "-d", source, 'DROP DATABASE "a:b"')
    subprocess.run(renew, env=odd_disk, check=True)
    assert list(backup.glob("before-drop/*/content/data/a~3ab"))
    run(programs, "tsm-cluster", "restore", backup, work / "restored")
    shutil.rmtree(source)


def pack(work, names, archive):
    subprocess.run(["tar", "-cJf", archive, "--hard-dereference", "--exclude=*.sock",
                    "--numeric-owner", "-C", work, *sorted(names)], check=True)


def record_group(programs, version):
    def store(leader):
        assert leader.write("db", "\n".join(POINTS))[0] == 204
        leader.execute(STATEMENTS, "db")
        assert leader.write("db", CORRECTION)[0] == 204

    with tempfile.TemporaryDirectory() as folder:
        release_group.record(programs, version, Path(folder), store)
        pack(folder, ["answers.json", "pool", "member0", "member1", "member2"],
             HERE / "releases" / f"{version}-group.tar.xz")


def record(programs, version):
    work, to = Path("/var/tmp/tsmkit-release"), HERE / "releases" / version
    (work / "servers").mkdir(parents=True)
    try:
        lines = sorted(interface(programs, work / "servers"))
        Path(f"{to}.txt").write_text("\n".join(lines) + "\n")
        shutil.rmtree(work / "servers")
        store_by_tools(programs, work)
        store_by_daemons(programs, work)
        if (programs / "tsm-ship").exists():
            store_in_pool(programs, work)
        if "dense" in options(programs, "tsm-compact"):
            store_dense(programs, work)
        if release_group.number(version) >= 8:
            store_summaries(programs, work)
            store_renewed(programs, work)
        pack(work, (path.name for path in work.iterdir() if path.is_dir()), f"{to}.tar.xz")
    finally:
        shutil.rmtree(work)
    record_group(programs, version)


if __name__ == "__main__":
    record(Path(sys.argv[1]).resolve(), sys.argv[2])
