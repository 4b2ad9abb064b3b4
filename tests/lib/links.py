"""Narrow links, delay and forgotten connections, in a network namespace of the test's own.

A MATCH selects packets as for iptables, such as "-p tcp --dport 8086". Servers keep their
addresses, and TCP sees what it would on a real link. Many kernels lack netem, so the packet filter
holds each packet until a thread here releases it.

For tests in bats, each command prints "ready" and has its effect until SIGTERM:

    links.py slow KBITS MILLISECONDS MATCH...
    links.py forgotten FILTER
"""

import collections
import contextlib
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

BUFFER = 0.1  # seconds of packets that wait before a narrow link; further ones are lost

# From linux/netlink.h and linux/netfilter/nfnetlink_queue.h.
NETLINK_NETFILTER, SOL_NETLINK, NO_ENOBUFS, REQUEST, ACKNOWLEDGE = 12, 270, 5, 1, 4
PACKET, VERDICT, CONFIG = 0x300, 0x301, 0x302
PACKET_HEADER, VERDICT_HEADER, PAYLOAD = 1, 2, 10
COMMAND, PARAMETERS, BIND, COPY_PACKET = 1, 2, 1, 2
DROP, ACCEPT = 0, 1


def _run(command):
    if _output("ip route"):  # one with only a loopback device lists none
        raise OSError("this test needs a network namespace of its own")
    return _output(command)


def _output(command):
    env = os.environ | {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
    return subprocess.check_output(command.split(), env=env, text=True)


@contextlib.contextmanager
def _rule(rule):
    _run(f"iptables -A INPUT {rule}")
    try:
        yield
    finally:
        _run(f"iptables -D INPUT {rule}")


class _Link(threading.Thread):
    """One direction. `carried` counts its bytes, with those of headers."""

    def __init__(self, kbits, milliseconds):
        super().__init__(daemon=True)
        self.byte_time, self.delay = kbits and 8 / (kbits * 1000), milliseconds / 1000
        self.carried, self.ending = 0, False
        self.kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
        self.kernel.setsockopt(SOL_NETLINK, NO_ENOBUFS, 1)
        self.kernel.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        if not any(map(self.take_queue, range(256))):
            raise OSError("the kernel gives no packet queue (nfnetlink_queue)")
        self.send(CONFIG, PARAMETERS, struct.pack("!IB3x", 4, COPY_PACKET))  # up to IPv4's length

    def take_queue(self, number):
        self.number = number
        self.send(CONFIG, COMMAND, struct.pack("B3x", BIND), ACKNOWLEDGE)
        return struct.unpack_from("i", self.kernel.recv(4096), 16) == (0,)

    def send(self, kind, attribute, value, flags=0):
        body = struct.pack("!2xH", self.number)
        body += struct.pack("HH", 4 + len(value), attribute) + value
        self.kernel.send(struct.pack("IHH8x", 16 + len(body), kind, REQUEST | flags) + body)

    def receive(self):
        """Returns the id and the size of a packet."""
        message, at, values = self.kernel.recv(4096), 20, {}
        if struct.unpack_from("H", message, 4) != (PACKET,):
            raise OSError(f"the packet queue says {message.hex()}")
        while at < len(message):
            size, attribute = struct.unpack_from("HH", message, at)
            values[attribute] = message[at + 4:at + size]
            at += (size + 3) & ~3
        return values[PACKET_HEADER][:4], int.from_bytes(values[PAYLOAD][2:4], "big")

    def decide(self, packet, verdict):
        self.send(VERDICT, VERDICT_HEADER, struct.pack("!I", verdict) + packet)

    def run(self):
        under_way, free_at = collections.deque(), 0
        while under_way or not self.ending:
            wait = under_way[0][0] - time.monotonic() if under_way else 0.1
            if wait <= 0:
                self.decide(under_way.popleft()[1], ACCEPT)
            elif select.select([self.kernel], [], [], wait)[0]:
                (packet, size), now = self.receive(), time.monotonic()
                if free_at > now + BUFFER:
                    self.decide(packet, DROP)
                    continue
                free_at = max(free_at, now) + size * self.byte_time
                under_way.append((free_at + self.delay, packet))
                self.carried += size

    def close(self):
        self.ending = True
        self.join()
        self.kernel.close()


@contextlib.contextmanager
def slow(kbits, milliseconds, *matches):
    """Each match gets a link of so many kbit/s (0: any), with this delay. Yields the links."""
    _run("ip link set lo mtu 1500")
    with contextlib.ExitStack() as stack:
        links = [_Link(kbits, milliseconds) for _ in matches]
        for link, match in zip(links, matches, strict=True):
            link.start()
            stack.callback(link.close)
            stack.enter_context(_rule(f"{match} -j NFQUEUE --queue-num {link.number}"))
        yield links


@contextlib.contextmanager
def forgotten(which):
    """Drops all packets of the open connections that `ss` selects, such as "dport 8086".

    New connections work, as after the restart of a firewall. Yields how many are forgotten.
    """
    ends = [line.split()[2:4] for line in _run(f"ss -4Htn state established {which}").splitlines()]
    with contextlib.ExitStack() as stack:
        for one, other in ends + [pair[::-1] for pair in ends]:
            match = f"-s {one.replace(':', ' --sport ')} -d {other.replace(':', ' --dport ')}"
            stack.enter_context(_rule(f"-p tcp {match} -j DROP"))
        yield len(ends)


def main(command, *words):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    failure = slow(*map(int, words[:2]), *words[2:]) if command == "slow" else forgotten(*words)
    with failure as affected:
        if not affected:
            sys.exit("links.py: nothing is selected")
        print("ready", flush=True)
        signal.sigwait([signal.SIGTERM])


if __name__ == "__main__":
    main(*sys.argv[1:])
