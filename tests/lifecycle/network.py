"""The network of a run, and the failures in which a machine goes silent or is slow.

A failure is a context manager of a server. It is lifted when the `with` block ends.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys

import links

DOMAIN = "site.test"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
SYNCS, LOOKUPS = "HANG", "HANG_NAMES"  # what torture/hang.c can slow down


class Loopback:
    """All servers share one address. This network cannot fail."""

    def __init__(self, machine):
        self.machine = machine

    def new_host(self):
        return "127.0.0.1"

    def new_port(self, _usual):
        return self.machine.port()

    def address(self, host):
        return host

    def environment(self, _host):
        return {}


def become_root():
    """Restarts the program as root of a user namespace. Returns False if Linux forbids that."""
    if "LIFECYCLE_UNSHARED" in os.environ:
        return True
    if subprocess.run(["unshare", "-rmn", "true"], check=False).returncode:
        return False
    env = os.environ | {"LIFECYCLE_UNSHARED": "1", "PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
    os.execvpe("unshare", ["unshare", "-rmn", sys.executable, *sys.argv], env)


class Network:
    """Each server has its own name and address, and the usual ports. It needs become_root().

    The calling thread moves to new namespaces first, so the packet filter and /etc/hosts that
    change are those of this run alone.
    """

    def __init__(self, machine, source_address):
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        self.machine, self.library = machine, source_address
        self.addresses, self.hosts = {"localhost": "127.0.0.1"}, machine.root / "hosts"
        self.hosts.touch()
        machine.run("mount", "--make-rprivate", "/")
        machine.run("mount", "--bind", self.hosts, "/etc/hosts")
        machine.callback(subprocess.run, ["umount", "--lazy", "/etc/hosts"], check=True)
        machine.run("ip", "link", "set", "lo", "up")

    def new_host(self):
        number = len(self.addresses)
        host = f"host{number}.{DOMAIN}"
        self.addresses[host] = f"127.0.{1 + number // 256}.{number % 256}"
        self.publish_names()
        return host

    def new_port(self, usual):
        return usual

    def address(self, host):
        return self.addresses[host]

    def environment(self, host):
        env = self.machine.preloading(f"{self.library}:{self.library.with_name('hang.so')}")
        env |= {name: str(self.machine.root / f"{name}-{host}") for name in (SYNCS, LOOKUPS)}
        return env | {"SOURCE_ADDRESS": self.address(host)}

    def publish_names(self):
        """The file is never truncated, as servers read it at any time."""
        with self.hosts.open("r+") as file:
            file.write("".join(f"{at:15} {host}\n" for host, at in self.addresses.items()))

    @contextlib.contextmanager
    def dropping(self, *matches):
        """Packets are dropped on arrival, so their sender gets no error."""
        for match in matches:
            self.machine.run("iptables", "-A", "INPUT", *match.split(), "-j", "DROP")
        yield
        self.machine.run("iptables", "-F", "INPUT")


@contextlib.contextmanager
def frozen(server):
    """The kernel still accepts connections, and acknowledges packets."""
    server.machine.note(f"(SIGSTOP for {server.dir})")
    server.process.send_signal(signal.SIGSTOP)
    yield
    server.machine.note(f"(SIGCONT for {server.dir})")
    server.process.send_signal(signal.SIGCONT)


def unplugged(server):
    return server.machine.network.dropping(f"-d {server.address}", f"-s {server.address}")


def inbound_dropped(server):
    return server.machine.network.dropping(f"-d {server.address}")


def outbound_dropped(server):
    return server.machine.network.dropping(f"-s {server.address}")


def http_port_closed(server):
    return server.machine.network.dropping(f"-d {server.address} -p tcp --dport {server.port}")


def raft_port_closed(node):
    """The member's own connections to the others still work."""
    return node.machine.network.dropping(f"-d {node.address} -p tcp --dport {node.raft_port}")


def cut_from_leader(node):
    """All other machines still reach both the follower and its leader."""
    one, other = node.address, node.group.leader.address
    return node.machine.network.dropping(f"-s {one} -d {other}", f"-s {other} -d {one}")


@contextlib.contextmanager
def swapped(one, other):
    """Two servers restart with each other's addresses. Their names follow when the block ends."""
    network = one.machine.network
    for server in one, other:
        server.stop()
    network.addresses |= {one.host: other.address, other.host: one.address}
    for server in one, other:
        server.start()
    yield
    one.machine.note("(the names follow the addresses)")
    network.publish_names()


@contextlib.contextmanager
def slowed(server, calls, milliseconds):
    """Each of its SYNCS or LOOKUPS takes so long."""
    file = server.machine.root / f"{calls}-{server.host}"
    file.write_text(str(milliseconds))
    yield
    file.unlink()


def slow_link(server, kbits, milliseconds):
    """To all other servers. Clients are not affected."""
    ways = f"-s {server.address} ! -d 127.0.0.1", f"-d {server.address} ! -s 127.0.0.1"
    return links.slow(kbits, milliseconds, *ways)


def forgotten(server):
    """Its open connections with other servers go silent. New ones work."""
    return links.forgotten(f"src {server.address} and not dst 127.0.0.1")


DROPS = unplugged, inbound_dropped, outbound_dropped
OF_SERVERS = frozen, *DROPS, http_port_closed
OF_LEADERS = *OF_SERVERS, raft_port_closed
OF_FOLLOWERS = *OF_LEADERS, cut_from_leader
