#!/usr/bin/env python3
"""tests/torture/group.py [SECONDS]: three nodes of tsm-raftd as one group, and 8 writers that talk to any of them, while nodes are
killed, frozen, stopped and started again, cut off from the network, or have a disk that hangs, one at a time. As root each node has a network namespace
of its own; else the network stays whole.

Each writer knows for every point what it may be: the value that was acknowledged last, or that of a request whose outcome nobody
knows. Such points are left alone until the next look. After each fault all members are asked, and have to agree with the writers
and with each other. Prints what is wrong, and exits 1 then; prints the longest pause of a writer and the requests that failed.
Environment: BUILD, SEED (default: 1), OLD: another tsm-raftd, with which all nodes begin. They are
upgraded one after the other in the course of the time.
"""

import hashlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse

from daemons import NO_RESPONSE, Group, Node, connect, exchange
from testbed import BUILD, wait_until

HERE = os.path.abspath(__file__)
SECONDS = float(sys.argv[1]) if len(sys.argv) > 1 else 120
OLD = os.environ.get("OLD")
BEGAN = time.monotonic()
SEED = int(os.environ.get("SEED", 1))
MEMBERS = 3
WRITERS = 8
POINTS = 600  # of a writer
BATCH = 50
START = 1500000000
NETWORK = os.geteuid() == 0 and shutil.which("ip") and shutil.which("unshare")


def command(*words):
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def own_network():
    """Goes on in a namespace where a bridge joins the nodes. All of it ends with this process."""
    if os.environ.get("TORTURE_NETWORK") != "own":
        os.environ["TORTURE_NETWORK"] = "own"
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, HERE, *sys.argv[1:]])
    command("mount", "-t", "tmpfs", "tmpfs", "/run")
    command("ip", "link", "set", "lo", "up")
    command("ip", "link", "add", "bridge", "type", "bridge")
    command("ip", "address", "add", "10.77.0.100/24", "dev", "bridge")
    command("ip", "link", "set", "bridge", "up")


class Member(Node):
    def __init__(self, number):
        super().__init__("node%d" % number, "--flush-interval", "2s", "--memory", "64M",
                         "--compact-interval", "3s", "--retention-interval", "1s")
        self.number, self.host = number, "10.77.0.%d" % number if NETWORK else "127.0.0.1"
        if not os.environ.get("SANITIZER"):  # else nothing can be preloaded
            self.environment = dict(os.environ, LD_PRELOAD=BUILD + "/torture/hang.so", HANG=os.path.abspath("hang%d" % number))
        if NETWORK:
            command("ip", "netns", "add", "node%d" % number)
            command("ip", "link", "add", "wire%d" % number, "type", "veth", "peer", "eth0", "netns", "node%d" % number)
            command("ip", "link", "set", "wire%d" % number, "master", "bridge", "up")
            self.inside("ip", "address", "add", self.host + "/24", "dev", "eth0")
            self.inside("ip", "link", "set", "eth0", "up")
            self.inside("ip", "link", "set", "lo", "up")

    def inside(self, *words):
        command("ip", "netns", "exec", "node%d" % self.number, *words)

    def next_program(self):
        if OLD and time.monotonic() - BEGAN < SECONDS * self.number / (MEMBERS + 1):
            return OLD
        return os.path.join(BUILD, "torture/odd-raftd" if self.number == MEMBERS else "tsm-raftd")  # its strings have other bytes

    def command(self):
        words = ["ip", "netns", "exec", "node%d" % self.number] if NETWORK else []
        self.program = self.next_program()
        return words + super().command()

    def hang(self, seconds):
        """Its disk takes nothing for so long."""
        open("hang%d" % self.number, "w").close()
        time.sleep(seconds)
        os.unlink("hang%d" % self.number)

    def files(self):
        """Name, size and digest of all files with points. None: some file went while it was read."""
        found = set()
        for folder, _, names in os.walk("node%d/data" % self.number):
            for name in names:
                if name.endswith((".tsm", ".tombstone")):
                    try:
                        with open(os.path.join(folder, name), "rb") as file:
                            content = file.read()
                    except FileNotFoundError:
                        return None
                    path = os.path.relpath(os.path.join(folder, name), "node%d" % self.number)
                    found.add((path, len(content), hashlib.sha256(content).hexdigest()[:12]))
        return found


def post(connection, path, body=""):
    """Returns the status and the body. Status 0: nothing was sent; 504: the outcome is unknown."""
    status = 0
    try:
        if not connection.sock:
            connection.connect()
        status = 504
        response = exchange(connection, "POST", path, body)
        return response.status, response.body
    except NO_RESPONSE:
        connection.close()
        return status, b""


