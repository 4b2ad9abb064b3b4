#!/usr/bin/env python3
"""tests/torture/tasks.py: everything that docs/replication.md does with a group, and the ways in which a leader fails, while writers
write to all members. After each task all members have to agree with the writers. Prints for each how long it took, the longest pause
of a writer, requests that were refused (the writer tries again), and those without an outcome. Exits 1 when a point is lost, doubled or
taken back, or a task fails.

Environment: BUILD; OLD: another tsm-raftd, with which all members begin: then they are upgraded first; ONLY: names of tasks.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
import group  # noqa: E402
from group import BUILD, Client, Node, Writer, check, check_files, leader, rest  # noqa: E402
from testbed import end_all, wait_until  # noqa: E402

WRITERS = 4
PATIENCE = 120


def cluster(*words, status=0):
    """tsm-cluster, which has to succeed."""
    done = subprocess.run([os.path.join(BUILD, "tsm-cluster"), *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE)
    if done.returncode != status:
        raise SystemExit("tsm-cluster %s: exit status %d: %s" % (" ".join(words), done.returncode, done.stdout.decode()))
    return done.stdout.decode()


class Member(Node):
    """Knows the others by a key of its own, and by a certificate."""

    def __init__(self, number, first):
        super().__init__(number, first)
        self.key, self.certificate = "key%d" % number, "m%d" % number
        self.options[1] = self.key
        self.options += ["--raft-tls-certificate", self.certificate + ".pem", "--raft-tls-key", self.certificate + ".key",
                         "--raft-tls-ca", "ca.pem"]

    def program(self):
        return self.runs_next

    def url(self):
        return "http://%s:%d" % (self.host, self.port)

    def sign(self):
        openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", "new.key", "-subj", "/CN=m", "-out", "request")
        openssl("x509", "-req", "-in", "request", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2", "-out", "new.pem")
        os.replace("new.key", self.certificate + ".key")
        os.replace("new.pem", self.certificate + ".pem")


def openssl(*words):
    subprocess.run(["openssl", *words], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Group:
    def __init__(self):
        self.nodes, self.made, self.all = [], 0, []
        self.text = "%064x" % 1
        self.runs = os.environ.get("OLD") or os.path.join(BUILD, "tsm-raftd")
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "ca.key", "-subj", "/CN=group", "-days", "2", "-out", "ca.pem")
        for _ in range(3):
            self.nodes.append(self.begin())
        self.wait()

    def begin(self):
        """A node with an empty directory."""
        self.made += 1
        node = Member(self.made, self.nodes[-1] if self.nodes else None)
        node.runs_next = self.runs
        self.write_key(node, self.text)
        node.sign()
        node.start()
        self.all.append(node)
        return node

    def write_key(self, node, text):
        with open("key.new", "w") as f:
            f.write(text + "\n")
        os.replace("key.new", node.key)

    def wait(self, members=None):
        """Until the group says that it is healthy."""
        def is_healthy():
            status = self.nodes[0].status()
            return status.get("state") == "healthy" and len(status["members"]) == (members or len(self.nodes))

        wait_until(is_healthy, "a healthy group")
        for node in self.nodes:
            node.ready()

    def leave(self, node):
        """Clients are told not to use it any more."""
        self.nodes.remove(node)
        time.sleep(0.5)

    def restart(self, node):
        if node.stop(signal.SIGTERM) != 0:
            raise SystemExit("a clean stop of node %d failed" % node.number)
        node.start()
        self.wait()

    # ---- the tasks ----

    def upgrade(self):
        """one machine after the other gets another version"""
        self.runs = os.path.join(BUILD, "tsm-raftd")
        for node in self.nodes:
            node.runs_next = self.runs
            self.restart(node)

    def lead(self):
        """another member leads, three times"""
        for node in self.nodes:
            cluster("-H", node.url(), "lead", node.raft)
            time.sleep(0.5)

    def grow(self):
        """two members more"""
        new = [self.begin(), self.begin()]
        self.wait(5)
        self.nodes += new

    def shrink(self):
        """two members less, the leader among them"""
        for node in [leader(self.nodes), self.nodes[-1]]:
            if node not in self.nodes:
                continue
            self.leave(node)
            cluster("-H", self.nodes[0].url(), "remove", node.raft)
            node.stop(signal.SIGTERM)
        while len(self.nodes) > 3:
            node = self.nodes[-1]
            self.leave(node)
            cluster("-H", self.nodes[0].url(), "remove", node.raft)
            node.stop(signal.SIGTERM)
        self.wait()

    def replace(self):
        """a machine dies, and another one takes its place"""
        old = self.nodes[-1]
        old.stop(signal.SIGKILL)
        self.nodes.remove(old)
        new = self.begin()
        cluster("-H", self.nodes[0].url(), "replace", old.raft, new.raft)
        self.nodes.append(new)
        self.wait()

    def backup(self):
        """two backups, the second of what is new"""
        for node in self.nodes[:2]:
            cluster("-d", "node%d" % node.number, "backup", "backup")

    def restore(self):
        """the database comes back under another name"""
        if not os.path.exists("backup"):
            self.backup()
        cluster("-H", self.nodes[-1].url(), "restore", "backup", "x", "x%d" % time.time())

    def keys(self):
        """another key, without a restart"""
        old, self.text = self.text, "%064x" % (int(self.text, 16) + 1)
        for text in (self.text + "\n" + old, self.text):
            for node in self.nodes:
                self.write_key(node, text)
                self.noticed(node)
        self.wait()

    def certificates(self):
        """other certificates, without a restart"""
        for node in self.nodes:
            node.sign()
            self.noticed(node)
        self.wait()

    def noticed(self, node):
        """The node has read its files again."""
        before, words = getattr(node, "seen", 0), "members know each other by has changed"
        node.seen = wait_until(lambda: (seen := node.log().count(words)) > before and seen, words)

    def kill(self):
        """kill -9 of the leader"""
        node = leader(self.nodes)
        node.stop(signal.SIGKILL)
        time.sleep(3)
        node.start()
        self.wait()

    def freeze(self):
        """the leader stops for 5 s (SIGSTOP), for clients of others"""
        node = leader(self.nodes)
        self.leave(node)
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(5)
        node.process.send_signal(signal.SIGCONT)
        self.nodes.append(node)
        self.wait()

    def hang(self):
        """the disk of the leader hangs for 8 s"""
        node = leader(self.nodes)
        node.hang(8)
        self.wait()


TASKS = ["upgrade", "lead", "grow", "shrink", "replace", "backup", "restore", "keys", "certificates", "kill", "freeze", "hang"]


def run(g, name, writers):
    """One task under load. What is wrong afterwards."""
    for w in writers:
        w.pause, w.refused, w.unknown = 0.0, 0, 0
        w.run_now.set()
    time.sleep(0.5)
    began = time.monotonic()
    getattr(g, name)()
    took = time.monotonic() - began
    time.sleep(0.5)
    rest(writers)
    print("%-55s %6.1f s %6.2f s %8d %10d" % (getattr(Group, name).__doc__, took, max(w.pause for w in writers),
                                              sum(w.refused for w in writers), sum(w.unknown for w in writers)), flush=True)
    return check(g.nodes, writers)


def main():
    group.NETWORK = False
    g = Group()
    try:
        answer = Client(g.nodes[0]).request("/query?q=CREATE+DATABASE+x")
        if not answer or answer[0] != 200:
            raise SystemExit("no database: %s" % (answer,))
        writers = [Writer(i, g.nodes) for i in range(WRITERS)]
        for w in writers:
            w.start()
        only = os.environ.get("ONLY", "").split()
        tasks = [t for t in TASKS if t in (only or TASKS) and not (t == "hang" and os.environ.get("SANITIZER"))]
        print("%-55s %8s %8s %8s %10s" % ("", "took", "pause", "refused", "no outcome"))
        for name in tasks:
            wrong = run(g, name, writers)
            if wrong:
                print("after '%s': %s" % (name, wrong))
                return 1
        wrong, settled = check_files(g.nodes)
        print(wrong or "%d rows acknowledged; nothing is lost, doubled or taken back; all members have the same files" %
              sum(w.rows for w in writers))
        return 1 if wrong else 0
    finally:
        end_all()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(os.environ.get("KEEP", folder))
        sys.exit(main())
