"""tests/interop/fronts.py: each kind of tsm-proxy with servers of its own, for tests that ask all
of them the same.
"""

import concurrent.futures
import contextlib
import os
import time

import influxd
from harness import must
from raftd import Raftd
from tsmproxy import Proxy

ONE_GROUP, GROUPS, BACKEND = KINDS = ("one group", "two groups", "backend")
ADMIN = "CREATE USER boss WITH PASSWORD '%s' WITH ALL PRIVILEGES"


def until(what, seconds=30):
    """Waits until it gives something, and returns that."""
    deadline = time.monotonic() + seconds
    while not (got := what()):
        if time.monotonic() > deadline:
            raise TimeoutError("line %d" % what.__code__.co_firstlineno)
        time.sleep(0.02)
    return got


def node(directory, *options):
    return Raftd(directory, "--backup-bind", "none", "--memory", "64M", *options)


def place(proxy, *arguments, login=""):
    """With two groups: waits for both, and places a measurement. login: "user:password@"."""
    if len(proxy.servers) > 1:
        until(lambda: proxy.request("GET", "/metrics")[1].count(b"\ntsmkit_proxy_up{") == 2)
        must(
            "tsm-cluster",
            "-H",
            "http://%s127.0.0.1:%d" % (login, proxy.servers[0].port),
            "place",
            *arguments,
        )


def servers_of(kind, directory, nodes, backend):
    if kind == BACKEND:
        return [influxd.Influxd(os.path.join(directory, "influxd"), **backend)]
    if kind == ONE_GROUP:
        return [node(os.path.join(directory, "node"), *nodes)]
    port = influxd._free_port()
    servers = [
        node(os.path.join(directory, "group%d" % i), "--map", "127.0.0.1:%d" % port, *nodes)
        for i in (1, 2)
    ]
    servers[0].fixed = port
    return servers


@contextlib.contextmanager
def front(kind, directory, proxy=(), nodes=(), backend=None, make=Proxy, password=None):
    """The proxy; its `servers` are behind it. proxy, nodes: options; backend: those of Influxd.
    password: all ask for a login, and "boss" with this password is the administrator."""
    directory = os.path.join(directory, kind.replace(" ", "-"))
    os.makedirs(directory)
    login = []
    if password:
        with open(os.path.join(directory, "password"), "w") as f:
            f.write(password)
        login = ["--auth", "--user", "boss", "--password-file", f.name]
    servers = servers_of(
        kind, directory, [*login, *nodes], dict(backend or {}, auth=bool(password))
    )
    with contextlib.ExitStack() as stack:
        for server in servers:
            stack.callback(server.kill)
            server.start()
            if password and server is servers[0]:
                until(lambda: servers[0].query(ADMIN % password, method="POST")[0] == 200)
        result = make(
            os.path.join(directory, "spool"),
            "--backend" if kind == BACKEND else "--cluster",
            "http://127.0.0.1:%d" % servers[0].port,
            *login,
            *proxy,
        )
        stack.callback(result.kill)
        result.servers = servers
        yield result.start()


def each_kind(run, kinds=KINDS):
    """The results of run(kind), side by side, as they mostly wait."""
    with concurrent.futures.ThreadPoolExecutor(len(kinds)) as pool:
        return [
            ("%s: %s" % (kind, name), found)
            for kind, results in zip(kinds, pool.map(run, kinds), strict=True)
            for name, found in results
        ]