def query(node, text, deadline=60):
    """The answer of a member, which has to come in time."""
    path = "/query?" + urllib.parse.urlencode({"db": "x", "q": text, "epoch": "s", "consistency": "strong"})
    client = connect(node.port, node.host, timeout=30)
    answer = wait_until(lambda: (got := post(client, path))[0] == 200 and got, node.url, deadline)
    return json.loads(answer[1])["results"][0]


class Writer(threading.Thread):
    def __init__(self, number, nodes, interval=0):
        super().__init__(daemon=True)
        self.number, self.nodes, self.interval = number, nodes, interval
        self.random = random.Random(SEED * 100 + number)
        self.may_be = [{None} for _ in range(POINTS)]  # values
        self.open = set()  # points of requests without an outcome
        self.value = 0
        self.run_now, self.rests, self.ends = threading.Event(), threading.Event(), False
        self.rows = self.unknown = self.refused = 0
        self.pause = 0.0

    def run(self):
        node, last = None, time.monotonic()
        while not self.ends:
            time.sleep(self.interval)
            if not self.run_now.is_set():
                self.rests.set()
                self.run_now.wait()
                self.rests.clear()
                last = time.monotonic()
            if node not in self.nodes:  # also if clients have been told to leave it
                node = self.random.choice(self.nodes)
                client = connect(node.port, node.host, timeout=30)
            points = [p for p in self.random.sample(range(POINTS), BATCH) if p not in self.open]
            if not points:
                time.sleep(0.01)
                continue
            self.value += 1
            lines = "\n".join("m,writer=%d value=%di %d" % (self.number, self.value, START + p * 5000) for p in points)
            status, body = post(client, "/write?db=x&precision=s", lines)
            if status == 204:
                for p in points:
                    self.may_be[p] = {self.value}
                self.rows += len(points)
                self.pause = max(self.pause, time.monotonic() - last)
                last = time.monotonic()
            elif status in (0, 503):
                self.refused += status == 503
            elif status != 504:
                raise SystemExit("a write gave %d: %s" % (status, body))
            else:
                self.unknown += 1
                for p in points:
                    self.may_be[p] = self.may_be[p] | {self.value}
                self.open.update(points)
            if status != 204 or self.random.random() < 0.01:
                node = None

    def compare(self, values, node):
        for p in range(POINTS):
            if values.get(START + p * 5000) not in self.may_be[p]:
                return "node %d, writer %d, point %d: is %s, may be %s" % (
                    node.number, self.number, p, values.get(START + p * 5000), self.may_be[p])
        return None


def rest(writing):
    """All of them wait."""
    for w in writing:
        w.run_now.clear()
    for w in writing:
        if not w.rests.wait(60) or not w.is_alive():
            raise SystemExit("a writer has ended, or waits for ever")


