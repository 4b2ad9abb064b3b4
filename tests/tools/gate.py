"""tests/tools/gate.py PORT TARGET: relays TCP on loopback.

While the file `gate` exists, each connection only trickles after 1.5 MB in a direction.
While the file `closed` exists, each request for /source waits, and adds a line to the file `held`.
Each request that contains the text of the file `lost` is dropped; that of `cut` ends the
connection.
Each ping adds a line to the file `pings`.
"""

import contextlib
import os
import socket
import sys
import threading
import time
from pathlib import Path


def note(name):
    with open(name, "a") as lines:
        print(file=lines)


def pump(source, target):
    passed = 0
    with contextlib.suppress(OSError):
        while data := source.recv(8192):
            if passed > 1_500_000 and os.path.exists("gate"):
                time.sleep(0.5)
            if os.path.exists("lost") and Path("lost").read_bytes() in data:
                continue
            if os.path.exists("cut") and Path("cut").read_bytes() in data:
                break
            if data.startswith(b"GET /ping"):
                note("pings")
            if data.startswith(b"POST /source") and os.path.exists("closed"):
                note("held")
                while os.path.exists("closed"):
                    time.sleep(0.1)
            target.sendall(data)
            passed += len(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def connect(client):
    with contextlib.suppress(ConnectionRefusedError):
        target = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
        for pair in (client, target), (target, client):
            threading.Thread(target=pump, args=pair, daemon=True).start()


server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    connect(server.accept()[0])
