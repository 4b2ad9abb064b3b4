"""Where the data live: a directory, a daemon, a group of three.

A site has `dir`, on which the tools run, and `dirs`, each of which must hold all points.
"""

import contextlib
import json
import os
import signal
import time
from urllib.parse import urlencode

from daemons import healthy_leader, member_options, new_key
from machine import Server, request, retry, served, wait_for
from model import expect


def results(text):
    """Returns a list of series for each statement of a JSON answer."""
    answer = json.loads(text)
    errors = [part["error"] for part in (answer, *answer.get("results", ())) if "error" in part]
    expect(not errors, "a statement fails", errors)
    return [result.get("series", []) for result in answer["results"]]


def query_parameters(text, db, strong):
    """Without `strong` a query has the default consistency."""
    return {"q": text, "db": db, "epoch": "ns"} | ({"consistency": "strong"} if strong else {})


def http_query(port, text, db="", strong=True):
    parameters = urlencode(query_parameters(text, db, strong))
    return results(request(port, "POST", "/query?" + parameters).body)


def past_damage(send):
    """Repeats a write while a member refuses it to restore its shard."""
    def taken():
        got = send()
        return not (got.status == 503 and b"is damaged here" in got.body) and got

    return wait_for("a damaged member to take a write", taken, ())


def http_write(port, db, rp, body, path="/write", headers=None, status=204):
    url = f"{path}?{urlencode({'db': db, 'rp': rp})}"
    response = past_damage(lambda: request(port, "POST", url, body, headers))
    expect(served(response, "a write fails").status == status, "a write fails", response.body)


def files(directory, pattern):
    """Returns the files of all shards that match, relative to the directory."""
    while True:
        with contextlib.suppress(FileNotFoundError):  # a daemon has just removed a shard
            return {p.relative_to(directory) for p in directory.glob(f"data/*/*/*/{pattern}")}


def select_files(directory, test):
    """Returns the local files whose paths pass the test, which may see one more than once."""
    while True:
        with contextlib.suppress(FileNotFoundError):  # a daemon has just compacted one
            return {name for name in files(directory, "*.tsm") if test(directory / name)}


def dense_files(directory):
    """Returns the local files that are dense."""
    return select_files(directory, lambda path: path.read_bytes()[:4] == b"TSMD")


def age_files(directory):
    """Makes the local files count as finished."""
    then = time.time() - 3 * 86400

    def age(path):
        if path.stat().st_mtime > then + 86400:
            os.utime(path, (then, then))

    select_files(directory, age)


def is_guarded(directory):
    """Whether its meta.db has the mark that keeps influxd away from dense files."""
    catalog = directory / "meta/meta.db"
    return catalog.exists() and b"tsmkit dense files" in catalog.read_bytes()[:40]


class Directory:
    def __init__(self, machine, directory):
        self.machine, self.dir, self.dirs = machine, directory, [directory]

    def start(self):
        pass

    def stop(self, how=signal.SIGTERM):
        pass

    def settle(self):
        """Waits until all of `dirs` have what was done so far."""

    def upgrade(self):
        self.stop()
        self.start()

    @contextlib.contextmanager
    def stopped(self):
        self.stop()
        yield
        self.start()

    def run(self, *command):
        """Beside another command, status 75 asks for another try."""
        if not self.machine.crowded:
            return self.machine.run(*command)
        return retry(f"the locks of {command[0]}", lambda: self.machine.run(*command))

    def query(self, text, db=""):
        options = ["-d", self.dir, "-f", "json", "--precision", "ns", *(["-b", db] if db else [])]
        return results(self.run("tsm-query", *options, text).out)

    def write(self, db, rp, lines):
        path = self.machine.path("lines")
        path.write_text(lines, "utf-8")
        self.run("tsm-ingest", "-q", "-d", self.dir, "-b", db, "-p", rp, path)

    def expire(self):
        self.machine.run("tsm-compact", "-d", self.dir)


class Node(Server):
    def __init__(self, machine, directory):
        super().__init__(machine, directory)
        self.port = machine.port()
        self.backup, self.raft = (f"127.0.0.1:{machine.port()}" for _ in range(2))
        self.options = ["--bind", f"127.0.0.1:{self.port}", "--backup-bind", self.backup]
        self.options += ["--retention-interval", "200ms", "--reserve", "1M"]
        self.options += ["--scrub-interval", "1s"]

    def ask(self, method, path, **parameters):
        return request(self.port, method, f"{path}?{urlencode(parameters)}")

    def query(self, text, db="", strong=True):
        return http_query(self.port, text, db, strong)

    def command(self):
        return "tsm-raftd", "-d", self.dir, *self.options


class Daemon(Directory):
    def __init__(self, machine, directory):
        super().__init__(machine, directory)
        self.leader = Node(machine, directory)
        self.nodes = [self.leader]
        self.turn, self.avoided = 0, None

    def start(self):
        for node in self.nodes:
            node.start()
        self.settle()

    def stop(self, how=signal.SIGTERM):
        for node in self.nodes:
            node.stop(how)

    def upgrade(self):
        for node in self.nodes:
            node.stop()
            node.start()
            self.settle()

    def next_node(self):
        """Clients use all members in turn."""
        self.turn += 1
        nodes = [node for node in self.nodes if node is not self.avoided]
        return nodes[self.turn % len(nodes)]

    @contextlib.contextmanager
    def avoiding(self, node):
        self.avoided = node
        yield
        self.avoided = None

    def query(self, text, db="", at=None, strong=True):
        node = at or self.next_node()
        self.machine.note(f"{node.dir} {db}> {text}")
        return node.query(text, db, strong)

    def write(self, db, rp, lines):
        node = self.next_node()
        self.machine.note(f"{node.dir} {db}> (points for {rp})")
        http_write(node.port, db, rp, lines.encode())

    def expire(self):
        """The daemon does it by itself."""


class Group(Daemon):
    def __init__(self, machine, directory):
        super().__init__(machine, directory)
        self.nodes += [Node(machine, machine.path("member")) for _ in range(2)]
        self.dirs = [node.dir for node in self.nodes]
        key = new_key(machine.path("key"))
        for node in self.nodes:
            node.options += member_options(node, key, None if node is self.leader else self.leader)

    def followers(self):
        return [node for node in self.nodes if node is not self.leader]

    def settle(self):
        self.leader = wait_for("a healthy group", lambda: healthy_leader(self.nodes))
        self.dir = self.leader.dir
        for node in self.nodes:
            node.settle("--voters", 3)
            wait_for("a member to catch up", lambda n=node: http_query(n.port, "SHOW DATABASES"))


SITES = {"directory": Directory, "daemon": Daemon, "group": Group}
