"""A group of three that was killed with entries of many kinds in its log. release.py records it.

The sample has the members' directories, their pool, and in answers.json what the release itself
has answered just before the end. releases.test starts today's program on it.
"""

import contextlib
import json
import math
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from daemons import Group, Node, healthy_leader
from testbed import free_port, wait_until

# Members remember each other's addresses. No test listens at this host, so a later run that calls
# the recorded ones reaches nobody.
RECORDED_HOST = "127.0.77.1"
POOL = "file:///proc/self/cwd/pool"  # evicted files name their pool, and the sample moves
WEEK = 7 * 86400
NO_EXPIRY = "--retention-interval", "0s"
QUESTIONS = {
    "db": """SHOW DATABASES; SHOW USERS; SHOW GRANTS FOR reader; SHOW GRANTS FOR writer;
        SHOW CONTINUOUS QUERIES; SHOW SUBSCRIPTIONS; SHOW SHARD GROUPS""",
    **dict.fromkeys(("cold", "warm", "again"), """SHOW RETENTION POLICIES; SHOW SERIES;
        SHOW FIELD KEYS; SELECT * FROM /./ GROUP BY *; SELECT * FROM side././ GROUP BY *"""),
}
SUMMARIES = """SELECT count(v), mean(v), max(n), increase(n), last(s) FROM m
    WHERE time >= 0 AND time < 3d GROUP BY time(1d), host"""
# Only the records from 0.8.0 on have these databases.
NEWER_QUESTIONS = {
    "summed": f"SHOW RETENTION POLICIES; {SUMMARIES}; SELECT * FROM daily.m GROUP BY *",
    "restored": "SHOW RETENTION POLICIES; SELECT * FROM m GROUP BY *",
    "doubted": "SELECT * FROM m GROUP BY *",
}


def number(version):
    return int(version.split(".")[1]) if version.startswith("0.") else 100


def answers(node):
    """Returns the results of all questions, in a flat list."""
    databases = node.query("SHOW DATABASES")[1].decode()
    newer = {db: text for db, text in NEWER_QUESTIONS.items() if f'"{db}"' in databases}
    return [result for db, text in (QUESTIONS | newer).items()
            for result in json.loads(node.query(text, db, epoch="s")[1])["results"]]


def members(work):
    options = "--backup-bind", "none", "--memory", "64M", "--compact-interval", "200ms"
    return [Node(work / f"member{i}", *options) for i in range(3)]


def rows(measurement, first, count):
    return "\n".join(f'{measurement},host=h{i % 3} v={i / 8},n={i}i,s="s {i % 5}" {i * 3600}'
                     for i in range(first, first + count))


def put(node, db, lines, rp="", status=204):
    response = node.write(db, lines, rp, "s")
    assert response[0] == status, response


def shards_of(node, db):
    series = json.loads(node.execute("SHOW SHARDS"))["results"][0]["series"]
    return next(s for s in series if s["name"] == db).get("values", [])


def store_in_files(programs, nodes, release):
    """Ends with a snapshot. From 0.3.0 on, the files of `cold` are evicted."""
    leader = nodes[0]
    leader.execute("CREATE DATABASE db")
    for db in "cold", "warm", "again", "gone":
        leader.execute(f"CREATE DATABASE {db}; CREATE RETENTION POLICY side ON {db} DURATION INF "
                       "REPLICATION 1")
    put(leader, "cold", "\n".join(f"m,host=h1 v={math.sin(i)} {i * 1800}" for i in range(528)))
    leader.flush()

    def evict():
        for node in nodes:  # only old and merged files are evicted
            for path in Path(node.directory).glob("data/cold/*/*/*.tsm"):
                with contextlib.suppress(FileNotFoundError):
                    os.utime(path, (time.time() - WEEK,) * 2)
        subprocess.run([programs / "tsm-ship", "-q", "-d", leader.directory, "--to", POOL,
                        "--evict"], check=False)
        return all(len([*Path(node.directory).glob("data/cold/*/*/*.tail")]) == 2 for node in nodes)

    if release >= 3:
        wait_until(evict)
    for db in "warm", "again", "gone":
        put(leader, db, "\n".join(rows(name, 0, 60) for name in ("m", "dropped", "edited")))
    put(leader, "warm", f"typed v=1 1\ntyped v=2 {9 * WEEK}")
    leader.flush()


