"""Users, whom the first group keeps for all."""

from cluster import ADMIN, CLUSTERS
from model import expect
from registry import POINTS, operation

from . import data


def check_login(w, user, status):
    for server in w.site.servers:
        response = server.ask("GET", "/query", user, q="SHOW DATABASES")
        expect(response.status == status, f"a login does not get {status}", response.body)


@operation(POINTS, sites=CLUSTERS)
def reader(w, rng):
    """Creates a user who may only read, or drops that user. No server lends its own rights."""
    if password := w.site.users.pop("reader", None):
        w.site.query("DROP USER reader")
        check_login(w, ("reader", password), 401)
        return True
    key, user = data.some_key(w, rng), ("reader", w.machine.path("word").name)
    w.site.query(f"CREATE USER reader WITH PASSWORD '{user[1]}'")
    w.site.query(f'GRANT READ ON "{key.db}" TO reader')
    w.site.users["reader"] = user[1]
    count = f'SELECT count(s) FROM "{key.rp}"./.*/'
    for server in rng.sample(w.site.servers, 3):
        found = server.query(count, key.db, user)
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
    check_login(w, (ADMIN, old), 401)
    check_login(w, (ADMIN, new), 200)
    return True
