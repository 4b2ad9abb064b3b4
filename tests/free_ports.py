"""tests/free_ports.py N [ROW]: prints N ports that nobody has, of TCP and UDP. They are below those that the system gives to clients,
so that a server can still have them a moment later. With ROW each begins a row of so many ports that are all free.
Tests that run side by side share a counter, the file TEST_PORTS, and so get different ports."""

import fcntl
import os
import random
import socket
import sys


def is_free(port):
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as s:
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                return False
    return True


row = int(sys.argv[2]) if len(sys.argv) > 2 else 1
FIRST, END = 15000, 32000
wanted, ports = int(sys.argv[1]), []
with open(os.environ.get("TEST_PORTS", os.devnull), "a+") as counter:
    fcntl.flock(counter, fcntl.LOCK_EX)
    counter.seek(0)
    port = int((counter.read().split() or [random.randrange(FIRST, END)])[-1])
    for _ in range(FIRST, END):
        if len(ports) == wanted:
            break
        port = port if port + row <= END else FIRST
        if all(map(is_free, range(port, port + row))):
            ports.append(port)
        port += row
    else:
        sys.exit("no free ports")
    print(port, file=counter)
    print(*ports, flush=True)