class Churn(threading.Thread):
    """Writes strings, and deletes and drops them again: what is left of them only has to be the same everywhere."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.random = nodes, random.Random(SEED + 1)
        self.run_now, self.rests, self.ends = threading.Event(), threading.Event(), False

    def statement(self):
        start = START + self.random.randrange(POINTS) * 5000
        return self.random.choice([
            "DELETE FROM text WHERE time >= %ds AND time < %ds" % (start, start + self.random.randrange(1000000)),
            "DELETE FROM text WHERE part = '%d'" % self.random.randrange(5),
            "DROP SERIES FROM text WHERE part = '%d'" % self.random.randrange(5),
            "DROP MEASUREMENT text",
            "ALTER RETENTION POLICY autogen ON y DURATION 1h SHARD DURATION 1h",  # all of it has expired then
            "ALTER RETENTION POLICY autogen ON y DURATION INF",
            "DROP DATABASE y",
            "CREATE DATABASE y",
        ])

    def run(self):
        while not self.ends:
            if not self.run_now.is_set():
                self.rests.set()
                self.run_now.wait()
                self.rests.clear()
            node = self.random.choice(self.nodes)
            client = connect(node.port, node.host, timeout=10)
            if self.random.random() < 0.1:
                post(client, "/query?" + urllib.parse.urlencode({"db": "x", "q": self.statement()}))
                continue
            lines = "\n".join('text,part=%d text="%s" %d' % (
                self.random.randrange(5), "again and again " * self.random.randrange(9), START + p * 5000)
                for p in self.random.sample(range(POINTS), 100))
            post(client, "/write?precision=s&db=" + self.random.choice("xxy"), lines)


def check(nodes, writers):
    """All members give the same, and what the writers know."""
    first = None
    for node in nodes:
        series = query(node, "SELECT value FROM m GROUP BY writer").get("series", [])
        found = {int(s["tags"]["writer"]): dict(map(tuple, s["values"])) for s in series}
        for w in writers:
            wrong = w.compare(found.get(w.number, {}), node)
            if wrong:
                return wrong
        if first is None:
            first = found
            for w in writers:  # what is not decided yet stays open
                for p in range(POINTS):
                    w.may_be[p] = {found.get(w.number, {}).get(START + p * 5000)} | (w.may_be[p] if p in w.open else set())
        elif found != first:
            return "node %d gives other values than node %d" % (node.number, nodes[0].number)
    for w in writers:
        for p in w.open:
            w.may_be[p] = {first.get(w.number, {}).get(START + p * 5000)}
        w.open.clear()
    return None


def check_files(nodes, deadline=60, flushed=3):
    """When nothing is written any more all members come to the same files, and keep them: also when all points have come to files. What is
    wrong, and the seconds until then."""
    began = time.monotonic()
    equal_since, lists = None, None
    while time.monotonic() < began + deadline:
        last, lists = lists, [node.files() for node in nodes]
        if lists[0] is None or any(found != lists[0] for found in lists):
            equal_since = None
        elif equal_since is None or lists != last:
            equal_since = time.monotonic()
        elif time.monotonic() - equal_since > flushed:
            return None, equal_since - began
        time.sleep(0.2)
    everything = set().union(*[found or set() for found in lists])
    return "files differ after %d s:\n%s" % (deadline, "\n".join("  %s: on %s" % (
        file, [node.number for node, found in zip(nodes, lists) if found and file in found]) for file in sorted(everything)
        if not all(found and file in found for found in lists))), deadline


def fault(rng, group):
    """One node has trouble for some seconds. What it was."""
    nodes = group.nodes
    due = [n for n in nodes if n.program != n.next_program()]
    node = due[0] if due else group.leader() if rng.random() < 0.6 else rng.choice(nodes)
    kind = "stop" if due else rng.choice(["kill", "kill", "freeze", "stop", "kill twice"] + ["cut", "cut one way"] * bool(NETWORK) +
                                          ["hang"] * (not os.environ.get("SANITIZER")))
    if kind == "cut":
        command("ip", "link", "set", "wire%d" % node.number, "down")
        time.sleep(rng.uniform(0.5, 6))
        command("ip", "link", "set", "wire%d" % node.number, "up")
    elif kind == "cut one way":  # nothing that it says arrives, or nothing that it is told
        others = [n for n in nodes if n is not node]
        ways = rng.choice([[(node, other) for other in others], [(other, node) for other in others]])
        for speaker, listener in ways:
            speaker.inside("ip", "neighbour", "replace", listener.host, "lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "permanent")
        time.sleep(rng.uniform(0.5, 6))
        for speaker, listener in ways:
            speaker.inside("ip", "neighbour", "del", listener.host, "dev", "eth0")
    elif kind == "hang":
        node.hang(rng.uniform(0.5, 6))
    elif kind == "freeze":
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(rng.uniform(0.5, 6))
        node.process.send_signal(signal.SIGCONT)
    elif kind == "stop":
        if node.stop(signal.SIGTERM) != 0:
            raise SystemExit("a clean stop of node %d failed" % node.number)
        time.sleep(rng.uniform(0, 3))
        node.spawn()
    else:
        for _ in range(1 + (kind == "kill twice")):
            node.stop(signal.SIGKILL)
            time.sleep(rng.uniform(0, 3))
            node.spawn()
            time.sleep(rng.uniform(0, 1))
    return "%s of node %d" % (kind, node.number)


def main():
    rng = random.Random(SEED)
    nodes = [Member(i + 1) for i in range(MEMBERS)]
    with Group(nodes) as group:
        query(nodes[-1], "CREATE DATABASE x", 0)
        writers = [Writer(i, nodes) for i in range(WRITERS)]
        writing = writers + [Churn(nodes)]
        for w in writing:
            w.run_now.set()
            w.start()
        end, faults, wrong, settled = time.monotonic() + SECONDS, 0, None, []
        while time.monotonic() < end and not wrong:
            time.sleep(rng.uniform(0.5, 2))
            what = fault(rng, group)
            time.sleep(rng.uniform(0, 2))
            faults += 1
            rest(writing)
            wrong = check(nodes, writers)
            if not wrong:
                wrong, settling = check_files(nodes)
                settled.append(settling)
            if wrong:
                print("seed %d, fault %d, after a %s: %s" % (SEED, faults, what, wrong))
            for w in writing:
                w.run_now.set()
        print("%d faults, %d rows acknowledged, %d requests refused, %d without an outcome, longest pause %.1f s"
              % (faults, sum(w.rows for w in writers), sum(w.refused for w in writers), sum(w.unknown for w in writers),
                 max(w.pause for w in writers)))
        print("files were equal after %.1f s on average, %.1f s at most; since the last starts: compactions %s, exchanges %s" % (
            sum(settled) / max(len(settled), 1), max(settled or [0]),
            [int(n.metric("tsmkit_engine_compactions_total")) for n in nodes],
            [int(n.metric("tsmkit_engine_exchanges_total")) for n in nodes]))
        return 1 if wrong else 0


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(os.environ.get("KEEP", folder))
        if NETWORK:
            own_network()
        sys.exit(main())