def feed_subscriber(leader):
    """Leaves an entry `sent` in the log."""
    with socket.socket(type=socket.SOCK_DGRAM) as sink:
        sink.bind((RECORDED_HOST, 0))
        url = f"udp://{RECORDED_HOST}:{sink.getsockname()[1]}"
        leader.execute(f"CREATE SUBSCRIPTION fed ON warm.side DESTINATIONS ALL '{url}'")
        put(leader, "warm", rows("m", 0, 9), "side")
        wait_until(lambda: leader.metric("tsmkit_subscriber_points_total"))
        wait_until(lambda: not leader.metric("tsmkit_subscriber_unlogged_queues"))
        leader.execute("DROP SUBSCRIPTION fed ON warm.side")


def store_in_log(programs, node, release):
    """Has each kind of entry whose effect depends on the feature version."""
    put(node, "warm", rows("m", 50, 30))
    put(node, "warm", rows("m", 0, 9), "side")
    if release >= 9:
        feed_subscriber(node)
    put(node, "warm", 'typed v="conflict" 2\ntyped w=1 3', status=400)
    node.execute("DELETE FROM m WHERE host = 'h1' AND time < 50h", "cold")
    node.execute("""DROP SERIES FROM m WHERE host = 'h2'; DROP MEASUREMENT dropped;
        DELETE FROM typed WHERE time < 1w; DROP DATABASE gone; DROP DATABASE again;
        CREATE DATABASE again; CREATE RETENTION POLICY side ON again DURATION INF REPLICATION 1;
        CREATE RETENTION POLICY brief ON warm DURATION 1d REPLICATION 1;
        DROP RETENTION POLICY brief ON warm;
        CREATE USER writer WITH PASSWORD 'first'; SET PASSWORD FOR writer = 'second';
        GRANT ALL ON warm TO writer; REVOKE READ ON warm FROM writer;
        CREATE USER gone WITH PASSWORD 'word'; DROP USER gone;
        CREATE USER root WITH PASSWORD 'word' WITH ALL PRIVILEGES;
        CREATE CONTINUOUS QUERY small ON warm BEGIN
            SELECT mean(v) * 0.000001 INTO side.small FROM m GROUP BY time(1d) END""", "warm")
    node.execute(f"CREATE SUBSCRIPTION s ON cold.side DESTINATIONS ALL 'udp://{RECORDED_HOST}:9'")
    put(node, "warm", 'typed v="another type" 4')
    put(node, "again", f"m v=true 1\nm v=false {3 * WEEK}")
    node.execute("DROP SHARD %d" % shards_of(node, "again")[-1][0])
    # Up to 0.3.0 the longer shard group overlaps the first one.
    node.execute("ALTER RETENTION POLICY autogen ON again SHARD DURATION 52w")
    put(node, "again", f"m v=false {WEEK}\nm v=false 1\nm v=true 2")
    if release >= 4:
        node.execute("""DELETE FROM m WHERE s != 's 1' AND v > 8; DROP FIELD n FROM m;
            DELETE FROM side.m WHERE time < 2h;
            ALTER RETENTION POLICY side ON cold PAST LIMIT 1h""", "warm")
        put(node, "warm", "m,host=h0 n=0.5 7")
        put(node, "cold", "m v=1 1", "side", 400)
    if release >= 5:
        subprocess.run([programs / "tsm-edit", "-q", "-H", node.url, "-b", "warm", "rename-field",
                        "edited", "v", "value"], check=True)


def store_summaries(node):
    """Logs both times of swept queries. Only the results stay, as all raw points expire."""
    node.execute("""CREATE DATABASE summed;
        CREATE RETENTION POLICY daily ON summed DURATION INF REPLICATION 1""")
    put(node, "summed", rows("m", 0, 60))
    node.execute("""CREATE CONTINUOUS QUERY daily ON summed BEGIN
            SELECT CASE WHEN max(v) > 4 THEN 1 ELSE 0 END AS high, corr(v, n) INTO daily.m FROM m
            GROUP BY time(1d), * END;
        ALTER RETENTION POLICY autogen ON summed DOWNSAMPLE 1h AFTER 30d""")
    wait_until(lambda: not any(shard[2] == "autogen" for shard in shards_of(node, "summed")))


