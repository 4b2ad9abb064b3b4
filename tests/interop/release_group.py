"""A group of three that was killed with entries of many kinds in its log. release.py records it.

The sample has the members' directories, their pool, and in answers.json what the release itself
has answered just before the end. releases.test starts today's program on it.
"""

import contextlib
import json
import math
import os
import subprocess
import time
from pathlib import Path

from daemons import Group, Node, healthy_leader
from testbed import wait_until

# Members remember each other's addresses. No test listens at this host, so a later run that calls
# the recorded ones reaches nobody.
RECORDED_HOST = "127.0.77.1"
POOL = "file:///proc/self/cwd/pool"  # evicted files name their pool, and the sample moves
WEEK = 7 * 86400
QUESTIONS = {
    "db": """SHOW DATABASES; SHOW USERS; SHOW GRANTS FOR reader; SHOW GRANTS FOR writer;
        SHOW CONTINUOUS QUERIES; SHOW SUBSCRIPTIONS; SHOW SHARD GROUPS""",
    **dict.fromkeys(("cold", "warm", "again"), """SHOW RETENTION POLICIES; SHOW SERIES;
        SHOW FIELD KEYS; SELECT * FROM /./ GROUP BY *; SELECT * FROM side././ GROUP BY *"""),
}


def answers(node):
    """Returns the results of all QUESTIONS, in a flat list."""
    return [result for db, text in QUESTIONS.items()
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


def store_in_log(programs, node, release):
    """Has each kind of entry whose effect depends on the feature version."""
    put(node, "warm", rows("m", 50, 30))
    put(node, "warm", rows("m", 0, 9), "side")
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
    shards = json.loads(node.execute("SHOW SHARDS"))["results"][0]["series"]
    node.execute("DROP SHARD %d" % next(s for s in shards if s["name"] == "again")["values"][-1][0])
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


def record(programs, version, work, store_more):
    """`store_more` gets the leader, to add to the log. The last member misses all of the log."""
    release = int(version.split(".")[1]) if version.startswith("0.") else 100
    nodes = members(work)
    for node in nodes:
        node.program, node.host = str(programs / "tsm-raftd"), RECORDED_HOST
    nodes[0].options += ("--dense", "all") * (release >= 4)
    (work / "pool").mkdir(parents=True)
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
        nodes[2].kill()
        store_more(nodes[0])
        store_in_log(programs, nodes[0], release)
        group.barrier()
        (work / "answers.json").write_text(json.dumps(answers(nodes[0])))


@contextlib.contextmanager
def reopened(work):
    """Gives the members new addresses, and starts those that have the whole log."""
    nodes = members(work)
    group = Group(nodes)
    for node in nodes:
        node.options += ("--join", ",".join(other.raft for other in nodes))
    with contextlib.chdir(work), contextlib.ExitStack() as stack:
        stack.push(group)
        for node in nodes[:2]:
            node.start()
        yield group
