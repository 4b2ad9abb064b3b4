"""A cluster of the last release is upgraded server by server under load, with unchanged options.

It has authentication, and with --tls also TLS. Prints TAP.
"""

import argparse
import random
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import script
from cluster import ADMIN, Cluster
from machine import Machine, wait_for
from model import expect
from operations import cluster_continuous, data, ending
from points import LIVE, WEEKS
from registry import Scene
from run import BUILD, Tap
from world import Setup, World

HOSTS = 50  # rows in a request, for each measurement
PLACES = {"load1": ["1"], "load2": ["2"], "load3": ["--by", "host"]}
ORDERS = {
    "the first group first": lambda site: site.servers,
    "the proxies first": lambda site: site.servers[::-1],
    "all parts in turns": lambda site: [site.servers[n] for n in (3, 0, 6, 4, 1, 5, 2, 7)],
}
MEANWHILE = ("place", "write", "delete", "write", "drop_series", "continuous_query")
AFTERWARDS = ("write", "move", "change_password", "reader", "restart_server", "continuous_query")

# Operators and functions travel between old and new programs as numbers.
CONDITIONS = (
    *(f"n {operator} 3 > 1" for operator in "+-*/%&|^"),
    *(f"n {operator} 3" for operator in "= != < <= > >=".split()),
    "host =~ /[1-5]/ AND host !~ /2/ OR abs(n) = 9",
    "least(n, 5) + round(n / 3, 1) > 4 AND COALESCE(n, 0) < 9",
)
CALLS = "count sum mean min max first last spread median mode stddev".split()
QUESTIONS = ";".join(
    [f"SELECT n FROM fixed WHERE {condition}" for condition in CONDITIONS]
    + [f"SELECT {call}(n) FROM fixed" for call in CALLS]
    + ["SELECT integral(n) FROM fixed GROUP BY *"]
    + [f"SELECT {call} FROM fixed" for call in ("top(n, 5), host", "bottom(n, 3)", "distinct(n)")]
    + [f"SHOW {what} FROM fixed" for what in ("SERIES", "TAG KEYS", "FIELD KEYS")]
)


class OldCluster(Cluster):
    mapped = upgraded = with_tls = False

    def secure(self):
        if self.with_tls:
            super().secure()

    def membership(self, node):
        founder = node.group.nodes[0]
        urls = self.first.urls().replace("://", f"://{ADMIN}:{self.password}@")
        return ["--map", urls] * self.mapped + ["--join", founder.raft] * (node is not founder)

    def start(self):
        """The administrator has to exist before the map. Nodes have the password in --map only."""
        self.password = self.users[ADMIN]
        for node in self.nodes:
            node.environment = dict.fromkeys(node.environment)
        self.first.nodes[0].start()
        self.create_admin()
        self.first.nodes[0].stop()
        self.mapped = True
        for server in self.servers:
            server.start()
        self.settle()

    def some_server(self):
        return super().some_server() if self.upgraded else self.proxies[0]


class OldWorld(World):
    def open_site(self, _directory):
        self.site = OldCluster((3, 3), self.machine)
        self.site.start()


class Client:
    """Writes through one proxy, and counts its rows. No request may fail."""

    def __init__(self, proxy, threads, end):
        self.proxy, self.name, self.requests = proxy, proxy.dir.name, 0
        self.turn = threading.Lock()  # is held while the proxy restarts
        self.task = threads.submit(self.work, end)

    def work(self, end):
        # Each step exports all rows. At a steady rate, a busy machine would never catch up.
        while not end.wait(max(0.08, self.requests / 2000)):
            lines = "".join(
                f"{name},client={self.name},host=h{host} n=1i {WEEKS[0] + self.requests}\n"
                for name in PLACES
                for host in range(HOSTS)
            )
            with self.turn:
                response = self.proxy.ask("POST", "/write", body=lines.encode(), db=LIVE)
                expect(response.status == 204, "a write fails", response.body)
                self.requests += 1
                if self.requests % 5 == 0:
                    self.check(self.proxy)

    def check(self, server):
        """A statement for each measurement: only such a one can always start over in a move."""
        texts = (f"SELECT count(n) FROM {name} WHERE client = '{self.name}'" for name in PLACES)
        answer = server.query(";".join(texts), LIVE)
        counts = {series["name"]: series["values"][0][1] for part in answer for series in part}
        rows = self.requests * HOSTS
        expect(counts == dict.fromkeys(PLACES, rows), f"{server.dir.name}: not {rows} rows", counts)

    def progress(self):
        goal = self.requests + 3
        wait_for("more writes", lambda: self.requests >= goal or self.task.done())
        if self.task.done():
            self.task.result()


def roll(w, order, clients, seed):
    w.site.order("place", f"{LIVE}.fixed", "--by", "host")
    w.site.write(LIVE, "", "".join(f"fixed,host=h{n} n={n}i {WEEKS[0] + n}\n" for n in range(12)))
    answers = w.site.query(QUESTIONS, LIVE)
    w.machine.programs = w.setup.programs
    for number, server in enumerate(order):
        for client in clients.values():
            client.progress()
        with clients[server].turn if server in clients else threading.Lock():
            server.stop()
            server.start()
            w.site.settle()
        for proxy in clients:
            expect(proxy.query(QUESTIONS, LIVE) == answers, "an answer has changed")
        expect(script.step(w, MEANWHILE[number % len(MEANWHILE)], seed + number), "no effect")
    wait_for("level 8", lambda: all(n.metric("tsmkit_raft_level") >= 8 for n in w.site.nodes))
    w.site.order("move", f"{LIVE}.load1", 2)
    for client in clients.values():
        client.progress()


def upgrade(setup, machine, order, seed):
    """Returns the number of rows."""
    w, end = OldWorld(setup, Scene("cluster-3-1", "folder", "last"), machine), threading.Event()
    w.outdated = False  # the steps are chosen here
    cluster_continuous.continuous_query(w, random.Random(seed))
    data.write(w, random.Random(seed))
    for name, where in PLACES.items():
        w.site.order("place", f"{LIVE}.{name}", *where)
    with ThreadPoolExecutor() as threads:
        clients = {proxy: Client(proxy, threads, end) for proxy in w.site.proxies}
        try:
            roll(w, order(w.site), clients, seed)
        finally:
            end.set()
    w.site.upgraded = True
    for name in AFTERWARDS:
        expect(script.step(w, name, seed), "no effect", name)
    ending.end_cluster(w)
    for client in clients.values():
        client.task.result()
        for server in w.site.servers:
            client.check(server)
    return sum(client.requests for client in clients.values()) * HOSTS * len(PLACES)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="?", default=BUILD)
    parser.add_argument("--last", type=Path, default=BUILD / "torture/last")
    parser.add_argument("--order", choices=ORDERS, action="append")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--tls", action="store_true")
    args, tap = parser.parse_args(), Tap()
    OldCluster.with_tls = args.tls
    setup = Setup(args.programs.resolve(), args.last.resolve(), None, None)
    for name in args.order or ORDERS:
        if not args.last.is_dir():
            tap.result(True, f"{name} # SKIP the last release is not built")
            continue
        with Machine() as machine:
            try:
                tap.comment(f"{upgrade(setup, machine, ORDERS[name], args.seed)} rows")
                tap.result(True, name)
            except Exception:
                tap.result(False, f"{name}, with --seed {args.seed}")
                tap.comment(*traceback.format_exc(-3).splitlines(), *machine.log[-12:])
                tap.comment(*machine.server_logs())
    print(f"1..{tap.count}")
    return tap.failed > 0


if __name__ == "__main__":
    sys.exit(main())
