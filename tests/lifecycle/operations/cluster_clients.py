"""What the first group keeps for all: users and subscriptions."""

import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from cluster import ADMIN, CLUSTERS
from machine import wait_for
from model import expect, parse
from registry import POINTS, operation

from . import data


def wait_for_login(w, user, status):
    def reached(server):
        response = server.ask("GET", "/query", user, q="SHOW DATABASES")
        expect(response.status == status, server.dir.name, response.body)
        return True

    for server in w.site.servers:
        wait_for(f"status {status} for a login", lambda s=server: reached(s))


@operation(POINTS, sites=CLUSTERS)
def reader(w, rng):
    """Creates a user who may only read, or drops that user. No server lends its own rights."""
    if password := w.site.users.pop("reader", None):
        w.site.query("DROP USER reader")
        wait_for_login(w, ("reader", password), 401)
        return True
    key, user = data.some_key(w, rng), ("reader", w.machine.path("word").name)
    w.site.query(f"CREATE USER reader WITH PASSWORD '{user[1]}'")
    w.site.query(f'GRANT READ ON "{key.db}" TO reader')
    w.site.users["reader"] = user[1]
    count = f'SELECT count(s) FROM "{key.rp}"./.*/'
    for server in rng.sample(w.site.servers, 3):
        found = wait_for("a grant", lambda s=server: s.query(count, key.db, user))
        expect(found == server.query(count, key.db), "a reader gets another answer", found)
        for response in (
            server.ask("POST", "/write", user, f"{key.series} i=0i".encode(), db=key.db),
            server.ask("POST", "/query", user, q="DROP SERIES FROM /./", db=key.db),
            server.ask("POST", "/query", user, q="GRANT ALL TO reader"),
        ):
            expect(response.status == 403, "a reader may change things", response.body)
    return True


@operation(sites=CLUSTERS)
def change_password(w, _rng):
    """Of the administrator who has enrolled all servers. Their options stay as they are."""
    old, new = w.site.users[ADMIN], w.machine.path("word").name
    w.site.query(f"SET PASSWORD FOR {ADMIN} = '{new}'")
    w.site.users[ADMIN] = new
    w.machine.env |= w.site.login()
    wait_for_login(w, (ADMIN, old), 401)
    wait_for_login(w, (ADMIN, new), 200)
    return True


class Delivery(BaseHTTPRequestHandler):
    def do_POST(self):
        where = dict(parse_qsl(urlsplit(self.path).query))
        for line in self.rfile.read(int(self.headers["Content-Length"])).decode().splitlines():
            self.server.received += parse(line, where["db"], where["rp"]).items()
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class Subscriber(ThreadingHTTPServer):
    def __init__(self, site):
        super().__init__(("127.0.0.1", site.machine.port()), Delivery)
        self.site, self.before, self.received = site, site.written.copy(), []
        threading.Thread(target=self.serve_forever, daemon=True).start()
        site.machine.callback(self.server_close)
        site.machine.callback(self.shutdown)

    def check(self):
        extra = Counter(self.received[:]) - (self.site.written - self.before)
        expect(not extra, "a subscriber gets points again", f"{min(extra, default='')!s:.200}")


@operation(POINTS, sites=CLUSTERS)
def subscribe(w, rng):
    db, rp = data.some_key(w, rng)[:2]
    subscriber = Subscriber(w.site)
    w.site.subscribers.append(subscriber)
    w.site.query(
        f'CREATE SUBSCRIPTION s{subscriber.server_port} ON "{db}"."{rp}" '
        f"DESTINATIONS ALL 'http://127.0.0.1:{subscriber.server_port}'"
    )
    w.site.spread("SHOW SUBSCRIPTIONS")
    data.store_batch(w, db, rp, rng)
    wanted = w.site.written - subscriber.before
    return wait_for("points at a subscriber", lambda: Counter(subscriber.received[:]) >= wanted)