def store_restored(programs, node, backup_port):
    """Restores expired points, which only a policy that is marked as restored takes."""
    with tempfile.TemporaryDirectory() as folder:
        port = f"127.0.0.1:{free_port()}"
        source = Node(f"{folder}/source", "--backup-bind", port, *NO_EXPIRY)
        source.program = str(programs / "tsm-raftd")
        with source:
            source.execute("CREATE DATABASE restored")
            put(source, "restored", rows("m", 0, 9))
            source.execute("ALTER RETENTION POLICY autogen ON restored DURATION 30d")
            subprocess.run(["influxd", "backup", "-portable", "-host", port, "-db", "restored",
                            f"{folder}/saved"], check=True)
        subprocess.run(["influxd", "restore", "-portable", "-host", backup_port, f"{folder}/saved"],
                       check=True)
    # influxd ends before the points are stored.
    wait_until(lambda: b",9]" in node.query("SELECT count(v) FROM m", "restored")[1])


def preload(name, folder):
    """Builds a file of tests/tools, and returns the environment that loads it."""
    source = Path(__file__).resolve().parents[1] / f"tools/{name}.c"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", folder / f"{name}.so", source], check=True)
    return {"LD_PRELOAD": f"{folder}/{name}.so"}


def store_in_doubt(leader, offset):
    """While no two members' clocks agree, a write in the log has a doubt."""
    leader.execute("CREATE DATABASE doubted")
    offset.write_text("3600")
    wait_until(lambda: leader.write("doubted", "untimed v=1")[0] != 204)
    put(leader, "doubted", rows("m", 0, 9))
    offset.write_text("0")
    wait_until(lambda: leader.write("doubted", "untimed v=2")[0] == 204)


def record(programs, version, work, store_more):
    """`store_more` gets the leader, to add to the log. The last member misses all of the log."""
    release = number(version)
    nodes = members(work)
    for node in nodes:
        node.program, node.host = str(programs / "tsm-raftd"), RECORDED_HOST
    nodes[0].options += ("--dense", "all") * (release >= 4)
    backup_port = f"127.0.0.1:{free_port()}"
    if release >= 8:
        nodes[0].options += ("--backup-bind", backup_port, "--retention-interval", "200ms")
    (work / "pool").mkdir(parents=True)
    offsets = [work / f"offset{i}" for i in range(3)]  # seconds by which each clock is ahead
    for node, offset in zip(nodes, offsets, strict=True):
        node.environment |= preload("clock", work) | {"CLOCK_OFFSET": str(offset)}
    group = Group(nodes)
    with contextlib.chdir(work), contextlib.ExitStack() as stack:
        stack.push(group)
        for node in nodes:
            node.start()
        assert healthy_leader(nodes) is nodes[0]
        wait_until(lambda: release < 3 or nodes[0].metric("tsmkit_raft_level") > 1)
        if release >= 4:
            wait_until(lambda: b"dense files" in (work / "member0/meta/meta.db").read_bytes(),
                       ignore=FileNotFoundError)
        store_in_files(programs, nodes, release)
        group.barrier()
        if release >= 8:  # the last report of a dead member still counts for the group's time
            offsets[2].write_text("-3600")
            wait_until(lambda: nodes[0].status()["state"] != "healthy")
            time.sleep(2)
        nodes[2].kill()
        store_more(nodes[0])
        if release >= 8:
            store_summaries(nodes[0])
            store_restored(programs, nodes[0], backup_port)
            store_in_doubt(nodes[0], offsets[1])
        store_in_log(programs, nodes[0], release)
        group.barrier()
        (work / "answers.json").write_text(json.dumps(answers(nodes[0])))


@contextlib.contextmanager
def reopened(work):
    """Gives the members new addresses, and starts those that have the whole log."""
    nodes = members(work)
    group = Group(nodes)
    for node in nodes:
        # The restored points would expire a week after the record was made.
        node.options += ("--join", ",".join(other.raft for other in nodes), *NO_EXPIRY)
    with contextlib.chdir(work), contextlib.ExitStack() as stack:
        stack.push(group)
        for node in nodes[:2]:
            node.start()
        yield group
