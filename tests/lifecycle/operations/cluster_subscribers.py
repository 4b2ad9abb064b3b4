"""Subscriptions: destinations that fail, writes that are repeated, and drops."""

import signal
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from cluster import CLUSTERS
from machine import wait_for
from model import expect, parse
from registry import POINTS, operation

from . import data


class Delivery(BaseHTTPRequestHandler):
    def do_POST(self):
        where, status = dict(parse_qsl(urlsplit(self.path).query)), self.server.status
        lines = self.rfile.read(int(self.headers["Content-Length"])).decode().splitlines()
        for line in lines if status == 204 else ():
            self.server.received += parse(line, where["db"], where["rp"]).items()
        self.send_response(status)
        self.end_headers()
        self.server.asked.set()

    def log_message(self, *_):
        pass


class Destination(ThreadingHTTPServer):
    def __init__(self, machine, received, status):
        super().__init__(("127.0.0.1", machine.port()), Delivery)
        self.received, self.status, self.asked = received, status, threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        machine.callback(self.server_close)
        machine.callback(self.shutdown)


class Subscription:
    """With a destination for each status. After each later step they have nothing twice.

    Delivery is at least once, so a step that restarts a node or changes a leader may repeat the
    points of that same step.
    """

    def __init__(self, w, rng, mode, *statuses):
        self.site, self.received, self.mode = w.site, [], mode
        self.key = data.some_key(w, rng)
        self.db, self.rp = self.key[:2]
        self.destinations = [Destination(w.machine, self.received, s) for s in statuses]
        self.name = f's{self.destinations[0].server_port} ON "{self.db}"."{self.rp}"'
        self.create()
        w.site.subscribers.append(self)

    def create(self):
        urls = ", ".join(f"'http://127.0.0.1:{d.server_port}'" for d in self.destinations)
        self.before = self.site.written.copy()
        self.checked, self.leaders, self.repeats = self.before, self.find_leaders(), Counter()
        self.site.query(f"CREATE SUBSCRIPTION {self.name} DESTINATIONS {self.mode} {urls}")

    def find_leaders(self):
        return [(node.process.pid, node.metric("tsmkit_raft_term")) for node in self.site.nodes]

    def settle(self):
        names = "tsmkit_subscriber_queue_bytes", "tsmkit_subscriber_unlogged_queues"
        wait_for(
            "the subscribers' positions in the log",
            lambda: not any(node.metric(name) for node in self.site.nodes for name in names),
        )

    def check(self, exact=False):
        self.settle()
        extra = Counter(self.received[:]) - (self.site.written - self.before) - self.repeats
        leaders, recent = self.find_leaders(), self.site.written - self.checked
        if leaders != self.leaders and not exact:
            again = Counter({point: n for point, n in extra.items() if point in recent})
            self.repeats, extra = self.repeats + again, extra - again
        self.checked, self.leaders = self.site.written.copy(), leaders
        expect(not extra, "a subscriber gets points again", f"{min(extra, default='')!s:.200}")

    def wait(self):
        wanted = self.site.written - self.before
        return wait_for("points at a subscriber", lambda: Counter(self.received[:]) >= wanted)


@operation(POINTS, sites=CLUSTERS)
def subscribe(w, rng):
    s = Subscription(w, rng, "ALL", 204)
    data.store_batch(w, s.db, s.rp, rng)
    return s.wait()


@operation(POINTS, sites=CLUSTERS)
def subscribe_any(w, rng):
    """One destination stays broken, beside all later steps."""
    s = Subscription(w, rng, "ANY", rng.choice((404, 500, 503)), 204)
    for _ in range(2):
        data.store_batch(w, s.db, s.rp, rng)
    return s.wait()


@operation(POINTS, sites=CLUSTERS)
def repeat_for_subscriber(w, rng):
    """A client repeats a write under its id at other nodes, also after one was killed."""
    s = Subscription(w, rng, "ALL", 204)
    key, number = s.key, f"{rng.randrange(1, 1 << 60)}.1.1"
    line = f"{key.series} i={rng.randrange(99)}i {key.time}\n"
    w.site.write(s.db, s.rp, line, at=rng.choice(w.site.nodes), id=number)
    w.model.points |= parse(line, s.db, s.rp)
    s.wait()
    s.check(exact=True)
    if rng.random() < 0.5:
        node = rng.choice(w.site.nodes)
        node.stop(signal.SIGKILL)
        node.start()
        w.site.settle()
    for node in rng.sample(w.site.nodes, 2):
        response = node.ask("POST", "/write", body=line.encode(), db=s.db, rp=s.rp, id=number)
        expect(response.status == 204, "a repeated write fails", response.body)
    return True


@operation(POINTS, sites=CLUSTERS)
def subscriber_away(w, rng):
    """It gets what has waited, unless its subscription was dropped and made again meanwhile."""
    s = Subscription(w, rng, "ALL", 503)
    data.store_batch(w, s.db, s.rp, rng)
    wait_for("a request", s.destinations[0].asked.is_set)
    if rng.random() < 0.5:
        w.site.query(f"DROP SUBSCRIPTION {s.name}")
        s.create()
        w.site.spread("SHOW SUBSCRIPTIONS")  # a request from before the drop may be on its way
    s.destinations[0].status = 204
    data.store_batch(w, s.db, s.rp, rng)
    return s.wait()


@operation(POINTS, sites=CLUSTERS)
def subscriber_outlasts_leaders(w, rng):
    """While it is away the leaders end. It gets the stored points once, and no rejected one."""
    s = Subscription(w, rng, "ALL", 204)
    data.store_batch(w, s.db, s.rp, rng)
    s.wait()
    s.check(exact=True)
    s.destinations[0].status = 503
    data.store_batch(w, s.db, s.rp, rng)
    data.store(w, s.db, s.rp, f"{s.key.series} i=1i {s.key.time}\n")
    line = f'{s.key.series} i="text" {s.key.time}\n'.encode()
    response = w.site.some_server().ask("POST", "/write", body=line, db=s.db, rp=s.rp)
    expect(response.status == 400, "a second type is not rejected", response.body)
    for group in w.site.groups:
        group.settle()
        group.leader.stop(rng.choice((signal.SIGKILL, signal.SIGTERM)))
        group.leader.start()
        w.site.settle()
    s.destinations[0].status = 204
    s.wait()
    s.check(exact=True)
    return True
