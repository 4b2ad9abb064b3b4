"""tests/interop/fronts.py: each kind of tsm-proxy with servers of its own, for tests that ask all
of them the same.
"""

import concurrent.futures
import contextlib
import os

import influxd
from daemons import SMALL, Cluster, share_map
from harness import must
from raftd import Raftd

ONE_GROUP, GROUPS, BACKEND = KINDS = ("one group", "two groups", "backend")
ADMIN = "CREATE USER boss WITH PASSWORD '%s' WITH ALL PRIVILEGES"


def node(directory, *options):
    return Raftd(directory, *SMALL, *options)


def place(proxy, *words, login=""):
    """With two groups: places a measurement. login: "user:password@"."""
    if len(proxy.servers) > 1:
        must("tsm-cluster", "-H", proxy.servers[0].url.replace("//", "//" + login), "place", *words)


def servers_of(kind, directory, nodes, backend):
    if kind == BACKEND:
        return [influxd.Influxd(os.path.join(directory, "influxd"), **backend)]
    if kind == ONE_GROUP:
        return [node(os.path.join(directory, "node"), *nodes)]
    return share_map([node(os.path.join(directory, "group%d" % i), *nodes) for i in (1, 2)])


@contextlib.contextmanager
def front(kind, directory, proxy=(), nodes=(), backend=None, make=Cluster, password=None):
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
    result = make(directory, *login, *proxy, servers=servers)
    with contextlib.ExitStack() as stack:
        for server in *servers, result:
            stack.callback(server.kill)
        result.user = password and ("boss", password)
        result.start()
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
