"""tests/interop/fronts.py: each kind of tsm-proxy with servers of its own, for tests that ask all
of them the same.
"""

import concurrent.futures
import contextlib
import os

import influxd
from harness import must
from raftd import Raftd
from testbed import free_port
from tsmproxy import Proxy

ONE_GROUP, GROUPS, BACKEND = KINDS = ("one group", "two groups", "backend")
ADMIN = "CREATE USER boss WITH PASSWORD '%s' WITH ALL PRIVILEGES"


def node(directory, *options):
    return Raftd(directory, "--backup-bind", "none", "--memory", "64M", *options)


def place(proxy, *arguments, login=""):
    """With two groups: places a measurement. login: "user:password@"."""
    if len(proxy.servers) > 1:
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
    port = free_port()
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
            if password and server is servers[0]:  # there is no map before the administrator
                server.launch()
                server.execute(ADMIN % password)
                if kind != BACKEND:
                    server.ready()
            else:
                server.start()
        result = make(
            os.path.join(directory, "spool"),
            "--backend" if kind == BACKEND else "--cluster",
            "http://127.0.0.1:%d" % servers[0].port,
            *login,
            *proxy,
        )
        stack.callback(result.kill)
        result.servers = servers
        result.user = password and ("boss", password)
        result.start().ready(*["--groups", 2] * (kind == GROUPS))
        result.user = None
        yield result


def each_kind(run, kinds=KINDS):
    """The results of run(kind), side by side, as they mostly wait."""
    with concurrent.futures.ThreadPoolExecutor(len(kinds)) as pool:
        return [
            ("%s: %s" % (kind, name), found)
            for kind, results in zip(kinds, pool.map(run, kinds), strict=True)
            for name, found in results
        ]
