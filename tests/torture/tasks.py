#!/usr/bin/env python3
"""tests/torture/tasks.py: everything that docs/replication.md does with a group, and the ways in which a leader fails, while writers
write to all members. After each task all members have to agree with the writers. Prints for each how long it took, the longest pause
of a writer, requests that were refused (the writer tries again), and those without an outcome. Exits 1 when a point is lost, doubled or
taken back, or a task fails.

Environment: BUILD; OLD: another tsm-raftd, with which all members begin: then they are upgraded first; ONLY: names of tasks.
With TEST_FULL=1 the writers do not wait between their requests.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
import group  # noqa: E402
from daemons import Group, healthy_leader  # noqa: E402
from group import BUILD, Writer, check, check_files, rest  # noqa: E402
from testbed import retry, tsm_cluster, wait_until  # noqa: E402

WRITERS = 4
NEW_KEY = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"
INTERVAL = 0 if os.environ.get("TEST_FULL") == "1" else 0.05  # seconds between a writer's requests


class Member(group.Member):
    """Knows the others by a key of its own, and by a certificate."""

    def __init__(self, number, program, key):
        super().__init__(number)
        self.program, self.key, self.certificate = program, "key%d" % number, "m%d" % number
        self.options += ("--raft-tls-certificate", self.certificate + ".pem",
                         "--raft-tls-key", self.certificate + ".key", "--raft-tls-ca", "ca.pem")
        self.write_key(key)
        self.sign()

    def next_program(self):
        return self.program

    def write_key(self, text):
        with open("key.new", "w") as f:
            f.write(text + "\n")
        os.replace("key.new", self.key)

    def sign(self):
        openssl("req", *NEW_KEY, "-keyout", "new.key", "-subj", "/CN=m", "-out", "request")
        openssl("x509", "-req", "-in", "request", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2", "-out", "new.pem")
        os.replace("new.key", self.certificate + ".key")
        os.replace("new.pem", self.certificate + ".pem")


def openssl(*words):
    subprocess.run(["openssl", *words], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Tasks(Group):
    def __init__(self):
        self.made, self.text = 3, "%064x" % 1
        self.runs = os.environ.get("OLD") or os.path.join(BUILD, "tsm-raftd")
        openssl("req", "-x509", *NEW_KEY, "-keyout", "ca.key", "-subj", "/CN=group",
                "-days", "2", "-out", "ca.pem")
        super().__init__([Member(i + 1, self.runs, self.text) for i in range(self.made)])

    def begin(self):
        """A node with an empty directory."""
        self.made += 1
        return self.enrol(Member(self.made, self.runs, self.text), self.nodes[-1]).start()

    def wait(self, *new):
        leader = healthy_leader(nodes := [*self.nodes, *new])
        wait_until(lambda: len(leader.status().get("members", ())) == len(nodes), "no other member")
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
            node.program = self.runs
            self.restart(node)

    def lead(self):
        """another member leads, three times"""
        for node in self.nodes:
            node.order("lead", node.raft)
            time.sleep(0.5)

    def grow(self):
        """two members more"""
        new = [self.begin(), self.begin()]
        self.wait(*new)
        self.nodes += new

    def shrink(self):
        """two members less, the leader among them"""
        for leads in True, False:
            node = self.leader() if leads else self.nodes[-1]
            self.leave(node)
            self.nodes[0].order("remove", node.raft)
            node.stop(signal.SIGTERM)
        self.wait()

    def replace(self):
        """a machine dies, and another one takes its place"""
        old = self.nodes[-1]
        old.stop(signal.SIGKILL)
        self.nodes.remove(old)
        new = self.begin()
        self.nodes[0].order("replace", old.raft, new.raft)
        self.nodes.append(new)
        self.wait()

    def backup(self):
        """two backups, the second of what is new"""
        for node in self.nodes[:2]:
            done = retry(lambda n=node: tsm_cluster(*n.access(), "backup", "backup"), "a backup")
            assert done.returncode == 0, done

    def restore(self):
        """the database comes back under another name"""
        if not os.path.exists("backup"):
            self.backup()
        self.nodes[-1].order("restore", "backup", "x", "restored")

    def keys(self):
        """another key, without a restart"""
        old, self.text = self.text, "%064x" % (int(self.text, 16) + 1)
        for text in (self.text + "\n" + old, self.text):
            for node in self.nodes:
                node.write_key(text)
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
        node = self.leader()
        node.stop(signal.SIGKILL)
        time.sleep(3)
        node.start()
        self.wait()

    def freeze(self):
        """the leader stops for 5 s (SIGSTOP), for clients of others"""
        node = self.leader()
        self.leave(node)
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(5)
        node.process.send_signal(signal.SIGCONT)
        self.nodes.append(node)
        self.wait()

    def hang(self):
        """the disk of the leader hangs for 8 s"""
        node = self.leader()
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
    print("%-55s %6.1f s %6.2f s %8d %10d" % (
        getattr(g, name).__doc__, took, max(w.pause for w in writers),
        sum(w.refused for w in writers), sum(w.unknown for w in writers)), flush=True)
    return check(g.nodes, writers)


def main():
    group.NETWORK = False
    with Tasks() as g:
        g.wait()
        g.nodes[0].execute("CREATE DATABASE x")
        writers = [Writer(i, g.nodes, INTERVAL) for i in range(WRITERS)]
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


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(os.environ.get("KEEP", folder))
        sys.exit(main())
